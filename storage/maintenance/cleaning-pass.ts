/**
 * One pass of compaction by key over a partition. Rows below the *clean offset* were compacted by earlier passes; later rows are *dirty*.
 * 1. Collect the keys of dirty rows with their last offsets, as many as fit into memory (P8).
 * 2. Search all files for rows that these supersede, by their key columns alone.
 * 3. Rewrite the files that hold such rows without them. Neighbours become one file, and each gets its own commit. A row is dropped only if
 *   a later row of its key is in the table, so every version in between is right, and a pass that ends early does no harm.
 * 4. With the last commit, advance the Delta `txn` action that records the clean offset.
 *
 * If another writer, or an erasure between two steps, has changed one of the files, the pass ends; the next one starts from the same
 * offset. A pass that has to skip a file leaves out step 4: tombstones below the clean offset are dropped, and the file may have rows of
 * their keys.
 */
import type { TxnStep } from '../delta/change.ts'
import { weightOf } from '../delta/file-weight.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { DeltaTable } from '../delta/table.ts'
import { isTooLarge } from '../objects/object-store.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import { KeyOffsets } from '../parquet/key-offsets.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { Offset } from '../types.ts'
import { droppableTombstones } from './cleanable.ts'
import type { CleaningPlan } from './cleanable.ts'
import type { MaintainedLog } from './job.ts'
import { damageOf, namingDamage } from './rewriter/damaged-files.ts'
import { pause } from './rewriter/step.ts'
import type { JobSteps } from './rewriter/step.ts'
import { isFit } from './rewriter/unfit-files.ts'
import { isLive, newestModifiedMs, openFiles } from './rewriting.ts'
import type { RewritingDependencies, RewrittenShard } from './rewriting.ts'
import type { MaintenanceBudget } from './scheduler.ts'
import { JOB_BYTES_MAX, JOB_FILES_MAX, portionsOf } from './tombstones.ts'
import type { Clearance } from './tombstones.ts'

export type CompactedLog = Pick<MaintainedLog, 'partition' | 'logStartOffset' | 'flushedOffset' | 'forgetFlushed'>

export interface PassDependencies extends RewritingDependencies {
  readonly parquet: Pick<ParquetCodec, 'collectKeys' | 'countSuperseded' | 'verify'>
  readonly options: { readonly keyBytesMax: number }
  readonly budget?: Pick<MaintenanceBudget, 'mergedBytes'>
  /** Called once for each partition of a file that cannot be rewritten, unless it is damaged. */
  readonly skipped?: (file: TableFile) => void
}

/** What a pass is to do. */
export interface PassOrder {
  readonly log: CompactedLog
  readonly plan: CleaningPlan
  readonly clearance: Clearance
  /** The app id of the Delta `txn` action that records the clean offset. */
  readonly appId: string
}

export interface KeyCompactionResult {
  /** Number of files that were rewritten. */
  readonly files: number
  readonly rowsDropped: number
}

/** Bytes of small files that a pass keeps between its steps, so that each is fetched once. */
const KEPT_BYTES_MAX = 32 * 1024 * 1024

/** Files that a pass could not rewrite, with the offset at which that pass ended, and the damaged files that it did not read. */
const skips = new WeakMap<TableFile, { readonly endOffset: Offset; readonly damaged: readonly TableFile[] }>()

/**
 * Returns the offset at which the next pass continues while a skipped file is in the table. Once the file is replaced, a damaged file is
 * restored or removed, or after a restart, compaction begins at the clean offset again.
 */
export function skippedUpTo(table: DeltaTable, file: TableFile): Offset | undefined {
  const skip = skips.get(file)
  return skip?.damaged.every(one => damageOf(table, one) !== undefined) === true ? skip.endOffset : undefined
}

/** Returns the maximum memory that a pass over these files holds between its steps. */
export function passBytesOf(files: readonly TableFile[], keyBytesMax: number): number {
  const rows = files.reduce((sum, file) => sum + (file.records ?? Infinity), 0)
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0)
  return KeyOffsets.bytesFor(rows, keyBytesMax) + Math.min(bytes, KEPT_BYTES_MAX)
}

