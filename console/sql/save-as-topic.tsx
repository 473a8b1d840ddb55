import type { ReactNode } from 'react'
import { api } from '../lib/api.ts'
import { navigate } from '../lib/router.ts'
import { TopicNameField } from '../topics/create-topic.tsx'
import { Checkbox, SelectField } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import { Notice } from '../ui/states.tsx'
import type { Outcome } from '../ui/toasts.tsx'
import { withoutSampleLimit } from './examples.ts'
import { QueryDialog } from './query-dialog.tsx'
import type { Query } from './query-dialog.tsx'

const starts: Options = [
  ['earliest', 'All records'],
  ['latest', 'Only new records'],
]

async function save({ sql, onError, asEvents, skipFiltered }: Query, values: Values): Promise<Outcome> {
  const { name, warnings } = await api.call('POST /derived-topics', {
    name: values.text('name'),
    sql,
    from: values.text('from') as 'earliest' | 'latest',
    onError,
    asEvents,
    configs: values.optional('compact') === undefined ? {} : { 'cleanup.policy': 'compact' },
    skipFiltered: values.optional('skipFiltered') === undefined ? skipFiltered : true,
  })
  navigate(['topics', name])
  return { title: `Created ${name}`, warnings }
}

/** `range` is the time range that the editor applies to queries, if any. */
export function SaveAsTopic({ statement, range }: { statement: string; range: string | null }): ReactNode {
  const sql = withoutSampleLimit(statement)
  const description =
    'Creates a derived topic: the query runs continuously on its source topics and writes each result row exactly once. The query can filter, select and unnest.'
  return (
    <QueryDialog title="Save as topic" description={description} action="Create" first={{ sql, onError: 'stop' }} onSubmit={save}>
      {sql !== statement && <p className="muted">The topic is saved without the query’s LIMIT, so it receives all matching rows.</p>}
      {range !== null && (
        <Notice tone="warning" title={`The time range “${range}” does not apply to a topic.`}>
          To leave out old records, choose “Only new records”, or compare <code>timestamp</code> with a fixed time in the query.
        </Notice>
      )}
      <div className="fields">
        <TopicNameField label="Name" />
        <SelectField label="Records to process" name="from" options={starts} />
        <Checkbox label="Compact: keep only the latest row per key" name="compact" />
        <Checkbox label="Skip filtered-out records instead of deleting their keys" name="skipFiltered" />
      </div>
    </QueryDialog>
  )
}
