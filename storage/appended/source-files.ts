/** Chooses the files of other writers for the next hand-over, and writes their rows anew with offsets. */
import type { AddFile } from '../delta/actions.ts'
import { decodePath } from '../delta/actions.ts'
import { appendedAppId, flushAppId } from '../delta/app-ids.ts'
import { readDeletionVector } from '../delta/deletion-vector.ts'
import { DeltaError } from '../delta/errors.ts'
import type { FileOrigin } from '../delta/foreign-files.ts'
import { isLasting, locateFiles } from '../delta/locate-files.ts'
import { messageFieldsOf } from '../delta/message-fields.ts'
import { dataFileKey, Snapshot } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import { sourceTag, spansOf } from '../delta/spans.ts'
import { addedValueColumnOf, hasTemplateColumn, valueFieldsOf } from '../delta/value-columns.ts'
import type { CommittedFile } from '../flush/committed-files.ts'
import { fileStats } from '../flush/file-stats.ts'
import { assertLed } from '../flush/table-position.ts'
import { shardBlock } from '../journal/shards.ts'
import { timestampMsMax } from '../limits.ts'
import { inputsOf, rangesOf, writeFile } from '../maintenance/rewriting.ts'
import { assertKey, bodyBytes } from '../objects/keys.ts'
import { StoreError } from '../objects/object-store.ts'
import { layoutOfFile } from '../old-formats/partitioned-tables.ts'
import { rangeReaderOf } from '../parquet/byte-source.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import { NotMergeableError } from '../parquet/errors.ts'
import type { NewRows, NumberedFile, RowPlacement } from '../parquet/foreign/number-rows.ts'
import type { DeltaField } from '../parquet/foreign/json-text.ts'
import { partitionOfKey } from '../parquet/foreign/partitioner.ts'
import { FileGoneError } from '../partition/fetch-ahead.ts'
import { STEP_ITEMS } from '../tasks/time-slices.ts'
import type { Offset } from '../types.ts'
import { keyColumn, keyOwner, schemaOwner } from '../values/value-fields.ts'
import type { AllPartitions } from './all-partitions.ts'
import { rowSchemasOf } from './row-schemas.ts'
import type { RowSchemas } from './row-schemas.ts'
import type { AppendedDependencies, AppendedShard } from './types.ts'

/** A file with rows that need offsets. */
export interface SourceFile extends NewRows {
  readonly file: TableFile
  readonly input: ParquetInput
  readonly placement: RowPlacement
  readonly timestampMs: number
  readonly schemas: RowSchemas
}

/** Files in the store that no commit refers to yet. */
export interface NumberedFiles {
  readonly adds: AddFile[]
  /** The files whose bytes are still in memory. */
  readonly held: CommittedFile[]
}

/** Log end offsets of the partitions in other shards. */
type RemoteEnds = ReadonlyMap<number, Offset>

/** Limits of one hand-over. A larger file gets a hand-over of its own. */
const FILES_MAX = 16
export const SMALL_BYTES_MAX = 8 * 1024 * 1024
/** Bytes of new files that stay in memory, to be written again if a VACUUM deletes them before their commit. */
const HELD_BYTES_MAX = 32 * 1024 * 1024
/** A file is given up after so many failures for which the store is not responsible. */
const FAILURES_MAX = 5
/** After the store has denied access to a file `FAILURES_MAX` times, no rows are handed over for this long. */
export const DENIED_PAUSE_MS = 60_000

export class SourceFiles {
  readonly #deps: AppendedDependencies
  readonly #failures = new WeakMap<TableFile, number>()
  readonly #denials = new WeakMap<TableFile, number>()
  /** Monotonic time at which a file was postponed. */
  readonly #deniedAt = new WeakMap<TableFile, number>()

  constructor(deps: AppendedDependencies) {
    this.#deps = deps
  }

