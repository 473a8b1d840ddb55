/**
 * The state of a table at one version: the fold of its log (Delta PROTOCOL, "Action Reconciliation").
 *
 * A snapshot moves forward by one commit at a time at a cost that does not grow with the number of files. A file may leave the table during
 * any `await`, and is deleted from the store some time later, so callers must look it up again afterwards.
 *
 * Tombstones are not kept: they are needed by checkpoints and vacuum alone, which read the log for them.
 */
import { hasMisstatedOffsets, hasUncheckedLevels } from '../old-formats/faulty-files.ts'
import { layoutOf, layoutOfFile } from '../old-formats/partitioned-tables.ts'
import type { TableLayout } from '../table-layout.ts'
import { eachInSteps, runToEnd, mapInSteps } from '../tasks/time-slices.ts'
import type { Steps } from '../tasks/time-slices.ts'
import type { AddFile, Commit, FileName, Metadata, Protocol, RemoveFile } from './actions.ts'
import { decodePath, detailBytesOf, fileKey, isAbsolutePath } from './actions.ts'
import { decodeSlices, slicesKey } from '../parquet/file-slices.ts'
import type { FileSlice } from '../parquet/file-slices.ts'
import { isOwnDataFile } from '../paths.ts'
import { parseMarks, typingKey, unmarkedMark, untypedMark } from '../values/auto/marks.ts'
import { isLackMark } from '../values/lack-marks.ts'
import { namesOfAdd } from '../record-names.ts'
import type { RecordNames } from '../record-names.ts'
import { bytesUpdatedAppId, updatesBackfilledAppId } from './app-ids.ts'
import { expansionOf, mergedBytesMax, weightOf } from './file-weight.ts'
import { ForeignFiles, changesRows, copiesRows, isEdit, isOwnCommit, originOf, updatesRows } from './foreign-files.ts'
import type { FileOrigin } from './foreign-files.ts'
import { OffsetIndex } from './offset-index.ts'
import type { Ranged } from './offset-index.ts'
import { RemovedBytes } from './removed-bytes.ts'
import { arrivedMsOf, recordBytesOf, withLatenessOf } from './retained.ts'
import { SharedFiles } from './shared-files.ts'
import type { PartitionSpan } from './shared-files.ts'
import { packStats } from './column-stats.ts'
import type { PackedStats } from './column-stats.ts'
import { parseStats } from './stats.ts'
import type { OffsetRange, ReadStats } from './stats.ts'
import { currentTag } from './table-file.ts'
import type { TableFile } from './table-file.ts'
import { asUntyped, hasValuesAsBytes, isTyped, marksOfAdd, stalenessOf, typingOf } from './typing.ts'
import { unfilledMarksOf } from './unfilled.ts'
import { namesOf } from './schema.ts'

export type { TableFile }

/** Returns the `columnStats` of one of Bayou's files. `key` is its decoded path. */
export type ColumnStatsOf = (stats: string | undefined, key: string) => PackedStats | undefined

/** Takes the statistics from another version of the table, to save their memory. Those of a file with a deletion vector may be narrower. */
export function sharingColumnStats(fileByKey: (key: string) => TableFile | undefined): ColumnStatsOf {
  return (stats, key) => {
    const known = fileByKey(key)
    return (known?.deletionVector === null ? known.columnStats : undefined) ?? packStats(stats)
  }
}

/** So many bytes of a log are applied in one turn of the event loop. */
export const stepBytes = 128 * 1024
/** About the size of an add action without statistics and tags. */
const addBytes = 150

/** Statistics that the log lacks and that were read from the file itself. */
export type FoundInFile = Partial<Pick<TableFile, 'records' | 'nullOffsets' | 'minTimestampMs' | 'maxTimestampMs'>> & {
  /** Which partitions have rows in the file, for tables whose partitions share files. */
  readonly slices?: readonly FileSlice[] | undefined
}

/**
 * A commit of another writer that replaced files of which some had already left the table. It copied their rows, so these are now in the
 * table twice: delta-rs 1.6 does not notice that a concurrent rewrite committed first.
 */
export interface RepeatingCommit {
  readonly version: number
  /**
   * The commit moved rows that another program had appended with values in `offset`, which Bayou did not assign. In the new file they look
   * like records. Such a commit is undone even if it repeats no row.
   */
  readonly hides: boolean
  /** The files that it added, as they are now. */
  readonly added: readonly TableFile[]
  /** The files that it took out of the table. */
  readonly replaced: readonly { readonly file: TableFile; readonly slices: readonly FileSlice[] }[]
}

