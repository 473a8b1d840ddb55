/**
 * Finds out where the consumers of a group began in partitions without a commit, so that the records before that are no lag. No request
 * says so. When a member asks for its offsets, the leaders watch what it looks up and fetches soon afterwards (`start-reads.ts`).
 */
import { crc32 } from 'node:zlib'
import type { Clock } from '../../storage/env.ts'
import { within } from '../../storage/tasks/timeout.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Place, TopicLogs, WatchId } from './ports.ts'

/** A consumer has looked up the end, or fetched the start, within this time. */
const FIRST_FETCH_MS = 3000
/** If a leader takes longer, nothing is learned about its partitions. */
const LEADERS_MS = 1000

export const WATCH_MS_MAX = FIRST_FETCH_MS + 2 * LEADERS_MS

export interface Requester {
  readonly clientId: string | null
  readonly clientHost: string
  readonly connectionId: string
}

/** Checksums, because a client id can be too long to send with each partition. */
export function requesterOf({ clientId, clientHost, connectionId }: Requester): [client: number, connection: number] {
  return [crc32(`${clientHost} ${clientId ?? ''}`), crc32(connectionId)]
}

const keyOf = ({ topicId, partition }: Place): string => `${topicId} ${partition}`

export class Beginnings {
  readonly #offsets = new Map<string, number>()
  /** The partitions that were asked for since the last rebalance. Later requests for them come from tools. */
  readonly #asked = new Set<string>()

  /** The end at which the group began; null if it began at the start, or that is unknown. */
  of(topicId: TopicId, partition: number): number | null {
    return this.#offsets.get(keyOf({ topicId, partition })) ?? null
  }

  rebalanced(): void {
    this.#asked.clear()
  }

  /** Call before a member learns that these assigned partitions have no commit. */
  async watch(
    uncommitted: readonly Place[],
    member: Requester,
    { clock, logs }: { readonly clock: Clock; readonly logs: TopicLogs },
  ): Promise<void> {
    const places = uncommitted.filter(place => !this.#asked.has(keyOf(place)))
    for (const place of places) this.#asked.add(keyOf(place))
    if (places.length === 0) return
    const id: WatchId = [...requesterOf(member), Math.round(clock.monotonic())]
    const before = await within(clock, LEADERS_MS, logs.startReadsOf(places, id))
    if (before === undefined || before.values().every(({ end }) => end === 0)) return
    const compare = async (): Promise<void> => {
      const after = await within(clock, LEADERS_MS, logs.startReadsOf(places, id))
      for (const [place, { began, end }] of after ?? []) {
        if (began === 'start') this.#offsets.delete(keyOf(place))
        if (began === 'end') this.#offsets.set(keyOf(place), end)
      }
    }
    clock.schedule(FIRST_FETCH_MS, () => void compare())
  }
}
