/** Compiles and evaluates queries of derived topics with a DuckDB in this process, and no broker. */
import { encodeBatch } from '../../protocol/records/encoder.ts'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { RecordCursor } from '../../protocol/records/record.ts'
import { hasEnvelopes } from '../../storage/current/envelopes.ts'
import { valueFieldsOf } from '../../storage/delta/value-columns.ts'
import { TrialTyping } from '../../storage/flush/trial-typing.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { layoutOf } from '../../storage/schemas/formats/layouts.ts'
import type { SizedSchema } from '../../storage/schemas/schema-layouts.ts'
import { defaultConfig } from '../../src/config/settings.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { SCHEMA_COLUMNS_MAX } from '../../src/sql/derive/calls.ts'
import { withDecodedFields } from '../../src/sql/derive/decoded-fields.ts'
import { Evaluator } from '../../src/sql/derive/evaluator.ts'
import { withNamedFields } from '../../src/sql/derive/named-fields.ts'
import { planFormat, planOf, planText } from '../../src/sql/derive/plan.ts'
import { valuesConfigOf } from '../../src/sql/derive/source-schemas.ts'
import { upgraded } from '../../src/sql/derive/upgrade.ts'
import type { Job } from '../../src/sql/job.ts'

const FIRST_ID = 1000
const schemas: SizedSchema[] = []
/** By subject: the id of its only version. All other schemas are versions of the topic's subject. */
export const subjects = new Map<string, number>()
const layouts = {
  byRef: async (id: number) => schemas[id - FIRST_ID] ?? { schema: 'unknown-schema', length: 0 },
  latest: async (subject: string) => await layouts.byRef(subjects.get(subject) ?? 0),
  isLater: async (id: number, than: number) => id > than,
  async subjectsOf(id: number) {
    const own = [...subjects.keys()].filter(subject => subjects.get(subject) === id)
    return own.length > 0 ? own : ['t-value']
  },
}
const typing = new TrialTyping({ env: realEnv, parquet: new InlineParquet(), layouts })

/** Registers a schema, and returns the bytes in front of its values. */
export function register(type: 'AVRO' | 'PROTOBUF' | 'JSON', text: string, dependencies = []): Buffer {
  const [id, prefix] = [FIRST_ID + schemas.length, Buffer.alloc(type === 'PROTOBUF' ? 6 : 5)]
  schemas.push({ schema: layoutOf({ type, text, dependencies }) ?? 'json', length: text.length, id })
  prefix.writeInt32BE(id, 1)
  return prefix
}

/** A text is the value as it is. */
export function message(value: unknown, key: string | null = null, more: Partial<RecordToEncode> = {}): RecordToEncode {
  const bytes =
    value === null || value instanceof Uint8Array ? value : Buffer.from(typeof value === 'string' ? value : JSON.stringify(value))
  return { timestamp: 1000, key: key === null ? null : Buffer.from(key), value: bytes, ...more }
}

const batchOf = (values: readonly unknown[]) =>
  encodeBatch({
    baseOffset: 0,
    records: values.map(one => (typeof one === 'object' && one !== null && 'key' in one && 'value' in one ? one : message(one))),
  })

/**
 * `samples`: by source, the messages that give its fields their types. `read` takes the plan from the journal. `older` are messages that
 * only the tables have seen.
 */
