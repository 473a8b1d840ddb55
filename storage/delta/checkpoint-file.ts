/**
 * Checkpoints as files (Delta PROTOCOL, "Checkpoints", "Checkpoint Schema"): Parquet rows to actions, and the state of a log to Parquet
 * rows. Synchronous and heavy: runs in `checkpoint-worker.ts`.
 *
 * A checkpoint is built from the checkpoint before it and the commits in between, not from a snapshot in memory. So it keeps tombstones,
 * statistics and tags, which snapshots do not hold, and always agrees with the log.
 */
import {
  DataType,
  Field,
  MapRow,
  RecordBatch,
  Schema,
  Struct,
  StructRow,
  Table,
  Vector,
  makeData,
  tableFromIPC,
  tableToIPC,
} from 'apache-arrow'
import { cellReader } from '../parquet/foreign/json-text.ts'
import type { AddFile, Commit, Metadata, Protocol } from './actions.ts'
import { CommitBuilder, detailBytesOf } from './actions.ts'
import { BoolColumn, Int32Column, Int64Column, ListColumn, MapColumn, StructColumn, Utf8Column } from './arrow-columns.ts'
import { DeltaError } from './errors.ts'
import type { LogState } from './log-state.ts'
import { portionBytes } from './log-text.ts'
import { statsAsJson } from './parsed-stats.ts'
import type { RemovedBytes } from './removed-bytes.ts'

/** The fields of an add action that `LogState` needs. */
const identifyingFields: ReadonlySet<string> = new Set(['path', 'size', 'deletionVector'])

/** The actions of one Parquet part as the JSON objects of commit lines, from an Arrow IPC stream. `hasDetails`: see `LogPortion`. */
export function* checkpointLines(ipc: Uint8Array, hasDetails = true): Generator<Record<string, unknown>> {
  for (const batch of tableFromIPC(ipc).batches) {
    const readers = batch.schema.fields.flatMap(field => {
      const column = batch.getChild(field.name)
      if (column === null || !checkpointColumns.has(field.name) || column.nullCount === batch.numRows) return []
      return [{ kind: field.name, read: structReader(column, name => hasDetails || field.name !== 'add' || identifyingFields.has(name)) }]
    })
    for (let row = 0; row < batch.numRows; row++) {
      for (const { kind, read } of readers) {
        const value = read(row)
        if (value !== null) yield { [kind]: value }
      }
    }
  }
}

/** Adds the tombstones of an Arrow IPC stream to `removed`. Some writers leave out their sizes. */
export function countRemoved(ipc: Uint8Array, removed: RemovedBytes): void {
  const removes = tableFromIPC(ipc).getChild('remove')
  const [times, sizes] = [removes?.getChild('deletionTimestamp'), removes?.getChild('size')]
  if (!removes || !times || !sizes) return
  for (let row = 0; row < removes.length; row++)
    if (removes.isValid(row)) removed.add(Number(times.get(row)) || 0, Number(sizes.get(row)) || 0)
}

/** Names of the columns of an Arrow IPC stream that are not null in some row. */
export function usedColumns(ipc: Uint8Array): string[] {
  const table = tableFromIPC(ipc)
  return table.schema.names.map(String).filter(name => table.getChild(name)!.nullCount < table.numRows)
}

function structReader(column: Vector, isWanted: (field: string) => boolean): (row: number) => Record<string, unknown> | null {
  const fields = (column.type as Struct).children.filter(({ name }) => isWanted(name))
  const children = fields
    .filter(field => !field.name.endsWith('_parsed'))
    .map(({ name }) => ({ name, read: fieldReader(name, column.getChild(name) as Vector) }))
  const statsParsed = fields.some(field => field.name === 'stats_parsed') ? column.getChild('stats_parsed') : null
  return row => {
    if (!column.isValid(row)) return null
    const value: Record<string, unknown> = {}
    for (const child of children) {
      const cell = child.read(row)
      const item = cell instanceof Map ? Object.fromEntries(cell) : plain(cell)
      if (item !== null) value[child.name] = item
      if (child.name === 'version' && typeof cell === 'bigint' && !Number.isSafeInteger(item)) value['exactVersion'] = String(cell)
    }
    // Writers may keep statistics as columns only (delta.checkpoint.writeStatsAsJson=false).
    if (value['stats'] === undefined && statsParsed !== null) {
      const stats = statsAsJson(statsParsed.type as Struct, statsParsed.get(row))
      if (stats !== undefined) value['stats'] = JSON.stringify(stats)
    }
    return value
  }
}

/** Partition values and tags are not read with `Vector.get`, which is slow for maps, and would drop a leading U+FEFF of user data. */
function fieldReader(name: string, values: Vector): (row: number) => unknown {
  if ((name !== 'partitionValues' && name !== 'tags') || !DataType.isMap(values.type)) return row => values.get(row) as unknown
  const cellAt = cellReader(values)
  return row => (values.isValid(row) ? new Map(cellAt(row) as [string, unknown][]) : null)
}

/** Arrow values as JSON has them. Integers beyond 2^53 lose precision, as they do in JSON. */
function plain(value: unknown): unknown {
  if (value === null || value === undefined) return null
  if (typeof value === 'bigint') return Number(value)
  if (typeof value !== 'object') return value
  if (value instanceof Vector) return Array.from(value, plain)
  if (value instanceof MapRow || value instanceof StructRow) {
    const object: Record<string, unknown> = {}
    for (const [key, item] of value as Iterable<[string, unknown]>) object[key] = plain(item)
    return object
  }
  return null
}

