/**
 * The schema of a topic's table, with the column names of Spark's Kafka source, and the check whether Bayou can still write to the table
 * after another writer has changed its protocol or metadata.
 *
 * Every column is nullable, so that other writers can append rows without an offset.
 */
import { layoutOf, layoutOfFile, partitionedLayout } from '../old-formats/partitioned-tables.ts'
import type { TableLayout } from '../table-layout.ts'
import type { TopicId, Uuid } from '../types.ts'
import { internalName, namesFor, namesKey, namesOfAdd, namesOfColumns, storedName, yieldedParts } from '../record-names.ts'
import type { RecordNames } from '../record-names.ts'
import type { AddFile, Commit, Metadata, Protocol } from './actions.ts'

export const engineInfo = 'bayou/0.12.0'

/** Reader 1 and writer 2, which every Delta implementation supports. */
export const tableProtocol: Protocol = { minReaderVersion: 1, minWriterVersion: 2 }

/** Table property that says which topic incarnation a table belongs to. */
export const topicIdProperty = 'bayou.topic.id'

/** Table property of a current-state table, which has other columns than a topic (`current/table-format.ts`). */
export const currentProperty = 'bayou.current'

/** Table property of a view's table, which has the columns of its query (`src/views/outcome.ts`). */
export const viewProperty = 'bayou.view'

export type DeltaType =
  | string
  | { readonly type: 'array'; readonly elementType: DeltaType; readonly containsNull: boolean }
  | { readonly type: 'map'; readonly keyType: DeltaType; readonly valueType: DeltaType; readonly valueContainsNull: boolean }
  | { readonly type: 'struct'; readonly fields: readonly DeltaField[] }

export interface DeltaField {
  readonly name: string
  readonly type: DeltaType
  readonly nullable: boolean
  readonly metadata: Readonly<Record<string, unknown>>
}

function nullable(name: string, type: DeltaType): DeltaField {
  return { name, type, nullable: true, metadata: {} }
}

export const topicFields: readonly DeltaField[] = [
  nullable('partition', 'integer'),
  nullable('offset', 'long'),
  nullable('timestamp', 'timestamp'),
  nullable('timestampType', 'integer'),
  nullable('key', 'binary'),
  nullable('value', 'binary'),
  nullable('headers', {
    type: 'array',
    elementType: { type: 'struct', fields: [nullable('key', 'string'), nullable('value', 'binary')] },
    containsNull: true,
  }),
]

export const topicSchemaString = JSON.stringify({ type: 'struct', fields: topicFields })

/** Stands for a table without typed columns, where only the schema matters. */
export const newTable: Metadata = {
  id: '',
  format: { provider: 'parquet', options: {} },
  schemaString: topicSchemaString,
  partitionColumns: [],
  configuration: {},
}

export interface TableConfig {
  /** The topic's id, 22 characters of base64url. */
  readonly topicId: TopicId
  /** The topic's name, for display. */
  readonly name?: string
  /** Default: partitioned by `partition`. */
  readonly layout?: TableLayout
  /** Columns of the typed value, after ours. Names may not equal ours in any case (readers compare without case). */
  readonly extraFields?: readonly DeltaField[]
  /** Table properties, such as `delta.logRetentionDuration`: `interval 30 days`. */
  readonly properties?: Readonly<Record<string, string>>
}

/** The metaData action of a new topic table. `createdTimeMs`: milliseconds since the epoch. */
export function topicMetadata(config: TableConfig, createdTimeMs: number): Metadata {
  const fields = [...topicFields, ...(config.extraFields ?? [])]
  const names = new Set(fields.map(field => field.name.toLowerCase()))
  if (names.size !== fields.length) throw new RangeError('column names differ only in case, which most Delta readers refuse')
  return {
    id: guidOf(config.topicId),
    ...(config.name === undefined ? {} : { name: config.name }),
    format: { provider: 'parquet', options: {} },
    schemaString: config.extraFields === undefined ? topicSchemaString : JSON.stringify({ type: 'struct', fields }),
    partitionColumns: (config.layout ?? partitionedLayout).partitionColumns,
    configuration: { ...config.properties, [topicIdProperty]: config.topicId },
    createdTime: createdTimeMs,
  }
}

