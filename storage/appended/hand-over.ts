/**
 * The hand-over, which makes records of rows that other programs have appended (docs/adr/0019-appended-rows-get-reserved-offsets.md):
 *
 *   reserve offsets in the lane, and write the rows anew with them → commit the new files in place of the old ones → settle
 *
 * The high watermark of a partition stops before a reservation until it is settled: until the rows are in the table or never will be. The
 * commit moves a transaction of each partition to the end of its reservation, so a commit of the transactions alone settles it as well.
 */
import type { CommitOutcome, TableChange, TxnStep } from '../delta/change.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import { appendedAppId } from '../delta/table.ts'
import { untilAnswered } from '../log/until-answered.ts'
import { removalOf } from '../maintenance/rewriting.ts'
import { StoreError } from '../objects/object-store.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import { Turns } from '../turns.ts'
import type { Offset } from '../types.ts'
import { SMALL_BYTES_MAX, SourceFiles } from './source-files.ts'
import type { NumberedFiles, SourceFile } from './source-files.ts'
import type { AppendedDependencies, AppendedTopic } from './types.ts'

/** Number of new rows by partition. */
type Counts = ReadonlyMap<StoredPartitionLog, number>
/** Offset of the first new row by the number of its partition. */
type FirstOffsets = ReadonlyMap<number, Offset>

/** Times that a large file is written before its offsets are reserved. After that, consumers wait while it is written. */
const TRIES_AHEAD = 3
/** The gap before the rows of a large file, as a multiple of the records that were produced during the last try, and its limit. */
const GAP_FACTOR = 4
const GAP_MAX = 2 ** 29

export class HandOver {
  readonly #deps: AppendedDependencies
  readonly #files: SourceFiles

  constructor(deps: AppendedDependencies) {
    this.#deps = deps
    this.#files = new SourceFiles(deps)
  }

