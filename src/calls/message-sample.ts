/** Samples the newest records of a topic with the caller's rights, and detects the format of their values. */
import { BatchBuilder } from '../../protocol/records/encoder.ts'
import type { RecordCursor, RecordHeader } from '../../protocol/records/record.ts'
import { lookUp } from '../../storage/schemas/schema-lookup.ts'
import type { SchemaLookup, SchemaType } from '../../storage/schemas/schema-lookup.ts'
import { braceOpen, skipPrelude } from '../../storage/values/json/json-syntax.ts'
import { findHeader, idHeaders } from '../../storage/values/schema/schema-ids.ts'
import type { MessageFormat } from '../contract/tables.ts'
import { schemaNameAt } from '../display/encoded-parts.ts'
import type { Context } from './context.ts'
import { boundsOf, ledPlacesOf, topicOf } from './partitions.ts'
import { Scan } from './scan.ts'

export interface Message {
  readonly timestamp: number
  readonly hasKey: boolean
  readonly value: Uint8Array
}

export interface MessageSample {
  /** The newest first. */
  readonly messages: readonly Message[]
  /** The sampled records as one record batch. Null if the topic has no record with a value. */
  readonly batch: Uint8Array | null
  readonly records: number
  /** The formats of the values, the most frequent first. Empty unless at least half of the values have a known format. */
  readonly formats: MessageFormat[]
}

const PARTITIONS_ASKED_MAX = 1000
const PARTITIONS_MAX = 8
const BYTES_MAX = 2 * 1024 * 1024
const IDS_MAX = 20
const formatNames: Readonly<Record<SchemaType, MessageFormat>> = { AVRO: 'Avro', JSON: 'JSON', PROTOBUF: 'Protobuf' }

interface SampleOptions {
  readonly recordsMax: number
  /** The registry subject for values that carry no schema id. */
  readonly subject: string | undefined
  readonly partitionsMax?: number
  readonly bytesMax?: number
}

/** Reads backwards from the ends of the partitions in rounds, so that the byte limit cuts off the oldest records. */
export async function sampleOf(
  topic: string,
  { recordsMax, subject, partitionsMax = PARTITIONS_MAX, bytesMax = BYTES_MAX }: SampleOptions,
  schemas: SchemaLookup,
  context: Context,
): Promise<MessageSample> {
  const places = ledPlacesOf(await topicOf(context, topic)).slice(0, PARTITIONS_ASKED_MAX)
  const filled = (await boundsOf(context, places, { isCommitted: true, of: 'copy' }))
    .map((bounds, at) => ({ ...bounds, partition: places[at]!.partition }))
    .filter(({ start, end }) => start < end)
    .slice(0, partitionsMax)
  const each = Math.ceil(recordsMax / filled.length)
  /** Counts the values by schema id. The key is `{` for JSON objects, and the empty string for other values without an id. */
  const counts = new Map<string, number>()
  /** The messages of each round. The round with the oldest records comes first. */
  const rounds: (Message & { readonly key: Uint8Array | null; readonly headers: RecordHeader[] })[][] = []
  let bytes = 0
  for (let [done, depth] = [0, 1]; done < each && bytes < bytesMax; [done, depth] = [depth, 4 * depth]) {
    const ranges = filled.map(({ partition, start, end }) => ({
      partition,
      from: Math.max(start, end - Math.min(depth, each)),
      to: end - done,
    }))
    if (ranges.every(({ from, to }) => from >= to)) break
    rounds.unshift([])
    await new Scan(context, { topic, isCommitted: true }, ranges).readAll(record => {
      if (record.valueStart < 0) return true
      const [key, value] = [partOf(record, record.keyStart, record.keyEnd), partOf(record, record.valueStart, record.valueEnd)!]
      rounds[0]!.push({ timestamp: record.timestamp, hasKey: key !== null, key, value, headers: headersOf(record) })
      const kind = kindOf(record)
      counts.set(kind, (counts.get(kind) ?? 0) + 1)
      // The first round, which reads the newest record of each partition, has a higher byte limit.
      if ((bytes += record.recordEnd - record.valueStart + (key?.length ?? 0)) >= Math.max(bytesMax, done === 0 ? 4 * BYTES_MAX : 0))
        for (const range of ranges) range.to = range.from
      return true
    })
  }
  const [messages, builder] = [rounds.flat(), new BatchBuilder({ baseOffset: 0 })]
  for (const { key, value, headers } of messages) builder.append(builder.recordCount, 0, key, value, headers)
  const records = builder.recordCount
  const kinds = [...counts].toSorted((a, b) => b[1] - a[1]).slice(0, IDS_MAX)
  const found = await Promise.all(kinds.map(async ([kind, count]) => ({ format: await formatOf(kind, subject, schemas), count })))
  const known = found.reduce((sum, { format, count }) => sum + (format === null ? 0 : count), 0)
  const formats = known * 2 >= records ? [...new Set(found.flatMap(({ format }) => format ?? []))] : []
  const newestFirst = messages.toSorted((a, b) => a.timestamp - b.timestamp).toReversed()
  return { messages: newestFirst, batch: records === 0 ? null : builder.finish(), records, formats }
}

function kindOf(record: RecordCursor): string {
  const { bytes, valueStart, valueEnd } = record
  const name = schemaNameAt(record, 'value')
  const at = skipPrelude(bytes, valueStart + (name?.start ?? 0), valueEnd)
  const isObject =
    at < valueEnd && bytes[at] === braceOpen && /\}\s*$/.test(String.fromCharCode(...bytes.subarray(Math.max(at, valueEnd - 8), valueEnd)))
  return isObject ? '{' : (name?.key ?? '')
}

/**
 * Returns the format of the values of one `kindOf`. Returns null if it is unknown, and also if the registry does not answer: the result
 * only serves as advice to the user, which is not urgent.
 */
async function formatOf(kind: string, subject: string | undefined, schemas: SchemaLookup): Promise<MessageFormat | null> {
  if (kind === '{') return 'JSON'
  const lookups = [
    async () => (kind === '' ? null : await lookUp(schemas, /^\d+$/.test(kind) ? Number(kind) : kind)),
    async () => (subject === undefined ? null : await schemas.latest(subject)),
  ]
  for (const find of lookups) {
    const schema = await find().catch(() => null)
    if (schema !== null) return formatNames[schema.type]
  }
  return null
}

function partOf({ bytes }: RecordCursor, start: number, end: number): Uint8Array | null {
  return start < 0 ? null : Buffer.from(bytes.subarray(start, end))
}

/** Returns only the headers that carry a schema id. */
function headersOf(record: RecordCursor): RecordHeader[] {
  const headers: RecordHeader[] = []
  const span = { start: -1, end: -1 }
  for (const name of Object.values(idHeaders)) {
    record.rewindHeaders()
    findHeader(record, name, span)
    if (span.start >= 0) headers.push({ key: name.toString(), value: partOf(record, span.start, span.end) })
  }
  return headers
}