export interface FilesForOffset {
  /**
   * Files whose range contains the offset. There may be several if transactions interleave, or if another writer rewrote files or inserted
   * rows with offsets. Files that Bayou wrote come first: if two rows have the same offset, readers take the first.
   */
  readonly covering: readonly TableFile[]
  /** Files without statistics, which may hold any offset until their offsets have been read from their content (`provideRange`). */
  readonly unknown: readonly TableFile[]
  /** The file with the next greater first offset, where a reader continues if no file covers the offset. */
  readonly next: TableFile | undefined
}

/** The read-only part of a snapshot. */
export interface SnapshotView {
  readonly version: number
  readonly protocol: Protocol
  readonly metadata: Metadata
  readonly layout: TableLayout
  readonly fileCount: number
  readonly bytes: number
  /**
   * The newest version that may have deleted, changed or inserted rows below the flushed offsets. Rows that were read at an earlier version
   * must be read again. Versions that only move rows to other files or add rows at the end do not count. At first, this is the version of
   * the checkpoint.
   */
  readonly rowsChangedAt: number
  /** Increases with each such change, for caches. A version cannot serve for that, because another writer may replace its commit. */
  readonly rowsEpoch: number
  readonly foreign: ForeignFiles
  /** False if no file has ever been `isMisstated`, which spares each maintenance pass a look at all files. */
  readonly mayHaveMisstated: boolean
  /** Whether the last flush wrote no typed columns, even if its files were merged since. False if the checkpoint is newer than it. */
  readonly wasLastFlushUntyped: boolean
  readonly removed: RemovedBytes
  /** Whether readers would miss rows, or get rows at offsets that are not theirs, until the table is repaired. */
  readonly misleadsReaders: boolean
  /** Records how a file of a checkpoint came into the table. Ignored if that is already known, or the file is gone. */
  provideOrigin(add: AddFile, origin: FileOrigin): void
  /** Records that a file of a checkpoint may have the updates of another program's commit `version`. Ignored if the file is gone. */
  provideUpdate(key: string, version: number): void
  /** Registers a `RepeatingCommit` from before the checkpoint. */
  provideRepeating(version: number, adds: readonly AddFile[], replaced: readonly AddFile[]): void
  /** Gives up on undoing a `RepeatingCommit`. */
  forgetRepeating(version: number): void
  /** Like `file`, for a decoded path. */
  fileByKey(key: string): TableFile | undefined
  /** Numbers of the partitions that have files, in no particular order. */
  partitions(): number[]
  /** The partitions that have several small files of their own. A *small* file weighs at most `mergedBytesMax`, and may be merged. */
  partitionsToMerge(): number[]
  /** The small files that a partition has to itself, by first offset. Where large files lie between two of them, one is listed too. */
  mergeCandidates(partition: number): TableFile[]
  /** The small files that several partitions share, as a whole. */
  smallSharedFiles(): TableFile[]
  /** Returns a large file with rows of these partitions that was modified within these times, if there is one. */
  largeFileBetween(fromMs: number, untilMs: number, partitions: PartitionSpan): TableFile | undefined
  /** The first and the last partition of a shared file; undefined if it is gone. */
  partitionSpan(file: TableFile): PartitionSpan | undefined
  txn(appId: string): number | undefined
  readonly txns: ReadonlyMap<string, number>
  hasFile(path: string): boolean
  file(path: string): TableFile | undefined
  /** Files of a partition that hold offsets, by first offset, followed by those whose range is unknown. */
  files(partition: number): TableFile[]
  filesForOffset(partition: number, offset: number): FilesForOffset
  /** Files, of one partition or of all, whose offsets are not known because their writer left no statistics. */
  unlocated(partition?: number): TableFile[]
  /** Every file once; shared ones as a whole. */
  allFiles(): Iterable<TableFile>
  /** One view of a shared file for each of its partitions; empty if the file is gone. */
  slicesOf(file: TableFile): readonly TableFile[]
  /** Which rows of a file belong to which partition, as far as it is known; empty if the table is partitioned by `partition`. */
  fileSlices(file: TableFile): readonly FileSlice[]
  /** Files that hold `offset` or anything after it, by first offset: the read-ahead of a sequential reader. */
  filesFrom(partition: number, offset: number): Iterable<TableFile>
  /** Greatest offset in files of the partition that Bayou wrote, -1 if there is none. Files that end at an ignored offset do not count. */
  greatestOwnOffset(partition: number, isIgnored?: (offset: number) => boolean): number
  /** Commits since the last checkpoint that repeat rows, as long as their files are in the table. */
  repeating(): readonly RepeatingCommit[]
}