/** The actions of a part, or of some rows of it. @throws DeltaError `corrupt` */
export function checkpointCommit(ipc: Uint8Array, where: string, hasDetails = true): Commit {
  const builder = new CommitBuilder(where)
  for (const line of checkpointLines(ipc, hasDetails)) builder.accept(line)
  return builder.commit
}

/** Top-level columns that are read. */
export const checkpointColumns: ReadonlySet<string> = new Set([
  'add',
  'remove',
  'txn',
  'metaData',
  'protocol',
  'sidecar',
  'checkpointMetadata',
])

/**
 * The rows of a classic checkpoint, as Arrow IPC streams of one schema with at most `chunkActions` rows and about `portionBytes` each.
 * Tombstones older than `removedSinceMs` are left out. In a checkpoint no action changes data; protocol versions are INT32; statistics stay
 * the JSON strings that they are; transactions have `lastUpdated` only if another writer set it.
 * @throws DeltaError `corrupt` when the log has no protocol or no metadata.
 */
export function* checkpointChunks(state: LogState, removedSinceMs: number, chunkActions: number): Generator<Uint8Array> {
  if (state.protocol === undefined || state.metadata === undefined)
    throw new DeltaError('corrupt', 'the log has no protocol or no metadata')
  let rows = new CheckpointRows()
  for (const [kind, value] of actionsOf(state, state.protocol, state.metadata, removedSinceMs)) {
    rows.append(kind, value)
    if (rows.count < chunkActions && rows.detailBytes < portionBytes) continue
    yield rows.finish()
    rows = new CheckpointRows()
  }
  if (rows.count > 0) yield rows.finish()
}

function* actionsOf(state: LogState, protocol: Protocol, metadata: Metadata, removedSinceMs: number): Generator<[ActionKind, object]> {
  yield ['protocol', protocol]
  yield ['metaData', metadata]
  for (const txn of state.txns.values()) yield ['txn', { ...txn, version: BigInt(txn.exactVersion ?? txn.version) }]
  for (const remove of state.removes.values()) {
    if ((remove.deletionTimestamp ?? 0) >= removedSinceMs) yield ['remove', { ...remove, dataChange: false }]
  }
  for (const add of state.adds()) yield ['add', { ...add, dataChange: false }]
}

type ActionKind = 'protocol' | 'metaData' | 'txn' | 'remove' | 'add'

function deletionVectorColumn(): StructColumn {
  return new StructColumn({
    storageType: new Utf8Column(),
    pathOrInlineDv: new Utf8Column(),
    offset: new Int32Column(),
    sizeInBytes: new Int32Column(),
    cardinality: new Int64Column(),
  })
}

/** One column per kind of action. Each row holds one action, and the other columns are null. */
class CheckpointRows {
  count = 0
  detailBytes = 0
  readonly #columns: Readonly<Record<ActionKind, StructColumn>> = {
    protocol: new StructColumn({
      minReaderVersion: new Int32Column(),
      minWriterVersion: new Int32Column(),
      readerFeatures: new ListColumn(),
      writerFeatures: new ListColumn(),
    }),
    metaData: new StructColumn({
      id: new Utf8Column(),
      name: new Utf8Column(),
      description: new Utf8Column(),
      format: new StructColumn({ provider: new Utf8Column(), options: new MapColumn() }),
      schemaString: new Utf8Column(),
      partitionColumns: new ListColumn(),
      configuration: new MapColumn(),
      createdTime: new Int64Column(),
    }),
    txn: new StructColumn({ appId: new Utf8Column(), version: new Int64Column(), lastUpdated: new Int64Column() }),
    remove: new StructColumn({
      path: new Utf8Column(),
      deletionTimestamp: new Int64Column(),
      dataChange: new BoolColumn(),
      extendedFileMetadata: new BoolColumn(),
      partitionValues: new MapColumn(),
      size: new Int64Column(),
      deletionVector: deletionVectorColumn(),
    }),
    add: new StructColumn({
      path: new Utf8Column(),
      partitionValues: new MapColumn(),
      size: new Int64Column(),
      modificationTime: new Int64Column(),
      dataChange: new BoolColumn(),
      stats: new Utf8Column(),
      tags: new MapColumn(),
      deletionVector: deletionVectorColumn(),
    }),
  }

  append(kind: ActionKind, value: object): void {
    const column = this.#columns[kind]
    if (column.length < this.count) column.nulls(this.count - column.length)
    column.append(value)
    this.count++
    if (kind === 'add') this.detailBytes += detailBytesOf(value as AddFile)
  }

  /** Returns the rows as an Arrow IPC stream. */
  finish(): Uint8Array {
    const columns = Object.values(this.#columns)
    for (const column of columns) column.nulls(this.count - column.length)
    const type = new Struct(Object.entries(this.#columns).map(([kind, column]) => new Field(kind, column.type, true)))
    const children = columns.map(column => column.finish())
    const batch = new RecordBatch(new Schema(type.children), makeData({ type, length: this.count, nullCount: 0, children }))
    return tableToIPC(new Table(batch), 'stream')
  }
}
