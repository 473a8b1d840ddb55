/** Compiles the query of a derived topic with the caller's rights, using the current types of its sources' fields. */
import { hasEnvelopes } from '../../../storage/current/envelopes.ts'
import { marksIn } from '../../../storage/delta/typing.ts'
import { queriedNamesOf, valueFieldsOf } from '../../../storage/delta/value-columns.ts'
import type { Derivation, DerivationSource } from '../../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { isAttached } from '../../../storage/journal/locations.ts'
import { obstacleTo } from '../../../storage/journal/obstacles.ts'
import { valueSchemasIn } from '../../../storage/values/auto/marks.ts'
import { withDeclaredTypes } from '../../../storage/values/auto/readings.ts'
import { parsedLack } from '../../../storage/values/lack-marks.ts'
import type { LackReason } from '../../../storage/values/lack-marks.ts'
import { messageLayout } from '../../../storage/values/layout/layout.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import { withRetention } from '../../topics/inherited-configs.ts'
import { rowFieldsOf, sqlTypesOf } from '../../topics/row-fields.ts'
import { configsOf } from '../../topics/topic-configs.ts'
import { formatsOf } from '../../topics/topic-log-config.ts'
import { SCHEMA_COLUMNS_MAX } from '../../sql/derive/calls.ts'
import type { Definition, QuerySource } from '../../sql/derive/calls.ts'
import { withDecodedFields, withSchemaColumns } from '../../sql/derive/decoded-fields.ts'
import { formWarnings } from '../../sql/derive/forms.ts'
import { withNamedFields } from '../../sql/derive/named-fields.ts'
import { hasHadOtherKeys, planFormat, planText } from '../../sql/derive/plan.ts'
import type { Plan, SourcePlan } from '../../sql/derive/plan.ts'
import { valuesConfigOf } from '../../sql/derive/source-schemas.ts'
import { SqlError } from '../../sql/errors.ts'
import { readingsIn, refuseFormerBranches, withMergedBranches } from '../../sql/fields/former-unions.ts'
import type { WriterReading } from '../../sql/fields/former-unions.ts'
import type { Job } from '../../sql/job.ts'
import { records, viewOf } from '../../sql/views.ts'
import type { CallContext } from '../../calls/call-context.ts'
import { sampleOf } from '../../calls/message-sample.ts'
import { findTopic } from '../../calls/queries.ts'
import { EARLIEST, LATEST, offsetsAt, placesOf, topicOf } from '../../calls/partitions.ts'
import { recordParts, yieldedParts } from '../../../storage/record-names.ts'
import type { RecordNames } from '../../../storage/record-names.ts'
import { folded } from '../../sql/sql-text.ts'
import { areChanges, hasDroppedDeletes, hasLostChanges, hasStates } from '../deletes.ts'
import { examplesOf } from './examples.ts'
import { keepsHistory } from '../retention.ts'
import { commonSqlTypes } from './query-types.ts'

interface TypedSource extends Pick<SourcePlan, 'configs' | 'schemaIds'> {
  readonly found: Omit<QuerySource, 'paths'>
  /** How its table reads those of `schemaIds` that are Avro. */
  readonly readings: readonly WriterReading[]
  /** The number of sampled records if the types come only from the newest records, otherwise null. */
  readonly sampled: number | null
  /** Those of the source's table. */
  readonly names: RecordNames
  /** Whether a sampled record has a key. */
  readonly hasKeys: boolean
  /** Whether the source has fields that `found` lacks, for example because of the column limit. */
  readonly lacksColumns: boolean
}

const SOURCES_MAX = 20
const PLAN_LENGTH_MAX = 400_000
const SAMPLE_RECORDS = 10_000
const SAMPLE_BYTES = 8 * 1024 * 1024
const LISTED_MAX = 20
const SCHEMAS_MAX = 100
/** The reasons for which a whole field has no column. */
const WITHOUT_COLUMN: ReadonlySet<LackReason | undefined> = new Set(['limit', 'map', 'ids', 'name'])
const READING_CONFIGS = ['bayou.value.subject', 'bayou.value.message', 'bayou.value.json.hints']

