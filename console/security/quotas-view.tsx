import { Gauge, Pencil, Plus, Trash2 } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Output } from '../../src/contract/routes.ts'
import type { QuotaEntity } from '../../src/contract/security.ts'
import { api, useApi } from '../lib/api.ts'
import { bytes, compact } from '../lib/format.ts'
import { quantityOf } from '../lib/quantities.ts'
import { useSession } from '../lib/session.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { SelectField, TextField } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import { Card, Page } from '../ui/layout.tsx'
import { Empty, Loaded } from '../ui/states.tsx'

type Quota = Output<'GET /quotas'>['quotas'][number]
type Part = keyof QuotaEntity

const partNames: Readonly<Record<Part, string>> = { user: 'User', clientId: 'Client id', ip: 'IP address' }
const kinds: Options = [
  ['user', 'User'],
  ['clientId', 'Client id'],
  ['user clientId', 'User and client id'],
  ['ip', 'IP address'],
]
const limits: readonly { key: keyof Quota['limits']; title: string; unit: string; format: (value: number) => string }[] = [
  { key: 'producer_byte_rate', title: 'Produce', unit: 'bytes/s', format: value => `${bytes(value)}/s` },
  { key: 'consumer_byte_rate', title: 'Consume', unit: 'bytes/s', format: value => `${bytes(value)}/s` },
  { key: 'request_percentage', title: 'Request time', unit: '%', format: value => `${value} %` },
  { key: 'controller_mutation_rate', title: 'Partition mutations', unit: 'per second', format: value => `${compact(value)}/s` },
  { key: 'connection_creation_rate', title: 'New connections', unit: 'per second', format: value => `${compact(value)}/s` },
]

const isByteRate = (key: string): boolean => key.endsWith('_byte_rate')
const partsOf = (entity: QuotaEntity): Part[] => (Object.keys(partNames) as Part[]).filter(part => entity[part] !== undefined)
const nameOf = (entity: QuotaEntity): string =>
  partsOf(entity)
    .map(part => `${partNames[part]} ${entity[part] ?? '(default)'}`)
    .join(', ')

const columns: readonly Column<Quota>[] = [
  { title: 'For', sortBy: ({ entity }) => nameOf(entity), cell: ({ entity }) => <strong className="name">{nameOf(entity)}</strong> },
  ...limits.map(({ key, title, format }): Column<Quota> => ({
    title,
    kind: 'number',
    cell: quota => (quota.limits[key] === undefined ? '–' : format(quota.limits[key])),
  })),
  {
    title: 'Actions',
    kind: 'actions',
    cell: quota => (
      <>
        <DialogButton label={`Edit the quota for ${nameOf(quota.entity)}`} icon={Pencil} kind="icon">
          <SetQuota quota={quota} />
        </DialogButton>
        <DialogButton label={`Delete the quota for ${nameOf(quota.entity)}`} icon={Trash2} kind="icon">
          <DeleteQuota quota={quota} />
        </DialogButton>
      </>
    ),
  },
]

export function QuotasView(): ReactNode {
  const create = useSession().clusterOperations.includes('ALTER_CONFIGS') && (
    <DialogButton label="Set quota" icon={Plus} kind="primary">
      <SetQuota />
    </DialogButton>
  )
  const none = (
    <Empty icon={Gauge} title="No quotas">
      A quota keeps one client from crowding out the others.
    </Empty>
  )
  return (
    <Page title="Quotas" lead="Clients that exceed their quota are throttled." actions={create}>
      <Card>
        <Loaded query={useApi('GET /quotas', {})}>
          {({ quotas }) => (
            <DataTable label="Quotas" rows={quotas} columns={columns} keyOf={({ entity }) => JSON.stringify(entity)} empty={none} isInUrl />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}

function SetQuota({ quota }: { quota?: Quota }): ReactNode {
  const [parts, setParts] = useState<Part[]>(quota ? partsOf(quota.entity) : ['user'])
  const offered = limits.filter(({ key }) => (key === 'connection_creation_rate') === parts.includes('ip'))
  const save = async (values: Values): Promise<string> => {
    const entity = quota?.entity ?? Object.fromEntries(parts.map(part => [part, values.optional(part) ?? null]))
    // An empty field removes only a limit that the form has shown.
    const changes = offered.flatMap(({ key }) => {
      const limit = isByteRate(key) && values.text(key) ? quantityOf('size', values.text(key).replace(/\s*\/s$/, '')) : values.number(key)
      return limit === quota?.limits[key] ? [] : [[key, limit ?? null]]
    })
    if (changes.length === 0) throw new Error(quota ? 'No limits were changed.' : 'Enter at least one limit.')
    await api.call('PATCH /quotas', { entity, limits: Object.fromEntries(changes) as Quota['limits'] })
    return 'Saved the quota'
  }
  return (
    <FormDialog title={quota ? `Quota for ${nameOf(quota.entity)}` : 'Set a quota'} action="Save" onSubmit={save}>
      {!quota && (
        <>
          <SelectField label="Applies to" options={kinds} onChange={event => setParts(event.target.value.split(' ') as Part[])} />
          {parts.map(part => (
            <TextField key={part} label={partNames[part]} name={part} placeholder="Leave empty to set the default quota" />
          ))}
        </>
      )}
      <div className="fields">
        {offered.map(({ key, title, unit }) => (
          <TextField
            key={key}
            label={`${title} (${unit})`}
            name={key}
            {...(isByteRate(key) ? { hint: 'A size, such as 5 MB.' } : { type: 'number', min: 0, step: 'any' })}
            placeholder="No limit"
            defaultValue={quota?.limits[key]}
          />
        ))}
      </div>
    </FormDialog>
  )
}

function DeleteQuota({ quota }: { quota: Quota }): ReactNode {
  const remove = async (): Promise<string> => {
    await api.call('PATCH /quotas', { entity: quota.entity, limits: Object.fromEntries(Object.keys(quota.limits).map(key => [key, null])) })
    return 'Deleted the quota'
  }
  return <FormDialog title="Delete quota" description={nameOf(quota.entity)} action="Delete quota" isDestructive onSubmit={remove} />
}
