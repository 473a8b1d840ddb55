/** Watches the lookups and fetches of a consumer in a partition without a commit, to tell its coordinator where it has begun. */
import type { Clock } from '../../storage/env.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { WATCH_MS_MAX, requesterOf } from './beginnings.ts'
import type { Requester } from './beginnings.ts'
import type { StartReads, WatchId } from './ports.ts'

type Request = 'end lookup' | 'other lookup' | 'start fetch' | 'end fetch'

interface Watch {
  readonly id: WatchId
  readonly end: number
  /** By connection, for all with the consumer's client id and host. Other programs can share both. */
  readonly requests: Map<number, Set<Request>>
}

const watches = new WeakMap<PartitionLog, Map<string, Watch>>()

export function noteFetch(log: PartitionLog, offset: number, from: Requester): void {
  if (!watches.has(log)) return
  const isAtStart = offset <= log.logStartOffset && offset < log.highWatermark
  note(log, from, ({ end }) => (isAtStart ? 'start fetch' : offset >= end ? 'end fetch' : null))
}

export function noteLookup(log: PartitionLog, isOfEnd: boolean, from: Requester): void {
  if (watches.has(log)) note(log, from, () => (isOfEnd ? 'end lookup' : 'other lookup'))
}

function note(log: PartitionLog, from: Requester, requestIn: (watch: Watch) => Request | null): void {
  const [client, connection] = requesterOf(from)
  for (const watch of watches.get(log)!.values()) {
    const request = watch.id[0] === client ? requestIn(watch) : null
    if (request !== null) watch.requests.getOrInsert(connection, new Set()).add(request)
  }
}

/** The first call with an id begins to watch. */
export function startReadsOf(log: PartitionLog, id: WatchId, clock: Clock): StartReads {
  const ofLog = watches.getOrInsert(log, new Map())
  const watch = ofLog.getOrInsertComputed(id.join(), key => {
    clock.schedule(WATCH_MS_MAX, () => {
      ofLog.delete(key)
      if (ofLog.size === 0) watches.delete(log)
    })
    return { id, end: log.highWatermark, requests: new Map() }
  })
  return { began: beginningOf(watch), end: watch.end }
}

/** If the requests disagree, the start counts, so that no unread record is hidden. */
function beginningOf({ id: [, connection], requests }: Watch): StartReads['began'] {
  if (requests.values().some(made => made.has('start fetch'))) return 'start'
  const hasLookup = (made: Set<Request>): boolean => made.has('end lookup') || made.has('other lookup')
  // kafkajs looks up offsets on the connection to its coordinator, if that broker leads the partition.
  const own = requests.get(connection)
  const candidates = own !== undefined && hasLookup(own) ? [own] : requests.values().filter(hasLookup).toArray()
  if (candidates.length === 0) return null
  // Some clients look up both ends, wherever they begin.
  return candidates.every(made => made.has('end lookup') && (!made.has('other lookup') || made.has('end fetch'))) ? 'end' : 'start'
}