/** Without `surveys`, the query sees only the columns of whole messages. Throws ApiError, SqlError, and the errors of the store and of tables. */
export async function define(job: Job, sql: string, context: CallContext, surveys = true): Promise<Definition> {
  const paths = new Map<TopicRecord['id'], { topic: TopicRecord; paths: (readonly string[])[] }>()
  const { references } = await job.inspect(sql)
  for (const { path } of references) {
    const topic = withRetention(await sourceAt(path, context), context.parts.broker)
    paths.set(topic.id, { topic, paths: [...(paths.get(topic.id)?.paths ?? []), path] })
    if (paths.size > SOURCES_MAX) throw new SqlError('invalid', `a derived topic has at most ${SOURCES_MAX} sources`)
  }
  const named = [...paths.values()]
  const typed: TypedSource[] = []
  for (const { topic } of named) typed.push(await typedSource(job, surveys ? sql : null, topic, context))
  const topics = named.map(({ topic }) => topic)
  const deleting = topics.filter((topic, at) => hasStates(topic, context.parts.broker.config) || areChanges(typed[at]!.found.fields))
  const hasKeys = topics.map((topic, at) => typed[at]!.hasKeys || deleting.includes(topic))
  const inputs = named.map((one, at) => ({ paths: one.paths, ...typed[at]!.found, hasKeys: hasKeys[at]! }))
  const fieldNames = recordParts.filter(part => typed.every(({ names }) => yieldedParts(names).includes(part))).map(folded)
  const result = await job.derive('compile', { sql, sources: inputs, fieldNames })
  await refuseFormerBranches(
    job,
    { sql, sources: inputs, fieldNames },
    result,
    typed.map(({ readings }) => readings),
  )
  const { findings, ...compiled } = result
  const { starred, inMicroseconds, declared, outlines } = findings
  if (inMicroseconds.length > 0)
    throw new SqlError(
      'invalid',
      `the query reads times with nanoseconds, but the times in ${inMicroseconds.join(', ')} would have only microseconds`,
      'Select such a field by its name to keep them. To drop them, cast the column, as in (created + INTERVAL 1 HOUR)::TIMESTAMPTZ.',
    )
  const sources = typed.map(({ configs, schemaIds, found: { fields, maps = [], mixed = [] } }, at) => ({
    ...compiled.sources[at]!,
    configs,
    schemaIds,
    surveyed: { maps, mixed, hasEnvelopes: hasEnvelopes(fields) },
  }))
  const sqlTypes = rowFieldsOf(compiled) === null ? commonSqlTypes(inputs.map(({ fields }) => fields)) : []
  const needed: Plan = { v: planFormat, ...compiled, ...(sqlTypes.length > 0 && { sqlTypes }), sources, fieldNames }
  const left = PLAN_LENGTH_MAX - planText(needed).length
  if (left < 0 && surveys) return await define(job, sql, context, false)
  if (left < 0) throw new SqlError('invalid', 'the query names too many fields', 'Name fewer.')
  const plan = outlines.every(one => one !== null) && JSON.stringify({ outlines }).length <= left ? { ...needed, outlines } : needed
  const warnings = named.flatMap(({ topic }, at) =>
    typed[at]!.sampled === null || (sources[at]!.fields.length === 0 && starred[at] === null)
      ? []
      : `The fields of ${topic.name} and their types are those of its last ${typed[at]!.sampled} records. With bayou.value.format=auto, all its records count.`,
  )
  for (const [at, { topic }] of named.entries()) {
    const columns = starred[at] ?? null
    if (columns !== null) warnings.push(starWarning(topic.name, columns))
    const whole = findings.unlisted[at]!
    if (whole.length > 0)
      warnings.push(
        `The star copies ${whole.slice(0, LISTED_MAX).join(', ')} with all members, also those that producers add later, because these are too many to list.`,
      )
    if (typed[at]!.lacksColumns && (columns !== null || sources[at]!.fields.some(({ type }) => typeof type !== 'string')))
      warnings.push(
        `Some fields of ${topic.name} have no column, for example beyond bayou.value.columns.max, so stars, and structs in expressions, leave them out. Take them from value, or pass whole messages on with a bare SELECT *.`,
      )
  }
  if (declared.length > 0) warnings.push(`No record has had ${declared.join(', ')} yet. Expressions get the text of such a field.`)
  warnings.push(...formWarnings(plan.unproved!, true))
  return { plan, sources: topics, fields: typed.map(({ found }) => found.fields), deleting, findings, warnings }
}

