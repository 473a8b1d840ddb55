/** What a reset of offsets means for the records that a group reads. */
import type { ResetEffects } from '../../../contract/groups.ts'
import type { Context } from '../../../calls/context.ts'
import { FilteredScan } from './filtered-scan.ts'
import type { TableSearch } from './follow.ts'
import { LATEST, offsetsAt, operationsIn } from '../../../calls/partitions.ts'
import type { Place, TopicMetadata } from '../../../calls/partitions.ts'
import { Scan } from '../../../calls/scan.ts'
import type { Range } from '../../../calls/scan.ts'

/** No read begins after this time. */
const READ_MS = 2000
/** More offsets are not read to count their records. */
const COUNTED_MAX = 100_000

export interface Move extends Place {
  /** Where the group would go on without the reset. */
  readonly from: number
  readonly to: number
}

/** Counts the records between the old and the new offsets. Transaction markers, aborted records and gaps take offsets too. */
export async function effectsOf(context: Context, topics: readonly TopicMetadata[], moves: readonly Move[]): Promise<ResetEffects> {
  const untilMs = context.clock.monotonic() + READ_MS
  const isSmall = moves.reduce((sum, { from, to }) => sum + Math.abs(to - from), 0) <= COUNTED_MAX
  const byTopic = Map.groupBy(moves, ({ topic }) => topic)
  const effects = { repeated: 0, skipped: 0, isExact: true }
  for (const topic of topics) {
    const { name } = topic
    const moved = byTopic.get(name!)!.filter(({ from, to }) => from !== to)
    const stableEnds = await offsetsAt(context, moved, LATEST, { isCommitted: true, of: 'copy' })
    const ranges = new Map<Range, Move>()
    for (const [at, move] of moved.entries()) {
      const from = Math.min(move.from, move.to)
      ranges.set({ partition: move.partition, from, to: Math.max(from, Math.min(Math.max(move.from, move.to), stableEnds[at]!)) }, move)
    }
    const add = ({ from, to }: Move, count: number): boolean => (effects[to < from ? 'repeated' : 'skipped'] += count) >= 0
    const scan = new Scan(context, { topic: name!, isCommitted: true }, [...ranges.keys()])
    if (isSmall && mayRead(topic))
      while (!scan.isDone && context.clock.monotonic() < untilMs) await scan.read((_, range) => add(ranges.get(range)!, 1))
    for (const [range, move] of ranges) {
      const unread = Math.max(move.from, move.to) - range.from
      add(move, unread)
      effects.isExact &&= unread === 0
    }
  }
  return effects
}

/**
 * Counts the records after the new offsets that are older than the time of a reset. An offset is that of the first record which is at least
 * as new, so no newer record lies before it.
 */
export async function olderRecordsOf(
  context: Context,
  topics: readonly TopicMetadata[],
  moves: readonly Move[],
  timeMs: number,
  table: TableSearch | undefined,
): Promise<NonNullable<ResetEffects['older']>> {
  const untilMs = context.clock.monotonic() + READ_MS
  const byTopic = Map.groupBy(moves, ({ topic }) => topic)
  const window = { sinceMs: 0, untilMs: timeMs }
  const older = { records: 0, isComplete: topics.every(mayRead) }
  for (const { name } of topics.filter(mayRead)) {
    const ofTopic = byTopic.get(name!)!
    const ends = await offsetsAt(context, ofTopic, LATEST, { isCommitted: true, of: 'copy' })
    const ranges = ofTopic.map(({ partition, to }, at) => ({ partition, from: to, to: ends[at]! }))
    const find = table && (() => table.inWindow(name!, window))
    const scan = new FilteredScan(context, { topic: name!, isCommitted: true, window, find }, ranges)
    while (!scan.isDone && context.clock.monotonic() < untilMs) await scan.read(() => ++older.records > 0)
    older.isComplete &&= scan.isDone
  }
  return older
}

function mayRead({ topicAuthorizedOperations }: TopicMetadata): boolean {
  return operationsIn(topicAuthorizedOperations).includes('READ')
}
