import { Download, Inbox, Pause, Play } from 'lucide-react'
import { useEffect, useEffectEvent, useRef, useState } from 'react'
import type { ReactNode } from 'react'
import type { TopicRecord } from '../../src/contract/records.ts'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { useApi } from '../lib/api.ts'
import { plural } from '../lib/format.ts'
import { setParams, useRoute } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'
import { producerSnippets } from '../overview/producer-snippets.ts'
import { Snippets } from '../ui/code.tsx'
import { Pager } from '../ui/data-table.tsx'
import { DialogButton } from '../ui/dialogs.tsx'
import { Badge, Card } from '../ui/layout.tsx'
import { Empty, Failure, Loaded, Notice, Skeleton } from '../ui/states.tsx'
import { Export } from './export.tsx'
import { MessageTable } from './message-table.tsx'
import { SearchResults } from './search-results.tsx'
import { selectionOf, truncate, withoutDeleted } from './selection.ts'
import type { Selection } from './selection.ts'
import { SelectionForm } from './selection-form.tsx'
import { useTail } from './use-tail.ts'

export function MessagesTab({ topic }: { topic: TopicDetail }): ReactNode {
  const selection = selectionOf(topic.name, useRoute().params)
  const [submits, setSubmits] = useState(0)
  // A topic that was deleted and created again has another id.
  const key = JSON.stringify([topic.id, selection, submits])
  return (
    <Card>
      <SelectionForm selection={selection} partitions={topic.partitions.length} onSubmit={() => setSubmits(submits + 1)} />
      {selection.search ? (
        <SearchResults key={key} topic={topic} selection={selection} search={selection.search} />
      ) : (
        <Pages key={key} reading={key} topic={topic} selection={selection} />
      )}
    </Card>
  )
}

function Pages({ topic, selection, reading }: { topic: TopicDetail; selection: Selection; reading: string }): ReactNode {
  const { source, start, position, page } = selection
  const query = useApi(
    'GET /topics/:topic/records',
    { ...source, ...(page ?? position), limit: 50, truncate },
    { isFixed: true, of: reading },
  )
  const [isPaused, setPaused] = useState(false)
  const isNewestFirst = start === 'latest'
  const canFollow = isNewestFirst && page === null
  const isLive = canFollow && !isPaused
  const [isPointing, onPointerMove] = usePointing()
  const tail = useTail(source, query.data, isLive && !isPointing, query.refetch)
  const listed = [...(query.data?.records ?? []), ...tail.records]
  const hasDeleted = withoutDeleted(listed, topic).length < listed.length
  const readAgain = useEffectEvent(async (): Promise<void> => {
    const { data } = await query.refetch()
    if (page !== null && data?.records.length === 0) setParams({ before: null, after: null })
  })
  useEffect(() => void (hasDeleted && readAgain()), [hasDeleted])
  return (
    <Loaded query={query}>
      {({ records: read, hasNext, hasPrevious, next, previous }) => {
        const records = withoutDeleted(isNewestFirst ? [...read, ...tail.records].toReversed() : read, topic)
        const older = hasPrevious && (() => setParams({ before: previous, after: null }, 'push'))
        const newer = hasNext && !canFollow && (() => setParams({ after: next, before: null }, 'push'))
        return (
          <>
            <div className="strip">
              {canFollow && (
                <Badge tone={isLive && !tail.error ? 'good' : 'plain'} hasDot>
                  {!isLive ? 'Paused' : tail.error ? 'Interrupted' : 'Live'}
                </Badge>
              )}
              <span className="muted">
                {plural(records.length, 'message')}, {isNewestFirst ? 'newest' : 'oldest'} first
              </span>
              <span className="row end">
                {canFollow && (
                  <button type="button" className="button" onClick={() => setPaused(isLive)}>
                    {isLive ? <Pause /> : <Play />} {isLive ? 'Pause' : 'Resume'}
                  </button>
                )}
                <DialogButton label="Export" icon={Download}>
                  <Export selection={selection} shown={records} />
                </DialogButton>
              </span>
            </div>
            {page === null && !hasDeleted && <MissingOffset topic={topic} selection={selection} first={records[0]} />}
            {isLive && tail.error && <Failure error={tail.error} />}
            {records.length === 0 && query.isFetching ? (
              <Skeleton />
            ) : records.length === 0 ? (
              <NoMessages topic={topic} isLive={isLive} />
            ) : (
              <div onPointerMove={onPointerMove} onClick={() => setPaused(true)} onFocus={() => setPaused(true)}>
                <MessageTable topic={topic} records={records} />
              </div>
            )}
            {(older || newer) &&
              (isNewestFirst ? (
                <Pager labels={['Newer', 'Older']} previous={newer} next={older} />
              ) : (
                <Pager labels={['Older', 'Newer']} previous={older} next={newer} />
              ))}
          </>
        )
      }}
    </Loaded>
  )
}

/** A link to an offset lists the records from there on, so another record may come first. */
function MissingOffset({
  topic,
  selection,
  first,
}: {
  topic: TopicDetail
  selection: Selection
  first: TopicRecord | undefined
}): ReactNode {
  const { offset } = selection.position
  const asked = topic.partitions.filter(({ partition }) => partition === (selection.source.partition ?? partition))
  if (offset === undefined || first?.offset === offset || asked.length === 0) return null
  const next = first === undefined ? '' : `The list begins with offset ${first.offset}.`
  if (asked.every(({ startOffset }) => offset < (startOffset ?? 0))) {
    return (
      <Notice tone="warning" title={`The record at offset ${offset} has been deleted.`}>
        {next}
      </Notice>
    )
  }
  if (asked.length > 1 || offset >= (asked[0]!.endOffset ?? 0)) return null
  return (
    <Notice tone="warning" title={`There is no record to show at offset ${offset}.`}>
      Compaction or an erasure has removed it, or the offset belongs to a transaction and has no committed record. {next}
    </Notice>
  )
}

/** Whether the pointer has moved within the last second. Rows must not run away from a click. */
function usePointing(): readonly [boolean, () => void] {
  const [isPointing, setPointing] = useState(false)
  const timer = useRef(0)
  const onMove = (): void => {
    setPointing(true)
    clearTimeout(timer.current)
    timer.current = window.setTimeout(() => setPointing(false), 1000)
  }
  return [isPointing, onMove]
}

function NoMessages({ topic, isLive }: { topic: TopicDetail; isLive: boolean }): ReactNode {
  const { listeners } = useSession()
  const derived = useApi('GET /derived-topics', { topic: topic.name })
  // Only its query writes a derived topic.
  const takesProducers = !topic.isInternal && !derived.isPending && derived.data?.topics[0] === undefined
  return (
    <>
      <Empty icon={Inbox} title={topic.records === 0 ? 'No messages yet' : 'No messages at this position'}>
        {isLive ? 'New messages appear as they arrive.' : 'Choose another position or partition.'}
      </Empty>
      {topic.records === 0 && takesProducers && <Snippets label="Clients" snippets={producerSnippets(listeners, topic.name)} />}
    </>
  )
}
