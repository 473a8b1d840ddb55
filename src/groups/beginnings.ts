/**
 * Finds out where the consumers of a group began in partitions without a commit, so that the records before that are no lag. No request
 * says so. A consumer that has just asked for its offsets began at the end if, soon afterwards, the partition's end is looked up and its
 * start is not fetched. A consumer that is paused at the start does neither.
 */
import type { Clock } from '../../storage/env.ts'
import { within } from '../../storage/tasks/timeout.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Place, TopicLogs } from './ports.ts'

/** A consumer has looked up the end, or fetched the start, within this time. */
const FIRST_FETCH_MS = 3000
/** If a leader takes longer, nothing is learned about its partitions. */
const LEADERS_MS = 1000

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

  /** Call before a consumer learns that these assigned partitions have no commit. */
  async watch(uncommitted: readonly Place[], { clock, logs }: { readonly clock: Clock; readonly logs: TopicLogs }): Promise<void> {
    const places = uncommitted.filter(place => !this.#asked.has(keyOf(place)))
    for (const place of places) this.#asked.add(keyOf(place))
    if (places.length === 0) return
    const before = await within(clock, LEADERS_MS, logs.startReadsOf(places))
    if (before === undefined || before.values().every(({ end }) => end === 0)) return
    const compare = async (): Promise<void> => {
      const after = await within(clock, LEADERS_MS, logs.startReadsOf(places))
      for (const [place, now] of after ?? []) {
        const then = before.get(place)
        if (then === undefined) continue
        if (now.count > then.count) this.#offsets.delete(keyOf(place))
        if (now.count === then.count && now.endLookups > then.endLookups) this.#offsets.set(keyOf(place), then.end)
      }
    }
    clock.schedule(FIRST_FETCH_MS, () => void compare())
  }
}