/** A file to rewrite: it holds superseded rows, or tombstones whose retention begins now or is over. */
interface Found {
  readonly file: TableFile
  readonly clean: boolean
  readonly superseded: boolean
  readonly tombstones: boolean
}

/** Files that are merged into one. */
interface Group {
  readonly files: TableFile[]
  readonly clean: boolean
  readonly dropTombstones: boolean
  bytes: number
}

export class CleaningPass {
  readonly #shard: RewrittenShard
  readonly #log: CompactedLog
  readonly #plan: CleaningPlan
  readonly #clearance: Clearance
  readonly #deps: PassDependencies
  readonly #keys: KeyOffsets
  readonly #kept = new Map<TableFile, Uint8Array>()
  readonly #skipped: TableFile[] = []
  /** The files of the plan that were damaged when the pass began. Their keys are not collected. */
  readonly #damaged: readonly TableFile[]
  /** These, and the files that earlier passes have skipped. */
  readonly #passedOver: ReadonlySet<TableFile>
  #keptBytes = 0
  readonly #appId: string
  /** Version of the `txn` action (the clean offset) when the pass began. */
  readonly #txn: number | null
  /** The files of the plan that this pass has not replaced, and that were in the table after the version `#checkedAt`. */
  readonly #present: Set<TableFile>
  #checkedAt: number
  /** A deletion has replaced a file of the plan by one that the pass does not know. */
  #hasMissed = false
  #end: Offset
  #files = 0
  #rowsDropped = 0

  constructor(shard: RewrittenShard, { log, plan, clearance, appId }: PassOrder, deps: PassDependencies) {
    this.#shard = shard
    this.#log = log
    this.#plan = plan
    this.#clearance = clearance
    this.#deps = deps
    this.#appId = appId
    this.#txn = shard.table.snapshot.txn(this.#appId) ?? null
    this.#present = new Set(plan.files)
    this.#damaged = plan.files.filter(file => damageOf(shard.table, file) !== undefined)
    this.#passedOver = new Set([...this.#damaged, ...plan.files.filter(file => skippedUpTo(shard.table, file) !== undefined)])
    this.#checkedAt = shard.table.filesRemovedAt
    this.#end = plan.endOffset
    const rows = this.#dirtyFiles().reduce((sum, file) => sum + (file.records ?? Infinity), 0)
    this.#keys = KeyOffsets.create(rows, deps.options.keyBytesMax, deps.env)
  }

