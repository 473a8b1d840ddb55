/**
 * Puts records back into tables whose folder or log was deleted. The lanes still have what was flushed within the last minute, and with
 * `lane.retention.bytes` much more. These batches become data files of the new table, in its first version, so that consumers never see it
 * without them. What neither the folder nor the lanes have is lost.
 */
import { atOnce } from '../../tasks/at-once.ts'
import type { AddFile } from '../../delta/actions.ts'
import { flushAppId } from '../../delta/app-ids.ts'
import { listLog, parseLogFile } from '../../delta/log-files.ts'
import type { RemainingFiles } from '../../delta/lost-log.ts'
import { remainingFiles } from '../../delta/remaining-files.ts'
import { Spans, spansOf } from '../../delta/spans.ts'
import type { PlannedRun } from '../../flush/flush-plan.ts'
import { addActions } from '../../flush/flusher.ts'
import { assertLed, commitBytesMax } from '../../flush/table-position.ts'
import { stemOf } from '../../journal/shards.ts'
import { findBatches } from '../../lane/find-batches.ts'
import type { FoundBatch, SearchedPartition } from '../../lane/find-batches.ts'
import type { ObjectStore } from '../../objects/object-store.ts'
import { layoutOfFile } from '../../old-formats/partitioned-tables.ts'
import { release } from '../../parquet/release.ts'
import { BatchList } from '../../partition/batch-list.ts'
import type { StoredPartitionLog } from '../../partition/log.ts'
import { deltaLogPrefix } from '../../paths.ts'
import { retry } from '../../tasks/retry.ts'
import type { Offset } from '../../types.ts'
import { namesOfFiles } from '../../delta/schema.ts'
import { inTable } from './batches-in-table.ts'
import type { RepairDependencies, RepairedShard } from './repaired-shard.ts'

/** Number of tables that are checked at once after a start, and number that are recreated at once. */
const CHECKS_AT_ONCE = 8
const REMADE_AT_ONCE = 2
/** Batches that one search returns at most, the newest ones: each takes some hundred bytes. */
const BATCHES_MAX = 250_000

/** By partition. */
type Found = readonly (readonly [SearchedPartition, readonly FoundBatch[]])[]

export class LostTables {
  readonly #deps: RepairDependencies
  /** Settles when the search after the start is over, which looks for the records of all lost tables at once. */
  #searched: Promise<void> = Promise.resolve()
  /** What that search has found for each shard. */
  readonly #found = new WeakMap<RepairedShard, Found>()

  constructor(deps: RepairDependencies) {
    this.#deps = deps
  }

