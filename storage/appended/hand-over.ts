/**
 * The hand-over, which makes records of rows that other programs have appended (docs/internals/adr/0008-other-writers.md):
 *
 *   reserve offsets in the lane, and write the rows anew with them → commit the new files in place of the old ones → settle
 *
 * In a split topic the first shard does it for all partitions (`all-partitions.ts`).
 */
import { dataFileKey } from '../delta/snapshot.ts'
import { commitWhileLed, whileLed } from '../flush/table-position.ts'
import { removalOf } from '../maintenance/rewriting.ts'
import { allEnded } from '../tasks/all-ended.ts'
import type { Offset } from '../types.ts'
import { AllPartitions } from './all-partitions.ts'
import { decide, durable, isUnsettled, stepsTo, unsettledEnds } from './reservations.ts'
import { SMALL_BYTES_MAX, SourceFiles } from './source-files.ts'
import type { NumberedFiles, SourceFile } from './source-files.ts'
import type { AppendedDependencies, AppendedShard, Decision, Question } from './types.ts'

/** Number of new rows by partition. */
type Counts = ReadonlyMap<number, number>
/** Offset of the first new row, by partition. */
type FirstOffsets = ReadonlyMap<number, Offset>

interface WrittenAhead {
  readonly firstOffsets: FirstOffsets
  readonly written: NumberedFiles
}

interface Plan {
  readonly commitId: string
  readonly partitions: AllPartitions
  readonly sources: readonly SourceFile[]
  readonly counts: Counts
}

/**
 * Attempts to write a large file before its offsets are reserved. After that, the offsets are reserved first and consumers wait for the
 * write.
 */
const TRIES_AHEAD = 3
/**
 * The offset gap left before the rows of a large file, as a multiple of the records produced during the last attempt, and the largest gap.
 */
const GAP_FACTOR = 4
const GAP_MAX = 2 ** 29

export class HandOver {
  readonly #shard: AppendedShard
  readonly #deps: AppendedDependencies
  readonly #files: SourceFiles
  /** The commit id of the hand-over that has reserved offsets and may still commit. */
  #running: string | null = null

  constructor(shard: AppendedShard, deps: AppendedDependencies) {
    this.#shard = shard
    this.#deps = deps
    this.#files = new SourceFiles(deps)
  }

