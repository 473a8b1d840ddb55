/** A topic of a `Week`: a real table with its maintenance, which gets the files that flushes would write. All partitions get the same load. */
import type { AddFile } from '../../../storage/delta/actions.ts'
import { flushAppId } from '../../../storage/delta/app-ids.ts'
import type { CommitOutcome, TableChange } from '../../../storage/delta/change.ts'
import { newestRecordMs } from '../../../storage/delta/retained.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { WORTHWHILE_FLUSH_BYTES } from '../../../storage/flush-sizes.ts'
import { CommittedFiles } from '../../../storage/flush/committed-files.ts'
import { addOfFile } from '../../../storage/flush/file-stats.ts'
import { isApplied, writeFile } from '../../../storage/maintenance/rewriting.ts'
import { TableMaintenance } from '../../../storage/maintenance/table-maintenance.ts'
import { bodyBytes } from '../../../storage/objects/keys.ts'
import type { FileSlice } from '../../../storage/parquet/file-slices.ts'
import type { TopicLogConfig } from '../../../storage/partition/types.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { sharedLayout } from '../../../storage/table-layout.ts'
import type { Scope } from '../../../storage/tasks/scope.ts'
import type { PartitionRange, TopicId } from '../../../storage/types.ts'
import { logConfig } from '../../support/log-config.ts'
import { RECORD_BYTES, hollowFile, sliceOf } from './hollow-files.ts'
import type { Week } from './week.ts'

const MiB = 1024 * 1024
const WEEK_MS = 604_800_000
/** As `flush-schedule.ts` flushes a busy topic: each second, but not less than is worthwhile within a minute, nor more than 32 MiB at once. */
const FLUSH = { bytesMax: 32 * MiB, secondsMax: 60 }
/** With many busy topics, their flushes are smaller. */
const BYTES_OF_ALL_TOPICS = 768 * MiB
/** What merges make of so many flushes: files of about this size. */
const HISTORY = { flushes: 110, fileBytes: 160 * MiB }
/** Without upkeep, older commits than these are dropped. */
const COMMITS_KEPT = 1000

interface HollowLog {
  readonly partition: number
  readonly unflushedBytes: 0
  logStartOffset: number
  flushedOffset: number
  highWatermark: number
  offsetForTimestamp(timestampMs: number): Promise<{ offset: number; timestampMs: number }>
}

export class HollowTopic {
  readonly name: string
  readonly topicId: TopicId
  readonly scope: Scope
  readonly table: DeltaTable
  readonly committedFiles: CommittedFiles
  readonly maintenance: TableMaintenance
  readonly partitions: PartitionRange
  readonly logs: HollowLog[]
  readonly isSplit = false
  readonly shardIndex = 0
  readonly shardEnd = Infinity
  readonly shardWidth = Infinity
  config: TopicLogConfig
  isProducing = true
  /** Multiplies the records of each flush. */
  load = 1
  readonly #week: Week
  /** Records of each partition in a flush, and the time between two flushes. */
  readonly #flush: { readonly rows: number; readonly ms: number }
  /** The end offset of every partition. */
  #end = 0
  /** The part of `SkippingEnv.skippedMs` whose files the table has. */
  #skippedMs = 0
  #unmerged: Pick<AddFile, 'path' | 'size'>[] = []

