import { CircleAlert, CircleCheck, Info, RefreshCw, TriangleAlert } from 'lucide-react'
import type { ReactNode } from 'react'
import type { Finding } from '../../src/contract/cluster.ts'
import type { useApi } from '../lib/api.ts'
import { ago, plural, sentence } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { warningText } from '../lib/wording.ts'
import { Card } from '../ui/layout.tsx'
import { Loaded } from '../ui/states.tsx'

/** The gravest first. */
const icons = { error: CircleAlert, warning: TriangleAlert, info: Info, ok: CircleCheck }

type Doctor = ReturnType<typeof useApi<'GET /doctor'>>

export function CheckAgain({ query }: { query: Doctor }): ReactNode {
  return (
    <button type="button" className="button" aria-busy={query.isFetching} onClick={() => void query.refetch()}>
      <RefreshCw /> Check again
    </button>
  )
}

/** A derived topic is run from its page, so its finding leads there instead of naming commands. */
export function wordsOf({ id, subject, message, advice }: Finding): { message: string; advice: ReactNode } {
  if (id !== 'derived.topic' || !subject.startsWith('topic ')) return { message: sentence(message), advice }
  return { message: warningText(message), advice: <a href={href(['topics', subject.slice('topic '.length)])}>Open the topic</a> }
}

export function Findings({ query }: { query: Doctor }): ReactNode {
  const note = `${query.data ? `Checked ${ago(query.dataUpdatedAt)}:` : 'Checks'} the object store, addresses, security, tables and clients`
  return (
    <Card title="Doctor" note={note} actions={<CheckAgain query={query} />}>
      <Loaded query={query}>
        {({ findings }) => {
          const ordered = Object.keys(icons).flatMap(severity => findings.filter(finding => finding.severity === severity))
          const open = ordered.filter(({ severity }) => severity !== 'ok')
          const passed = ordered.slice(open.length)
          return (
            <div className="card-body stack">
              <FindingList findings={open.length > 0 ? open : passed} />
              {open.length > 0 && passed.length > 0 && (
                <details>
                  <summary>{plural(passed.length, 'check')} passed</summary>
                  <FindingList findings={passed} />
                </details>
              )}
            </div>
          )
        }}
      </Loaded>
    </Card>
  )
}

function FindingList({ findings }: { findings: readonly Finding[] }): ReactNode {
  return (
    <ul className="findings">
      {findings.map((finding, index) => {
        const { severity, subject, message, advice } = { ...finding, ...wordsOf(finding) }
        const Icon = icons[severity]
        return (
          <li key={index} className={severity}>
            <Icon role="img" aria-label={severity} />
            <div>
              <p>
                <strong>{subject}</strong> {message}
              </p>
              {advice && <p className="muted">{advice}</p>}
            </div>
          </li>
        )
      })}
    </ul>
  )
}