  async *run(): JobSteps<KeyCompactionResult> {
    try {
      yield* this.#clean()
    } finally {
      if (this.#rowsDropped > 0) this.#log.forgetFlushed(this.#end)
    }
    return { files: this.#files, rowsDropped: this.#rowsDropped }
  }

  async *#clean(): JobSteps<void> {
    const found = (yield* this.#collect()) ? yield* this.#search() : null
    if (found === null) return
    const { budget = { mergedBytes: Infinity } } = this.#deps
    const groups = grouped(this.#plan.files, found, Math.min(JOB_BYTES_MAX, budget.mergedBytes))
    for (const [i, group] of groups.entries()) {
      try {
        if (!this.#holds() || !(yield* this.#rewrite(group, i === groups.length - 1 ? this.#txns() : []))) return
      } catch (error) {
        // Lower the merge size only for a group. A single file cannot get smaller, so its repeated failures would shrink the limit until no
        // table is merged.
        if (isTooLarge(error) && group.files.length > 1) budget.mergedBytes = Math.min(budget.mergedBytes, group.bytes / 2)
        throw error
      }
    }
    if (groups.length === 0) yield { txns: this.#txns() }
    const damaged = this.#skipped.filter(file => this.#damaged.includes(file) || damageOf(this.#shard.table, file) !== undefined)
    for (const file of this.#skipped) {
      if (!this.#passedOver.has(file) && !damaged.includes(file)) this.#deps.skipped?.(file)
      skips.set(file, { endOffset: this.#end, damaged })
    }
  }

  /**
   * Whether the plan is still valid after steps of other jobs. Files removed by a deletion below the log start do not end the pass:
   * retention could otherwise keep a long pass from ever finishing. If any other file was replaced, a row that supersedes others may be
   * gone.
   */
  #holds(): boolean {
    const { table } = this.#shard
    if (this.#checkedAt === table.filesRemovedAt) return true
    const { logStartOffset } = this.#log
    for (const file of this.#present) {
      if (file.isShared || isLive(table, file)) continue
      if (file.first >= logStartOffset) return false
      this.#present.delete(file)
      this.#hasMissed ||= file.last >= logStartOffset
    }
    this.#checkedAt = table.filesRemovedAt
    return true
  }

  get #partitionColumn(): number | undefined {
    return this.#shard.table.snapshot.layout.partitionColumn(this.#log.partition)
  }

  #isClean(file: TableFile): boolean {
    return file.last < this.#plan.fromOffset
  }

  /** Rows at or after this offset stay, even if they are superseded. */
  get #droppedBelow(): Offset {
    return Math.min(this.#end, this.#plan.newestOffset)
  }

  #dirtyFiles(): TableFile[] {
    return this.#plan.files.filter(file => !this.#isClean(file) && !this.#damaged.includes(file))
  }

  /**
   * Collects the keys of dirty rows. If the memory is full before the planned end, the pass covers only the offsets up to there. Returns
   * false if the plan no longer holds.
   */
  async *#collect(): JobSteps<boolean> {
    const { fromOffset, endOffset } = this.#plan
    const dirty = this.#dirtyFiles()
    let at = 0
    for (const files of portionsOf(dirty)) {
      if (at > 0) yield pause
      if (!this.#holds()) return false
      at += files.length
      const present = files.filter(file => this.#present.has(file))
      const collecting = this.#deps.parquet.collectKeys({
        files: await this.#inputs(present),
        partitionColumn: this.#partitionColumn,
        keys: this.#keys.memory,
        fromOffset,
        endOffset,
      })
      const reached = await namingDamage(this.#shard, present, this.#deps, collecting)
      if (reached === endOffset) continue
      // Offsets of files may interleave: the files that were not read may hold lower offsets than `reached`.
      this.#end = dirty.slice(at).reduce((least, file) => Math.min(least, file.first), reached)
      if (this.#end <= fromOffset) throw new Error('the memory for keys is too small for files that overlap so much')
      break
    }
    return true
  }

  /** Returns null if the plan no longer holds. */
  async *#search(): JobSteps<Found[] | null> {
    const found: Found[] = []
    for (const file of this.#plan.files) {
      if (file.first >= this.#end) break
      yield pause
      if (!this.#holds()) return null
      if (!this.#present.has(file)) continue
      const inspected = await this.#inspect(file)
      if (inspected === null) this.#skipped.push(file)
      else found.push(inspected)
    }
    // The rows of a skipped file stay, so all tombstones must stay too. Otherwise a deleted key in that file would be visible again.
    const tombstonesMayGo = this.#skipped.length === 0
    const isAffected = ({ clean, superseded, tombstones }: Found): boolean => superseded || (tombstones && (!clean || tombstonesMayGo))
    return found.map(one => ({ ...one, tombstones: one.tombstones && tombstonesMayGo })).filter((_, i) => isAffected(found[i]!))
  }

  /** Returns null for a file that must not be rewritten because something would be lost. */
  async #inspect(file: TableFile): Promise<Found | null> {
    if (file.isShared || this.#passedOver.has(file) || !isFit(this.#shard, file, 'latest')) return null
    const clean = this.#isClean(file)
    const { logStartOffset, fromOffset, newestOffset } = this.#plan
    const tombstones = clean ? droppableTombstones(file, newestOffset) : file.nullValues
    const wantsTombstones = (!clean || this.#clearance.files.has(file)) && tombstones !== 0
    // The file's count of null values includes tombstones that have to stay, so it does not tell whether a clean file would change.
    const known = wantsTombstones && tombstones !== undefined && !clean
    if (this.#end === fromOffset && !wantsTombstones) return { file, clean, superseded: false, tombstones: false }
    const [input] = await this.#inputs([file])
    const withTombstones = wantsTombstones && !known
    const counting = this.#deps.parquet.countSuperseded({
      file: input!,
      partitionColumn: this.#partitionColumn,
      keys: this.#keys.memory,
      fromOffset: logStartOffset,
      endOffset: this.#droppedBelow,
      cleared: clean ? this.#clearance.keys : undefined,
      withTombstones,
      enough: 1,
    })
    const rows = await namingDamage(this.#shard, [file], this.#deps, counting)
    if (rows === null) return null
    return { file, clean, superseded: rows.superseded > 0, tombstones: known || (rows.tombstones ?? 0) > 0 }
  }

  /** Returns false if another writer has changed the files meanwhile. */
  async *#rewrite({ clean, dropTombstones, ...group }: Group, txns: readonly TxnStep[]): JobSteps<boolean> {
    const files = group.files.filter(file => this.#present.has(file))
    if (files.length === 0) return (yield { txns }).isDone
    const keys = {
      keys: this.#keys.memory,
      fromOffset: this.#plan.logStartOffset,
      endOffset: this.#droppedBelow,
      cleared: this.#clearance.keys,
      dropTombstones,
    }
    const opened = await this.#inputs(files)
    const modifiedMs = clean ? newestModifiedMs(files) : this.#deps.env.clock.now()
    const rewrites = [{ files, rows: { kind: 'latest', keys }, opened, modifiedMs }] as const
    const outcome = yield { rewrites, txns, predicate: 'superseded by a later record of the same key' }
    for (const file of files) this.#present.delete(file)
    this.#files += outcome.files
    this.#rowsDropped += outcome.rowsDropped
    return outcome.isDone
  }

  async #inputs(files: readonly TableFile[]): Promise<ParquetInput[]> {
    const missing = files.filter(file => !this.#kept.has(file))
    const read = await openFiles(this.#shard, missing, this.#deps)
    const inputs = new Map<TableFile, ParquetInput>(missing.map((file, i) => [file, read[i]!]))
    for (const [file, input] of inputs) {
      if (!(input instanceof Uint8Array) || this.#keptBytes + input.length > KEPT_BYTES_MAX) continue
      this.#kept.set(file, input)
      this.#keptBytes += input.length
    }
    return files.map(file => inputs.get(file) ?? this.#kept.get(file)!)
  }

  #txns(): TxnStep[] {
    if (this.#skipped.length > 0 || this.#hasMissed || this.#end <= (this.#txn ?? 0)) return []
    return [{ appId: this.#appId, from: this.#txn, to: this.#end }]
  }
}

/**
 * Groups neighbouring files. A clean file with tombstones stays alone: their retention counts from the modification time of the file, and
 * merging it with a younger file would restart the retention. A file with a deletion vector also stays alone, because its hidden rows may
 * have the same offsets as updated rows in its neighbour.
 */
function grouped(files: readonly TableFile[], found: readonly Found[], bytesMax: number): Group[] {
  const places = new Map(files.map((file, i) => [file, i]))
  const groups: Group[] = []
  let group: Group | undefined
  for (const { file, clean, tombstones } of found) {
    const dropTombstones = clean && tombstones
    const isAlone = (one: TableFile): boolean => one.deletionVector !== null || (clean && one.nullValues !== 0)
    const last = group?.files.at(-1)
    const isNext = last !== undefined && places.get(file) === places.get(last)! + 1
    const isAlike = group !== undefined && group.clean === clean && !isAlone(file) && !isAlone(last!)
    if (!isNext || !isAlike || group!.bytes + weightOf(file) > bytesMax || group!.files.length >= JOB_FILES_MAX) {
      group = { files: [], clean, dropTombstones, bytes: 0 }
      groups.push(group)
    }
    group!.files.push(file)
    group!.bytes += weightOf(file)
  }
  return groups
}