  /**
   * To be called after a recovery: recreates the tables that are gone. Resolves when the lanes are no longer needed for this, or the signal
   * was aborted. Never rejects. Clients are served meanwhile, except for the records of these tables.
   */
  async restore(shards: Iterable<RepairedShard>): Promise<void> {
    const { env, warn } = this.#deps
    let lost: readonly RepairedShard[] = []
    this.#searched = (async () => {
      try {
        lost = await this.#search([...shards].filter(({ hasFlushed }) => hasFlushed))
      } catch (err) {
        if (!this.#deps.signal.aborted) warn('lost tables could not be looked for', { err })
      }
    })()
    await this.#searched
    await atOnce(REMADE_AT_ONCE, lost, shard =>
      shard.scope.attempt(
        () => retry(env, () => shard.ensureTable(), { signal: shard.scope.signal }),
        err => warn('a lost table could not be made anew yet', { topic: shard.name, err }),
      ),
    )
    for (const shard of lost) this.#found.delete(shard)
  }

  /**
   * For a table whose log is gone: returns the data files and `txn` actions that this shard adds to `taken` in the first version of the new
   * log. The files are those left in the folder, except for the paths in `ignored`, and new ones with records from the lanes.
   */
  async remainingFiles(
    shard: RepairedShard,
    location: string,
    taken: RemainingFiles,
    ignored: ReadonlySet<string>,
  ): Promise<RemainingFiles> {
    assertLed(shard)
    // The folder of a new topic is empty. Other shards may know of a flush that the lanes do not know of.
    if (!shard.hasFlushed && taken.txns.length === 0) return { adds: [], txns: [] }
    const { store, parquet } = this.#deps
    const { topicId } = shard
    const flushedOffset = (partition: number): number => shard.openPartition(partition)?.flushedOffset ?? 0
    const isReserved = (partition: number, offset: number): boolean => shard.openPartition(partition)?.batches.isReserved(offset) === true
    const { adds, txns } = await remainingFiles(store, location, { parquet, topicId, flushedOffset, isReserved }, taken.adds, ignored)
    const flushes = shard.logs.map(log => ({ appId: flushAppId(topicId, log.partition), version: log.flushedOffset }))
    const ends = new Map<string, number>()
    for (const { appId, version } of [...taken.txns, ...txns, ...flushes])
      if (version > 0) ends.set(appId, Math.max(version, ends.get(appId) ?? 0))
    const endOf = (partition: number): number => ends.get(flushAppId(topicId, partition)) ?? 0
    const fromLanes = await this.#recordsInLanes(shard, [...taken.adds, ...adds], endOf)
    // The lanes of the shard's earlier leaders are searched only while this process leads it.
    assertLed(shard)
    return { adds: [...adds, ...fromLanes], txns: Array.from(ends, ([appId, version]) => ({ appId, version })) }
  }

  /**
   * Writes data files with the records of a shard that the lanes have and `files` do not, for the first version of its new table. `endOf`
   * returns the offset at which that version ends in a partition. Throws StoreErrors.
   */
  async #recordsInLanes(
    shard: RepairedShard,
    files: readonly AddFile[],
    endOf: (partition: number) => Offset,
  ): Promise<readonly AddFile[]> {
    await this.#searched
    const found = this.#found.get(shard) ?? [...(await this.#find(partitionsOf(shard)))]
    const covered = new Spans()
    for (const file of files) for (const span of spansOf(file)) covered.add(span)
    const runs: PlannedRun[] = []
    for (const [{ partition }, batches] of found)
      runs.push(...runsOf(shard.openPartition(partition)!, inTable(batches), endOf(partition), covered, commitBytesMax(shard)))
    const layout = files[0] === undefined ? shard.newLayout : layoutOfFile(files[0])
    const adds: AddFile[] = []
    for (let from = 0, to = 0; from < runs.length; from = to) {
      assertLed(shard)
      for (let bytes = 0; to < runs.length && (to === from || bytes < commitBytesMax(shard)); to++) bytes += runs[to]!.run.bytes
      const write = () => this.#deps.files.write(shard, runs.slice(from, to), { withoutGone: true, layout, names: namesOfFiles(files) })
      const written = await retry(this.#deps.env, write, { signal: shard.scope.signal })
      adds.push(...addActions(written, this.#deps.env.clock.now()))
      for (const { encoded } of written) for (const piece of encoded.parquet ?? []) release(piece)
    }
    return adds
  }

  /** Returns the shards whose tables are gone, after searching the lanes for their batches. */
  async #search(shards: readonly RepairedShard[]): Promise<readonly RepairedShard[]> {
    const lost: RepairedShard[] = []
    await atOnce(CHECKS_AT_ONCE, shards, async shard => {
      if (shard.table.isLoaded || shard.scope.isClosed) return
      if (!(await this.#untilAnswered(() => hasBeginning(this.#deps.store, shard.table.location)))) lost.push(shard)
    })
    if (lost.length === 0) return lost
    const found = Map.groupBy(await this.#find(lost.flatMap(partitionsOf)), ([{ shardId }]) => shardId)
    for (const shard of lost) this.#found.set(shard, found.get(shard.id) ?? [])
    return lost
  }

  #find(partitions: readonly SearchedPartition[]): Promise<ReadonlyMap<SearchedPartition, readonly FoundBatch[]>> {
    return this.#untilAnswered(async () => findBatches(this.#deps.store, await this.#deps.lanes(), partitions, stemOf, BATCHES_MAX))
  }

  #untilAnswered<T>(task: () => Promise<T>): Promise<T> {
    return retry(this.#deps.env, task, { signal: this.#deps.signal })
  }
}

/** Whether there is a log that begins with version 0 or a checkpoint. Usually costs one request. Throws StoreErrors. */
async function hasBeginning(store: ObjectStore, location: string): Promise<boolean> {
  const prefix = deltaLogPrefix(location)
  const [first] = await store.list(prefix, { limit: 1 })
  if (first === undefined) return false
  if (parseLogFile(prefix, first)?.version === 0) return true
  const log = await listLog(store, location, 0, { filesMax: 1 })
  return log.hasCheckpointFiles || log.truncated
}

function partitionsOf(shard: RepairedShard): SearchedPartition[] {
  return shard.logs
    .filter(({ highWatermark, logStartOffset }) => highWatermark > logStartOffset)
    .map(({ partition, logStartOffset }) => ({ shardId: shard.id, partition, fromOffset: logStartOffset }))
}

/** The batches below `endOffset` that no file covers, in runs of at most about `bytesMax`, none of which spans a file. */
function runsOf(
  log: StoredPartitionLog,
  batches: readonly FoundBatch[],
  endOffset: Offset,
  covered: Spans,
  bytesMax: number,
): PlannedRun[] {
  const { partition, logStartOffset } = log
  const list = new BatchList(log.shardId, partition)
  const runs: PlannedRun[] = []
  let from = 0
  let bytes = 0
  const close = (): void => {
    if (list.end === from) return
    const run = list.run(from, list.end)
    runs.push({ log, run: { fromOffset: run.baseOffset(0), endOffset: run.lastOffset(run.length - 1) + 1, batches: run, bytes } })
    from = list.end
    bytes = 0
  }
  for (const { row, ref } of batches) {
    if (row.lastOffset < logStartOffset || row.baseOffset >= endOffset) continue
    const first = list.end === from ? row.baseOffset : list.lastOffset(list.end - 1) + 1
    if (covered.overlaps({ partition, first: row.baseOffset, last: row.lastOffset })) continue
    if (bytes >= bytesMax || covered.overlaps({ partition, first, last: row.lastOffset })) close()
    list.pushDurable(row, ref)
    bytes += ref.end - ref.start
  }
  close()
  return runs
}