/** The first commit of a topic's table. If it begins with files, which are left of an earlier log, it gets their layout and names. */
export function creation(config: TableConfig, commitId: string, nowMs: number, adds: readonly AddFile[] = []): Commit {
  const usual = topicMetadata(adds[0] === undefined ? config : { ...config, layout: layoutOfFile(adds[0]) }, nowMs)
  const metadata = withNames(usual, namesOfFiles(adds))
  return {
    commitInfo: {
      timestamp: nowMs,
      operation: 'CREATE TABLE',
      operationParameters: { isManaged: 'false', partitionBy: JSON.stringify(metadata.partitionColumns), properties: '{}' },
      isBlindAppend: true,
      engineInfo,
      bayouCommitId: commitId,
    },
    protocol: tableProtocol,
    metadata,
    adds,
    removes: [],
    txns: [],
    sidecars: [],
  }
}

/** Table property of a log that replaced a deleted one. Both count their versions from 0, so only this id tells their commits apart. */
export const logIdProperty = 'bayou.log.id'

/** Version 0 of a log that replaces a deleted one. */
export function recreation(config: TableConfig, commitId: string, nowMs: number, adds: readonly AddFile[] = []): Commit {
  const commit = creation(config, commitId, nowMs, adds)
  const metadata = { ...commit.metadata!, configuration: { ...commit.metadata!.configuration, [logIdProperty]: commitId } }
  return { ...commit, commitInfo: { ...commit.commitInfo, bayouLogId: commitId }, metadata }
}

/** Whether the table is that of the topic, and not another one at its location. */
export function isTableOf(metadata: Metadata, topicId: TopicId): boolean {
  return metadata.configuration[topicIdProperty] === topicId || metadata.id === guidOf(topicId)
}

/** A topic id as a GUID, which is what the protocol wants a table id to be. */
export function guidOf(id: Uuid): string {
  const hex = Buffer.from(id, 'base64url').toString('hex').padEnd(32, '0')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20, 32)}`
}

/** Features of writer version 7 that require nothing of Bayou unless the schema or the properties of the table use them. */
const harmlessWriterFeatures = new Set([
  'appendOnly',
  'invariants',
  'checkConstraints',
  'changeDataFeed',
  'generatedColumns',
  'columnMapping',
  'deletionVectors',
  'identityColumns',
  'timestampNtz',
  'v2Checkpoint',
  'vacuumProtocolCheck',
  'inCommitTimestamp',
  'checkpointProtection',
])
const harmlessReaderFeatures = new Set(['columnMapping', 'deletionVectors', 'timestampNtz', 'v2Checkpoint', 'vacuumProtocolCheck'])

/**
 * Why Bayou may not write under this protocol and metadata, or null when it may. The text is for the operator.
 * A version number alone is no reason: a table at writer version 4 whose properties use none of its features is an ordinary table.
 */
export function suspension(protocol: Protocol, metadata: Metadata): string | null {
  return (
    protocolBlocker(protocol) ??
    mappingBlocker(metadata.configuration) ??
    propertyBlocker(metadata.configuration) ??
    (currentProperty in metadata.configuration || viewProperty in metadata.configuration ? null : schemaBlocker(metadata))
  )
}

/** Why the data files cannot be read as they are, by the names of their columns; null when they can. */
export function readBlocker(protocol: Protocol, metadata: Metadata): string | null {
  if (metadata.format.provider !== 'parquet') return `the table's files are ${metadata.format.provider}`
  return protocolBlocker({ ...protocol, minWriterVersion: 1, writerFeatures: [] }) ?? mappingBlocker(metadata.configuration)
}

/** Rewrites that delete rows are forbidden on append-only tables (writer 2); rewrites that keep them are not. */
export function isAppendOnly(metadata: Metadata): boolean {
  return isTrue(metadata.configuration['delta.appendOnly'])
}

/** Whether readers of the table follow its changes row by row (Delta PROTOCOL, "Change Data Files"). */
export function hasChangeDataFeed(metadata: Metadata): boolean {
  return isTrue(metadata.configuration['delta.enableChangeDataFeed'])
}

/**
 * The version before which no checkpoint may be written, and the log may only be deleted as a whole; 0 if there is none. DROP FEATURE sets it
 * (Delta protocol RFC "Checkpoint Protection").
 */
