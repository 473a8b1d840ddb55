/** A topic of a `Week`: a real table with its maintenance, which gets the files that flushes would write for a steady, even load. */
import type { AddFile } from '../../../storage/delta/actions.ts'
import { flushAppId } from '../../../storage/delta/app-ids.ts'
import type { CommitOutcome, TableChange } from '../../../storage/delta/change.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { CommittedFiles } from '../../../storage/flush/committed-files.ts'
import { isApplied, writeFile } from '../../../storage/maintenance/rewriting.ts'
import { TableMaintenance } from '../../../storage/maintenance/table-maintenance.ts'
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
/** As `flush-schedule.ts` flushes a busy topic: each second, but not less than 4 MiB within a minute, nor more than 32 MiB at once. */
const FLUSH = { bytesMin: 4 * MiB, bytesMax: 32 * MiB, secondsMax: 60 }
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
  readonly #week: Week
  /** Records of each partition in a flush, and the time between two flushes. */
  readonly #flush: { readonly rows: number; readonly ms: number }
  /** The end offset of every partition. */
  #end = 0

  constructor(week: Week, name: string) {
    const { env, store, scope, cache, deps, options, problems } = (this.#week = week)
    const { partitions } = options
    const rate = options.bytesPerSecond / options.topics
    const bytes = Math.min(
      Math.max(rate, Math.min(FLUSH.bytesMin, BYTES_OF_ALL_TOPICS / options.topics)),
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
    this.logs = Array.from({ length: partitions }, (_, partition) => ({ partition, ...empty }))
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
    const flushBytes = (this.#flush.rows * RECORD_BYTES) / options.compression
    const flushes = Math.min(HISTORY.flushes, Math.ceil(HISTORY.fileBytes / flushBytes))
    const width = Math.max(1, Math.round(HISTORY.fileBytes / flushes / flushBytes))
    const [nowMs, adds] = [env.clock.now(), [] as Promise<AddFile>[]]
    for (let left = Math.floor(options.historyMs / flushes / this.#flush.ms) - 1; left >= 0; left--) {
      const slices = this.#nextSlices(flushes, nowMs - left * flushes * this.#flush.ms)
      for (let at = 0; at < slices.length; at += width) adds.push(this.#write(slices.slice(at, at + width)))
      if (adds.length >= 2000 || left === 0) await this.#commit(await Promise.all(adds.splice(0)))
    }
  }

  /** `phase` is in [0, 1), and keeps topics from doing everything at the same time. */
  async produce(phase: number): Promise<void> {
    const week = this.#week
    const { clock } = week.env
    const [{ flushesPerCommit: length }, { ms }] = [week.options, this.#flush]
    for (
      let fromMs = clock.now() - phase * length * ms;
      await this.scope.sleep(fromMs + length * ms - clock.now());
      fromMs += length * ms
    ) {
      for (const log of this.logs) log.highWatermark = this.#end
      if (!this.isProducing) continue
      const adds = await Promise.all(Array.from({ length }, (_, n) => this.#write(this.#nextSlices(1, fromMs + (n + 1) * ms))))
      await this.#commit(adds)
      // The next records are waiting, so the table is not quiet, however many flushes share a commit.
      for (const log of this.logs) log.highWatermark++
      this.committedFiles.keep([])
      for (const { size } of adds) {
        week.flushedBytes += size
        this.maintenance.committed()
      }
    }
  }

  #nextSlices(flushes: number, untilMs: number): FileSlice[] {
    const [from, fromMs] = [this.#end, Math.floor(untilMs - flushes * this.#flush.ms)]
    this.#end += flushes * this.#flush.rows
    return this.logs.map(({ partition }) => sliceOf(partition, from, this.#end, fromMs, Math.floor(untilMs)))
  }

  async #write(slices: readonly FileSlice[]): Promise<AddFile> {
    const { options, deps } = this.#week
    return (await writeFile(this.table, slices[0]!.partition, hollowFile(slices, options), slices[0]!.timestamps!.maxMs, deps))!.add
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