function starWarning(topic: string, columns: readonly string[]): string {
  const more = columns.length > LISTED_MAX ? ` and ${columns.length - LISTED_MAX} more` : ''
  const listed = columns.slice(0, LISTED_MAX).join(', ') || 'no field'
  return `The star over ${topic} stands for ${listed}${more}. New fields, also within objects, and those that so far were only null, [] or {}, are left out until the query is set again.`
}

async function sourceAt(path: readonly string[], context: CallContext): Promise<TopicRecord> {
  const { view, topic: name } = viewOf(path)
  if (view !== records)
    throw new SqlError('invalid', `a derived topic cannot read ${path.join('.')}`, `Read ${name}, and compact the derived topic.`)
  const topic = await findTopic(name, 'READ', context)
  const obstacle = obstacleTo('deriveFrom', topic, context.parts.broker.journal.state)
  if (obstacle !== null) throw new SqlError('invalid', `topic ${name}: ${obstacle.reason}`, obstacle.hint)
  return topic
}

/**
 * Determines the fields of a source: the columns of its table if its format is `auto`, plus those that its newest records and its
 * registered schema would add, and those that the query names in its newest records. For a derived topic without records, examples of its rows stand in for them.
 */
async function typedSource(job: Job, sql: string | null, topic: TopicRecord, context: CallContext): Promise<TypedSource> {
  const { broker, tables } = context.parts
  const { typing, layouts } = broker.engine
  const configs = Object.fromEntries(Object.entries(topic.configs).filter(([name]) => READING_CONFIGS.includes(name)))
  const config = { ...valuesConfigOf(configsOf(topic), broker.config), sqlTypes: sqlTypesOf(topic) }
  const format = (isAttached(topic) ? undefined : formatsOf(topic, broker.config).values?.format) ?? 'bytes'
  const isAuto = format === 'auto'
  const stored = format === 'bytes' ? null : await (await tables.reader.open(topic, { flush: true, signal: context.signal })).readIfExists()
  const [state, names] = [isAuto ? stored : null, stored === null ? '' : queriedNamesOf(stored.metadata)]
  const options = { recordsMax: SAMPLE_RECORDS, subject: config.subject, partitionsMax: Infinity }
  const sample = await sampleOf(topic.name, options, broker.schemas, context)
  const ofFiles = [...marksIn(state?.files ?? [])]
  // The query reads the records with the newest schemas, which the table may not have noticed yet.
  const table = state && (await typing.backfilled({ topic: topic.name, config, table: state.metadata }, ofFiles))
  const tableLacks = ofFiles.some(mark => WITHOUT_COLUMN.has(parsedLack(mark)?.reason))
  const batch = sample.batch ?? examplesOf(topic, config.jsonHints)
  // Without records, use the newest registered schema. Records with a schema would get the columns of that version anyway.
  if (batch === null) {
    const { id, schema } = await layouts.latest(config.subject ?? `${topic.name}-value`)
    const layout = typeof schema === 'string' ? null : messageLayout(withDeclaredTypes(schema), config.message ?? [])
    const fields = withSchemaColumns(table === null ? [] : valueFieldsOf(table), layout === null ? [] : [layout], config)
    return {
      configs,
      found: { fields: withDecodedFields(fields, [schema]) },
      schemaIds: id === undefined ? [] : [id],
      readings: [],
      names,
      sampled: null,
      hasKeys: false,
      lacksColumns: tableLacks,
    }
  }
  // As in SQL, amounts in quotes are numbers only where the table has them as such, or will have them, as examples show.
  const ofBatch = { ...config, addsNoAmounts: sample.batch !== null || !isAuto }
  const { metadata, values } = await typing.typed({ topic: topic.name, config: ofBatch, table }, [batch])
  // The table's columns also stem from the schemas of older records.
  const [refs, marks] = [valueSchemasIn(values.marks), [...ofFiles, ...values.marks]]
  const written = await Promise.all(valueSchemasIn(refs.length === 0 ? [] : marks).map(async ref => (await layouts.byRef(ref)).id))
  const subjects = [`${topic.name}-value`, config.subject ?? []].flat()
  for (const ref of refs) {
    const own = (await layouts.subjectsOf(ref)) ?? []
    if (own.length === 1) subjects.push(own[0]!)
  }
  const latest = refs.length === 0 ? [] : await Promise.all(Array.from(new Set(subjects), async name => (await layouts.latest(name)).id))
  const ids = [...latest, ...written.toSorted((a, b) => (b ?? 0) - (a ?? 0))].filter(id => id !== undefined)
  const unlimited = { topic: topic.name, config: { ...ofBatch, columnsMax: SCHEMA_COLUMNS_MAX }, table: null }
  const schemaIds = [...new Set(ids)].slice(0, SCHEMAS_MAX)
  const schemas = await Promise.all(schemaIds.map(async id => (await layouts.byRef(id)).schema))
  const readings = await readingsIn(topic.name, config.subject, schemaIds, layouts)
  const fields = withDecodedFields(withMergedBranches(valueFieldsOf(metadata), readings), schemas)
  const held = sample.batch === null ? 0 : await heldBy(topic, context)
  // Typing whole messages takes long, but only what the query names is typed of the larger sample.
  const isCut = sql !== null && sample.records < Math.min(held, SAMPLE_RECORDS) && sample.formats.includes('JSON')
  const larger = isCut ? await sampleOf(topic.name, { ...options, bytesMax: SAMPLE_BYTES }, broker.schemas, context) : sample
  const columnsOf = async (named: Uint8Array): Promise<readonly ValueField[]> => valueFieldsOf(await typing.columnsOf(unlimited, [named]))
  const found = sql === null ? null : await withNamedFields(job, sql, fields, larger.batch ?? batch, columnsOf)
  const isAll = held <= larger.records
  return {
    configs,
    found: found ?? { fields },
    schemaIds,
    readings,
    names,
    sampled: isAuto || isAll ? null : larger.records,
    hasKeys: larger.messages.some(({ hasKey }) => hasKey),
    lacksColumns:
      found?.isCut === false ? tableLacks && !isAll : tableLacks || values.missed.some(({ reason }) => WITHOUT_COLUMN.has(reason)),
  }
}

