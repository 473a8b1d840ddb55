import type { ReactNode } from 'react'
import { api } from '../lib/api.ts'
import { FormDialog } from '../ui/dialogs.tsx'
import { SelectField, TextArea, TextField } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import { Notice } from '../ui/states.tsx'
import type { Outcome } from '../ui/toasts.tsx'
import { withoutSampleLimit } from './examples.ts'

const intervals: Options = [
  ['', 'No table: compute it when it is read'],
  ['5000', 'Every 5 seconds'],
  ['60000', 'Every minute'],
  ['3600000', 'Every hour'],
  ['86400000', 'Every day'],
]

async function save(values: Values): Promise<Outcome> {
  const every = values.optional('every')
  const view = { name: values.text('name'), sql: values.text('sql'), everyMs: every === undefined ? null : Number(every) }
  const { name, warnings } = await api.call('POST /views', view)
  return { title: `Created views.${name}`, warnings }
}

/** `range` is the time range that the editor applies to queries, if any. */
export function SaveAsView({ statement, range }: { statement: string; range: string | null }): ReactNode {
  const description =
    'Creates a named query, which SQL reads as views.NAME. With a refresh interval, its result is also kept as a Delta table.'
  return (
    <FormDialog title="Save as view" description={description} action="Create" onSubmit={save} isWide>
      {range !== null && (
        <Notice tone="warning" title={`The time range “${range}” does not apply to a view.`}>
          To leave out old records, compare <code>timestamp</code> with <code>now()</code> in the query.
        </Notice>
      )}
      <div className="fields">
        <TextField label="Name" name="name" required hint="Lower-case letters, digits, “_” and “-”." />
        <SelectField label="Refresh a table" name="every" options={intervals} />
      </div>
      <TextArea label="Query" name="sql" rows={6} required defaultValue={withoutSampleLimit(statement)} />
    </FormDialog>
  )
}