  /**
   * Hands over the oldest files with new rows. Returns false if there are none. One call per topic at a time, and only if nothing is left to
   * `settle`. Throws StoreError, DeltaError, FileGoneError, ParquetWorkerError.
   */
  async run(topic: AppendedTopic): Promise<boolean> {
    const { env, observer, committedFiles } = this.#deps
    const sources = await this.#files.next(topic)
    if (sources.length === 0) return false
    const counts = countsOf(topic, sources)
    const ahead = sources[0]!.decodedBytes > SMALL_BYTES_MAX ? await this.#writeAhead(topic, sources, counts) : null
    if (ahead === 'refused') return true
    const reservedMs = env.clock.monotonic()
    const firstOffsets = await this.#reserve(counts, ahead?.firstOffsets)
    // Taken before the table can have a step of a successor for these reservations.
    const txns = stepsOf(topic)
    const isAhead = ahead !== null && [...firstOffsets].every(([partition, first]) => ahead.firstOffsets.get(partition) === first)
    const written = isAhead ? ahead.written : await this.#files.write(topic, sources, firstOffsets)
    await durable(topic)
    if (written === null || txns.length < counts.size) return true
    const outcome = await this.#commit(topic, {
      commitId: env.uuid(),
      operation: 'OPTIMIZE',
      operationParameters: { predicate: '["offset IS NULL"]' },
      adds: written.adds,
      removes: sources.map(({ file }) => removalOf(file, false, env.clock.now())),
      txns,
    })
    if (outcome.kind === 'conflict' || outcome.kind === 'suspended') {
      await this.#discard(topic, written)
      return true
    }
    // Before consumers see the rows, a successor must be able to repeat the commit if another writer replaces it.
    await Promise.all([topic.table.keepCopies(), this.#insist(topic, () => committedFiles.settle(topic, written.held))])
    for (const log of counts.keys()) log.settle()
    const rows = [...counts.values()].reduce((sum, count) => sum + count, 0)
    observer?.numbered(topic.name, rows, env.clock.monotonic() - reservedMs)
    return true
  }

  /**
   * Settles the reservations of a hand-over that failed, in this process or an earlier one. If its commit is not in the table, it can no
   * longer get there afterwards: the offsets are a gap, and the rows wait for the next hand-over. Throws StoreError, DeltaError.
   */
  async settle(topic: AppendedTopic): Promise<void> {
    if (!isUnsettled(topic)) return
    await Promise.all([topic.ensureTable(), durable(topic)])
    for (let txns = stepsOf(topic); txns.length > 0; txns = stepsOf(topic)) {
      const outcome = await topic.table.commit({
        commitId: this.#deps.env.uuid(),
        operation: 'STREAMING UPDATE',
        adds: [],
        removes: [],
        txns,
      })
      // The hand-over cannot be committed to such a table either, and consumers must not wait for the operator.
      if (outcome.kind === 'suspended') break
    }
    this.#deps.committedFiles.keep(topic, [])
    for (const log of topic.logs) log.settle()
  }

  /** Writes a large file with offsets that are not reserved yet, so that consumers do not wait. Returns null if producers keep taking them. */
  async #writeAhead(
    topic: AppendedTopic,
    sources: readonly SourceFile[],
    counts: Counts,
  ): Promise<{ readonly firstOffsets: FirstOffsets; readonly written: NumberedFiles } | 'refused' | null> {
    const logs = [...counts.keys()]
    let gap = 0
    for (let tries = 0; tries < TRIES_AHEAD; tries++) {
      const ends = logs.map(log => log.logEndOffset)
      const firstOffsets = new Map(logs.map((log, i) => [log.partition, ends[i]! + gap]))
      const written = await this.#files.write(topic, sources, firstOffsets)
      if (written === null) return 'refused'
      const vacuumed = await topic.table.missingFiles(written.adds.map(({ path }) => path))
      const produced = logs.reduce((most, log, i) => Math.max(most, log.logEndOffset - ends[i]!), 0)
      if (produced <= gap && vacuumed.length === 0) return { firstOffsets, written }
      gap = Math.min(GAP_MAX, GAP_FACTOR * produced)
      await this.#discard(topic, written)
    }
    return null
  }

  /** Reserves offsets from `wanted` on, or from the log end if that is later. */
  async #reserve(counts: Counts, wanted: FirstOffsets | undefined): Promise<FirstOffsets> {
    const firstOffsets = new Map<number, Offset>()
    const turns = new Turns(this.#deps.env.clock)
    for (const [log, rows] of counts) {
      if (turns.isOver) await turns.next()
      const first = Math.max(log.logEndOffset, wanted?.get(log.partition) ?? 0)
      if (log.refusal !== null) throw closed()
      log.reserve(first + rows)
      firstOffsets.set(log.partition, first)
    }
    return firstOffsets
  }

  #commit(topic: AppendedTopic, change: TableChange): Promise<CommitOutcome> {
    return this.#insist(topic, () => topic.table.commit(change))
  }

  /** Repeats the task until the store answers, as long as the topic exists. */
  #insist<T>(topic: AppendedTopic, task: () => Promise<T>): Promise<T> {
    const { env, signal } = this.#deps
    const onRetry = (error: StoreError): void => {
      if (topic.isClosed) throw error
    }
    return untilAnswered(env, task, { signal, onRetry })
  }

  async #discard({ table }: AppendedTopic, { adds }: NumberedFiles): Promise<void> {
    await this.#deps.store.delete(
      adds.filter(({ path }) => !table.snapshot.hasFile(path)).flatMap(add => dataFileKey(table.location, add) ?? []),
    )
  }
}

/** Whether a reservation holds back the high watermark of a partition. */
export function isUnsettled({ logs }: AppendedTopic): boolean {
  return logs.some(({ unsettled }) => unsettled !== null)
}

function countsOf(topic: AppendedTopic, sources: readonly SourceFile[]): Counts {
  const counts = new Map<StoredPartitionLog, number>()
  for (const [partition, rows] of sources.flatMap(source => [...source.counts])) {
    const log = topic.partition(partition)!
    counts.set(log, (counts.get(log) ?? 0) + rows)
  }
  return counts
}

/** The steps that settle the open reservations, as far as the table lacks them. */
function stepsOf({ topicId, logs, table }: AppendedTopic): TxnStep[] {
  return logs.flatMap(({ partition, unsettled }) => {
    if (unsettled === null) return []
    const appId = appendedAppId(topicId, partition)
    const from = table.snapshot.txn(appId) ?? null
    return (from ?? 0) > unsettled.lastOffset ? [] : [{ appId, from, to: unsettled.lastOffset + 1 }]
  })
}

/** Resolves when all reservations are durable. No commit may name them before, because a successor would assign their offsets again (P2). */
async function durable({ logs }: AppendedTopic): Promise<void> {
  for (const log of logs) {
    const { unsettled } = log
    if (unsettled !== null && (await new Promise(resolve => log.whenDurable(unsettled.lastOffset, resolve))) !== 'durable') throw closed()
  }
}

function closed(): StoreError {
  return new StoreError('unavailable', 'the partition is closed')
}