export function protectedBefore(protocol: Protocol, metadata: Metadata): number {
  if (protocol.writerFeatures?.includes('checkpointProtection') !== true) return 0
  const version = Number(metadata.configuration['delta.requireCheckpointProtectionBeforeVersion'] ?? 0)
  return Number.isNaN(version) ? Infinity : version
}

function protocolBlocker(protocol: Protocol): string | null {
  if (protocol.minReaderVersion > 3) return `the table needs Delta reader version ${protocol.minReaderVersion}`
  if (protocol.minWriterVersion > 7) return `the table needs Delta writer version ${protocol.minWriterVersion}`
  for (const feature of protocol.readerFeatures ?? []) {
    if (!harmlessReaderFeatures.has(feature)) return `the table uses the feature "${feature}", which is not supported`
  }
  const feature = protocol.writerFeatures?.find(one => !harmlessWriterFeatures.has(one))
  return feature === undefined ? null : `the table uses the feature "${feature}", which is not supported`
}

function mappingBlocker(configuration: Readonly<Record<string, string>>): string | null {
  const mapping = configuration['delta.columnMapping.mode'] ?? 'none'
  return mapping === 'none' ? null : `the table uses column mapping (${mapping}), which is not supported`
}

function propertyBlocker(configuration: Readonly<Record<string, string>>): string | null {
  for (const name of ['delta.enableRowTracking', 'delta.enableInCommitTimestamps']) {
    if (isTrue(configuration[name])) return `the table sets ${name}, which is not supported`
  }
  const name = Object.keys(configuration).find(key => key.startsWith('delta.constraints.'))
  return name === undefined ? null : `the table has the CHECK constraint ${name}, which is not supported`
}

/** Columns that are never null in rows that Bayou writes. */
const neverNull = new Set(['partition', 'offset', 'timestampType'])

/** Cache, because each flush checks several times, and a schema may have thousands of columns. */
const schemaBlockers = new WeakMap<Metadata, string | null>()

function schemaBlocker(metadata: Metadata): string | null {
  return schemaBlockers.getOrInsertComputed(metadata, () => findSchemaBlocker(metadata))
}

function findSchemaBlocker(metadata: Metadata): string | null {
  if (metadata.format.provider !== 'parquet') return `the table's files are ${metadata.format.provider}`
  if (metadata.partitionColumns.join() !== layoutOf(metadata).partitionColumns.join()) {
    return `the table is partitioned by (${metadata.partitionColumns.join(', ')}), and Bayou can only write to one that is partitioned by (partition) or not at all`
  }
  const fields = internalColumnsOf(metadata)
  if (fields === null) return 'the schema of the table cannot be read'
  const names = namesOf(metadata)
  const stored = (name: string): string => storedName(names, name)
  for (const wanted of topicFields) {
    const field = fields.find(candidate => candidate.name === wanted.name)
    if (field === undefined) return `the column "${stored(wanted.name)}" is gone`
    if (!field.nullable && !neverNull.has(field.name)) return `the column "${stored(wanted.name)}" may no longer be null`
    if (!sameType(field.type, wanted.type)) return `the column "${stored(wanted.name)}" has another type`
  }
  for (const field of fields) {
    const ours = topicFields.some(candidate => candidate.name === field.name)
    if (!ours && !field.nullable) return `the column "${stored(field.name)}" was added and may not be null`
    for (const key of Object.keys(field.metadata)) {
      if (key === 'delta.invariants' || key === 'delta.generationExpression' || key.startsWith('delta.identity.')) {
        return `the column "${stored(field.name)}" carries ${key}, which is not supported`
      }
    }
  }
  // The files of other programs have the order of the schema, and only that order tells `recordKey` from a field of this name.
  const shown = namesOfColumns(fields.map(({ name }) => stored(name)))
  const isMisread = ({ name }: DeltaField): boolean => storedName(shown, name) !== stored(name)
  return topicFields.some(isMisread) ? "a field was moved before the record's columns" : null
}

const knownNames = new WeakMap<Metadata, RecordNames>()

export function namesOf(metadata: Metadata): RecordNames {
  return knownNames.getOrInsertComputed(metadata, () => {
    const stated = metadata.configuration[namesKey]
    if (!stated) return ''
    // Another program may have added a column `value`.
    const shown = namesOfColumns((parseSchema(metadata.schemaString) ?? []).map(({ name }) => name))
    return namesFor([...yieldedParts(stated), ...yieldedParts(shown).filter(part => part === 'value')])
  })
}