  constructor(week: Week, name: string) {
    const { env, store, scope, cache, deps, options, problems } = (this.#week = week)
    const { partitions } = options
    const rate = options.bytesPerSecond / options.topics
    const bytes = Math.min(
      Math.max(rate, Math.min(options.flushBytes, BYTES_OF_ALL_TOPICS / options.topics)),
      FLUSH.bytesMax,
      rate * FLUSH.secondsMax,
    )
    const rows = Math.ceil(bytes / RECORD_BYTES / partitions)
    this.#flush = { rows, ms: (1000 * rows * RECORD_BYTES * partitions) / rate }
    this.name = name
    this.topicId = env.uuid() as TopicId
    this.scope = scope.child()
    this.partitions = { first: 0, end: partitions }
    this.config = { ...logConfig, segment: { bytes: 1024 * MiB, ms: WEEK_MS }, retention: { ms: WEEK_MS, bytes: -1 }, ...options.config }
    const empty = { logStartOffset: 0, flushedOffset: 0, highWatermark: 0, unflushedBytes: 0 } as const
    this.logs = Array.from({ length: partitions }, (_, partition) => ({
      partition,
      ...empty,
      // Timestamps grow with offsets, so no record before the end of an older file is as young.
      offsetForTimestamp: async timestampMs => {
        const older = this.table.snapshot.files(partition).filter(file => newestRecordMs(file) < timestampMs)
        return { offset: older.reduce((end, { last }) => Math.max(end, last + 1), 0), timestampMs }
      },
    }))
    const warn = (message: string): void => void problems.push(`${name}: ${message}`)
    this.table = new DeltaTable(store, env, `topics/${name}`, { checkpoints: deps.checkpoints, warn })
    this.committedFiles = new CommittedFiles(this as never, { env, store, scope, cache, observer: { trouble: (_, text) => warn(text) } })
    this.maintenance = new TableMaintenance(this as never, deps)
    if (!options.hasUpkeep) this.#replaceUpkeep()
  }

  async ensureTable(): Promise<void> {}

  checkMaintenance(mayBeginSweep: boolean): void {
    this.maintenance.check(mayBeginSweep)
  }

  /** Creates the table with its history. */
  async create(): Promise<void> {
    const { env, options } = this.#week
    await this.table.create({ topicId: this.topicId, name: this.name, layout: sharedLayout }, env.uuid())
    await this.#addMerged(options.historyMs, env.clock.now(), slices => this.#write(slices))
  }

  /** The bytes of the flushed files that are still in the table. */
  unmergedBytes(): number {
    this.#unmerged = this.#unmerged.filter(({ path }) => this.table.snapshot.hasFile(path))
    return this.#unmerged.reduce((sum, { size }) => sum + size, 0)
  }

  /** The bytes of the files that are still served although all their records are older than `beforeMs`. */
  servedBytesBefore(beforeMs: number): number {
    let bytes = 0
    for (const { partition, logStartOffset } of this.logs)
      for (const file of this.table.snapshot.filesFrom(partition, logStartOffset)) {
        if (file.minTimestampMs! >= beforeMs) break
        if (newestRecordMs(file) < beforeMs) bytes += file.bytes
      }
    return bytes
  }

  /** Commits the files that merges would have made of the `ms` before `untilMs`. */
  async #addMerged(ms: number, untilMs: number, write: (slices: readonly FileSlice[]) => Promise<AddFile>): Promise<void> {
    const flushBytes = (this.#flush.rows * RECORD_BYTES) / this.#week.options.compression
    // Smaller flushes reach the same size with further rounds of merges.
    const flushesMax = Math.ceil((HISTORY.flushes * WORTHWHILE_FLUSH_BYTES) / this.#week.options.flushBytes)
    const flushes = Math.min(flushesMax, Math.ceil(HISTORY.fileBytes / flushBytes))
    const width = Math.max(1, Math.round(HISTORY.fileBytes / flushes / flushBytes))
    const adds: Promise<AddFile>[] = []
    for (let left = Math.floor(ms / flushes / this.#flush.ms) - 1; left >= 0; left--) {
      const slices = this.#nextSlices(flushes, untilMs - left * flushes * this.#flush.ms)
      for (let at = 0; at < slices.length; at += width) adds.push(write(slices.slice(at, at + width)))
      if (adds.length >= 2000 || left === 0) await this.#commit(await Promise.all(adds.splice(0)))
    }
  }

  /** `phase` is in [0, 1), and keeps topics from doing everything at the same time. */
  async produce(phase: number): Promise<void> {
    const week = this.#week
    const { env } = week
    const nowMs = (): number => env.clock.now() - env.skippedMs + this.#skippedMs
    const [{ flushesPerCommit: length }, { ms }] = [week.options, this.#flush]
    for (let fromMs = nowMs() - phase * length * ms; await this.scope.sleep(fromMs + length * ms - nowMs()); fromMs += length * ms) {
      for (const log of this.logs) log.highWatermark = this.#end
      const { load } = this
      if (!this.isProducing || load === 0) continue
      const adds = await Promise.all(Array.from({ length }, (_, n) => this.#write(this.#nextSlices(1, fromMs + (n + 1) * ms, load))))
      await this.#commit(adds)
      const gapMs = env.skippedMs - this.#skippedMs
      this.#skippedMs += gapMs
      fromMs += gapMs
      if (gapMs > 0) await this.#addMerged(gapMs, fromMs + length * ms, async slices => this.#synthesise(slices))
      // The next records are waiting, so the table is not quiet, however many flushes share a commit.
      for (const log of this.logs) log.highWatermark++
      this.committedFiles.keep([])
      for (const { path, size } of adds) {
        this.#unmerged.push({ path, size })
        week.flushedBytes += size
        this.maintenance.committed()
      }
    }
  }

  #nextSlices(flushes: number, untilMs: number, load = 1): FileSlice[] {
    const [from, fromMs] = [this.#end, Math.floor(untilMs - flushes * this.#flush.ms)]
    this.#end += Math.ceil(flushes * this.#flush.rows * load)
    return this.logs.map(({ partition }) => sliceOf(partition, from, this.#end, fromMs, Math.floor(untilMs)))
  }

  async #write(slices: readonly FileSlice[]): Promise<AddFile> {
    const { options, deps } = this.#week
    return (await writeFile(this.table, slices[0]!.partition, hollowFile(slices, options), slices[0]!.timestamps!.maxMs, deps))!.add
  }

  /** A merged file without an object, so a job that reads it fails. */
  #synthesise(slices: readonly FileSlice[]): AddFile {
    const { env, options, store } = this.#week
    const [file, path] = [hollowFile(slices, options), sharedLayout.dataFilePath(-1, 0, env.uuid())]
    const add = addOfFile(path, {}, bodyBytes(file.parquet!), slices[0]!.timestamps!.maxMs, file)
    store.countAsStored(`${this.table.location}/${path}`, add.size)
    return { ...add, dataChange: false }
  }

  async #commit(adds: readonly AddFile[]): Promise<void> {
    const { table, topicId, logs } = this
    const txns = logs.map(log => ({ appId: flushAppId(topicId, log.partition), from: log.flushedOffset || null, to: this.#end }))
    const outcome = await table.commit({ commitId: this.#week.env.uuid(), operation: 'STREAMING UPDATE', adds, removes: [], txns })
    if (!isApplied(outcome)) throw new Error(`a flush was not committed: ${JSON.stringify(outcome)}`)
    for (const log of logs) log.flushedOffset = log.highWatermark = this.#end
  }

  /** Deletes replaced files and old commits at once, and lets no checkpoint become due. */
  #replaceUpkeep(): void {
    const { table } = this
    const commit = table.commit.bind(table)
    this.maintenance.cleanUpAtMs = Infinity
    table.commit = async (change: TableChange): Promise<CommitOutcome> => {
      const outcome = await commit(change)
      const { version } = table.snapshot
      table.noteCheckpoint({ version, tombstones: 0 })
      const keys = isApplied(outcome) ? change.removes.map(({ path }) => `${table.location}/${path}`) : []
      await this.#week.store.delete(version > COMMITS_KEPT ? [...keys, deltaCommitKey(table.location, version - COMMITS_KEPT)] : keys)
      return outcome
    }
  }
}
