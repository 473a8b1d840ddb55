/** Streams the records of a topic as they arrive. */
import type { Bytes } from '../../../contract/records.ts'
import type { Checked, Output } from '../../../contract/routes.ts'
import { invalid } from '../../../calls/context.ts'
import type { Context } from '../../../calls/context.ts'
import { ALL_TIME, FilteredScan } from './filtered-scan.ts'
import type { Candidates, Finder, Window } from './filtered-scan.ts'
import { timeOf, topicOf } from '../../../calls/partitions.ts'
import { cursorOf, positionsOf, positionsToEnd, scanOptions } from './positions.ts'
import type { ContentOf, RecordOf } from '../../../display/record-json.ts'
import { readerOf } from './record-reader.ts'
import type { Read } from './record-reader.ts'
import type { Range } from '../../../calls/scan.ts'

type Key = 'GET /topics/:topic/records/follow'

export interface FollowEvent<Content> extends Omit<Output<Key>, 'records'> {
  records: RecordOf<Content>[]
}

/** What a broker can find out from the table of a topic. All of it requires the right to read the topic. */
export interface TableSearch {
  /** The offsets that may have committed records of the window; null if the statistics exclude none. */
  inWindow(topic: string, window: Window): Promise<Candidates | null>
  /** Flushes the topic. Returns by partition the offset below which the table has all committed records. */
  flush(topic: string): Promise<ReadonlyMap<number, number>>
  /** The offsets of the records that meet a condition in SQL. */
  matching(topic: string, where: string, window: Window, ranges: readonly Range[]): Promise<Candidates>
}

/** An event ends with the record that reaches this size. */
export const EVENT_BYTES = 256 * 1024
const NEW_PARTITIONS_MS = 10_000

export async function* followRecords<Content extends Bytes | Buffer>(
  input: Checked<Key>,
  context: Context,
  contentOf: ContentOf<Content>,
  table?: TableSearch,
): AsyncGenerator<FollowEvent<Content>> {
  const { clock } = context
  const { topic, untilEnd, where } = input
  if (!untilEnd && (input.untilOffset ?? input.untilTime ?? where) !== undefined)
    throw invalid('untilOffset, untilTime and where require untilEnd')
  const window = windowOf(input)
  const find = finderOf(input, window, table)
  const readableEnds = where === undefined ? undefined : () => table!.flush(topic)
  // A stream that starts at the first record and never ends needs no end offsets, so it need not ask the source of a mirror.
  const { positions, ...leftOut } = untilEnd
    ? await positionsToEnd({ ...input, window, readableEnds }, context, where === undefined ? 'source' : 'fresh copy')
    : { positions: await positionsOf(input, 'latest', context, input.from === 'earliest' ? 'copy' : 'source') }
  const ranges = positions.map(({ partition, offset, end }) => ({ partition, from: offset, to: untilEnd ? end : Infinity }))
  const scan = new FilteredScan(context, { ...scanOptions(input), window, find }, ranges)
  const reader = await readerOf(input, context, contentOf)
  const sqlWarnings = [...(await scan.find())]
  yield { records: [], cursor: cursorOf(ranges), ...leftOut, ...(sqlWarnings.length > 0 && { sqlWarnings }) }
  let checkedMs = untilEnd || input.partition !== undefined ? Infinity : clock.monotonic()
  for (let left = input.limit ?? Infinity; left > 0 && !scan.isDone;) {
    const reads: Read<Content>[] = []
    let bytes = 0
    await scan.read((cursor, { partition }) => {
      const read = reader.read(cursor, partition)
      bytes += read.bytes
      return reads.push(read) < left && bytes < EVENT_BYTES
    })
    left -= reads.length
    await reader.finish(reads)
    const records = reads.map(({ record }) => record)
    // The last cursor also passes the transaction markers at the end, so that a group which commits it has no lag.
    if (records.length > 0 || scan.isDone) yield { records, cursor: cursorOf(ranges) }
    if (clock.monotonic() - checkedMs < NEW_PARTITIONS_MS) continue
    checkedMs = clock.monotonic()
    for (const { partitionIndex } of (await topicOf(context, topic)).partitions.slice(ranges.length)) {
      ranges.push({ partition: partitionIndex, from: 0, to: Infinity })
      scan.add(ranges.at(-1)!)
    }
  }
}

function windowOf({ time, since, untilTime }: Checked<Key>): Window {
  const from = since ?? (untilTime === undefined ? undefined : time)
  if ((from ?? untilTime) === undefined) return ALL_TIME
  return { sinceMs: from === undefined ? -Infinity : timeOf(from), untilMs: untilTime === undefined ? Infinity : timeOf(untilTime) }
}

/** A table has neither open nor aborted transactions. */
function finderOf({ topic, where, isolation }: Checked<Key>, window: Window, table: TableSearch | undefined): Finder | undefined {
  if (where === undefined)
    return table && window !== ALL_TIME && isolation === 'committed' ? () => table.inWindow(topic, window) : undefined
  if (table === undefined) throw invalid("where: a condition needs a broker's HTTP port")
  if (isolation !== 'committed') throw invalid('where: a condition can only select committed records')
  return ranges => table.matching(topic, where, window, ranges)
}
