/** Streams the records of a topic as they arrive. */
import type { Bytes } from '../contract/records.ts'
import type { Checked, Output } from '../contract/routes.ts'
import { invalid } from './calls.ts'
import type { Context } from './calls.ts'
import { topicOf } from './partitions.ts'
import { cursorOf, positionsOf, positionsToEnd, scanOptions } from './positions.ts'
import type { ContentOf, RecordOf } from './record-json.ts'
import { readerOf } from './record-reader.ts'
import type { Read } from './record-reader.ts'
import { Scan } from './scan.ts'

type Key = 'GET /topics/:topic/records/follow'

export interface FollowEvent<Content> extends Omit<Output<Key>, 'records'> {
  records: RecordOf<Content>[]
}

/** An event ends with the record that reaches this size. */
export const EVENT_BYTES = 256 * 1024
const NEW_PARTITIONS_MS = 10_000

export async function* followRecords<Content extends Bytes | Buffer>(
  input: Checked<Key>,
  context: Context,
  contentOf: ContentOf<Content>,
): AsyncGenerator<FollowEvent<Content>> {
  const { clock } = context
  const { topic, untilEnd } = input
  if (!untilEnd && (input.untilOffset ?? input.untilTime) !== undefined) throw invalid('untilOffset and untilTime require untilEnd')
  // A stream that starts at the first record and never ends needs no end offsets, so it need not ask the source of a mirror.
  const { positions, ...leftOut } = untilEnd
    ? await positionsToEnd(input, context, 'source')
    : { positions: await positionsOf(input, 'latest', context, input.from === 'earliest' ? 'copy' : 'source') }
  const ranges = positions.map(({ partition, offset, end }) => ({ partition, from: offset, to: untilEnd ? end : Infinity }))
  const scan = new Scan(context, scanOptions(input), ranges)
  const reader = await readerOf(input, context, contentOf)
  yield { records: [], cursor: cursorOf(ranges), ...leftOut }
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
