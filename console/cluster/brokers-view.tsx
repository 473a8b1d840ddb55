import type { ReactNode } from 'react'
import type { SettingEntry } from '../../src/contract/cluster.ts'
import { useApi } from '../lib/api.ts'
import { numberParam, useRoute } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Filter, ParamCheckbox, useFilter } from '../ui/fields.tsx'
import { Badge, Card, Page } from '../ui/layout.tsx'
import { Loaded } from '../ui/states.tsx'
import { BrokerTable } from './broker-table.tsx'

export function BrokersView(): ReactNode {
  const brokers = useApi('GET /brokers', {}, { everyMs: 10_000 })
  const overview = useApi('GET /overview', {}, { everyMs: 5000 })
  const placement = overview.data?.placement
  return (
    <Page title="Brokers" lead={brokers.data && `Cluster ${brokers.data.clusterId}`}>
      <Card {...(placement && { title: `Leader placement: ${placement.mode}`, note: placement.reason })}>
        <Loaded query={brokers}>{data => <BrokerTable brokers={(overview.data ?? data).brokers} />}</Loaded>
      </Card>
      <Settings />
    </Page>
  )
}

const columns: readonly Column<SettingEntry>[] = [
  { title: 'Setting', sortBy: ({ name }) => name, cell: ({ name, doc }) => <Documented name={name} doc={doc} /> },
  { title: 'Value', cell: ({ value, isSecret }) => <ConfigValue value={value} isSecret={isSecret} /> },
  { title: 'Source', cell: ({ isDefault }) => (isDefault ? <span className="muted">Default</span> : <Badge tone="good">Set</Badge>) },
]

function Settings(): ReactNode {
  const { params } = useRoute()
  const { brokerId } = useSession()
  const broker = numberParam(params, 'broker') ?? brokerId
  const query = useApi('GET /settings', { broker })
  const matches = useFilter()
  const filters = (
    <>
      <ParamCheckbox label="Hide defaults" name="set" />
      <Filter label="Filter settings" />
    </>
  )
  return (
    <Card title={`Broker ${broker} settings`} note="Settings are read at broker startup." actions={filters}>
      <Loaded query={query}>
        {({ settings }) => {
          const rows = settings.filter(({ name, doc, isDefault }) => matches(`${name} ${doc}`) && !(isDefault && params.has('set')))
          return <DataTable label="Settings" rows={rows} columns={columns} keyOf={({ name }) => name} pageSize={25} isInUrl />
        }}
      </Loaded>
    </Card>
  )
}

export function Documented({ name, doc }: { name: string; doc: string | null }): ReactNode {
  return (
    <div className="documented">
      <span className="mono">{name}</span>
      {doc && <p className="muted">{doc}</p>}
    </div>
  )
}

export function ConfigValue({ value, isSecret }: { value: string | null; isSecret: boolean }): ReactNode {
  if (isSecret) return <Badge>Secret</Badge>
  return value ? <span className="mono name">{value}</span> : <span className="muted">empty</span>
}
