/**
 * Where a backup ends the partitions of the internal topics. The end of one lane is one moment, but several lanes are not read at the same
 * moment: one may have an effect whose cause another lacks. So the cut grows until it has every record up to the time of its newest one.
 */
import type { Offset } from '../types.ts'
import type { PartitionTail } from './lanes.ts'

/** More rounds mean that the clock of a broker is ahead of the others. */
const ROUNDS_MAX = 8

export class CoordinatorsCut {
  readonly #ends = new Map<string, Offset>()
  #newestMs = -Infinity

  /** Begins with all of `tails`. */
  constructor(tails: readonly PartitionTail[]) {
    for (const tail of tails) {
      this.#ends.set(keyOf(tail), tail.nextOffset)
      for (const { maxTimestamp } of tail.batches) this.#newestMs = Math.max(this.#newestMs, maxTimestamp)
    }
  }

  endOf(tail: PartitionTail): Offset {
    return this.#ends.get(keyOf(tail)) ?? 0
  }

  /** Calls `readOn` until it brings no record that belongs to the cut. Returns false if that does not happen. */
  async addCauses(readOn: () => Promise<readonly PartitionTail[]>): Promise<boolean> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      let hasGrown = false
      for (const tail of await readOn()) {
        const last = tail.batches.findLast(({ maxTimestamp }) => maxTimestamp <= this.#newestMs)
        if (last === undefined || last.lastOffset < this.endOf(tail)) continue
        this.#ends.set(keyOf(tail), last.lastOffset + 1)
        hasGrown = true
      }
      if (!hasGrown) return true
    }
    return false
  }
}

function keyOf({ topicId, partition }: PartitionTail): string {
  return `${topicId}/${partition}`
}