async function heldBy(topic: TopicRecord, context: CallContext): Promise<number> {
  const [starts, ends] = [await startsOf(topic, 'earliest', context), await startsOf(topic, 'latest', context)]
  return ends.reduce((sum, end, partition) => sum + end - (starts[partition] ?? 0), 0)
}

/** Returns the earliest or latest offset of each partition. */
export async function startsOf({ name }: TopicRecord, from: 'earliest' | 'latest', context: CallContext): Promise<number[]> {
  return await offsetsAt(context, placesOf(await topicOf(context, name)), from === 'earliest' ? EARLIEST : LATEST, { isCommitted: true })
}

/** Returns the part of a derivation that depends on the query. A source that the topic `altered` already reads keeps its position. */
export async function queryOf(
  sql: string,
  { plan, sources: topics }: Pick<Definition, 'plan' | 'sources'>,
  from: 'earliest' | 'latest' | undefined,
  altered: TopicRecord | null,
  context: CallContext,
): Promise<Pick<Derivation, 'sql' | 'plan' | 'owner' | 'host' | 'sources'>> {
  const [sources, before]: [DerivationSource[], Derivation | undefined] = [[], altered?.derivation]
  for (const topic of topics) {
    const known = before?.sources.find(({ id }) => id === topic.id)
    const skipBelow = known?.skipBelow ?? (await startsOf(topic, from ?? 'earliest', context))
    if ((known ?? from) === undefined && skipBelow.some(offset => offset > 0) && keepsHistory(topic, context.parts.broker.config))
      throw new SqlError(
        'invalid',
        `the table of ${topic.name} keeps older records than a consumer gets, and a derived topic would lack them`,
        'To start with the oldest record that a consumer gets, pass --from earliest.',
      )
    sources.push({ id: topic.id, name: topic.name, skipBelow })
  }
  const hadOtherKeys = before !== undefined && hasHadOtherKeys(before)
  const droppedDeletes = altered !== null && hasDroppedDeletes(altered, context.parts.broker)
  const losesChanges = plan.losesChanges === true || (altered !== null && hasLostChanges(altered))
  const text = planText({ ...plan, losesChanges, ...(hadOtherKeys && { hadOtherKeys }), ...(droppedDeletes && { droppedDeletes }) })
  const { principal, clientHost } = context.caller
  return { sql, plan: text, owner: principal.name, host: clientHost, sources }
}
