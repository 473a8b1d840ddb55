/** Seeded histories of keys, Debezium's envelopes, and the map of keys that a consumer builds. */
import avsc from 'avsc'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import type { TopicClient } from '../readers/support.ts'

/** Compaction begins only when a test lowers `min.compaction.lag.ms`. */
export const compacted = {
  'cleanup.policy': 'compact',
  'segment.ms': '1',
  'min.cleanable.dirty.ratio': '0',
  'min.compaction.lag.ms': '86400000',
}

export function record(key: string | null, value: unknown, timestamp = Date.now()): RecordToEncode {
  const bytes =
    value === null || value instanceof Uint8Array ? value : Buffer.from(typeof value === 'string' ? value : JSON.stringify(value))
  return { timestamp, key: key === null ? null : Buffer.from(key), value: bytes }
}

export interface Row {
  readonly id: number
  readonly total: number
}

export function envelope(op: string, row: Row | null) {
  return { before: op === 'd' ? row : null, after: op === 'd' ? null : row, source: { connector: 'postgresql', table: 't' }, op, ts_ms: 1 }
}

export const withSchema = (payload: object): object => ({ schema: { type: 'struct', fields: [{ field: 'op' }] }, payload })

const row = { type: 'record', name: 'Value', fields: ['id', 'total'].map(name => ({ name, type: 'int' })) }
export const avroEnvelope = {
  type: 'record',
  name: 'Envelope',
  fields: [
    { name: 'before', type: ['null', row] },
    { name: 'after', type: ['null', 'Value'] },
    { name: 'source', type: { type: 'record', name: 'Source', fields: ['connector', 'table'].map(name => ({ name, type: 'string' })) } },
    { name: 'op', type: 'string' },
    { name: 'ts_ms', type: 'long' },
  ],
}
export const avroType = avsc.Type.forSchema(avroEnvelope as avsc.Schema)

/** Registers the schema of envelopes, and returns their encoder. */
export async function avroEncoder(http: string, headers: Record<string, string> = {}): Promise<(value: object) => Buffer> {
  const body = JSON.stringify({ schema: JSON.stringify(avroEnvelope) })
  const init = { method: 'POST', headers: { ...headers, 'content-type': 'application/json' }, body }
  const { id } = (await (await fetch(`${http}/subjects/envelope/versions`, init)).json()) as { id: number }
  return value => Buffer.concat([Buffer.from([0, 0, 0, 0, id]), avroType.toBuffer(value)])
}

/** Updates and tombstones of 60 keys, of which one is empty. Some values are empty, or fit no column. */
export function plainHistory(random: () => number, count: number): RecordToEncode[] {
  return Array.from({ length: count }, (_, n) => {
    const values = [null, null, '', 'no JSON', {}, { n: 'text' }, { n }, { n }, { n, list: [n] }, { n: null }]
    return record('k'.repeat(Math.floor(random() * 60)), values[Math.floor(random() * values.length)])
  })
}

/** Half of the deletes lack their tombstone. */
export function changeHistory(
  random: () => number,
  count: number,
  encode: (value: object) => unknown,
  keys = 60,
  firstKey = 0,
): RecordToEncode[] {
  return Array.from({ length: count }, () => {
    const [id, op] = [firstKey + Math.floor(random() * keys), 'rcuud'[Math.floor(random() * 5)]!]
    const change = record(`${id}`, encode(envelope(op, { id, total: Math.floor(random() * 1000) })))
    return op === 'd' && random() < 0.5 ? [change, record(`${id}`, null)] : [change]
  }).flat()
}

export interface Entry {
  /** `<partition>@<offset>`. */
  readonly place: string
  readonly value: Buffer
}

/** Reads the topic as a `read_committed` consumer. Returns the entries of its map, and the number of records that it has read. */
export async function consumerMap(
  client: TopicClient,
  topic: string,
  partitions: number,
  isDelete: (value: Buffer) => boolean = () => false,
): Promise<{ entries: Entry[]; places: string[]; records: number }> {
  const map = new Map<string, Entry>()
  let records = 0
  for (let partition = 0; partition < partitions; partition++) {
    for (const { key, value, offset } of (await client.consumeCommitted(topic, partition)).records) {
      records++
      if (key === null) continue
      const bytes = value === null ? null : Buffer.from(value, 'base64')
      if (bytes === null || isDelete(bytes)) map.delete(`${partition} ${key}`)
      else map.set(`${partition} ${key}`, { place: `${partition}@${offset}`, value: bytes })
    }
  }
  const entries = [...map.values()]
  return { entries, places: entries.map(({ place }) => place).sort(), records }
}

/** Writes a version of a table with these BIGINT columns, and a file of three rows that exists only in its log. */
export async function commitColumns(store: ObjectStore, location: string, version: number, names: readonly string[]): Promise<void> {
  const fields = names.map(name => ({ name, type: 'long', nullable: true, metadata: {} }))
  const schemaString = JSON.stringify({ type: 'struct', fields })
  const commit = encodeCommit({
    commitInfo: { operation: 'MERGE', timestamp: Date.now() },
    protocol: { minReaderVersion: 1, minWriterVersion: 2 },
    metadata: { id: 'current', format: { provider: 'parquet', options: {} }, schemaString, partitionColumns: [], configuration: {} },
    adds: [{ path: `${version}.parquet`, partitionValues: {}, size: 10, modificationTime: 1, dataChange: true, stats: '{"numRecords":3}' }],
  })
  await store.putIfAbsent(deltaCommitKey(location, version), [commit])
}

/** The catalog waits for an upsert. It then serves the table, or refuses it if it differs from its source. */
export async function hasUpserted(url: string, topic: string): Promise<boolean> {
  const response = await fetch(`${url}/iceberg/v1/namespaces/current/tables/${topic}`)
  return response.ok || /differs from its source/.test(await response.text())
}
