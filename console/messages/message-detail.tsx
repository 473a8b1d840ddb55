/** An opened message. */
import { useQuery } from '@tanstack/react-query'
import { Link, Repeat2, Table2 } from 'lucide-react'
import type { ReactNode } from 'react'
import type { TopicRecord } from '../../src/contract/records.ts'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { bytesOf, hexOf, isText } from '../lib/bytes.ts'
import { href } from '../lib/router.ts'
import { DialogButton } from '../ui/dialogs.tsx'
import { Loaded } from '../ui/states.tsx'
import { Content } from './content.tsx'
import { Produce } from './produce.tsx'
import { wholeRecord } from './whole-record.ts'

export function MessageDetail({ topic, listed }: { topic: TopicDetail; listed: TopicRecord }): ReactNode {
  const { partition, offset } = listed
  const query = useQuery({
    queryKey: ['record', topic.id, partition, offset],
    queryFn: ({ signal }) => wholeRecord(topic.name, listed, signal),
    ...(!listed.isTruncated && { initialData: listed }),
    staleTime: 'static',
    gcTime: 0,
  })
  const file = `${topic.name}-${partition}-${offset}`
  return (
    <Loaded query={query}>
      {record => (
        <div className="detail">
          <Content
            title="Value"
            content={record.value}
            decoded={record.decodedValue}
            subject={`${topic.name}-value`}
            file={`${file}.value`}
          />
          <div className="stack">
            <Content title="Key" content={record.key} decoded={record.decodedKey} subject={`${topic.name}-key`} file={`${file}.key`} />
            {record.headers.length > 0 && <Headers headers={record.headers} />}
            <div className="row">
              <a className="button" href={href(['topics', topic.name, 'messages'], { partition, offset })}>
                <Link /> Permalink
              </a>
              {!topic.isInternal && (
                <>
                  <a className="button" href={href(['topics', topic.name, 'table'], { partition, offset })}>
                    <Table2 /> Table version
                  </a>
                  <DialogButton label="Produce a copy" icon={Repeat2}>
                    <Produce topic={topic} original={record} />
                  </DialogButton>
                </>
              )}
            </div>
          </div>
        </div>
      )}
    </Loaded>
  )
}

function Headers({ headers }: { headers: TopicRecord['headers'] }): ReactNode {
  return (
    <div className="content">
      <div className="content-head">
        <strong>Headers</strong>
      </div>
      <dl className="content-body pairs" tabIndex={0}>
        {headers.map(({ key, value }, index) => (
          <div key={index}>
            <dt>{key}</dt>
            <dd>{value === null ? <span className="absent">null</span> : isText(value) ? value : hexOf(bytesOf(value))}</dd>
          </div>
        ))}
      </dl>
    </div>
  )
}
