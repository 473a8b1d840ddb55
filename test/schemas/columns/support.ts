/** Messages in Confluent's wire format, and a table in memory that the flush's own encoder fills. */
import avro from 'avsc'
import { lastOffset } from '../../../protocol/records/batch.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import type { RecordToEncode } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { TypedEncoding, columnsOf } from '../../../storage/flush/typed-encoding.ts'
import { withValueFields } from '../../../storage/delta/value-columns.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { EncodedFile } from '../../../storage/parquet/encode.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import type { ValuesConfig } from '../../../storage/partition/types.ts'
import { PatientLookup } from '../../../storage/schemas/patient-lookup.ts'
import { SchemaLayouts } from '../../../storage/schemas/schema-layouts.ts'
import type { SchemaLookup, SchemaType } from '../../../storage/schemas/schema-lookup.ts'
import { JsonTable } from '../../storage/values/support.ts'
import { SimulatedEnv } from '../../support/env.ts'
import { inlineRegistry, record } from '../support.ts'

export type Message = Partial<RecordToEncode>

export const userSchema = record('User', { name: 'id', type: 'long' }, { name: 'name', type: 'string' })
export const keySchema = record('Key', { name: 'id', type: 'long' })
export const protoSchema = `syntax = "proto3"; package shop;
  message First { string name = 1; }
  message Second { int64 count = 1; message Inner { bool flag = 1; } }`

export const avroOf = (schema: string, value: unknown): Buffer => avro.Type.forSchema(JSON.parse(schema)).toBuffer(value)
export const user = (id: number): Buffer => Buffer.from([id * 2, 2, 0x61])

/** A value or key with the id of its schema. */
export function framed(id: number, ...parts: readonly (Uint8Array | string | number[])[]): Buffer {
  const prefix = Buffer.alloc(5)
  prefix.writeInt32BE(id, 1)
  return Buffer.concat([prefix, ...parts.map(part => Buffer.from(part))])
}

export function guidHeader(guid: string, key = '__value_schema_id', indexes: number[] = []) {
  return { key, value: Buffer.concat([Buffer.from([1]), Buffer.from(guid.replaceAll('-', ''), 'hex'), Buffer.from(indexes)]) }
}

export const parquet = new InlineParquet()

export class SchemaTable extends JsonTable {
  readonly env = new SimulatedEnv(1)
  readonly registry = inlineRegistry(new MemoryStore(), this.env)
  readonly sent: Message[] = []
  /** The ids, GUIDs and subjects that were asked for. */
  readonly asked: (number | string)[] = []
  readonly warnings: string[] = []
  readonly config: { values: ValuesConfig }
  readonly encoding: TypedEncoding
  readonly layouts: SchemaLayouts
  /** Runs before each lookup, which it can delay or fail. */
  beforeLookup = async (): Promise<void> => undefined

  constructor(values: Partial<ValuesConfig> = {}, columns: readonly unknown[] = []) {
    super(200, columns)
    this.config = { values: { format: 'schema', columnsMax: 200, ...values } }
    const { env, registry } = this
    const through = (method: 'byId' | 'byGuid' | 'latest') => async (what: never) => {
      this.asked.push(what)
      await this.beforeLookup()
      return await registry[method](what)
    }
    const subjectsOf: SchemaLookup['subjectsOf'] = schema => registry.subjectsOf(schema)
    const lookup = { byId: through('byId'), byGuid: through('byGuid'), latest: through('latest'), subjectsOf }
    const warn = (message: string) => void this.warnings.push(message)
    const patience = new PatientLookup(env, new AbortController().signal, warn)
    const layouts = (this.layouts = new SchemaLayouts({ lookup, patience, jobs: registry.jobs, warn }))
    const topic = { config: this.config, table: { isLoaded: true, snapshot: this } }
    this.encoding = new TypedEncoding(topic as never, parquet, { clock: env.clock, layouts, warn })
  }

  allFiles(): never[] {
    return []
  }

  async register(subject: string, text: string, type: SchemaType = 'AVRO'): Promise<{ id: number; guid: string }> {
    return (await this.env.run(this.registry.register(subject, { type, text, references: [] }))).schema
  }

  /** Writes one file. Returns why values have stayed whole. */
  async write(messages: readonly (Message | Uint8Array)[], rowGroupRows = 100_000) {
    return (await this.encode(messages, rowGroupRows)).encoded.values?.asBytes
  }

  async encode(messages: readonly (Message | Uint8Array)[], rowGroupRows = 100_000): Promise<{ encoded: EncodedFile; request: object }> {
    const records = messages.map(one => ({ timestamp: 1, key: null, value: null, ...(one instanceof Uint8Array ? { value: one } : one) }))
    const batches: Uint8Array[] = []
    for (let from = 0; from < records.length; from += rowGroupRows)
      batches.push(encodeBatch({ baseOffset: this.rows + from, records: records.slice(from, from + rowGroupRows) }))
    const request = { batches, compression: 'snappy', rowGroupRows, partitionColumn: 0 } as const
    const encoded = await this.env.run(this.encoding.encoder.encode(request))
    const { columns } = columnsOf([{ encoded }])
    if (columns !== undefined) this.metadata = withValueFields(this.metadata, columns) ?? this.metadata
    this.files.push(joinBody(encoded.parquet!))
    this.sent.push(...records)
    this.rows += records.length
    return { encoded, request }
  }

  /** The values that consumers get, and those that were sent. */
  async values(): Promise<[got: (string | null)[], sent: (string | null)[]]> {
    const hex = ({ value }: Message) => (value === null || value === undefined ? null : Buffer.from(value).toString('hex'))
    const got: (string | null)[] = []
    for (let fromOffset = 0, done = false; !done;) {
      const part = await parquet.decode({ file: this.files, fromOffset, maxBytes: 1e8 })
      got.push(...part.batches.flatMap(batch => recordsOf(batch)).map(({ value }) => hex({ value })))
      done = part.done
      if (!done) fromOffset = lastOffset(part.batches.at(-1)!, 0) + 1
    }
    return [got, this.sent.map(hex)]
  }
}
