/** Why the broker has refused a query, with a button for each way out. */
import { Fragment } from 'react'
import type { ReactNode } from 'react'
import type { ApiError } from '../../src/contract/api-error.ts'
import { adviceText, warningText } from '../lib/wording.ts'
import { SourceLink } from '../ui/source-link.tsx'
import { Notice } from '../ui/states.tsx'

interface WayOut {
  readonly label: string
  readonly onChoose: () => void
}

interface RefusalProps {
  readonly error: ApiError
  /** Takes a statement that the broker suggests. */
  readonly onApply: (sql: string) => void
  readonly others: readonly WayOut[]
}

export function Refusal({ error: { code, message, hint = '', suggestions, records }, onApply, others }: RefusalProps): ReactNode {
  const [first = '', ...lines] = message.split('\n')
  // Each line of an incomplete result is a finding. In other errors, DuckDB quotes the statement, with a mark below the fault.
  const isIncomplete = code === 'INCOMPLETE'
  const title = isIncomplete ? 'The result would be incomplete.' : warningText(first)
  const details = isIncomplete ? '' : lines.join('\n').replace(/^\n+/, '')
  const ways = [...suggestions.map(({ label, sql }) => ({ label, onChoose: () => onApply(sql) })), ...others]
  const choices = ways.map(({ label, onChoose }, at) => (
    <button key={at} type="button" className="button" onClick={onChoose}>
      {label}
    </button>
  ))
  return (
    <Notice tone="danger" title={title} details={details} choices={choices}>
      {isIncomplete ? [first, ...lines].map(warningText).join(' ') : adviceText(hint)}
      {records.map((record, at) => (
        <Fragment key={at}>
          {' '}
          <SourceLink record={record} />.
        </Fragment>
      ))}
    </Notice>
  )
}
