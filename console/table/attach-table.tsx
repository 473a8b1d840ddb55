import type { ReactNode } from 'react'
import { api } from '../lib/api.ts'
import { navigate } from '../lib/router.ts'
import { TopicNameField } from '../topics/create-topic.tsx'
import { FormDialog } from '../ui/dialogs.tsx'
import { SelectField, TextField } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import type { Outcome } from '../ui/toasts.tsx'

const starts: Options = [
  ['earliest', 'All rows'],
  ['latest', 'Only new rows'],
]

async function attach(values: Values): Promise<Outcome> {
  const valueColumn = values.optional('value')
  const { name, warnings } = await api.call('POST /attachments', {
    table: values.text('table'),
    name: values.optional('name'),
    partitions: values.number('partitions'),
    key: values.optional('key'),
    value: valueColumn && `column:${valueColumn}`,
    timestamp: values.optional('timestamp'),
    from: values.text('from'),
  })
  navigate(['topics', name])
  return { title: `Attached as ${name}`, warnings }
}

export function AttachTable(): ReactNode {
  const description = 'Exposes a Delta table written by another program as a topic. Each row becomes a record, and no data is copied.'
  return (
    <FormDialog title="Attach a table" description={description} action="Attach" onSubmit={attach}>
      <TextField
        label="Table location"
        hint="Must be inside the broker’s store, or in a location listed in the attach.allow setting."
        name="table"
        placeholder="s3://lake/clicks"
        required
      />
      <div className="fields">
        <TopicNameField label="Topic" required={false} placeholder="Last part of the location" />
        <TextField label="Partitions" name="partitions" type="number" min={1} placeholder="1" />
        <TextField label="Key column" name="key" placeholder="No key" />
        <TextField label="Value column" name="value" placeholder="All columns as JSON" />
        <TextField label="Timestamp column" name="timestamp" placeholder="When the row was written" />
        <SelectField label="Rows to include" name="from" options={starts} />
      </div>
    </FormDialog>
  )
}