/** The names of a table of which only these files are left. */
export function namesOfFiles(adds: readonly AddFile[]): RecordNames {
  return namesOfAdd(adds.find(add => namesOfAdd(add) !== '') ?? {})
}

/** The columns of a table with their internal names, or null if its schema cannot be parsed. */
export function internalColumnsOf(metadata: Metadata): readonly DeltaField[] | null {
  const names = namesOf(metadata)
  return parseSchema(metadata.schemaString)?.map(column => ({ ...column, name: internalName(names, column.name) })) ?? null
}

/** The reverse of `internalColumnsOf`. */
export function withColumns(metadata: Metadata, columns: readonly DeltaField[], names = namesOf(metadata)): Metadata {
  const fields = columns.map(column => ({ ...column, name: storedName(names, column.name) }))
  const { [namesKey]: _, ...others } = metadata.configuration
  const configuration = names === '' ? others : { ...metadata.configuration, [namesKey]: names }
  return { ...metadata, schemaString: JSON.stringify({ type: 'struct', fields }), configuration }
}

/** Returns `metadata` itself if it has these names. */
export function withNames(metadata: Metadata, names: RecordNames): Metadata {
  return names === namesOf(metadata) ? metadata : withColumns(metadata, internalColumnsOf(metadata) ?? [], names)
}

/** Whether the first rows of a table are still to come, and may choose its names. Columns that a program has added rule that out. */
export function isUnused(table: { metadata: Metadata; fileCount: number; txns: ReadonlyMap<string, number> }): boolean {
  return table.fileCount + table.txns.size === 0 && parseSchema(table.metadata.schemaString)?.length === topicFields.length
}

/** The columns of a schema string, or null if it cannot be parsed. */
export function parseSchema(schemaString: string): readonly DeltaField[] | null {
  try {
    const schema = JSON.parse(schemaString) as { type?: unknown; fields?: unknown }
    if (schema.type !== 'struct' || !Array.isArray(schema.fields)) return null
    return schema.fields.map((field: Partial<DeltaField>) => {
      if (typeof field.name !== 'string' || field.type === undefined) throw new Error('no field')
      return { name: field.name, type: field.type, nullable: field.nullable !== false, metadata: field.metadata ?? {} }
    })
  } catch {
    return null
  }
}

/** Compares types without the nullability of nested fields, which does not affect what Bayou writes. `a` may be malformed. */
function sameType(a: DeltaType | null | undefined, b: DeltaType): boolean {
  if (typeof a !== 'object' || a === null || typeof b === 'string') return a === b
  if (a.type === 'array' && b.type === 'array') return sameType(a.elementType, b.elementType)
  if (a.type === 'map' && b.type === 'map') return sameType(a.keyType, b.keyType) && sameType(a.valueType, b.valueType)
  if (a.type !== 'struct' || b.type !== 'struct' || !Array.isArray(a.fields)) return false
  const fields: readonly (DeltaField | null)[] = a.fields
  return b.fields.every(field => fields.some(other => other?.name === field.name && sameType(other.type, field.type)))
}

function isTrue(value: string | undefined): boolean {
  return value?.toLowerCase() === 'true'
}

/**
 * A duration property (`interval 30 days`, `1 week`, `interval 2 days 12 hours`) in milliseconds; undefined when absent or
 * not understood. Months and years have no fixed length and are not understood, as in Spark.
 */
export function durationProperty(metadata: Metadata, name: string): number | undefined {
  const text = metadata.configuration[name]
  if (text === undefined) return undefined
  let total = 0
  let rest = text
    .trim()
    .toLowerCase()
    .replace(/^interval\b/, '')
    .trim()
  if (rest === '') return undefined
  while (rest !== '') {
    const match = /^(\d+)\s*(millisecond|second|minute|hour|day|week)s?\b\s*/.exec(rest)
    if (match === null) return undefined
    total += Number(match[1]) * (unitMs[match[2] as string] as number)
    rest = rest.slice(match[0].length)
  }
  return total
}

const unitMs: Readonly<Record<string, number>> = {
  millisecond: 1,
  second: 1000,
  minute: 60_000,
  hour: 3_600_000,
  day: 86_400_000,
  week: 604_800_000,
}