  /** Returns the oldest files with new rows; empty if there are none. Throws StoreError, FileGoneError, ParquetWorkerError. */
  async next(shard: AppendedShard, partitions: AllPartitions): Promise<SourceFile[]> {
    const { clock } = this.#deps.env
    await this.#locate(shard)
    for (;;) {
      const isNeeded = shard.isSplit && shard.table.snapshot.foreign.pending.values().some(({ kind }) => kind === 'rewritten')
      const remote: RemoteEnds = isNeeded ? await partitions.logEnds() : new Map()
      const nowMs = clock.monotonic()
      const candidates = candidatesOf(shard, remote, file => (this.#deniedAt.get(file) ?? -Infinity) + DENIED_PAUSE_MS > nowMs)
      if (candidates === null) {
        await clock.sleep(0)
        continue
      }
      if (candidates.length === 0) return []
      // No offsets are reserved yet, so consumers of other records do not wait for the registry.
      const schemas = await rowSchemasOf(shard, this.#deps.layouts)
      const counted = await Promise.all(
        candidates.map(([file, origin], i) => {
          const count = () => this.#count(shard, file, origin, remote, schemas, i === 0 ? Infinity : SMALL_BYTES_MAX)
          return this.#trying(shard, file, () => count().catch((error: unknown) => this.#postpone(shard, file, error)))
        }),
      )
      let bytes = 0
      const sources = counted
        .filter(source => source !== null)
        .filter(source => (bytes += source.decodedBytes) <= SMALL_BYTES_MAX || source === counted[0])
      if (sources.length > 0) return sources
    }
  }

  /** Writes the rows with offsets from `firstOffsets` on. Returns null if one of the files was refused. Throws as `next`. */
  async write(
    shard: AppendedShard,
    sources: readonly SourceFile[],
    firstOffsets: ReadonlyMap<number, Offset>,
  ): Promise<NumberedFiles | null> {
    const next = new Map(firstOffsets)
    const results = await Promise.allSettled(
      sources.map(source => {
        const from = new Map(next)
        for (const [partition, rows] of source.counts) next.set(partition, next.get(partition)! + rows)
        return this.#trying(shard, source.file, () => this.#write(shard, source, from))
      }),
    )
    for (const result of results) if (result.status === 'rejected') throw result.reason
    const written = results.flatMap(result => (result.status === 'fulfilled' ? (result.value ?? []) : []))
    if (written.length < sources.length) return null
    return { adds: written.flatMap(({ adds }) => adds), held: written.flatMap(({ held }) => held) }
  }

  /** Writes the results of a hand-over of `appended` again, under their names. Throws as `next`, and an Error if they would differ. */
  async writeAgain(shard: AppendedShard, appended: AddFile, origin: FileOrigin, results: readonly AddFile[]): Promise<void> {
    const before = new Snapshot()
    before.absorb({ metadata: shard.table.snapshot.metadata, adds: [appended] }, origin.version, origin)
    const schemas = await rowSchemasOf(shard, this.#deps.layouts, results[0])
    const source = await this.#count(shard, before.file(appended.path)!, origin, new Map(), schemas)
    if (source === null) throw new Error('the file has no new rows')
    const ends = new Map<number, Offset>()
    for (const { partition, last } of results.flatMap(spansOf)) ends.set(partition, Math.max(ends.get(partition) ?? 0, last + 1))
    const from = new Map(Array.from(source.counts, ([partition, rows]) => [partition, (ends.get(partition) ?? rows) - rows]))
    let index = 0
    for await (const file of this.#numbered(shard, source, from)) {
      const add = results[index++]
      if (add?.size !== bodyBytes(file.parquet!) || add.stats !== fileStats(file)) throw new Error('the topic or its settings have changed')
      await this.#deps.store.put(dataFileKey(shard.table.location, add)!, file.parquet!)
    }
  }

  /** Finds the offset ranges of rewritten files. If that fails for a file, it is counted like a file with new rows. */
  async #locate({ table }: AppendedShard): Promise<void> {
    const { parquet, store } = this.#deps
    if (!table.snapshot.unlocated().some(({ key }) => table.snapshot.foreign.pending.has(key))) return
    try {
      await locateFiles(table, null, parquet, file => rangesOf(table, file, store))
    } catch (error) {
      if (!(error instanceof FileGoneError) && !(error instanceof StoreError && (error.kind === 'invalid' || error.kind === 'denied')))
        throw error
    }
  }

  async #count(
    shard: AppendedShard,
    file: TableFile,
    origin: FileOrigin,
    remote: RemoteEnds,
    schemas: RowSchemas,
    decodedBytesMax = Infinity,
  ): Promise<SourceFile | null> {
    const { env, parquet } = this.#deps
    const { partitions } = shard.record
    const keptBelow = origin.kind === 'appended' ? new Float64Array(partitions) : assignedEnds(shard, remote)
    const { key: field } = columnsOf(shard)
    const placement = {
      names: file.names ?? '',
      keptBelow,
      // A shared file appears to belong to one partition if all its records do, but its new rows may name other partitions.
      filePartition: layoutOfFile(file).sharesFiles ? null : file.partition,
      defaultPartition: partitionOfKey(Buffer.from(file.key), partitions),
      keyFields: field && { field, schema: schemas.key },
    }
    const input = await this.#open(shard, file)
    const rows = await parquet.countNewRows({ file: input, ...placement, decodedBytesMax })
    if (rows.withoutKey > 0 && shard.config.compaction !== undefined)
      throw new NotMergeableError(`the topic is compacted, and ${rows.withoutKey} rows have no key`)
    if (rows.counts.size === 0 && rows.decodedBytes <= decodedBytesMax) {
      shard.table.snapshot.foreign.pending.delete(file.key)
      return null
    }
    const statedMs = (origin.kind === 'appended' ? origin.timestampMs : undefined) ?? file.modifiedMs
    return {
      ...rows,
      file,
      input,
      placement,
      schemas,
      timestampMs: statedMs > 0 && statedMs < timestampMsMax ? Math.floor(statedMs) : env.clock.now(),
    }
  }

  async #open({ table }: AppendedShard, file: TableFile): Promise<ParquetInput> {
    const { store } = this.#deps
    try {
      assertKey(`${table.location}/${file.key}`)
    } catch {
      throw new NotMergeableError('no object can have the path of the file')
    }
    const [input] = await inputsOf(table, [file], store)
    if (file.deletionVector === null) return input!
    const deletionVector = await readDeletionVector(store, table.location, file.deletionVector)
    if (deletionVector === null) throw new FileGoneError(`the deletion vector of ${file.path} is gone`)
    return { ...rangeReaderOf(input!), deletionVector }
  }

  async #write(shard: AppendedShard, source: SourceFile, from: ReadonlyMap<number, Offset>): Promise<NumberedFiles> {
    const written: NumberedFiles = { adds: [], held: [] }
    let bytes = 0
    for await (const file of this.#numbered(shard, source, from)) {
      const { add, parquet } = (await writeFile(shard.table, file.partition, file, this.#deps.env.clock.now(), this.#deps))!
      written.adds.push({ ...add, dataChange: false, tags: { ...add.tags, ...source.schemas.tags, [sourceTag]: source.file.key } })
      bytes += add.size
      if (bytes <= HELD_BYTES_MAX) written.held.push({ path: decodePath(add.path), parquet })
    }
    return written
  }

  async *#numbered(shard: AppendedShard, source: SourceFile, from: ReadonlyMap<number, Offset>): AsyncGenerator<NumberedFile> {
    const { parquet, options } = this.#deps
    const { metadata, layout } = shard.table.snapshot
    const { value } = source.schemas
    const schema = value === null ? undefined : { ...value, columns: valueFieldsOf(metadata) }
    const encoding = { fields: columnsOf(shard).values, schema, sharesFiles: layout.sharesFiles, compression: options.parquetCompression }
    const request = { ...source.placement, ...encoding, file: source.input, timestampMs: source.timestampMs }
    let nextOffsets = from
    for (let rowGroup = 0; rowGroup < source.rowGroups; rowGroup++) {
      assertLed(shard)
      const numbered = await parquet.numberRows({
        ...request,
        addedValueColumn: addedValueColumnOf(metadata),
        rowGroup,
        shardWidth: shardBlock(shard.record),
        nextOffsets,
        hasTemplates: hasTemplateColumn(shard.table.snapshot.metadata),
      })
      nextOffsets = numbered.nextOffsets
      yield* numbered.files
    }
    for (const [partition, end] of nextOffsets) {
      const expected = from.get(partition)! + (source.counts.get(partition) ?? 0)
      if (end !== expected) throw new Error(`the rows of partition ${partition} end at offset ${end} instead of ${expected}`)
    }
  }

  /**
   * Rethrows `error`. If the store keeps denying access to this file, it is postponed, and with it all later rows, which must not pass it.
   * The Delta log is read between the attempts, which shows that the store does not deny everything.
   */
  #postpone(shard: AppendedShard, file: TableFile, error: unknown): never {
    if (!(error instanceof StoreError) || error.kind !== 'denied') throw error
    const denials = (this.#denials.get(file) ?? 0) + 1
    this.#denials.set(file, denials)
    if (denials >= FAILURES_MAX) this.#deniedAt.set(file, this.#deps.env.clock.monotonic())
    if (denials === FAILURES_MAX)
      shard.table.report('a file that another program wrote may not be read; later appended rows wait for it', {
        path: file.path,
        err: error,
        advice: 'Give the broker access to the file and its encryption key.',
      })
    throw error
  }

  /** Runs `task`. Returns null if the file is given up, so that it does not block later files. The next start tries the file again. */
  async #trying<T>(shard: AppendedShard, file: TableFile, task: () => Promise<T>): Promise<T | null> {
    try {
      return await task()
    } catch (error) {
      // An `invalid` error is not the store's fault: the key or range comes from the table's Delta log.
      if ((error instanceof StoreError && error.kind !== 'invalid') || shard.scope.isClosed) throw error
      const failures = (this.#failures.get(file) ?? 0) + 1
      this.#failures.set(file, failures)
      if (!isLasting(error) && !(error instanceof DeltaError) && failures < FAILURES_MAX) throw error
      shard.table.snapshot.foreign.pending.delete(file.key)
      this.#deps.observer?.refused(shard.name, file.path, error)
      shard.table.noteIncident('rows that another program wrote cannot become records', { path: file.path, err: error })
      return null
    }
  }
}

/** The columns that make up the value of a new row, and the struct with the fields of its key. Throws DeltaError. */
function columnsOf({ table, config }: AppendedShard): { readonly values: DeltaField[]; readonly key: DeltaField | undefined } {
  const fields = messageFieldsOf(table.snapshot.metadata)
  // The other program may add the key struct to the table before the first message does.
  const isAdded = ({ physicalName, owner, type }: DeltaField): boolean =>
    physicalName === keyColumn && owner === undefined && type.kind === 'struct' && config.values?.keyFormat !== undefined
  const key = fields.find(field => field.owner === keyOwner || isAdded(field))
  return { values: fields.filter(field => field !== key && field.owner !== schemaOwner), key }
}

/**
 * Returns the oldest pending files that may have new rows. Files whose statistics rule out new rows are dropped from `pending`. Returns
 * null if there are too many to drop in one turn of the event loop.
 */
function candidatesOf(
  shard: AppendedShard,
  remote: RemoteEnds,
  isPostponed: (file: TableFile) => boolean,
): (readonly [TableFile, FileOrigin])[] | null {
  const { snapshot } = shard.table
  let ends: Float64Array | undefined
  const { pending } = snapshot.foreign
  // The files of a commit by which another writer has duplicated rows are skipped: they may hold copies of rows that have got their
  // offsets meanwhile.
  const repeating = new Set(snapshot.repeating().flatMap(({ added }) => added.map(({ key }) => key)))
  const candidates: (readonly [TableFile, FileOrigin])[] = []
  const before = pending.size
  for (const [key, origin] of pending) {
    if (before - pending.size >= STEP_ITEMS) return null
    if (candidates.length >= FILES_MAX && origin.version >= candidates[FILES_MAX - 1]![1].version) continue
    if (origin.kind === 'restored' || origin.kind === 'unknown' || repeating.has(key)) continue
    const file = snapshot.fileByKey(key)!
    if (origin.kind === 'rewritten' && hasOnlyRecords(shard, file, (ends ??= assignedEnds(shard, remote)))) pending.delete(key)
    else {
      candidates.splice(candidates.findLastIndex(([, { version }]) => version <= origin.version) + 1, 0, [file, origin])
      candidates.splice(FILES_MAX)
    }
  }
  const postponed = candidates.findIndex(([file]) => isPostponed(file))
  if (postponed >= 0) candidates.splice(postponed)
  let bytes = 0
  return candidates.filter(([file], i) => (bytes += file.objectBytes) <= SMALL_BYTES_MAX || i === 0)
}

/** Whether all rows of a file have offsets that their partitions have assigned. */
function hasOnlyRecords(shard: AppendedShard, file: TableFile, ends: Float64Array): boolean {
  if (file.nullOffsets !== 0 || file.range.kind === 'unknown') return false
  const parts = file.isShared ? shard.table.snapshot.slicesOf(file) : [file]
  return parts.every(({ partition, last }) => last < (ends[partition ?? -1] ?? 0))
}

/**
 * For each partition, the offset below which all are assigned. The table is ahead of the log if a successor has written to it, and behind
 * it if another writer has erased the table's `txn` actions.
 */
function assignedEnds({ topicId: id, record, logs, table: { snapshot } }: AppendedShard, remote: RemoteEnds): Float64Array {
  const ends = Float64Array.from({ length: record.partitions }, (_, partition) =>
    Math.max(remote.get(partition) ?? 0, snapshot.txn(flushAppId(id, partition)) ?? 0, snapshot.txn(appendedAppId(id, partition)) ?? 0),
  )
  for (const { partition, logEndOffset } of logs) ends[partition] = Math.max(ends[partition]!, logEndOffset)
  return ends
}
