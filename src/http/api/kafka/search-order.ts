/**
 * Puts the hits of several partitions in the order of time. The partitions are searched in rounds of growing windows, and a hit waits until
 * all of them have reached its time. If too many wait, the latest are dropped, and found again in a later round.
 */
import type { TopicRecord } from '../../../contract/records.ts'
import { EVENT_BYTES } from './follow.ts'
import type { Position } from './positions.ts'
import type { Range } from '../../../calls/scan.ts'

export interface Hit {
  readonly record: TopicRecord
  readonly bytes: number
}

/** The progress in one partition. */
interface Side {
  /** The window of this round. */
  range: Range
  readonly end: number
  /** The length of the next window. */
  offsets: number
  /** The time of its last hit. It never decreases, so that the hits of a partition keep their order. */
  hitMs: number
}

/** The first window is this share of a partition, so that all windows cover about the same time, but no shorter than `OFFSETS_MIN`. */
const FIRST_SHARE = 1 / 64
const OFFSETS_MIN = 1000
const WAITING_BYTES = 8 * EVENT_BYTES

export class SearchOrder {
  readonly #sides: ReadonlyMap<number, Side>
  #waiting: (Hit & { readonly side: Side; readonly timeMs: number })[] = []

  constructor(positions: readonly Position[]) {
    this.#sides = new Map(
      positions.map(({ partition, offset, end }) => {
        const offsets = Math.max(OFFSETS_MIN, Math.ceil((end - offset) * FIRST_SHARE))
        return [partition, { range: { partition, from: offset, to: offset }, end, offsets, hitMs: -Infinity }]
      }),
    )
  }

  /** Where a search that continues this one begins in each partition, and where it ends. */
  get left(): Range[] {
    const first = new Map(this.#waiting.toReversed().map(({ side, record }) => [side, record.offset]))
    return Array.from(this.#sides.values(), side => ({ ...side.range, from: first.get(side) ?? side.range.from, to: side.end }))
  }

  /** Returns the windows of the next round, the earliest first. */
  nextRound(): Range[] {
    const open = [...this.#sides.values()].filter(({ range, end }) => range.from < end)
    for (const side of open) {
      side.range = { ...side.range, to: Math.min(side.end, side.range.from + side.offsets) }
      side.offsets = Math.min(2 * side.offsets, side.end)
    }
    return open.sort((a, b) => reachedMs(a) - reachedMs(b) || 0).map(({ range }) => range)
  }

  /** Takes the hits of a read, and returns those whose turn has come. `wanted` is the number of hits that the search still needs. */
  add(hits: readonly Hit[], wanted: number): TopicRecord[] {
    for (const hit of hits) {
      const side = this.#sides.get(hit.record.partition)!
      side.hitMs = Math.max(side.hitMs, hit.record.timestamp)
      this.#waiting.push({ ...hit, side, timeMs: side.hitMs })
    }
    // The sort is stable, which keeps the order within a partition.
    this.#waiting.sort((a, b) => a.timeMs - b.timeMs)
    const dueMs = this.#sides.values().reduce((least, side) => Math.min(least, reachedMs(side)), Infinity)
    const due = this.#waiting.splice(0, Math.min(wanted, this.#waiting.findLastIndex(({ timeMs }) => timeMs <= dueMs) + 1))
    this.#dropBeyond(wanted - due.length)
    return due.map(({ record }) => record)
  }

  #dropBeyond(count: number): void {
    let bytes = 0
    const over = this.#waiting.findIndex((hit, index) => index === count || ((bytes += hit.bytes) > WAITING_BYTES && index > 0))
    if (over === -1) return
    const dropped = this.#waiting.splice(over)
    for (const { side, record, timeMs } of dropped.toReversed()) {
      side.range.from = record.offset
      side.range.reachedMs = side.hitMs = timeMs
    }
    // In this round, these partitions could only find more hits to drop.
    for (const side of this.#sides.values()) if (reachedMs(side) >= dropped[0]!.timeMs) side.range.to = side.range.from
  }
}

/** The time before which the partition has no further hits, if its timestamps grow with its offsets. */
function reachedMs({ range, end, hitMs }: Side): number {
  return range.from < end ? Math.max(range.reachedMs ?? -Infinity, hitMs) : Infinity
}
