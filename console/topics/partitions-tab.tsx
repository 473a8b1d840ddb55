import type { ReactNode } from 'react'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { count } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Badge, Bar, Card } from '../ui/layout.tsx'

type Partition = TopicDetail['partitions'][number]

const offsetsOf = ({ startOffset, endOffset }: Partition): number | null =>
  startOffset === null || endOffset === null ? null : endOffset - startOffset

export function PartitionsTab({ topic }: { topic: TopicDetail }): ReactNode {
  const max = topic.partitions.reduce((most, row) => Math.max(most, offsetsOf(row) ?? 0), 0)
  const columns: Column<Partition>[] = [
    {
      title: 'Partition',
      sortBy: ({ partition }) => partition,
      cell: ({ partition }) => <a href={href(['topics', topic.name, 'messages'], { partition })}>Partition {partition}</a>,
    },
    { title: 'Leader', cell: ({ leader }) => (leader === null ? <Badge tone="warning">None</Badge> : `Broker ${leader}`) },
    { title: 'Start offset', kind: 'number', cell: ({ startOffset }) => count(startOffset) },
    { title: 'End offset', kind: 'number', cell: ({ endOffset }) => count(endOffset) },
    {
      title: 'Offsets',
      kind: 'number',
      sortBy: offsetsOf,
      cell: row => (
        <Bar value={offsetsOf(row) ?? 0} max={max}>
          {count(offsetsOf(row))}
        </Bar>
      ),
    },
  ]
  return (
    <Card>
      <DataTable label="Partitions" rows={topic.partitions} columns={columns} keyOf={({ partition }) => partition} isInUrl />
    </Card>
  )
}
