import { Download, Play, SearchX, Square } from 'lucide-react'
import { useEffect, useEffectEvent, useState } from 'react'
import type { ReactNode } from 'react'
import type { TopicRecord } from '../../src/contract/records.ts'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { api } from '../lib/api.ts'
import { count, plural, sentence } from '../lib/format.ts'
import { DialogButton } from '../ui/dialogs.tsx'
import { Empty, Failure, Notice, Skeleton } from '../ui/states.tsx'
import { Export } from './export.tsx'
import { MessageTable } from './message-table.tsx'
import { truncate, withoutDeleted } from './selection.ts'
import type { Selection } from './selection.ts'

interface Progress {
  readonly records: readonly TopicRecord[]
  readonly scanned: number
  readonly total: number
  readonly undecoded: number
  readonly cursor: string | null
  readonly isComplete: boolean
  /** What an open transaction holds back. */
  readonly warning?: string | undefined
}

interface SearchProps {
  readonly topic: TopicDetail
  readonly selection: Selection
  readonly search: NonNullable<Selection['search']>
}

/** A search pauses after each hundred hits. */
export function SearchResults({ topic, selection, search }: SearchProps): ReactNode {
  const [progress, setProgress] = useState<Progress>({ records: [], scanned: 0, total: 0, undecoded: 0, cursor: null, isComplete: false })
  const [isRunning, setRunning] = useState(true)
  const [error, setError] = useState<Error | null>(null)

  const run = useEffectEvent(async (signal: AbortSignal): Promise<void> => {
    const { scanned, undecoded, cursor } = progress
    let { records } = progress
    const input = { ...selection.source, ...(cursor === null ? selection.position : { cursor }), ...search, truncate, limit: 100 }
    setError(null)
    try {
      for await (const event of api.stream('GET /topics/:topic/records/search', input, signal)) {
        if (signal.aborted) return
        records = [...records, ...event.records]
        const isComplete = event.end === 'complete'
        setProgress({
          records,
          scanned: scanned + event.scanned,
          total: scanned + event.total,
          undecoded: undecoded + (event.undecoded ?? 0),
          cursor: event.cursor,
          isComplete,
          warning: event.warning,
        })
      }
    } catch (failure) {
      if (!signal.aborted) setError(failure as Error)
    }
    if (!signal.aborted) setRunning(false)
  })
  useEffect(() => {
    if (!isRunning) return
    const stop = new AbortController()
    void run(stop.signal)
    return () => stop.abort()
  }, [isRunning])

  const { scanned, total, undecoded, isComplete, warning } = progress
  const records = withoutDeleted(progress.records, topic).sort((a, b) => a.timestamp - b.timestamp)
  // The search has paused for hits that are gone by now.
  const isEmptied = records.length === 0 && progress.records.length > 0 && !isComplete
  useEffect(() => void (isEmptied && setRunning(true)), [isEmptied])
  return (
    <>
      <div className="strip">
        <progress aria-label="Search progress" max={total || 1} value={isComplete ? total || 1 : scanned} />
        <span role="status" aria-busy={isRunning}>
          <strong>{plural(records.length, 'result')}</strong>{' '}
          <span className="muted">
            in {!isComplete ? `${count(scanned)} of` : warning === undefined ? 'all' : 'the first'} {plural(total, 'offset')}
          </span>
        </span>
        <span className="row end">
          {!isComplete && (
            <button type="button" className="button" onClick={() => setRunning(!isRunning)}>
              {isRunning ? <Square /> : <Play />} {isRunning ? 'Stop' : 'Continue'}
            </button>
          )}
          <DialogButton label="Export" icon={Download}>
            <Export selection={selection} shown={records} isPartial={!isComplete} />
          </DialogButton>
        </span>
      </div>
      {error && <Failure error={error} />}
      {warning && (
        <Notice tone="warning" title="The search ends early.">
          {sentence(warning)}
        </Notice>
      )}
      {undecoded > 0 && (
        <Notice title={`Keys and values that could not be decoded and were searched as raw bytes only: ${count(undecoded)}`} />
      )}
      {records.length > 0 && <MessageTable topic={topic} records={records} marked={search.text} />}
      {records.length === 0 && isRunning && <Skeleton />}
      {records.length === 0 && !isRunning && !error && (
        <Empty icon={SearchX} title={isComplete && !warning ? 'No matching messages' : 'No matches so far'} />
      )}
    </>
  )
}
