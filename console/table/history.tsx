/** The commits and the files of a table. The broker sends one page of each at a time. */
import { FileX } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Output } from '../../src/contract/routes.ts'
import type { TableCommit } from '../../src/contract/tables.ts'
import { useApi } from '../lib/api.ts'
import { bytes, count, dateTime } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { DataTable, Pager } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Badge, Card } from '../ui/layout.tsx'
import { Empty, Loaded } from '../ui/states.tsx'

const limit = 10

export function History({ topic }: { topic: string }): ReactNode {
  const [steps, setSteps] = useState<readonly number[]>([])
  const query = useApi('GET /topics/:topic/table/history', { topic, before: steps.at(-1), limit }, { everyMs: 15_000 })
  const columns: Column<TableCommit>[] = [
    {
      title: 'Version',
      cell: ({ version }) => (
        <a href={href(['topics', topic, 'table'], { version })} aria-label={`Offsets at version ${version}`}>
          {version}
        </a>
      ),
    },
    { title: 'Time', cell: ({ timestamp }) => <span className="nowrap">{dateTime(timestamp)}</span> },
    { title: 'Operation', cell: ({ operation }) => <span className="name">{operation ?? '–'}</span> },
    { title: 'Writer', cell: ({ writer, isByBayou }) => <Badge tone={isByBayou ? 'good' : 'warning'}>{writer ?? 'Unknown'}</Badge> },
    { title: 'Rows added', kind: 'number', cell: ({ rowsAdded }) => count(rowsAdded) },
    {
      title: 'Files',
      kind: 'number',
      cell: ({ filesAdded, filesRemoved }) => `+${filesAdded}${filesRemoved > 0 ? ` −${filesRemoved}` : ''}`,
    },
    { title: 'Size added', kind: 'number', cell: ({ bytesAdded }) => bytes(bytesAdded) },
  ]
  return (
    <Card title="History">
      <Loaded query={query}>
        {({ commits, hasMore }) => (
          <>
            <DataTable
              label="Commits"
              rows={commits}
              columns={columns}
              keyOf={({ version }) => version}
              empty={<Empty icon={FileX} title="No older commits in the Delta log" />}
            />
            {(hasMore || steps.length > 0) && (
              <Pager
                labels={['Newer', 'Older']}
                previous={steps.length > 0 && (() => setSteps(steps.slice(0, -1)))}
                next={hasMore && (() => setSteps([...steps, commits.at(-1)!.version]))}
              />
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}

const fileColumns: readonly Column<Output<'GET /topics/:topic/table/files'>['files'][number]>[] = [
  { title: 'Path', cell: ({ path }) => <span className="mono name">{path}</span> },
  { title: 'Written', cell: ({ modifiedAt }) => <span className="nowrap">{dateTime(modifiedAt)}</span> },
  { title: 'Rows', kind: 'number', cell: ({ rows }) => count(rows) },
  { title: 'Size', kind: 'number', cell: file => bytes(file.bytes) },
]

export function Files({ topic }: { topic: string }): ReactNode {
  const [skip, setSkip] = useState(0)
  const query = useApi('GET /topics/:topic/table/files', { topic, skip, limit }, { everyMs: 15_000 })
  return (
    <Card title="Files">
      <Loaded query={query}>
        {({ files, total }) => (
          <>
            <DataTable
              label="Files"
              rows={files}
              columns={fileColumns}
              keyOf={file => `${files.indexOf(file)} ${file.path}`}
              empty={<Empty icon={FileX} title="No files" />}
            />
            {(total > limit || skip > 0) && (
              <Pager previous={skip > 0 && (() => setSkip(skip - limit))} next={skip + limit < total && (() => setSkip(skip + limit))}>
                {count(skip + 1)}–{count(skip + files.length)} of {count(total)}
              </Pager>
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}
