/**
 * Turns a change of an attached table into an entry of its offset log, which stores the offsets that the table's rows have in the topic.
 * New rows get the next offsets, rows that were moved keep theirs, and keys that have left the table become tombstones.
 */
import { atOnce } from '../tasks/at-once.ts'
import { DeltaError } from '../delta/errors.ts'
import { incidentOf } from '../delta/incidents.ts'
import type { Incident } from '../delta/incidents.ts'
import { isLasting } from '../delta/locate-files.ts'
import type { Env } from '../env.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import type { DeletedKeys } from '../parquet/foreign/deleted-keys.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { MessageShape } from '../parquet/foreign/rows-as-records.ts'
import { FileGoneError } from '../partition/fetch-ahead.ts'
import { rowOffsetsKey } from '../paths.ts'
import { STEP_ITEMS, runInSlices, mapInSteps } from '../tasks/time-slices.ts'
import type { Steps } from '../tasks/time-slices.ts'
import type { Offset, TableVersion } from '../types.ts'
import { NO_OFFSET } from './offset-map.ts'
import type { OffsetChange, OffsetMap, PartitionEnds, PlacedFile, SourceFile, TableDescription } from './offset-map.ts'
import { findPartitionEnds } from './partition-ends.ts'
import { SourceFiles, objectOf, offsetsOf } from './source-files.ts'
import { describeTable, shapeOf } from './source-schema.ts'
import type { AttachConfig } from './source-schema.ts'
import type { AddedFile, SourceChange, TablePlace } from './source-table.ts'

export interface RowNumberingDependencies {
  readonly env: Env
  /** The store of the broker. */
  readonly store: ObjectStore
  readonly parquet: Pick<ParquetCodec, 'countRows' | 'matchRows' | 'absentKeys' | 'rowsAsRecords'>
  readonly config: AttachConfig
  /** Partitions of the topic. Default 1. */
  readonly partitions?: number
  /** Rows of a rewrite that are compared in one pass. */
  readonly matchRowsMax: number
  /** The version of the table up to which changes are followed even if they cannot be compared. Default: none. */
  readonly acceptedVersion?: (() => number) | undefined
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
}

/** Following a change would give consumers rows twice, or leave out rows or tombstones. */
export class InexactChangeError extends Error {
  readonly version: TableVersion
  constructor(message: string, version: TableVersion) {
    super(message)
    this.version = version
  }
}

type CountedFile = AddedFile & { readonly rows: number }
type Numbered = Pick<OffsetChange, 'added' | 'next' | 'ends'>

const OPENED_AT_ONCE = 16
/** A rewrite that needs more passes is not compared, because the offsets of all its rows are held in memory. */
const PASSES_MAX = 4
/** Files of one search for deleted keys. */
const SEARCHED_AT_ONCE = 64
const TOMBSTONES_KEPT_MS = 7 * 86_400_000

export class RowNumbering {
  readonly #deps: RowNumberingDependencies
  readonly #location: string
  readonly #place: TablePlace
  readonly #map: OffsetMap
  readonly #files = new SourceFiles()
  readonly #incidents: Incident[] = []
  /** Whether the table was dropped and created again, so that no row can have moved. */
  #isNewTable = false

  /** `location`: the folder of the topic. `map` must not change while this is in use. */
  constructor(deps: RowNumberingDependencies, location: string, place: TablePlace, map: OffsetMap) {
    this.#deps = deps
    this.#location = location
    this.#place = place
    this.#map = map
  }

  /**
   * Writes the objects that the entry refers to, and returns the entry. Throws StoreError, DeltaError, ParquetFormatError, and
   * FileGoneError if a file is deleted while it is read, and InexactChangeError.
   */
  async entryOf(change: SourceChange): Promise<OffsetChange> {
    const { config, env } = this.#deps
    const map = this.#map
    const { version, commitCrc, metadata, removed } = change
    const table = metadata === null ? null : describeTable(metadata, config, map.table, map.next)
    this.#isNewTable = table !== null && table.id !== map.table?.id
    const added = await this.#mapAtOnce(change.added, async file => ({ ...file, rows: file.rows ?? (await this.#countRows(file)) }))
    const isCompared = removed.length > 0 && (added.length > 0 || config.key !== null)
    const isBeforeTopic = map.table === null && version < (config.fromVersion ?? 0)
    const numbered = isBeforeTopic
      ? { added: added.map(file => placed(file, file.rows, NO_OFFSET)), next: 0, ends: [] }
      : isCompared
        ? await this.#compared(change, added, shapeOf(table ?? map.table!, config))
        : await runInSlices(env.clock, appended(added, map.next))
    const keptSinceMs = env.clock.now() - TOMBSTONES_KEPT_MS
    const gone = removed.map(({ key }) => key)
    for (const { key, modifiedMs } of map.tombstones) {
      if (modifiedMs >= keptSinceMs) break
      gone.push(key)
    }
    const ends = [...numbered.ends.filter(end => end.version < version), { version, next: numbered.next }]
    const partitionEnds = await this.#partitionEnds(numbered, table ?? map.table!, isCompared)
    const incidents = this.#incidents.length > 0 && { incidents: this.#incidents }
    return { tableVersion: version, commitCrc, table, ...numbered, removed: gone, ends, partitionEnds, ...incidents }
  }

