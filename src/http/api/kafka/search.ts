/**
 * Searches the keys, values and headers of a topic for a text. Batches that do not contain the text are not split into records, unless they
 * must be decoded.
 */
import type { RecordCursor } from '../../../../protocol/records/record.ts'
import type { TopicRecord } from '../../../contract/records.ts'
import type { Checked, Output } from '../../../contract/routes.ts'
import type { Context } from '../../../calls/context.ts'
import { EVENT_BYTES } from './follow.ts'
import { cursorOf, positionsToEnd, scanOptions } from './positions.ts'
import { asBuffer, jsonOf } from '../../../display/record-json.ts'
import { readerOf } from './record-reader.ts'
import type { Read } from './record-reader.ts'
import { Scan } from '../../../calls/scan.ts'
import type { Range } from '../../../calls/scan.ts'
import { SearchOrder } from './search-order.ts'
import type { Hit } from './search-order.ts'
import { SearchPace } from './search-pace.ts'
import { filterOf, matcherOf } from '../../../display/text-matcher.ts'
import type { Matcher } from '../../../display/text-matcher.ts'

type Key = 'GET /topics/:topic/records/search'

const PROGRESS_MS = 200

export async function* searchRecords(input: Checked<Key>, context: Context): AsyncGenerator<Output<Key>> {
  const { clock } = context
  const { limit, truncate, text, matchCase } = input
  const contains = matcherOf(text, matchCase)
  const { positions, ...leftOut } = await positionsToEnd(input, context, 'fresh copy')
  const reader = await readerOf(input, context, jsonOf)
  const { decoder } = reader
  const sides = (['key', 'value'] as const).filter(side => input.in === 'all' || input.in === side)
  const isEncoded = decoder === null ? undefined : (cursor: RecordCursor) => sides.some(side => decoder.mayHaveSchema(cursor, side))
  const filter = { ...filterOf(text, matchCase), isEncoded }
  const scan = new Scan(context, { ...scanOptions(input), filter }, [])
  const order = new SearchOrder(positions)
  const pace = new SearchPace(context)
  const total = offsetsOf(order.left)
  let hits = 0
  let reportedMs = -Infinity
  for (let records: TopicRecord[] = []; ;) {
    const { left } = order
    const scanned = total - offsetsOf(left)
    const end = scanned === total ? 'complete' : hits === limit ? 'limit' : null
    if (end !== null || records.length > 0 || clock.monotonic() - reportedMs >= PROGRESS_MS) {
      yield { records, scanned, total, hits, cursor: cursorOf(left), ...(decoder && { undecoded: decoder.failures }), end, ...leftOut }
      reportedMs = clock.monotonic()
    }
    if (end !== null) return
    await pace.rest()
    if (scan.isDone) for (const range of order.nextRound()) scan.add(range)
    const candidates: (Hit & Read & { isSure: boolean })[] = []
    let [bytes, sure] = [0, 0]
    await scan.read((cursor, range) => {
      const isSure = isHit(cursor, input.in, contains)
      if (!isSure && isEncoded?.(cursor) !== true) return true
      const read = reader.read(cursor, range.partition)
      candidates.push({ ...read, isSure })
      bytes += read.bytes
      sure += Number(isSure)
      return hits + sure < limit && bytes < EVENT_BYTES
    })
    const decoded = await decoder?.decode(candidates, { truncate, search: { text, matchCase } }, context.signal)
    const decodedHits = new Set(decoded?.filter(({ side }) => sides.includes(side)).map(({ record }) => record))
    const found = candidates.filter(({ record, isSure }) => isSure || decodedHits.has(record))
    records = order.add(found, limit - hits)
    hits += records.length
  }
}

function offsetsOf(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { from, to }) => sum + to - from, 0)
}

function isHit(cursor: RecordCursor, part: Checked<Key>['in'], contains: Matcher): boolean {
  const bytes = asBuffer(cursor.bytes)
  const has = (start: number, end: number): boolean => start !== -1 && contains(bytes, start, end)
  if ((part === 'all' || part === 'value') && has(cursor.valueStart, cursor.valueEnd)) return true
  if ((part === 'all' || part === 'key') && has(cursor.keyStart, cursor.keyEnd)) return true
  if (part !== 'all' && part !== 'headers') return false
  while (cursor.nextHeader()) {
    if (has(cursor.headerKeyStart, cursor.headerKeyEnd) || has(cursor.headerValueStart, cursor.headerValueEnd)) return true
  }
  return false
}