  /**
   * Hands over the oldest files with new rows. Returns false if there are none. One call at a time, and only if nothing is left to
   * `settle`. Throws StoreError, DeltaError, FileGoneError, ParquetWorkerError.
   */
  async run(): Promise<boolean> {
    const shard = this.#shard
    const partitions = new AllPartitions(shard, this.#deps)
    const sources = await this.#files.next(shard, partitions)
    if (sources.length === 0) return false
    const plan = { commitId: this.#deps.env.uuid(), partitions, sources, counts: countsOf(sources) }
    const ahead = sources[0]!.decodedBytes > SMALL_BYTES_MAX ? await this.#writeAhead(plan) : null
    if (ahead === 'refused') return true
    // While one shard cannot reserve offsets, the consumers of the others should not wait.
    if (shard.isSplit) await partitions.logEnds([...plan.counts.keys()])
    this.#running = plan.commitId
    try {
      await this.#number(plan, ahead)
    } finally {
      this.#running = null
      await this.#settleOthers(plan)
    }
    return true
  }

  /** Settles the reservations of a hand-over that failed, in this process or an earlier one. Throws StoreError, DeltaError. */
  async settle(): Promise<void> {
    const shard = this.#shard
    if (!isUnsettled(shard)) return
    await Promise.all([shard.ensureTable(), durable(shard)])
    // The hand-over cannot be committed to a suspended table either, and consumers must not wait for the operator.
    await decide(shard, unsettledEnds(shard), this.#deps)
    for (const log of shard.logs) log.settle()
  }

  /**
   * Runs on the first shard, for a shard that asks about its reservations: makes sure that the table has either the hand-over's commit or a
   * commit of only its `txn` actions, unless the hand-over still runs. Throws StoreError, DeltaError.
   */
  async decide({ commitId, ends, isMissing }: Question): Promise<Decision> {
    const shard = this.#shard
    if (commitId !== null && this.#running === commitId) return 'running'
    await shard.ensureTable()
    // Another writer has replaced the commit; loading the table repeats it.
    if (isMissing) await shard.table.load()
    if (!(await decide(shard, ends, this.#deps))) return this.#running !== null ? 'running' : 'suspended'
    await shard.table.keepCopies()
    return 'decided'
  }

  async #number({ commitId, partitions, sources, counts }: Plan, ahead: WrittenAhead | null): Promise<void> {
    const shard = this.#shard
    const { env, observer } = this.#deps
    const reservedMs = env.clock.monotonic()
    const wanted = Array.from(counts, ([partition, rows]) => ({ partition, rows, from: ahead?.firstOffsets.get(partition) ?? 0 }))
    const firstOffsets = await partitions.reserve(commitId, wanted)
    // The `txn` actions (*transaction steps*) that advance each partition to the end of its reservation. Computed now, before a new leader
    // can have committed one for these reservations.
    const txns = stepsTo(shard, [...unsettledEnds(shard), ...partitions.remoteEnds])
    const isAhead = ahead !== null && [...firstOffsets].every(([partition, first]) => ahead.firstOffsets.get(partition) === first)
    const written = isAhead ? ahead.written : await this.#files.write(shard, sources, firstOffsets)
    await durable(shard)
    if (written === null || txns.length < counts.size) return
    const outcome = await commitWhileLed(shard, env, {
      commitId,
      operation: 'OPTIMIZE',
      operationParameters: { predicate: '["offset IS NULL"]' },
      adds: written.adds,
      removes: sources.map(({ file }) => removalOf(file, false, env.clock.now())),
      txns,
    })
    if (outcome.kind !== 'committed' && outcome.kind !== 'already-applied') return await this.#discard(written)
    // Before consumers see the rows, a successor must be able to repeat the commit if another writer replaces it.
    await allEnded([shard.table.keepCopies(), whileLed(shard, env, () => shard.committedFiles.settle(written.held))])
    for (const log of shard.logs) log.settle()
    // The commit may have contained only the transaction steps, without the files.
    if (outcome.kind === 'already-applied' && shard.table.snapshot.hasFile(sources[0]!.file.path)) return
    const rows = [...counts.values()].reduce((sum, count) => sum + count, 0)
    observer?.numbered(shard.name, rows, env.clock.monotonic() - reservedMs)
  }

  /** Settles the reservations of other shards, also after a failed hand-over. Never rejects: a shard that misses the call asks for the outcome. */
  async #settleOthers({ commitId, partitions }: Plan): Promise<void> {
    const ends = partitions.remoteEnds
    if (ends.length === 0 || this.#shard.scope.isClosed) return
    const [, decision] = await Promise.allSettled([this.settle(), this.decide({ commitId, ends, isMissing: false })])
    if (decision.status === 'fulfilled') await partitions.settle(commitId)
  }

  /**
   * Writes a large file with offsets that are not reserved yet, so that consumers do not wait. Returns null if producers take these offsets
   * in every attempt.
   */
  async #writeAhead({ partitions, sources, counts }: Plan): Promise<WrittenAhead | 'refused' | null> {
    const numbers = [...counts.keys()]
    const logEnds = async (): Promise<Offset[]> => {
      const ends = await partitions.logEnds(numbers)
      return numbers.map(partition => ends.get(partition) ?? 0)
    }
    let gap = 0
    for (let tries = 0; tries < TRIES_AHEAD; tries++) {
      const ends = await logEnds()
      const firstOffsets = new Map(numbers.map((partition, i) => [partition, ends[i]! + gap]))
      const written = await this.#files.write(this.#shard, sources, firstOffsets)
      if (written === null) return 'refused'
      const vacuumed = await this.#shard.table.missingFiles(written.adds.map(({ path }) => path))
      const produced = (await logEnds()).reduce((most, end, i) => Math.max(most, end - ends[i]!), 0)
      if (produced <= gap && vacuumed.length === 0) return { firstOffsets, written }
      gap = Math.min(GAP_MAX, GAP_FACTOR * produced)
      await this.#discard(written)
    }
    return null
  }

  async #discard({ adds }: NumberedFiles): Promise<void> {
    const { table } = this.#shard
    await this.#deps.store.delete(
      adds.filter(({ path }) => !table.snapshot.hasFile(path)).flatMap(add => dataFileKey(table.location, add) ?? []),
    )
  }
}

function countsOf(sources: readonly SourceFile[]): Counts {
  const counts = new Map<number, number>()
  for (const [partition, rows] of sources.flatMap(source => [...source.counts])) counts.set(partition, (counts.get(partition) ?? 0) + rows)
  return counts
}
