/** From a version of the table to the offsets of the topic, and back. */
import { useEffect, useRef } from 'react'
import type { ReactNode, SubmitEvent } from 'react'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { useApi } from '../lib/api.ts'
import { count, dateTime } from '../lib/format.ts'
import { href, numberParam, setParams, useRoute } from '../lib/router.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { TextField, valuesOf } from '../ui/fields.tsx'
import { Card } from '../ui/layout.tsx'
import { Loaded } from '../ui/states.tsx'

function ask(event: SubmitEvent<HTMLFormElement>): void {
  event.preventDefault()
  const values = valuesOf(event.currentTarget)
  setParams({ version: values.text('version'), partition: values.text('partition'), offset: values.text('offset') })
}

export function Versions({ topic }: { topic: TopicDetail }): ReactNode {
  const { params } = useRoute()
  const [version, partition, offset] = ['version', 'partition', 'offset'].map(name => numberParam(params, name))
  const forms = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (version !== undefined || offset !== undefined) forms.current?.closest('section')?.scrollIntoView({ block: 'nearest' })
  }, [version, offset])
  const last = topic.partitions.length - 1
  return (
    <Card title="Versions and offsets" note="Query a version, then consume from its end offsets. Some records may appear in both.">
      <div className="card-body lookups" ref={forms}>
        <form onSubmit={ask}>
          <TextField key={version} label="Version" name="version" type="number" min={0} placeholder="Latest" defaultValue={version} />
          <button className="button">Find offsets</button>
        </form>
        <form onSubmit={ask}>
          <TextField
            key={`p${partition}`}
            label="Partition"
            name="partition"
            type="number"
            min={0}
            max={last}
            defaultValue={partition ?? 0}
          />
          <TextField key={offset} label="Offset" name="offset" type="number" min={0} required defaultValue={offset} />
          <button className="button">Find version</button>
        </form>
      </div>
      {offset === undefined ? (
        <Offsets topic={topic.name} version={version} />
      ) : (
        <VersionOf topic={topic.name} partition={partition ?? 0} offset={offset} />
      )}
    </Card>
  )
}

function VersionOf({ topic, partition, offset }: { topic: string; partition: number; offset: number }): ReactNode {
  return (
    <Loaded query={useApi('GET /topics/:topic/table/version', { topic, partition, offset })}>
      {({ version }) => (
        <>
          <p className="strip" role="status">
            <span>
              Offset {offset} of partition {partition} was added in <strong>version {version}</strong>.
            </span>
          </p>
          <Offsets topic={topic} version={version} />
        </>
      )}
    </Loaded>
  )
}

function Offsets({ topic, version }: { topic: string; version: number | undefined }): ReactNode {
  const query = useApi('GET /topics/:topic/table/offsets', { topic, version })
  return (
    <Loaded query={query}>
      {found => {
        const columns: Column<{ partition: number; offset: number }>[] = [
          { title: 'Partition', cell: ({ partition }) => partition },
          {
            title: `End offset at version ${found.version} (${dateTime(found.timestamp)})`,
            kind: 'number',
            cell: ({ offset }) => count(offset),
          },
          {
            title: 'Links',
            kind: 'actions',
            cell: row => (
              <a className="quiet" href={href(['topics', topic, 'messages'], row)}>
                View messages
              </a>
            ),
          },
        ]
        const rows = found.endOffsets.map((offset, partition) => ({ partition, offset }))
        return <DataTable label="Offsets" rows={rows} columns={columns} keyOf={({ partition }) => partition} pageSize={8} />
      }}
    </Loaded>
  )
}