  /**
   * Finds the end offset of each partition after the change. Returns undefined if all partitions end at `next`. That is also the result if
   * a file is unreadable, so that consumers get the error.
   */
  async #partitionEnds({ added, next }: Numbered, table: TableDescription, isRewrite: boolean): Promise<PartitionEnds | undefined> {
    const { env, store, parquet, config, matchRowsMax, partitions = 1 } = this.#deps
    let from = this.#map.next
    // Rows that could not be compared share old offsets, which may be beyond the ends of their partitions.
    if (isRewrite) for (let partition = 0; partition < partitions; partition++) from = Math.min(from, this.#map.endOf(partition))
    const open = async (file: PlacedFile, among: number) => {
      const { key, first, last, partitionValues, modifiedMs: timestampMs, isTombstones } = file
      const input = await (isTombstones ? objectOf(store, this.#location, key) : this.#files.open(this.#place, file, among))
      const offsets = await offsetsOf(store, this.#location, file)
      return { input, place: { first, last, offsets, partitionValues, timestampMs, isTombstones } }
    }
    try {
      const rows = { files: added, from, next, shape: shapeOf(table, config), partitions }
      const ends = await findPartitionEnds(rows, { clock: env.clock, parquet, open, rowsMax: matchRowsMax })
      return partitions === 1 && (ends.moved.get(0) ?? this.#map.endOf(0)) === next ? undefined : ends
    } catch (error) {
      if (isUnreadable(error)) return undefined
      throw error
    }
  }

  /**
   * Compares the rows before and after a rewrite. A damaged file counts as one that cannot be compared.
   */
  async #compared(change: SourceChange, added: readonly CountedFile[], shape: MessageShape): Promise<Numbered> {
    try {
      return await this.#rewritten(change, added, shape, false)
    } catch (error) {
      if (!isLasting(error)) throw error
      return await this.#rewritten(change, added, shape, true)
    }
  }

  async #rewritten(
    { removed, effect, version }: SourceChange,
    added: readonly CountedFile[],
    shape: MessageShape,
    isDamaged: boolean,
  ): Promise<Numbered> {
    const { store, parquet, config, matchRowsMax } = this.#deps
    const map = this.#map
    const rows = Math.max(rowsIn(removed), rowsIn(added))
    if (rows > matchRowsMax * PASSES_MAX) {
      this.#reportUncompared(version, removed, `the commit rewrites over ${PASSES_MAX} times attach.match.rows.max rows`)
      const unknown = added.filter(({ key }) => !map.files.has(key))
      const fresh = await runInSlices(this.#deps.env.clock, appended(unknown, map.next))
      const kept = added
        .filter(({ key }) => map.files.has(key))
        .map(({ key, deletionVector }) => ({ ...map.files.get(key)!, deletionVector }))
      return { ...fresh, added: [...kept, ...fresh.added] }
    }
    const files: ParquetInput[] = []
    const open = async (file: SourceFile & { readonly rows: number }) => {
      const input = isDamaged ? null : await this.#files.openIfPresent(this.#place, file, removed.length + added.length)
      return { input: input === null ? null : files.push(input) - 1, rows: file.rows, partitionValues: file.partitionValues }
    }
    const indexes = new Map(removed.map(({ key }, i) => [key, i]))
    const before = await this.#mapAtOnce(removed, async file => ({
      ...(await open(file)),
      first: file.first,
      offsets: await offsetsOf(store, this.#location, file),
    }))
    const after = await this.#mapAtOnce(added, async file => ({ ...(await open(file)), sameAs: indexes.get(file.key) ?? null }))
    const isComplete = files.length === before.length + after.length
    if (!isComplete) this.#reportUncompared(version, removed, 'files are deleted or damaged')
    const old = shapeOf(map.table!, config)
    const matched = await parquet.matchRows({
      files,
      before,
      after,
      fieldsBefore: old.fields,
      fieldsAfter: shape.fields,
      key: isComplete && effect !== 'moved' ? old.key : null,
      sharesOffsets: effect === 'moved' || (effect === 'deleted' && !isComplete),
      next: map.next,
      rowsPerPass: matchRowsMax,
    })
    const moved = await this.#mapAtOnce(matched.files, async ({ rows: count, first, last, offsets }, i) => ({
      ...placed(added[i]!, count, first),
      last,
      offsets: offsets === null ? null : await this.#put(offsets),
    }))
    const keys = matched.deleted && (await this.#absentKeys(version, matched.deleted, shape, moved, indexes))
    const tombstones = keys === null ? [] : [await this.#tombstones(keys, matched.next)]
    return { added: [...moved, ...tombstones], next: matched.next + rowsIn(tombstones), ends: [] }
  }

  /** Returns the keys of deleted rows that no remaining row has; null if there are none, or if a file cannot be searched. */
  async #absentKeys(
    version: TableVersion,
    deleted: DeletedKeys,
    shape: MessageShape,
    added: readonly PlacedFile[],
    removed: ReadonlyMap<string, unknown>,
  ): Promise<DeletedKeys | null> {
    if (!deleted.isComplete) this.#report('a commit of an attached table removes too many keys: some of them get no tombstone', { version })
    const others = [...this.#map.files.values()].filter(({ key }) => !removed.has(key)).toReversed()
    let keys: DeletedKeys | null = deleted
    try {
      // Most keys are those of updated rows, so the added files come first and alone.
      for (const group of [added, others]) {
        for (let at = 0; at < group.length && keys !== null; at += SEARCHED_AT_ONCE) {
          const some = group.slice(at, at + SEARCHED_AT_ONCE)
          const files = await this.#mapAtOnce(some, file => this.#files.open(this.#place, file, some.length))
          const places = some.map(({ partitionValues }) => ({ partitionValues }))
          keys = await this.#deps.parquet.absentKeys({ files, places, shape, keys })
        }
      }
      return keys
    } catch (err) {
      if (!isUnreadable(err)) throw err
      this.#report('keys that a commit of an attached table removes get no tombstone: a file that may have them cannot be read', {
        version,
        err,
      })
      return null
    }
  }

  async #tombstones(keys: DeletedKeys, first: Offset): Promise<PlacedFile> {
    const file = {
      bytes: keys.file.length,
      key: await this.#put(keys.file),
      modifiedMs: Math.floor(this.#deps.env.clock.now()),
      partitionValues: {},
      deletionVector: null,
    }
    return { ...placed(file, keys.count, first), isTombstones: true }
  }

  #reportUncompared(version: TableVersion, removed: readonly PlacedFile[], reason: string): void {
    const records = removed.filter(({ first }) => first !== NO_OFFSET)
    if (records.length === 0 || (this.#isNewTable && this.#deps.config.key === null)) return
    this.#report(
      'rewritten rows of an attached table cannot be compared: consumers may get them again, or miss some if they are within these offsets',
      {
        version,
        reason,
        fromOffset: records.reduce((least, { first }) => Math.min(least, first), Infinity),
        toOffset: records.reduce((greatest, { last }) => Math.max(greatest, last), 0),
      },
    )
  }

  /** Throws InexactChangeError, unless the change is accepted. Then logs a warning, and stores it in the entry for the topic's status. */
  #report(message: string, fields: Readonly<Record<string, unknown>> & { readonly version: TableVersion }): void {
    if (this.#map.tableVersion >= (this.#deps.acceptedVersion?.() ?? -1))
      throw new InexactChangeError(incidentOf(this.#deps.env.clock.now(), message, fields).text, fields.version)
    this.#deps.warn(message, { location: this.#place.location, ...fields })
    this.#incidents.push(incidentOf(this.#deps.env.clock.now(), message, fields))
  }

  /** Returns 0 for a file that was vacuumed: its rows get offsets with the commit that moved them. */
  async #countRows(file: SourceFile): Promise<number> {
    const input = await this.#files.openIfPresent(this.#place, { ...file, deletionVector: null }, Infinity)
    return input === null ? 0 : await this.#deps.parquet.countRows({ file: input })
  }

  async #mapAtOnce<T, R>(items: readonly T[], task: (item: T, index: number) => Promise<R>): Promise<R[]> {
    const results: R[] = []
    for (let at = 0; at < items.length; at += STEP_ITEMS) {
      if (at > 0) await this.#deps.env.clock.sleep(0)
      const some = [...items.slice(at, at + STEP_ITEMS).entries()]
      await atOnce(OPENED_AT_ONCE, some, async ([i, item]) => void (results[at + i] = await task(item, at + i)))
    }
    return results
  }

  async #put(bytes: Uint8Array): Promise<string> {
    const id = this.#deps.env.uuid()
    await this.#deps.store.put(rowOffsetsKey(this.#location, id), [bytes])
    return id
  }
}

