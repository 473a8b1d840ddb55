/** The last statements that have run in this browser, for each broker and user. */
import { useState } from 'react'
import type { ReactNode } from 'react'
import { useSession } from '../lib/session.ts'
import { Card } from '../ui/layout.tsx'

const keptMax = 10
/** Keeps the list far below what browsers store. */
const lengthMax = 20_000

export interface Recent {
  readonly statements: readonly string[]
  readonly add: (sql: string) => void
  readonly clear: () => void
}

export function useRecent(): Recent {
  const key = `bayou.queries ${location.pathname} ${useSession().principal}`
  const stored = (): string[] => JSON.parse(localStorage.getItem(key) ?? '[]') as string[]
  const [statements, setStatements] = useState(stored)
  const save = (next: string[]): void => {
    localStorage.setItem(key, JSON.stringify(next))
    setStatements(next)
  }
  return {
    statements,
    add(sql) {
      if (sql.length <= lengthMax) save([...new Set([sql, ...stored()])].slice(0, keptMax))
    },
    clear: () => save([]),
  }
}

export function RecentQueries({ recent, onOpen }: { recent: Recent; onOpen: (sql: string) => void }): ReactNode {
  if (recent.statements.length === 0) return null
  const clear = (
    <button type="button" className="button" onClick={recent.clear}>
      Clear
    </button>
  )
  return (
    <Card title="Recent queries" note="Kept in this browser only." actions={clear}>
      <ul className="recent">
        {recent.statements.map(sql => (
          <li key={sql}>
            <button type="button" className="mono" onClick={() => onOpen(sql)}>
              {sql.slice(0, 300)}
            </button>
          </li>
        ))}
      </ul>
    </Card>
  )
}
