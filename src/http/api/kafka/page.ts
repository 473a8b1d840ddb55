/**
 * Reads a page of records, forward or backward, from any number of partitions. It reads a growing window of each partition and keeps the
 * records that are nearest in time. A partition is finished as soon as one of its records does not fit.
 */
import { inChunks } from '../../../calls/calls.ts'
import type { Checked, Output } from '../../../contract/routes.ts'
import type { Context } from '../../../calls/context.ts'
import { cursorOf, positionsOf, scanOptions } from './positions.ts'
import type { Position } from './positions.ts'
import { jsonOf } from '../../../display/record-json.ts'
import { readerOf } from './record-reader.ts'
import type { Read, RecordReader } from './record-reader.ts'
import { RANGES_AT_ONCE, Scan } from '../../../calls/scan.ts'

type Input = Checked<'GET /topics/:topic/records'>

/** The progress in one partition. */
interface Side extends Position {
  /** The page covers the offsets between `offset` and this one. */
  reached: number
  /** The sort key (`Candidate.distance`) of the last record that was read from this partition. */
  distance: number
  isFinished: boolean
}

interface Candidate extends Read {
  readonly side: Side
  /**
   * The sort key: the timestamp, negated when reading backward. It is adjusted never to decrease within a partition, so that a page has no
   * holes.
   */
  distance: number
}

export const PAGE_BYTES = 8 * 1024 * 1024

export async function readPage(input: Input, context: Context): Promise<Output<'GET /topics/:topic/records'>> {
  const { limit, direction = input.from === 'latest' ? 'backward' : 'forward' } = input
  const isForward = direction === 'forward'
  const sign = isForward ? 1 : -1
  const positions = await positionsOf(input, isForward ? 'earliest' : 'latest', context)
  const sides = positions.map((position): Side => ({ ...position, reached: position.offset, distance: -Infinity, isFinished: false }))
  const hasMore = ({ reached, start, end }: Side): boolean => (isForward ? reached < end : reached > start)
  const reader = await readerOf(input, context, jsonOf)
  let page: Candidate[] = []
  let open = sides.filter(hasMore)
  for (let window = Math.min(limit + 1, Math.ceil((2 * limit) / open.length)); open.length > 0; window *= 2) {
    for (const some of inChunks(open, RANGES_AT_ONCE)) {
      const unfinished = some.filter(side => !side.isFinished)
      const found = await readWindows(unfinished, sign * window, input, reader, context)
      for (const candidate of found) {
        const { side, record } = candidate
        candidate.distance = side.distance = Math.max(side.distance, sign * record.timestamp)
      }
      // The sort is stable, which keeps the order within a partition.
      page = [...page, ...found].toSorted((a, b) => a.distance - b.distance || sign * (a.side.partition - b.side.partition))
      for (const { side, record } of page.splice(fitting(page, limit))) {
        side.isFinished = true
        side.reached = isForward ? Math.min(side.reached, record.offset) : Math.max(side.reached, record.offset + 1)
      }
    }
    open = open.filter(side => hasMore(side) && !side.isFinished)
  }
  const records = (isForward ? page : page.toReversed()).map(({ record }) => record)
  await reader.finish(isForward ? page : page.toReversed())
  const before = sides.map(side => ({ ...side, from: Math.min(side.offset, side.reached) }))
  const after = sides.map(side => ({ ...side, from: Math.max(side.offset, side.reached) }))
  return {
    records,
    next: cursorOf(after),
    previous: cursorOf(before),
    hasNext: after.some(({ from, end }) => from < end),
    hasPrevious: before.some(({ from, start }) => from > start),
  }
}

/**
 * Reads up to `offsets` further offsets of each partition, backward if the number is negative. Returns each partition's records in that
 * direction. If they exceed a page, those beyond the first one that does not fit are left out.
 */
async function readWindows(
  sides: readonly Side[],
  offsets: number,
  input: Input,
  reader: RecordReader,
  context: Context,
): Promise<Candidate[]> {
  const { limit } = input
  const isForward = offsets > 0
  const windows = new Map(
    sides.map(side => {
      const { partition, reached, start, end } = side
      side.reached = Math.min(Math.max(reached + offsets, start), end)
      const range = { partition, from: Math.min(reached, side.reached), to: Math.max(reached, side.reached) }
      return [range, { side, found: [] as Candidate[], bytes: 0 }]
    }),
  )
  await new Scan(context, scanOptions(input), [...windows.keys()]).readAll((cursor, range) => {
    const window = windows.get(range)!
    const { side, found } = window
    const { record, parts, bytes } = reader.read(cursor, range.partition)
    found.push({ record, parts, bytes, side, distance: 0 })
    window.bytes += bytes
    const overflows = (count: number, total: number): boolean => count > limit || (count > 1 && total > PAGE_BYTES)
    if (!isForward) while (overflows(found.length - 1, window.bytes - found[0]!.bytes)) window.bytes -= found.shift()!.bytes
    else if (overflows(found.length, window.bytes)) range.to = range.from
    return true
  })
  return [...windows.values()].flatMap(({ found }) => (isForward ? found : found.toReversed()))
}

/** How many of the candidates fit into a page; at least one, if there is any. */
function fitting(candidates: readonly Candidate[], limit: number): number {
  let bytes = 0
  const over = candidates.findIndex((candidate, index) => (bytes += candidate.bytes) > PAGE_BYTES && index > 0)
  return Math.min(limit, over === -1 ? candidates.length : over)
}
