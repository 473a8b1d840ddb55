import { ChevronRight } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import { isNumberType, valueText } from '../../src/contract/sql-text.ts'
import type { SqlResult } from '../../src/contract/sql.ts'
import { JsonTree, treeOf } from '../messages/json-tree.tsx'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'

/** A longer value is folded. */
const shortLength = 48
const shownLengthMax = 65_536

/** A result may have one name twice. The second becomes `name_2`. */
export function uniqueNames(columns: SqlResult['columns']): string[] {
  const given = new Set(columns.map(({ name }) => name))
  const names = new Set<string>()
  for (const { name } of columns) {
    let unique = name
    for (let number = 2; names.has(unique) || (unique !== name && given.has(unique)); number++) unique = `${name}_${number}`
    names.add(unique)
  }
  return [...names]
}

export function ResultTable({ result: { columns, rows } }: { result: SqlResult }): ReactNode {
  const shown = uniqueNames(columns).map((title, at): Column<number> => {
    const { type } = columns[at]!
    const cell = (row: number): ReactNode => <Value value={rows[row]![at]} />
    return { title, note: type.replace(/\(.{8,}\)/s, ''), cell, ...(isNumberType(type) && { kind: 'number' }) }
  })
  return (
    <div className="result">
      <DataTable label="Result" rows={[...rows.keys()]} columns={shown} keyOf={row => row} />
    </div>
  )
}

function Value({ value }: { value: unknown }): ReactNode {
  const [isOpen, setOpen] = useState(false)
  if (value === null) return <span className="absent">NULL</span>
  const text = valueText(value)
  if (text.length <= shortLength && !text.includes('\n')) return <bdi>{text}</bdi>
  const tree = isOpen && text.length <= shownLengthMax ? treeOf(text) : null
  return (
    <>
      <button type="button" className="expander" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <ChevronRight />
        <bdi>{text.slice(0, shortLength).replaceAll('\n', '↵')}…</bdi>
      </button>
      {isOpen && (
        <div className="wrapped">
          {tree ? <JsonTree text={text} node={tree} /> : text.slice(0, shownLengthMax)}
          {text.length > shownLengthMax && <p className="absent">Truncated. Export the result to get the full value.</p>}
        </div>
      )}
    </>
  )
}
