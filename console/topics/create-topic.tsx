import type { ComponentProps, ReactNode } from 'react'
import { api } from '../lib/api.ts'
import { configValue } from '../lib/quantities.ts'
import { navigate } from '../lib/router.ts'
import { FormDialog } from '../ui/dialogs.tsx'
import { SelectField, TextArea, TextField } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import type { Outcome } from '../ui/toasts.tsx'

const day = 86_400_000
const retentions: Options = [
  ['', 'Broker default'],
  [String(day), '1 day'],
  [String(7 * day), '7 days'],
  [String(30 * day), '30 days'],
  ['-1', 'Forever'],
]
const policies: Options = [
  ['', 'Broker default'],
  ['delete', 'Delete old records'],
  ['compact', 'Compact (latest per key)'],
]
const formats: Options = [
  ['', 'Broker default'],
  ['auto', 'Typed columns (auto)'],
  ['bytes', 'Raw bytes'],
]

export function TopicNameField(props: ComponentProps<typeof TextField>): ReactNode {
  return <TextField name="name" required maxLength={249} pattern="[\w.\-]+" title='Letters, digits, ".", "_" and "-"' {...props} />
}

async function create(values: Values): Promise<Outcome> {
  const chosen = ['retention.ms', 'cleanup.policy', 'bayou.value.format'].map(name => [name, values.text(name)] as const)
  const configs = Object.fromEntries([...chosen.filter(([, value]) => value !== ''), ...configsOf(values.text('configs'))])
  const { name, warnings } = await api.call('POST /topics', { name: values.text('name'), partitions: values.number('partitions'), configs })
  navigate(['topics', name])
  return { title: `Created ${name}`, warnings }
}

function configsOf(text: string): (readonly [string, string])[] {
  const lines = text.split('\n').filter(line => line.trim() !== '')
  return lines.map(line => {
    const at = line.indexOf('=')
    if (at < 1) throw new Error(`"${line}" is not a valid config. Enter one name=value pair per line.`)
    const name = line.slice(0, at).trim()
    return [name, configValue(name, line.slice(at + 1).trim())]
  })
}

export function CreateTopic(): ReactNode {
  return (
    <FormDialog
      title="Create a topic"
      description="The topic’s records are also stored as rows in a Delta table."
      action="Create"
      onSubmit={create}
    >
      <TopicNameField label="Name" />
      <div className="fields">
        <TextField label="Partitions" name="partitions" type="number" min={1} placeholder="Broker default" />
        <SelectField label="Table format" name="bayou.value.format" options={formats} />
        <SelectField label="Retention" name="retention.ms" options={retentions} />
        <SelectField label="Cleanup policy" name="cleanup.policy" options={policies} />
      </div>
      <TextArea
        label="Additional configs"
        name="configs"
        rows={2}
        placeholder="retention.bytes=10 GB"
        hint="One name=value pair per line."
      />
    </FormDialog>
  )
}