export async function compiled(
  job: Job,
  sql: string,
  samples: Record<string, readonly unknown[]>,
  read = planOf,
  older: readonly unknown[] = [],
) {
  const config = valuesConfigOf({}, defaultConfig())
  const names = [...new Set((await job.inspect(sql)).references.map(({ path }) => path.join('.')))]
  const sources = []
  const idsOf = (topic: string) => samples[topic]!.flatMap(one => (Buffer.isBuffer(one) && one[0] === 0 ? one.readInt32BE(1) : []))
  const columnsOf = async (batch: Uint8Array, more = {}) =>
    valueFieldsOf(await typing.columnsOf({ topic: 't', config: { ...config, ...more }, table: null }, [batch]))
  for (const topic of names) {
    const batch = batchOf(samples[topic]!)
    const known = idsOf(topic).flatMap(id => schemas[id - FIRST_ID]?.schema ?? [])
    const fields = withDecodedFields(await columnsOf(batchOf([...older, ...samples[topic]!])), known)
    const found = await withNamedFields(job, sql, fields, batch, named => columnsOf(named, { columnsMax: SCHEMA_COLUMNS_MAX }))
    sources.push({ paths: [[topic]], fields, ...found })
  }
  const shapes = await job.derive('compile', { sql, sources })
  const surveyedOf = ({ fields, maps, mixed }) => ({ maps, mixed, hasEnvelopes: hasEnvelopes(fields) })
  const plans = shapes.sources.map((shape, at) => ({
    ...shape,
    configs: {},
    schemaIds: idsOf(names[at]!),
    surveyed: surveyedOf(sources[at]),
  }))
  const plan = read({ plan: planText({ v: planFormat, ...shapes, ...shapes.findings, sources: plans }) })
  /** Compiles the query again from what its plan has stored, as a later release does. `changes` make it the plan of another release. */
  const upgrade = (changes: { compiler?: number } = { compiler: 0 }) => {
    const marks = 'compiler' in changes && changes.compiler === undefined && { isChecked: true, mergesUnions: true }
    const derivation = {
      sql,
      plan: planText({ ...plan, rules: { deleting: [] }, ...marks, ...changes }),
      revision: 0,
      sources: names.map(name => ({ name })),
    }
    return upgraded(
      job,
      derivation,
      plan.sources.map(({ schemaIds }) => ({ schemas: schemaIds.map(id => schemas[id - FIRST_ID]?.schema ?? 'json'), sampled: [] })),
    )
  }
  /** Runs one step over partition 0 of a source. A step that takes long ends early, and names the `next` record. */
  const step = async (values = samples[names[0]!]!, { source = 0, target = {}, from = 0, ...limits } = {}) => {
    const accepted = { partitions: 1, isCompacted: false, batchBytesMax: 1_000_000, timestampsMs: [0, 2 ** 42], ...target }
    const result = await new Evaluator(plan, source, { id: 'id', name: 't' }, layouts, defaultConfig()).evaluate(
      [{ partition: 0, from, to: values.length, batches: [batchOf(values)] }],
      { target: accepted, recordsMax: 50_000, failuresMax: 1000, failuresBefore: 0, explains: true, ...limits },
      work => work(job),
    )
    const text = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString()
    const rows = result.batches.flatMap(([partition, batch]) => {
      const [cursor, all] = [new RecordCursor(), []]
      for (cursor.reset(batch); cursor.next();) {
        const headers = cursor.headers().map(({ key, value }) => `${Buffer.from(key).toString()}=${text(value)}`)
        all.push({ partition, key: text(cursor.key()), value: text(cursor.value()), timestamp: cursor.timestamp, headers })
      }
      return all
    })
    const failed = result.failures.map(({ offset, kind, field }) => [offset, kind, field ?? []].flat().join(' '))
    return { ...result, rows, values: rows.map(({ value }) => value), failed }
  }
  /** Runs steps until all records are done, or a failure stops the topic. Joins their lists, and has the rest of the last one. */
  const run: typeof step = async (values, options) => {
    let all = await step(values, options)
    while (all.next !== null && all.stoppedBy === null) {
      const more = await step(values, { ...options, from: all.next.offset, failuresBefore: all.failuresInARow })
      for (const list of ['rows', 'values', 'failed', 'failures', 'batches']) more[list] = [...all[list], ...more[list]]
      all = { ...more, records: all.records + more.records }
    }
    return all
  }
  return { plan, run, step, upgrade }
}
