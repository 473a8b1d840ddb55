import type { ReactNode } from 'react'
import { api } from '../lib/api.ts'
import { navigate } from '../lib/router.ts'
import { TopicNameField } from '../topics/create-topic.tsx'
import { FormDialog } from '../ui/dialogs.tsx'
import { Checkbox, SelectField } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import { Notice } from '../ui/states.tsx'
import type { Outcome } from '../ui/toasts.tsx'
import { withoutSampleLimit } from './examples.ts'

const starts: Options = [
  ['earliest', 'All records'],
  ['latest', 'Only new records'],
]
const policies: Options = [
  ['list', 'Skip and log it'],
  ['stop', 'Stop the derived topic'],
]

/** `range` is the time range that the editor applies to queries, if any. */
export function SaveAsTopic({ statement, range }: { statement: string; range: string | null }): ReactNode {
  const sql = withoutSampleLimit(statement)
  const save = async (values: Values): Promise<Outcome> => {
    const [from, onError] = [values.text('from') as 'earliest' | 'latest', values.text('onError') as 'list' | 'stop']
    const configs = values.optional('compact') === undefined ? {} : { 'cleanup.policy': 'compact' }
    const skipFiltered = values.optional('skipFiltered') === undefined ? undefined : true
    const { name, warnings } = await api.call('POST /derived-topics', {
      name: values.text('name'),
      sql,
      from,
      onError,
      configs,
      skipFiltered,
    })
    navigate(['topics', name])
    return { title: `Created ${name}`, warnings }
  }
  const description =
    'Creates a derived topic: the query runs continuously on its source topics and writes each result row exactly once. The query can filter, select and unnest.'
  return (
    <FormDialog title="Save as topic" description={description} action="Create" onSubmit={save}>
      {sql !== statement && <p className="muted">The topic is saved without the query’s LIMIT, so it receives all matching rows.</p>}
      {range !== null && (
        <Notice tone="warning" title={`The time range “${range}” does not apply to a topic.`}>
          To leave out old records, choose “Only new records”, or compare <code>timestamp</code> with a fixed time in the query.
        </Notice>
      )}
      <TopicNameField label="Name" />
      <div className="fields">
        <SelectField label="Records to process" name="from" options={starts} />
        <SelectField label="If a record fails" name="onError" options={policies} />
      </div>
      <Checkbox label="Compact: keep only the latest row per key" name="compact" />
      <Checkbox label="Skip filtered-out records instead of deleting their keys" name="skipFiltered" />
    </FormDialog>
  )
}