interface PartitionFiles {
  readonly ranged: OffsetIndex<TableFile>
  /** Those of `ranged` that are small and not shared, so that planning merges does not take longer as the table grows. */
  small?: OffsetIndex<TableFile>
  readonly unknown: Map<string, TableFile>
  readonly appends: Map<string, TableFile>
}

export class Snapshot implements SnapshotView {
  readonly foreign = new ForeignFiles()
  readonly removed = new RemovedBytes()
  readonly #files = new Map<string, TableFile>()
  readonly #partitions = new Map<number, PartitionFiles>()
  readonly #smallShared = new Set<string>()
  /** The large files with offsets, by their time of modification. */
  readonly #large = new OffsetIndex<Ranged>()
  readonly #shared = new SharedFiles({
    add: slice => this.#partition(slice.partition!).ranged.add(slice),
    remove: slice => this.#dropFrom(slice.partition!, slice),
  })
  /** Files that several partitions share, with offsets that are not known yet, and the partitions that they may have. */
  readonly #unplaced = new Map<string, { readonly file: TableFile; readonly min: number; readonly max: number }>()
  readonly #txns = new Map<string, number>()
  /** `keys`: the keys of the files that the commit added. */
  #repeating: (Omit<RepeatingCommit, 'added'> & { readonly keys: readonly string[] })[] = []
  #version = -1
  #protocol: Protocol | undefined
  #metadata: Metadata | undefined
  #bytes = 0
  rowsChangedAt = -1
  rowsEpoch = 0
  /** Set during a load only, because it may refer to another snapshot. */
  columnStatsOf: ColumnStatsOf | undefined
  mayHaveMisstated = false
  wasLastFlushUntyped = false

  get version(): number {
    return this.#version
  }

  get protocol(): Protocol {
    if (this.#protocol === undefined) throw new RangeError('the snapshot is empty')
    return this.#protocol
  }

  get metadata(): Metadata {
    if (this.#metadata === undefined) throw new RangeError('the snapshot is empty')
    return this.#metadata
  }

  get layout(): TableLayout {
    return layoutOf(this.metadata)
  }

  /** Whether protocol and metadata, which every table must have, were read. */
  get isComplete(): boolean {
    return this.#protocol !== undefined && this.#metadata !== undefined
  }

  get fileCount(): number {
    return this.#files.size
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Applies the commit of `version`, which must be the next one unless the snapshot is empty. */
  apply(version: number, commit: Commit): void {
    runToEnd(this.applyInSteps(version, commit))
  }

  /** Like `apply`, in steps. The snapshot must not be read between the steps. */
  *applyInSteps(version: number, commit: Commit): Steps {
    if (this.#version !== -1 && version !== this.#version + 1) {
      throw new RangeError(`version ${version} does not follow ${this.#version}`)
    }
    yield* this.#noteRepeating(version, commit)
    yield* this.#noteDamage(version, commit)
    const keys: string[] = []
    const removes = isOwnCommit(commit) ? [] : commit.removes
    yield* eachInSteps(removes, ({ path, dataChange }) => dataChange && !this.hasFile(path) && keys.push(decodePath(path)))
    this.foreign.noteMissed({ version, keys })
    if (removes.some(({ dataChange }) => dataChange)) this.foreign[isEdit(commit) ? 'editedAt' : 'lostAt'] = version
    yield* eachInSteps(commit.adds.length === 0 ? [] : removes, remove => {
      this.foreign.late = withLatenessOf(this.foreign.late, this.liveFile(remove))
    })
    const isStale = this.#metadata === undefined ? null : stalenessOf(this.#metadata)
    let hasStaleRows = false
    if (isStale !== null) yield* eachInSteps(removes, remove => (hasStaleRows ||= isStale(this.liveFile(remove))))
    // A backfill finds the updates of rows that are stored as bytes (`updated-rows.ts`).
    yield* eachInSteps(updatesRows(commit) ? removes : [], remove => {
      if (this.liveFile(remove)?.hasOnlyColumns === false) this.foreign.bytesUpdatedAt = version
    })
    yield* this.#followUpdates(version, commit)
    hasStaleRows ||= isStale !== null && this.foreign.bytesUpdatedAt === version
    this.foreign.hasStaleRows ||= hasStaleRows
    yield* eachInSteps(hasStaleRows || commit.adds.length === 0 ? [] : removes, remove => {
      for (const mark of parseMarks(this.liveFile(remove)?.marks)) if (isLackMark(mark)) this.foreign.inheritedLacks.add(mark)
    })
    yield* this.absorbInSteps(hasStaleRows ? { ...commit, adds: commit.adds.map(asUntyped) } : commit, version, originOf(commit, version))
    if (isOwnCommit(commit) && commit.commitInfo?.operation === 'STREAMING UPDATE' && commit.adds.length > 0)
      this.wasLastFlushUntyped = !commit.adds.some(({ path }) => isTyped(this.file(path) ?? {}))
    this.#version = version
    if (!(yield* changesRows(commit, this.#metadata === undefined ? '' : namesOf(this.#metadata)))) return
    this.rowsChangedAt = version
    this.rowsEpoch++
  }

  /**
   * Adds actions of a checkpoint (in pieces) without moving the version. `addedAt` is recorded for the added files as the table version
   * that added them, as far as that is known.
   */
  absorb(commit: Partial<Commit>, addedAt: number, origin?: FileOrigin): void {
    runToEnd(this.absorbInSteps(commit, addedAt, origin))
  }

  *absorbInSteps(commit: Partial<Commit>, addedAt: number, origin: FileOrigin = { kind: 'unknown', version: addedAt }): Steps {
    if (commit.protocol !== undefined) this.#protocol = commit.protocol
    if (commit.metadata !== undefined) this.#metadata = commit.metadata
    yield* eachInSteps(commit.removes ?? [], remove => this.#remove(remove))
    let bytes = 0
    for (const add of commit.adds ?? []) {
      this.#add(add, addedAt, origin)
      if ((bytes += addBytes + detailBytesOf(add)) < stepBytes) continue
      bytes = 0
      yield
    }
    yield* eachInSteps(commit.txns ?? [], txn => this.#txns.set(txn.appId, txn.version))
  }

  /** Sets the version after the actions of a checkpoint were absorbed. */
  startAt(version: number): void {
    this.#version = version
    this.rowsChangedAt = version
    const updatedAt = this.txn(bytesUpdatedAppId) ?? 0
    // The checkpoint does not say which files have the updates.
    for (const { key, marks } of updatedAt > (this.txn(updatesBackfilledAppId) ?? 0) ? this.#files.values() : [])
      if (!isOwnDataFile(key) || parseMarks(marks).includes(unmarkedMark)) this.provideUpdate(key, updatedAt)
  }

  provideUpdate(key: string, version: number): void {
    const file = this.#files.get(key)
    if (file?.hasOnlyColumns !== false) return
    this.foreign.updated.add(key)
    this.foreign.bytesUpdatedAt = Math.max(this.foreign.bytesUpdatedAt, version)
    // The checkpoint has hidden the marks of the files that the rows come from.
    if (typingOf(this.metadata)?.isComplete !== true) this.foreign.unfilledMarks.set(key, [untypedMark])
    if (file.marks !== '' || stalenessOf(this.metadata) === null) return
    // As `asUntyped` does for a commit. The slices of the file refer to this object.
    Object.assign(file, { marks: untypedMark })
    this.foreign.hasStaleRows = true
  }

  partitions(): number[] {
    this.#shared.indexAll()
    return [...this.#partitions.keys()]
  }

  mergeCandidates(partition: number): TableFile[] {
    const small = this.#partitions.get(partition)?.small?.toArray() ?? []
    return small.flatMap((file, at) => {
      const end = small[at + 1]?.first ?? 0
      if (end <= file.last + 1) return file
      for (const { key, first } of this.filesFrom(partition, file.last + 1)) {
        if (first >= end) break
        const whole = this.#files.get(key)!
        if (first > file.first && !isSmall(whole)) return [file, whole]
      }
      return file
    })
  }

  largeFileBetween(fromMs: number, untilMs: number, partitions: PartitionSpan): TableFile | undefined {
    for (const { key, first: modifiedMs } of this.#large.from(fromMs)) {
      if (modifiedMs > untilMs) break
      const file = this.#files.get(key)!
      const { first, last } = this.#shared.span(key) ?? { first: file.partition!, last: file.partition! }
      if (first <= partitions.last && last >= partitions.first) return file
    }
    return undefined
  }

  smallSharedFiles(): TableFile[] {
    return Array.from(this.#smallShared, key => this.#files.get(key)!)
  }

  partitionSpan(file: TableFile): PartitionSpan | undefined {
    return this.#shared.span(file.key)
  }

  partitionsToMerge(): number[] {
    return [...this.#partitions.keys()].filter(partition => (this.#partitions.get(partition)!.small?.size ?? 0) > 1)
  }

  txn(appId: string): number | undefined {
    return this.#txns.get(appId)
  }

  get txns(): ReadonlyMap<string, number> {
    return this.#txns
  }

  hasFile(path: string): boolean {
    return this.#files.has(decodePath(path))
  }

  file(path: string): TableFile | undefined {
    return this.#files.get(decodePath(path))
  }

  get misleadsReaders(): boolean {
    return this.foreign.needsHistory || this.repeating().some(({ hides }) => hides)
  }

  fileByKey(key: string): TableFile | undefined {
    return this.#files.get(key)
  }

  provideOrigin(add: AddFile, origin: FileOrigin): void {
    const key = decodePath(add.path)
    if (this.foreign.pending.get(key)?.kind !== 'unknown') return
    this.foreign.removed(key)
    if (origin.kind === 'appended') this.#add(add, origin.version, origin)
    else this.foreign.added(key, origin)
  }

  /** The file, unless it has left the table or has another deletion vector by now. */
  liveFile(named: FileName): TableFile | undefined {
    const file = this.file(named.path)
    if (file === undefined) return undefined
    const { path, deletionVector } = file
    return fileKey({ path, ...(deletionVector === null ? {} : { deletionVector }) }) === fileKey(named) ? file : undefined
  }

  allFiles(): Iterable<TableFile> {
    return this.#files.values()
  }

  files(partition: number): TableFile[] {
    const files = this.#indexed(partition)
    return (files?.ranged.toArray() ?? []).concat(this.unlocated(partition))
  }

  filesForOffset(partition: number, offset: number): FilesForOffset {
    const files = this.#indexed(partition)
    const unknown = this.unlocated(partition)
    if (files === undefined) return { covering: [], unknown, next: undefined }
    return { covering: ownFirst(files.ranged.covering(offset)), unknown, next: files.ranged.after(offset) }
  }

  unlocated(partition?: number): TableFile[] {
    if (partition === undefined) {
      const unplaced = Array.from(this.#unplaced.values(), ({ file }) => file)
      return [...unplaced, ...Array.from(this.#partitions.values(), ({ unknown }) => [...unknown.values()]).flat()]
    }
    const files = [...(this.#partitions.get(partition)?.unknown.values() ?? [])]
    for (const { file, min, max } of this.#unplaced.values()) if (partition >= min && partition <= max) files.push(file)
    return files
  }

  slicesOf(file: TableFile): readonly TableFile[] {
    return this.#shared.views(file.key)
  }

  *filesFrom(partition: number, offset: number): Generator<TableFile> {
    const files = this.#indexed(partition)
    if (files !== undefined) yield* files.ranged.from(offset)
  }

  greatestOwnOffset(partition: number, isIgnored?: (offset: number) => boolean): number {
    return this.#indexed(partition)?.ranged.greatest(file => isOwnDataFile(file.key) && isIgnored?.(file.last) !== true) ?? -1
  }

  repeating(): readonly RepeatingCommit[] {
    const isLive = (key: string): boolean => this.#files.get(key)?.deletionVector === null
    this.#repeating = this.#repeating.filter(({ keys }) => keys.every(isLive))
    const commits = this.#repeating.map(({ keys, ...commit }) => ({ ...commit, added: keys.map(key => this.#files.get(key)!) }))
    // A writer may also name files that were gone when it began, and then has not copied their rows.
    return commits.filter(commit => commit.hides || rowsRepeatedBy(commit) > 0)
  }

  provideRepeating(version: number, adds: readonly AddFile[], replaced: readonly AddFile[]): void {
    const before = new Snapshot()
    before.absorb({ metadata: this.metadata, adds: replaced }, 0)
    const files = Array.from(before.allFiles(), file => ({ file, slices: before.fileSlices(file) }))
    this.#repeating.unshift({ version, hides: false, keys: adds.map(({ path }) => decodePath(path)), replaced: files })
  }

  forgetRepeating(version: number): void {
    this.#repeating = this.#repeating.filter(commit => commit.version !== version)
  }

  *#followUpdates(version: number, commit: Commit): Steps {
    const { updated, bytesUpdatedAt, unfilledMarks } = this.foreign
    const copies: string[] = []
    yield* eachInSteps(commit.removes.length === 0 ? [] : commit.adds, ({ path, tags }) => {
      if (!isOwnCommit(commit) || parseMarks(tags?.[typingKey] ?? undefined).includes(unmarkedMark)) copies.push(decodePath(path))
    })
    let hasUpdates = bytesUpdatedAt === version
    const marks = new Set<string>()
    yield* eachInSteps(copies.length + updated.size + unfilledMarks.size === 0 ? [] : commit.removes, remove => {
      const [key, file] = [decodePath(remove.path), this.liveFile(remove)]
      hasUpdates = updated.delete(key) || hasUpdates
      for (const mark of [...(unfilledMarks.get(key) ?? []), ...(file === undefined ? [] : unfilledMarksOf(file))]) marks.add(mark)
      unfilledMarks.delete(key)
    })
    const inherited = [...marks]
    yield* eachInSteps(copies, key => {
      if (hasUpdates) updated.add(key)
      if (inherited.length > 0) unfilledMarks.set(key, inherited)
    })
  }

  /** To be called before the commit is applied. */
  *#noteRepeating(version: number, { commitInfo, adds, removes }: Commit): Steps {
    if (adds.length === 0 || typeof commitInfo?.bayouCommitId === 'string' || [...adds, ...removes].some(({ dataChange }) => dataChange))
      return
    const removed = new Set((yield* mapInSteps(removes, remove => this.liveFile(remove))).filter(file => file !== undefined))
    // A commit that moves repeated rows is undone together with the commits that repeated them.
    const earlier = this.repeating().filter(({ added }) => added.some(file => removed.has(file)))
    const hides = earlier.some(commit => commit.hides) || [...removed].some(({ key }) => this.foreign.claimsOffsets(key))
    if (!hides && earlier.length === 0 && removes.every(({ path }) => this.hasFile(path))) return
    const repeated = new Set(earlier.flatMap(({ added }) => added))
    const replaced = [...removed].filter(file => !repeated.has(file)).map(file => ({ file, slices: this.fileSlices(file) }))
    const keys = [...adds, ...[...repeated].filter(file => !removed.has(file))].map(({ path }) => decodePath(path))
    this.#repeating.push({ version, keys, hides, replaced: [...earlier.flatMap(commit => commit.replaced), ...replaced] })
  }

  /** Call before the commit is applied. Records damage done by a commit that changes rows, which cannot be undone. */
  *#noteDamage(version: number, commit: Commit): Steps {
    if (isOwnCommit(commit) || !commit.removes.some(({ dataChange }) => dataChange)) return
    const removed = new Set(yield* mapInSteps(commit.removes, ({ path }) => decodePath(path)))
    const isRemoved = ({ key }: TableFile): boolean => removed.has(key)
    const isCopying = copiesRows(commit)
    const spoilt = this.repeating().filter(({ added }) => added.some(isRemoved) && (isCopying || !added.every(isRemoved)))
    if (spoilt.some(({ hides }) => hides) || (isCopying && removed.values().some(key => this.foreign.claimsOffsets(key))))
      this.foreign.noteDamage({ kind: 'claimed', version })
    if (spoilt.some(commit => rowsRepeatedBy(commit) > 0)) this.foreign.noteDamage({ kind: 'repeated', version })
  }

  /** Sets the offsets of a file without statistics, as found in its content. Ignored if the file is gone. */
  provideRange(path: string, range: OffsetRange, found: FoundInFile = {}): void {
    const file = this.file(path)
    if (file === undefined || file.range.kind !== 'unknown' || range.kind === 'unknown') return
    this.#drop(file)
    const located = {
      ...file,
      range,
      first: range.kind === 'known' ? range.first : -1,
      last: range.kind === 'known' ? range.last : -1,
      records: found.records ?? file.records,
      nullOffsets: found.nullOffsets ?? file.nullOffsets,
      minTimestampMs: found.minTimestampMs ?? file.minTimestampMs,
      maxTimestampMs: found.maxTimestampMs ?? file.maxTimestampMs,
    }
    if (!layoutOfFile(file).sharesFiles || file.partition !== null) this.#put(located)
    else this.#putSlices(located, found.slices ?? [])
  }

  /** Copies what was found in the content of files from an older snapshot of the same table. */
  provideFrom(older: Snapshot): void {
    for (const { path } of this.unlocated()) {
      const known = older.file(path)
      if (known !== undefined) this.provideRange(path, known.range, { ...known, slices: older.fileSlices(known) })
    }
  }

  fileSlices(file: TableFile): readonly FileSlice[] {
    if (!layoutOfFile(file).sharesFiles || file.range.kind !== 'known') return []
    return file.partition === null ? this.#shared.slices(file.key) : [sliceOf(file)]
  }

  #add(add: AddFile, addedAt: number, origin: FileOrigin): void {
    const names = this.#metadata === undefined ? namesOfAdd(add) : namesOf(this.#metadata)
    const stated = parseStats(add.stats, names)
    // Ignore the offsets that appended rows claim: Bayou did not assign them.
    const isNew = this.foreign.added(decodePath(add.path), origin, stated.range.kind === 'known')
    const stats: ReadStats = isNew ? { ...stated, range: { kind: 'none' }, nullOffsets: stated.records } : stated
    const file = tableFile(add, stats, addedAt, this.columnStatsOf ?? packStats, names)
    this.mayHaveMisstated ||= file.isMisstated
    const old = this.#files.get(file.key)
    if (old !== undefined) this.#drop(old)
    if (!layoutOfFile(file).sharesFiles || file.partition !== null || file.range.kind === 'none') {
      this.#put(file)
      return
    }
    const slices = decodeSlices(add.tags?.[slicesKey] ?? '')
    if (slices !== null && slices.reduce((sum, { rows }) => sum + rows, 0) === file.records) this.#putSlices(file, slices)
    else this.#putUnplaced(file, stats)
  }

  #putSlices(file: TableFile, slices: readonly FileSlice[]): void {
    const rows = slices.reduce((sum, slice) => sum + slice.rows, 0)
    const nullOffsets = file.records === undefined ? file.nullOffsets : Math.max(file.nullOffsets ?? 0, file.records - rows)
    if (slices.length === 1) {
      this.#put({ ...file, nullOffsets, partition: slices[0]!.partition })
      return
    }
    const payloadBytes = slices.reduce((sum, slice) => sum + slice.payloadBytes, 0)
    this.#files.set(file.key, { ...file, nullOffsets, isShared: slices.length > 0, payloadBytes })
    this.#bytes += file.objectBytes
    if (slices.length > 0) this.#shared.add(this.#files.get(file.key)!, slices)
    if (slices.length > 0 && isSmall(file)) this.#smallShared.add(file.key)
    else if (slices.length > 0) this.#large.add(byTime(file))
  }

  #putUnplaced(file: TableFile, { partitions }: ReadStats): void {
    const unplaced: TableFile = { ...file, range: { kind: 'unknown' }, first: -1, last: -1 }
    this.#files.set(file.key, unplaced)
    this.#bytes += file.objectBytes
    this.#unplaced.set(file.key, { file: unplaced, min: partitions?.min ?? 0, max: partitions?.max ?? Infinity })
  }

  #remove(remove: RemoveFile): void {
    const file = this.liveFile(remove)
    if (file === undefined) return
    this.#drop(file)
    this.foreign.removed(file.key)
    this.removed.add(remove.deletionTimestamp ?? 0, file.objectBytes)
  }

  #put(file: TableFile): void {
    this.#files.set(file.key, file)
    this.#bytes += file.bytes
    if (file.partition === null) return
    const partition = this.#partition(file.partition)
    if (file.range.kind === 'known' && isSmall(file)) (partition.small ??= new OffsetIndex()).add(file)
    else if (file.range.kind === 'known') this.#large.add(byTime(file))
    if (file.range.kind === 'known') partition.ranged.add(file)
    else if (file.range.kind === 'none') partition.appends.set(file.key, file)
    else partition.unknown.set(file.key, file)
  }

  #drop(file: TableFile): void {
    this.#files.delete(file.key)
    this.#bytes -= file.objectBytes
    if (!isSmall(file)) this.#large.remove(byTime(file))
    if (file.partition === null) {
      this.#unplaced.delete(file.key)
      this.#shared.remove(file.key)
      this.#smallShared.delete(file.key)
      return
    }
    this.#dropFrom(file.partition, file)
  }

  #dropFrom(number: number, file: TableFile): void {
    const partition = this.#partition(number)
    if (file.range.kind === 'known' && !file.isShared) partition.small?.remove(file)
    if (file.range.kind === 'known') partition.ranged.remove(file)
    else if (file.range.kind === 'none') partition.appends.delete(file.key)
    else partition.unknown.delete(file.key)
    if (partition.ranged.size + partition.appends.size + partition.unknown.size === 0) this.#partitions.delete(number)
  }

  #indexed(partition: number): PartitionFiles | undefined {
    this.#shared.indexPartition(partition)
    return this.#partitions.get(partition)
  }

  #partition(partition: number): PartitionFiles {
    return this.#partitions.getOrInsertComputed(partition, () => ({ ranged: new OffsetIndex(), unknown: new Map(), appends: new Map() }))
  }
}

/**
 * Returns the key of a data file in the store, or null if the file is outside of the table's folder (shallow clones, absolute paths), which
 * Bayou does not access.
 */
export function dataFileKey(location: string, file: { readonly path: string }): string | null {
  const path = decodePath(file.path)
  // With `..`, the writer of one table could make the broker serve the files of another.
  return isAbsolutePath(path) || `/${path}/`.includes('/../') ? null : `${location}/${path}`
}

function isSmall(file: TableFile): boolean {
  return weightOf(file) <= mergedBytesMax
}

function byTime({ key, modifiedMs }: TableFile): Ranged {
  return { key, first: modifiedMs, last: modifiedMs }
}

function ownFirst(files: TableFile[]): TableFile[] {
  return files.length < 2 ? files : files.sort((a, b) => Number(isOwnDataFile(b.key)) - Number(isOwnDataFile(a.key)))
}

function tableFile(add: AddFile, stats: ReadStats, addedAt: number, columnStatsOf: ColumnStatsOf, names: RecordNames): TableFile {
  const { partitionValues } = add
  const { partitions } = stats
  const isOfOne = partitions !== undefined && partitions.min === partitions.max && partitions.min >= 0
  const key = decodePath(add.path)
  const isMisstated = stats.range.kind === 'known' && hasMisstatedOffsets(key, stats.range.last)
  const range: OffsetRange = isMisstated ? { kind: 'unknown' } : stats.range
  return {
    key,
    path: add.path,
    partition: layoutOfFile(add).sharesFiles ? (isOfOne ? partitions.min : null) : partitionNumber(partitionValues['partition'] ?? null),
    partitionValues,
    isShared: false,
    bytes: add.size,
    objectBytes: add.size,
    expansion: expansionOf(add),
    modifiedMs: add.modificationTime,
    arrivedMs: arrivedMsOf(add),
    recordBytes: recordBytesOf(add),
    records: stats.records,
    nullOffsets: stats.nullOffsets,
    nullValues: stats.nullValues,
    minTimestampMs: stats.minTimestampMs,
    maxTimestampMs: stats.maxTimestampMs,
    nullTimestamps: stats.nullTimestamps,
    columnStats: isOwnDataFile(key) ? columnStatsOf(add.stats, key) : undefined,
    range,
    first: range.kind === 'known' ? range.first : -1,
    last: range.kind === 'known' ? range.last : -1,
    isMisstated,
    hasUncheckedLevels: hasUncheckedLevels(add),
    marks: marksOfAdd(add, key),
    hasOnlyColumns: !hasValuesAsBytes(add.stats ?? '', names),
    names,
    current: add.tags?.[currentTag],
    deletionVector: add.deletionVector ?? null,
    addedAt,
  }
}

/**
 * Fixes the hidden class of all files, by having no number in the numeric fields. Otherwise V8 changes the class when such a field first
 * exceeds a small integer, and the next walk over a large table migrates every file, which blocks the event loop for a second.
 */
export const firstTableFile: unknown = tableFile(
  { path: '', partitionValues: {} } as AddFile,
  { range: { kind: 'known' } } as ReadStats,
  undefined as never,
  packStats,
  '',
)

function sliceOf({ partition, bytes, records, first, last, nullValues, minTimestampMs, maxTimestampMs }: TableFile): FileSlice {
  return {
    partition: partition!,
    rows: records ?? last + 1 - first,
    firstOffset: first,
    lastOffset: last,
    payloadBytes: bytes,
    nullValues: nullValues ?? 0,
    timestamps: minTimestampMs === undefined || maxTimestampMs === undefined ? null : { minMs: minTimestampMs, maxMs: maxTimestampMs },
  }
}

/** Null, the empty string (DuckDB's null) and Hive's default name are no partition of the topic. */
function partitionNumber(value: string | null): number | null {
  if (value === null || !/^\d{1,9}$/.test(value)) return null
  return Number(value)
}

/** Number of rows in the files; NaN if the count of any file is unknown. */
export function rowsIn(files: readonly TableFile[]): number {
  return files.reduce((sum, { records }) => sum + (records ?? Number.NaN), 0)
}

/** The rows that a commit has added beyond those that it replaced. It has not copied those that a deletion vector hid. */
export function rowsRepeatedBy({ added, replaced }: RepeatingCommit): number {
  return replaced.reduce((rows, { file }) => rows - rowsIn([file]) + (file.deletionVector?.cardinality ?? 0), rowsIn(added))
}
