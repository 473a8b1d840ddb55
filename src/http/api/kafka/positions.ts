/** Determines the offsets at which the reading of a topic starts, and formats cursors. */
import type { Checked } from '../../../contract/routes.ts'
import { invalid } from '../../../calls/context.ts'
import type { Context } from '../../../calls/context.ts'
import { ALL_TIME, FilteredScan } from './filtered-scan.ts'
import type { Window } from './filtered-scan.ts'
import { LATEST, boundsOf, offsetsAt, placesOf, timeOf, topicOf, within } from '../../../calls/partitions.ts'
import type { Bounds, OffsetOptions } from '../../../calls/partitions.ts'
import type { Range, ScanOptions } from '../../../calls/scan.ts'

type Reading = Omit<Checked<'GET /topics/:topic/records'>, 'direction' | 'limit'>

interface Until {
  readonly untilOffset?: number | undefined
  readonly window?: Window
  /** Whether each partition ends before its first record that is too new for the window. */
  readonly stopAtTime?: boolean | undefined
  /** Returns by partition the offset below which the records can be read, if that may be less than the last stable offset. */
  readonly readableEnds?: (() => Promise<ReadonlyMap<number, number>>) | undefined
}

export interface Position extends Bounds {
  readonly partition: number
  /** Between `start` and `end`. */
  readonly offset: number
}

/**
 * Returns the start position in each partition. `otherwise` applies if the input names no start. For a mirror, `of` selects the offsets: a
 * page shows what has been copied, while a stream waits for what the source has.
 */
export async function positionsOf(
  input: Reading,
  otherwise: 'earliest' | 'latest',
  context: Context,
  of: OffsetOptions['of'] = 'fresh copy',
): Promise<Position[]> {
  const { topic, partition, from, offset, time, cursor } = input
  if ([from, offset, time, cursor].filter(start => start !== undefined).length > 1)
    throw invalid('specify at most one of "from", "offset", "time" and "cursor"')
  const { isCommitted } = scanOptions(input)
  const places = placesOf(await topicOf(context, topic), partition === undefined ? undefined : [partition])
  const atTime = time === undefined ? null : await offsetsAt(context, places, timeOf(time), { isCommitted, of })
  const bounds = await boundsOf(context, places, { isCommitted, of })
  const atCursor = cursor === undefined ? null : offsetsIn(cursor)
  const wanted = (number: number, index: number): number => {
    if (atTime !== null) return atTime[index] === -1 ? Infinity : atTime[index]!
    if (atCursor !== null) return atCursor.get(number) ?? 0
    return offset ?? ((from ?? otherwise) === 'latest' ? Infinity : 0)
  }
  return places.map(({ partition: number }, index) => ({
    partition: number,
    ...bounds[index]!,
    offset: within(bounds[index]!, wanted(number, index)),
  }))
}

/**
 * Like `positionsOf`, for a reading that goes to the end, or to an earlier offset or time. `warning` is set if an open transaction makes it end
 * before that, unless all the records that it holds back lie outside of the window.
 */
export async function positionsToEnd(
  input: Reading & Until,
  context: Context,
  of: 'source' | 'fresh copy',
): Promise<{ positions: Position[]; warning?: string }> {
  const { topic, partition, untilOffset = Infinity, window = ALL_TIME } = input
  const places = placesOf(await topicOf(context, topic), partition === undefined ? undefined : [partition])
  const options = { of: of === 'source' ? of : 'copy' } as const
  // The high watermarks come first, so that records which arrive meanwhile do not look as if they were held back.
  const highWatermarks = scanOptions(input).isCommitted ? await offsetsAt(context, places, LATEST, options) : []
  const stable = await positionsOf(input, 'earliest', context, of)
  const readable = await input.readableEnds?.()
  const all = stable.map(one => ({ ...one, end: Math.max(one.offset, Math.min(one.end, readable?.get(one.partition) ?? Infinity)) }))
  // After the ends, so that no record before them is overlooked.
  const atTime = input.stopAtTime === true && window.untilMs < Infinity ? await offsetsAt(context, places, window.untilMs, options) : []
  const stops = places.map((_, index) => Math.min(untilOffset, (atTime[index] ?? -1) === -1 ? Infinity : atTime[index]!))
  const positions = all.map((one, index) => ({ ...one, end: Math.min(one.end, Math.max(one.offset, stops[index] ?? Infinity)) }))
  const cut = all
    .map((one, index) => ({ ...one, left: Math.min(highWatermarks[index] ?? 0, stops[index] ?? 0) - one.end }))
    .filter(({ left }) => left > 0)
  if (window !== ALL_TIME) {
    const held = cut.map(one => ({ partition: one.partition, from: one.end, to: one.end + one.left }))
    const scan = new FilteredScan(context, { topic, isCommitted: false, window }, held)
    const found = { isWanted: false }
    while (!scan.isDone && !found.isWanted) await scan.read(() => !(found.isWanted = true))
    if (!found.isWanted) return { positions }
  }
  const [first] = cut
  if (first === undefined) return { positions }
  const where = `offset ${first.end} of partition ${first.partition}${cut.length > 1 ? ` (${cut.length} partitions are affected)` : ''}`
  const count = cut.reduce((sum, { left }) => sum + left, 0)
  const warning = `An open transaction is blocking records in ${topic}, starting at ${where}. Offsets omitted: ${count}. See bayou transactions list`
  return { positions, warning }
}

export function scanOptions({ topic, isolation }: Reading): ScanOptions {
  return { topic, isCommitted: isolation === 'committed' }
}

/** Formats a cursor. A partition that a cursor does not name is read from its start, so partitions at offset 0 are left out. */
export function cursorOf(ranges: readonly Pick<Range, 'partition' | 'from'>[]): string {
  return ranges
    .filter(({ from }, index) => from > 0 || index === 0)
    .map(({ partition, from }) => `${partition}:${from}`)
    .join(',')
}

/** The counterpart of `cursorOf`: the offsets by partition. */
export function offsetsIn(cursor: string): Map<number, number> {
  return new Map(cursor.split(',').map(pair => pair.split(':').map(Number) as [number, number]))
}
