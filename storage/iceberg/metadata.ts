/** The metadata file of a publication. Source: Iceberg table spec, "Table Metadata Fields", "Snapshots". */
import { parseSchema, readBlocker } from '../delta/schema.ts'
import type { TableState } from '../delta/table-state.ts'
import { NotIcebergError } from './errors.ts'
import { partitionFieldId } from './manifests.ts'
import type { PartitionField } from './manifests.ts'
import { nameMapping, numberFields } from './schema.ts'
import type { IcebergSchema } from './schema.ts'

export interface IcebergSnapshot {
  readonly 'snapshot-id': number
  readonly 'sequence-number': number
  readonly 'timestamp-ms': number
  readonly 'manifest-list': string
  readonly 'schema-id': number
  readonly summary: Readonly<Record<string, string>>
}

/** The fields that the next publication reads. */
export interface TableMetadata {
  readonly 'table-uuid': string
  readonly location: string
  readonly 'last-updated-ms': number
  readonly 'last-column-id': number
  /** The current one is the last, as in `snapshots`. */
  readonly schemas: readonly IcebergSchema[]
  readonly 'partition-specs': readonly { readonly 'spec-id': number; readonly fields: readonly PartitionField[] }[]
  readonly snapshots: readonly IcebergSnapshot[]
  readonly [field: string]: unknown
}

/** An object in the folder of the metadata. */
export interface Part {
  readonly name: string
  readonly bytes: number
  readonly rows: number
}

/** A metadata file. Iceberg readers ignore the two fields that are added here. */
export interface Publication extends TableMetadata {
  readonly commitId: string
  readonly bayou: {
    /** Of files, vectors and schema. */
    readonly hash: string
    readonly logCreatedTime: number | null
    readonly deltaVersion: number
    /** All objects of the current snapshot, by a hash of what they describe. */
    readonly parts: Readonly<Record<string, Part>>
  }
}

export interface TableShape {
  readonly schema: IcebergSchema
  readonly spec: readonly PartitionField[]
  readonly lastColumnId: number
  /** Whether earlier snapshots can still be read. */
  readonly continues: boolean
}

const SNAPSHOTS_MAX = 100
const SCHEMAS_MAX = 8
/**
 * DuckDB reads a table as it was when the query began, which is before the load that writes its snapshot. So the newest snapshot is dated
 * back by this, which also covers a client whose clock is behind.
 */
const BACKDATED_MS = 300_000

/** When a snapshot was written, whatever its `timestamp-ms` says. */
export function publishedMsOf(snapshot: IcebergSnapshot): number {
  return Number(snapshot.summary['published-ms'] ?? snapshot['timestamp-ms'])
}

/** Throws NotIcebergError. */
export function shapeOf({ protocol, metadata }: TableState, before: TableMetadata | null): TableShape {
  const columns = parseSchema(metadata.schemaString)
  const problem = readBlocker(protocol, metadata)
  if (problem !== null || columns === null) throw new NotIcebergError(problem ?? 'its schema cannot be read')
  const known = before?.schemas.at(-1)
  const { fields, lastId, keepsAll } = numberFields(columns, known?.fields ?? [], before?.['last-column-id'] ?? 0)
  const id = known === undefined ? 0 : known['schema-id'] + Number(!isSame(known.fields, fields))
  const spec = metadata.partitionColumns.map((name): PartitionField => {
    const source = fields.find(field => field.name === name)
    if (name !== 'partition' || source?.type !== 'int') throw new NotIcebergError(`it is partitioned by ${name}`)
    return { name, transform: 'identity', 'source-id': source.id, 'field-id': partitionFieldId }
  })
  const continues = keepsAll && isSame(before?.['partition-specs'][0]?.fields, spec)
  return { schema: { type: 'struct', 'schema-id': id, fields }, spec, lastColumnId: lastId, continues }
}

export interface NextMetadata {
  readonly uuid: string
  readonly url: string
  readonly shape: TableShape
  readonly snapshot: IcebergSnapshot
  /** Files of older snapshots may be gone. */
  readonly keptSinceMs: number
}

export function nextMetadata(before: TableMetadata | null, { uuid, url, shape, snapshot, keptSinceMs }: NextMetadata): TableMetadata {
  const { schema, spec } = shape
  const schemaId = schema['schema-id']
  const earlier = (shape.continues && before?.location === url ? before.snapshots : []).filter(
    old => publishedMsOf(old) >= keptSinceMs && old['schema-id'] > schemaId - SCHEMAS_MAX,
  )
  const updatedMs = publishedMsOf(snapshot) - BACKDATED_MS
  // Readers need ascending times. An earlier snapshot has its true one as soon as that fits.
  const snapshots = [...earlier, snapshot]
    .slice(-SNAPSHOTS_MAX)
    .map((one, at, { length }) => ({ ...one, 'timestamp-ms': Math.min(publishedMsOf(one), updatedMs - (length - 1 - at)) }))
  const schemas = (before?.schemas ?? []).filter(({ 'schema-id': id }) => id !== schemaId && snapshots.some(old => old['schema-id'] === id))
  return {
    'format-version': 2,
    'table-uuid': uuid,
    location: url,
    'last-sequence-number': snapshot['sequence-number'],
    'last-updated-ms': updatedMs,
    'last-column-id': shape.lastColumnId,
    schemas: [...schemas, schema],
    'current-schema-id': schemaId,
    'partition-specs': [{ 'spec-id': 0, fields: spec }],
    'default-spec-id': 0,
    'last-partition-id': partitionFieldId - 1 + spec.length,
    'sort-orders': [{ 'order-id': 0, fields: [] }],
    'default-sort-order-id': 0,
    properties: {
      'schema.name-mapping.default': JSON.stringify(nameMapping(schema.fields)),
      // Otherwise Spark answers max(timestamp) from the bounds, which are rounded.
      'write.metadata.metrics.default': 'none',
      // The vectorized reader of Iceberg 1.10 lacks encodings that our files use.
      'read.parquet.vectorization.enabled': 'false',
      // The files belong to the Delta table, so no procedure of Iceberg may delete them.
      'gc.enabled': 'false',
    },
    'current-snapshot-id': snapshot['snapshot-id'],
    refs: { main: { 'snapshot-id': snapshot['snapshot-id'], type: 'branch' } },
    snapshots,
    'snapshot-log': logOf(snapshots),
    'metadata-log': [],
  }
}

/** The metadata of a table that does not change outlast its earlier snapshots, whose files are deleted. */
export function withoutExpired(publication: Publication, keptSinceMs: number): Publication {
  const snapshots = publication.snapshots.filter((one, at, all) => at === all.length - 1 || publishedMsOf(one) >= keptSinceMs)
  return { ...publication, snapshots, 'snapshot-log': logOf(snapshots) }
}

function logOf(snapshots: readonly IcebergSnapshot[]): object[] {
  return snapshots.map(one => ({ 'snapshot-id': one['snapshot-id'], 'timestamp-ms': one['timestamp-ms'] }))
}

function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b)
}
