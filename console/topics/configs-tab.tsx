import { Pencil, Undo2 } from 'lucide-react'
import type { ReactNode } from 'react'
import type { ConfigEntry } from '../../src/contract/topics.ts'
import { ConfigValue, Documented } from '../cluster/brokers-view.tsx'
import { api, useApi } from '../lib/api.ts'
import { bytes, duration } from '../lib/format.ts'
import { configValue, exampleOf, mayBeUnlimited, quantityIn } from '../lib/quantities.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { Filter, TextField, useFilter } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Badge, Card } from '../ui/layout.tsx'
import { Loaded, Notice } from '../ui/states.tsx'

export function ConfigsTab({ topic }: { topic: string }): ReactNode {
  const query = useApi('GET /topics/:topic/configs', { topic })
  const matches = useFilter()
  const columns: Column<ConfigEntry>[] = [
    { title: 'Config', sortBy: ({ name }) => name, cell: ({ name, doc }) => <Documented name={name} doc={doc} /> },
    {
      title: 'Value',
      cell: config => (
        <>
          <ConfigValue value={config.value} isSecret={config.isSecret} />
          <p className="muted">{inUnits(config)}</p>
        </>
      ),
    },
    {
      title: 'Source',
      cell: ({ source }) =>
        source === 'set' ? <Badge tone="good">Set</Badge> : <span className="muted">{source === 'broker' ? 'Broker' : 'Default'}</span>,
    },
    {
      title: 'Actions',
      kind: 'actions',
      cell: config =>
        !config.isReadOnly && (
          <>
            {config.source === 'set' && (
              <DialogButton label={`Restore the default for ${config.name}`} icon={Undo2} kind="icon">
                <ChangeConfig topic={topic} config={config} restores />
              </DialogButton>
            )}
            <DialogButton label={`Edit ${config.name}`} icon={Pencil} kind="icon">
              <ChangeConfig topic={topic} config={config} restores={false} />
            </DialogButton>
          </>
        ),
    },
  ]
  return (
    <Card>
      <div className="toolbar">
        <Filter label="Filter configs" />
      </div>
      <Loaded query={query}>
        {({ configs }) => {
          const rows = configs.filter(({ name }) => matches(name)).sort((a, b) => Number(b.source === 'set') - Number(a.source === 'set'))
          return <DataTable label="Configs" rows={rows} columns={columns} keyOf={({ name }) => name} pageSize={100} isInUrl />
        }}
      </Loaded>
    </Card>
  )
}

function inUnits({ name, value }: ConfigEntry): string | null {
  const kind = quantityIn(name)
  return kind !== null && /^\d{4,15}$/.test(value ?? '') ? { duration, size: bytes }[kind](Number(value)) : null
}

function ChangeConfig({ topic, config, restores }: { topic: string; config: ConfigEntry; restores: boolean }): ReactNode {
  const mayDelete = /retention\.|cleanup\.policy|compaction\.lag/.test(config.name)
  const kind = quantityIn(config.name)
  const hint = kind && `Enter ${exampleOf(kind)}${mayBeUnlimited(config.name) ? ', or “unlimited”' : ''}.`
  const save = async (values: Values): Promise<string> => {
    await api.call('PATCH /topics/:topic/configs', {
      topic,
      configs: { [config.name]: restores ? null : configValue(config.name, values.text('value')) },
    })
    return `Changed ${config.name}`
  }
  return (
    <FormDialog
      title={config.name}
      description={config.doc}
      action={restores ? 'Restore the default' : 'Save'}
      isDestructive={mayDelete}
      confirmation={mayDelete ? topic : undefined}
      onSubmit={save}
    >
      {!restores && <TextField label="Value" name="value" hint={hint} className="mono" defaultValue={config.value ?? ''} />}
      {mayDelete && (
        <Notice tone="warning" title="This change can delete records.">
          Records that the new value no longer retains are deleted from both the topic and its table.
        </Notice>
      )}
    </FormDialog>
  )
}
