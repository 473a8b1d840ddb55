/** The dialog that sets the query of a derived topic. If the broker refuses the query, it offers the ways out. */
import { useState } from 'react'
import type { ReactNode } from 'react'
import { ApiError } from '../../src/contract/api-error.ts'
import type { DerivedTopic } from '../../src/contract/derived.ts'
import { sentence } from '../lib/format.ts'
import { FormDialog } from '../ui/dialogs.tsx'
import { Checkbox, SelectField, TextArea } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import { Failure, Notice } from '../ui/states.tsx'
import type { Outcome } from '../ui/toasts.tsx'
import { Refusal } from './refusal.tsx'

const policies: Options = [
  ['stop', 'Stop the derived topic'],
  ['list', 'Skip and log it'],
]

/** What a user may accept after a refusal with one of these codes. */
const consents = [
  { codes: ['DROPS_DELETES', 'EVENTS_OR_STATES'], name: 'asEvents', label: 'Accept a log of events, without deletes or a current state' },
  { codes: ['EVENTS_OR_STATES'], name: 'asStates', label: 'Let each rejected record delete its key' },
  { codes: ['BREAKS_DESCENDANTS'], name: 'force', label: 'Stop the derived topics that the new query breaks' },
] as const

type Consents = { readonly [Name in (typeof consents)[number]['name']]?: boolean }

export interface Query extends Omit<Consents, 'asStates'> {
  readonly skipFiltered?: false
  readonly sql: string
  /** The query that the user has seen as the topic's present one. */
  readonly replaces?: string
  readonly onError: DerivedTopic['onError']
}

interface QueryDialogProps {
  readonly title: string
  readonly description: string
  readonly action: string
  readonly first: Query
  readonly onSubmit: (query: Query, values: Values) => Promise<Outcome>
  readonly children?: ReactNode
}

export function QueryDialog({ first, onSubmit, children, ...dialog }: QueryDialogProps): ReactNode {
  const [query, setQuery] = useState<Query & Consents>(first)
  const change = (changes: Partial<Query & Consents>): void => setQuery({ ...query, ...changes })
  const failure = (error: Error, dismiss: () => void): ReactNode => {
    if (!(error instanceof ApiError)) return <Failure error={error} />
    const apply = (changes: Partial<Query>): void => (change(changes), dismiss())
    if (error.code === 'QUERY_CHANGED') return <Conflict error={error} apply={apply} />
    const offered = consents.filter(({ codes }) => codes.some(code => code === error.code))
    const others = offered.map(({ name, label }) => ({ label, onChoose: () => apply({ [name]: true }) }))
    return <Refusal error={error} onApply={sql => apply({ sql })} others={others} />
  }
  const { asStates, ...given } = query
  return (
    <FormDialog
      {...dialog}
      isWide
      failure={failure}
      onSubmit={values => onSubmit({ ...given, ...(asStates === true && { skipFiltered: false }) }, values)}
    >
      {children}
      <TextArea label="Query" rows={5} required value={query.sql} onChange={({ target }) => change({ sql: target.value })} />
      <SelectField
        label="If a record fails"
        options={policies}
        value={query.onError}
        onChange={({ target }) => change({ onError: target.value as Query['onError'] })}
      />
      {consents.map(
        ({ name, label }) =>
          name in query && <Checkbox key={name} label={label} checked={query[name]} onChange={() => change({ [name]: !query[name] })} />,
      )}
    </FormDialog>
  )
}

function Conflict({ error, apply }: { error: ApiError; apply: (changes: Partial<Query>) => void }): ReactNode {
  const { sql } = error.suggestions[0]!
  const choices = (
    <>
      <button type="button" className="button" onClick={() => apply({ sql, replaces: sql })}>
        Edit this query instead
      </button>
      <button type="button" className="button" onClick={() => apply({ replaces: sql })}>
        Keep my query
      </button>
    </>
  )
  return <Notice tone="danger" title={`${sentence(error.message)} It is now:`} details={sql} choices={choices} />
}
