/** The source records that a derived topic has skipped. */
import { CircleCheck } from 'lucide-react'
import type { ReactNode } from 'react'
import type { DerivedFailure } from '../../src/contract/derived.ts'
import { causeText, recordText } from '../../src/contract/failed-record.ts'
import { useApi } from '../lib/api.ts'
import { sentence } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Card } from '../ui/layout.tsx'
import { SourceLink } from '../ui/source-link.tsx'
import { Empty, Loaded } from '../ui/states.tsx'

const columns: readonly Column<DerivedFailure>[] = [
  {
    title: 'Reason',
    cell: ({ kind, field, detail }) => (
      <>
        {sentence(causeText({ kind: kind as Parameters<typeof causeText>[0]['kind'], field: field ?? undefined }))}
        {detail !== null && <p className="muted name">{detail}</p>}
      </>
    ),
  },
  { title: 'Source', cell: failure => <SourceLink record={failure} /> },
]

export function FailuresTab({ topic }: { topic: string }): ReactNode {
  const query = useApi('GET /derived-topics/:topic/errors', { topic })
  const note = (
    <>
      The latest ones. <a href={href(['topics', `${topic}.errors`])}>{topic}.errors</a> has them all.
    </>
  )
  const none = <Empty icon={CircleCheck} title="No record has been skipped" />
  return (
    <Card title="Failed records" note={(query.data?.failures.length ?? 0) > 0 && note}>
      <Loaded query={query}>
        {({ failures }) => <DataTable label="Failed records" rows={failures} columns={columns} keyOf={recordText} empty={none} />}
      </Loaded>
    </Card>
  )
}
