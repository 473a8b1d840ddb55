import { Link2, Plus, Table2 } from 'lucide-react'
import type { ReactNode } from 'react'
import type { DerivedTopic } from '../../src/contract/derived.ts'
import type { TopicSummary } from '../../src/contract/topics.ts'
import { useApi } from '../lib/api.ts'
import { bytes, compact, count, duration, plural } from '../lib/format.ts'
import { href, useRoute } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'
import { AttachTable } from '../table/attach-table.tsx'
import { PagedTable, usePaged } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton } from '../ui/dialogs.tsx'
import { Filter, ParamCheckbox, useFilter } from '../ui/fields.tsx'
import { Badge, Card, Page } from '../ui/layout.tsx'
import { Failure, Loaded } from '../ui/states.tsx'
import { CreateTopic } from './create-topic.tsx'
import { DeletedTopics } from './deleted-topics.tsx'
import { NoTopics } from './no-topics.tsx'
import { useFigures } from './use-figures.ts'
import type { Figures } from './use-figures.ts'

export function TopicsView(): ReactNode {
  const query = useApi('GET /topics', {}, { everyMs: 10_000 })
  const actions = useSession().mayCreateTopics && (
    <>
      <DialogButton label="Attach table" icon={Link2}>
        <AttachTable />
      </DialogButton>
      <DialogButton label="Create topic" icon={Plus} kind="primary">
        <CreateTopic />
      </DialogButton>
    </>
  )
  return (
    <Page title="Topics" lead="Every topic is also a Delta table." actions={actions}>
      <Card>
        <Loaded query={query}>{({ topics }) => <TopicList topics={topics} />}</Loaded>
      </Card>
      <DeletedTopics />
    </Page>
  )
}

function TopicList({ topics }: { topics: readonly TopicSummary[] }): ReactNode {
  const { params } = useRoute()
  const matches = useFilter()
  const listed = topics.filter(({ isInternal }) => !isInternal || params.has('internal'))
  const rows = listed.filter(({ name }) => matches(name))
  // The figures come from the leaders, so they are read only for the shown topics, unless the order depends on them.
  const isByFigure = /^-?(kind|records|size|growth\/day|records\/s|retention)$/.test(params.get('sort') ?? '')
  const page = usePaged({ rows, columns: columnsWith(undefined), isInUrl: true })
  const figures = useFigures((isByFigure ? listed : page.shown).map(({ name }) => name))
  const hasDerived = figures.data?.values().some(({ kind }) => kind === 'derived') === true
  const derived = useApi('GET /derived-topics', {}, { everyMs: 10_000, enabled: hasDerived })
  const columns = columnsWith(figures.data, new Map(derived.data?.topics.map(({ name, state }) => [name, state])))
  const paged = usePaged({ rows, columns, isInUrl: true })
  const none = <NoTopics title="No topics yet">Create one here, or produce to a new topic from any Kafka client.</NoTopics>
  return (
    <>
      <div className="toolbar">
        <Filter label="Filter topics" />
        <ParamCheckbox label="Internal topics" name="internal" />
        <span className="muted end" role="status">
          {rows.length < listed.length && `${count(rows.length)} of `}
          {plural(listed.length, 'topic')}
        </span>
      </div>
      {figures.error && <Failure error={figures.error} retry={figures.refetch} />}
      {derived.error && <Failure error={derived.error} retry={derived.refetch} />}
      <PagedTable
        label="Topics"
        rows={rows}
        columns={columns}
        keyOf={({ name }) => name}
        paged={paged}
        empty={listed.length === 0 ? none : undefined}
      />
    </>
  )
}

const kindNames: Readonly<Record<Figures['kind'], string>> = {
  plain: 'Regular',
  derived: 'Derived',
  mirror: 'Mirror',
  attached: 'Attached',
  internal: 'Internal',
}

function retentionText(retention: Figures['retention'] | undefined): string {
  if (!retention) return '–'
  const limits = [retention.ms !== null && duration(retention.ms), retention.bytes !== null && `${bytes(retention.bytes)} per partition`]
  return [retention.isCompacted && 'Compacted', ...limits].filter(Boolean).join(', ') || 'Forever'
}

function columnsWith(
  figures: ReadonlyMap<string, Figures> | undefined,
  states?: ReadonlyMap<string, DerivedTopic['state']>,
): Column<TopicSummary>[] {
  const of = ({ name }: TopicSummary): Partial<Figures> => figures?.get(name) ?? {}
  const number = (
    title: string,
    key: 'records' | 'bytes' | 'growthBytesPerDay' | 'recordsPerSecond',
    format: typeof count,
  ): Column<TopicSummary> => ({
    title,
    kind: 'number',
    sortBy: topic => of(topic)[key] ?? null,
    cell: topic => format(of(topic)[key]),
  })
  return [
    {
      title: 'Name',
      sortBy: ({ name }) => name,
      cell: ({ name }) => (
        <a className="name" href={href(['topics', name])}>
          {name}
        </a>
      ),
    },
    {
      title: 'Kind',
      sortBy: topic => of(topic).kind ?? '',
      cell: topic => {
        const { kind } = of(topic)
        const state = states?.get(topic.name) ?? 'running'
        if (state !== 'running') return <Badge tone={state === 'stopped' ? 'danger' : 'warning'}>Derived, {state}</Badge>
        return kind && (kind === 'plain' ? <span className="muted">{kindNames[kind]}</span> : <Badge>{kindNames[kind]}</Badge>)
      },
    },
    number('Records', 'records', count),
    number('Size', 'bytes', bytes),
    number('Growth/day', 'growthBytesPerDay', bytes),
    number('Records/s', 'recordsPerSecond', compact),
    {
      title: 'Retention',
      kind: 'number',
      sortBy: topic => (of(topic).retention ? (of(topic).retention!.ms ?? Number.MAX_VALUE) : null),
      cell: topic => retentionText(of(topic).retention),
    },
    { title: 'Partitions', kind: 'number', sortBy: ({ partitions }) => partitions, cell: ({ partitions }) => count(partitions) },
    {
      title: 'Leader',
      kind: 'number',
      sortBy: ({ leaders }) => leaders[0] ?? null,
      cell: ({ leaders }) => (leaders.length === 0 ? <Badge tone="warning">None</Badge> : `Broker ${leaders.join(', ')}`),
    },
    {
      title: 'Links',
      kind: 'actions',
      cell: ({ name, isInternal }) =>
        !isInternal && (
          <a className="quiet" href={href(['topics', name, 'table'])} aria-label={`Table for ${name}`}>
            <Table2 /> Table
          </a>
        ),
    },
  ]
}
