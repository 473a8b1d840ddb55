import type { ReactNode } from 'react'
import type { BrokerStatus, BrokerSummary } from '../../src/contract/cluster.ts'
import { bytes, count, duration } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Badge } from '../ui/layout.tsx'

/** Without DESCRIBE on the cluster there is no status. */
type Broker = BrokerSummary & { readonly status?: BrokerStatus | null }

const columns: readonly Column<Broker>[] = [
  { title: 'Broker', sortBy: ({ id }) => id, cell: ({ id }) => <a href={href(['brokers'], { broker: id })}>Broker {id}</a> },
  { title: 'Status', cell: ({ status }) => status !== undefined && <Status status={status} /> },
  {
    title: 'Address',
    cell: ({ host, port, rack }) => (
      <span className="row nowrap">
        <span className="mono">{`${host}:${port}`}</span>
        {rack && <Badge>{rack}</Badge>}
      </span>
    ),
  },
  { title: 'Topics', kind: 'number', sortBy: ({ topics }) => topics, cell: ({ topics }) => count(topics) },
  { title: 'Partitions', kind: 'number', sortBy: ({ partitions }) => partitions, cell: ({ partitions }) => count(partitions) },
  { title: 'Connections', kind: 'number', cell: ({ status }) => count(status?.connections) },
  { title: 'Memory', kind: 'number', cell: ({ status }) => bytes(status?.memoryBytes) },
  { title: 'Uptime', kind: 'number', cell: ({ status }) => duration(status && status.sampledAt - status.startedAt) },
  { title: 'Version', kind: 'number', cell: ({ status }) => status?.version ?? '–' },
]

export function BrokerTable({ brokers }: { brokers: readonly Broker[] }): ReactNode {
  return <DataTable label="Brokers" rows={brokers} columns={columns} keyOf={({ id }) => id} />
}

function Status({ status }: { status: BrokerStatus | null }): ReactNode {
  const trouble = status === null ? 'Not responding' : status.notReady
  return (
    <Badge tone={trouble === null ? 'good' : 'danger'} hasDot>
      {trouble ?? 'Ready'}
    </Badge>
  )
}