function* appended(files: readonly CountedFile[], from: Offset): Steps<Numbered> {
  let next = from
  const ends = new Map<number, Offset>()
  const added = yield* mapInSteps(files, file => {
    next += file.rows
    ends.set(file.version, next)
    return placed(file, file.rows, next - file.rows)
  })
  return { added, next, ends: Array.from(ends, ([version, end]) => ({ version, next: end })) }
}

/** Returns the file with consecutive offsets from `first`. */
function placed({ key, bytes, modifiedMs, partitionValues, deletionVector }: SourceFile, rows: number, first: Offset): PlacedFile {
  const range = rows === 0 || first === NO_OFFSET ? { first: NO_OFFSET, last: NO_OFFSET } : { first, last: first + rows - 1 }
  return { key, bytes, modifiedMs, partitionValues, deletionVector, rows, ...range, offsets: null, isTombstones: false }
}

/** Whether another try would fail as well. */
function isUnreadable(error: unknown): boolean {
  if (error instanceof StoreError) return error.kind === 'denied' || error.kind === 'invalid'
  return error instanceof FileGoneError || error instanceof DeltaError || isLasting(error)
}

function rowsIn(files: readonly { readonly rows: number }[]): number {
  return files.reduce((sum, { rows }) => sum + rows, 0)
}
