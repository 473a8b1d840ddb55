/** The Delta table of a topic. */
import { Table2 } from 'lucide-react'
import type { ReactNode } from 'react'
import type { Table } from '../../src/contract/tables.ts'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { useApi } from '../lib/api.ts'
import { ago, bytes, count, duration, plural, sentence } from '../lib/format.ts'
import { CopyButton, Snippets } from '../ui/code.tsx'
import { Badge, Card, Stat, Stats } from '../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../ui/states.tsx'
import { Columns, FieldsWithoutColumn } from './columns.tsx'
import { Files, History } from './history.tsx'
import { readerSnippets } from './reader-snippets.ts'
import { FormatAdvice, TypingProgress } from './typing.tsx'
import { Versions } from './versions.tsx'

export function TableTab({ topic }: { topic: TopicDetail }): ReactNode {
  const query = useApi('GET /topics/:topic/table', { topic: topic.name }, { everyMs: 3000 })
  return (
    <Loaded query={query}>
      {table => (
        <>
          {table.freshness.trouble && (
            <Notice tone="danger" title="Records are not being flushed to the table.">
              {sentence(table.freshness.trouble)}
            </Notice>
          )}
          {!table.isAttached && <FormatAdvice topic={topic.name} hasRecords={topic.records > 0} />}
          <TypingProgress table={table} />
          {table.version === null ? (
            <Card>
              <Empty icon={Table2} title="The table does not exist yet">
                It will be created at {table.location} when the first records arrive.
              </Empty>
            </Card>
          ) : (
            <>
              <Figures table={table} />
              <Readers table={table} />
              <Flaws title="Some message values are missing from the columns." flaws={table.columnFlaws} />
              <Flaws title="Notice for other programs that use this table." flaws={table.notices.map(({ text }) => text)} />
              <Flaws title="The current-state table differs from its source." flaws={table.currentFlaws} />
              {table.current && <CurrentState table={table} current={table.current} />}
              <FieldsWithoutColumn table={table} />
              <div className="columns">
                <Columns table={table} />
                <Versions topic={topic} />
              </div>
              <History topic={topic.name} />
              <Files topic={topic.name} />
            </>
          )}
        </>
      )}
    </Loaded>
  )
}

function Flaws({ title, flaws }: { title: string; flaws: readonly string[] }): ReactNode {
  return flaws.map(flaw => (
    <Notice key={flaw} tone="warning" title={title}>
      {sentence(flaw)}
    </Notice>
  ))
}

function Figures({ table }: { table: Table }): ReactNode {
  const { unflushedRecords, lagMs, flushIntervalMs } = table.freshness
  return (
    <Stats>
      <Stat label="Rows" note={plural(table.columns.length, 'column')}>
        {count(table.rows)}
      </Stat>
      <Stat label="Size" note={plural(table.files, 'file')}>
        {bytes(table.bytes)}
      </Stat>
      <Stat label="Version" note={table.committedAt !== null && `Committed ${ago(table.committedAt)}`}>
        {count(table.version)}
      </Stat>
      {table.isAttached ? (
        <Stat label="Writer" note="Bayou only reads this table">
          Another program
        </Stat>
      ) : (
        <Stat
          label="Freshness"
          note={
            unflushedRecords === 0 ? `Commits within ${duration(flushIntervalMs)}` : `${plural(unflushedRecords, 'record')} not yet flushed`
          }
        >
          {unflushedRecords === 0 ? 'Up to date' : `${duration(lagMs)} behind`}
        </Stat>
      )}
    </Stats>
  )
}

function CurrentState({ table, current }: { table: Table; current: NonNullable<Table['current']> }): ReactNode {
  const { location, rows, committedAt } = current
  const summary = (
    <>
      <Badge>{committedAt === null ? 'Not created yet' : `${count(rows)} rows, committed ${ago(committedAt)}`}</Badge>
      <span className="mono muted name">{location}</span>
      <CopyButton label="Copy the current-state table location" text={location} />
    </>
  )
  return (
    <Card title="Current-state table" actions={summary}>
      <Snippets label="Current-state table readers" snippets={readerSnippets({ ...table, location })} />
    </Card>
  )
}

function Readers({ table }: { table: Table }): ReactNode {
  const location = (
    <>
      {table.isAttached && <Badge>Attached</Badge>}
      <span className="mono muted name">{table.location}</span>
      <CopyButton label="Copy the location" text={table.location} />
    </>
  )
  return (
    <Card title="Query this table" actions={location}>
      <Snippets label="Readers" snippets={readerSnippets(table)} />
    </Card>
  )
}
