/**
 * Clears this broker's lane for erasures (ADR 27). Segments are never rewritten, and hold batches of all topics. So everything that the
 * lane held when the erasure's `lanes` step began is flushed and deleted: segments, and also checkpoints and transfers, because the
 * statistics in their commit copies contain record values.
 */
import type { RunningErasure } from '../journal/erasures.ts'
import type { Journal } from '../journal/journal.ts'
import type { LaneWriter } from '../lane/lane-writer.ts'
import { deleteStrays } from '../lane/strays.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import { laneCheckpointPrefix, lanePrefix, laneTransferPrefix } from '../paths.ts'
import type { Scope } from '../tasks/scope.ts'
import type { CommitCopies } from '../shard/commit-copies.ts'
import type { LedShard } from '../shard/led-shard.ts'
import type { LogVersion } from '../types.ts'
import type { LaneCheckpoints } from './lane-checkpoints.ts'
import type { Transfers } from './transfers.ts'

export interface ErasedLanesConfig {
  readonly store: ObjectStore
  readonly scope: Scope
  readonly journal: Journal
  readonly writer: LaneWriter
  readonly checkpoints: Pick<LaneCheckpoints, 'leaveBehind' | 'isClearBelow'>
  readonly transfers: Transfers
  readonly copies: CommitCopies
  readonly shards: () => readonly LedShard[]
  /** Settles bundles, and deletes what the lanes no longer need. */
  readonly collect: () => Promise<void>
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
}

/** Segments and transfers with lower numbers must be deleted. */
interface Barrier {
  readonly seq: LogVersion
  readonly transfer: number
}

const CHECK_MS = 2000

export class ErasedLanes {
  readonly #deps: ErasedLanesConfig
  /** Keyed by the journal version at which the step began and the erasure id (`keyOf`). */
  #barriers = new Map<string, Barrier>()
  #isRunning = false

  constructor(deps: ErasedLanesConfig) {
    this.#deps = deps
  }

  /** To be called after each entry of the journal. */
  sync(): void {
    const { scope, warn } = this.#deps
    if (this.#isRunning || this.#waiting().length === 0) return
    this.#isRunning = true
    scope.spawn(async () => {
      do
        await scope.attempt(
          () => this.#check(),
          err => warn('a background task failed and will be tried again', { err }),
        )
      while ((await scope.sleep(CHECK_MS)) && this.#waiting().length > 0)
      this.#isRunning = false
    })
  }

  #waiting(): RunningErasure[] {
    return [...this.#deps.journal.state.erasures.values()].filter(({ step }) => step === 'lanes')
  }

  async #check(): Promise<void> {
    const { store, scope, journal, writer, checkpoints, transfers, shards, collect } = this.#deps
    const { brokerId, incarnation } = writer.lane
    const own = this.#waiting().filter(({ lanes }) => lanes.includes(incarnation))
    const barriers = new Map<string, Barrier>()
    for (const erasure of own) barriers.set(keyOf(erasure), this.#barriers.get(keyOf(erasure)) ?? (await this.#begin(erasure)))
    this.#barriers = barriers
    const endSeq = Math.max(0, ...Array.from(barriers.values(), ({ seq }) => seq))
    // Inherited batches keep the lanes of other brokers from being deleted, and the erasure waits for those lanes too.
    const holdsUp = (log: StoredPartitionLog): boolean => {
      if (log.unflushedBytes === 0) return false
      const first = log.batches.firstAtOrAfter(log.flushedOffset)
      const run = log.batches.run(first, first + 1)
      return run.leaderEpoch(0) !== log.leaderEpoch || run.laneSeq(0) < endSeq
    }
    for (const shard of shards()) if (shard.logs.some(holdsUp)) shard.scope.spawn(() => shard.flushNow())
    await collect()
    for (const erasure of own) {
      const { seq, transfer } = barriers.get(keyOf(erasure))!
      if (!checkpoints.isClearBelow(seq) || !transfers.isClearBelow(transfer)) continue
      // A segment is deleted only below the oldest checkpoint that is kept.
      for (const prefixOf of [lanePrefix, laneCheckpointPrefix]) await deleteStrays(store, prefixOf(brokerId, incarnation), seq)
      await deleteStrays(store, laneTransferPrefix(brokerId, incarnation), transfer)
      const { id, stepVersion } = erasure
      await journal.append(() => [{ type: 'erasure-lane-cleared', id, stepVersion, incarnation }], { signal: scope.signal })
    }
  }

  async #begin({ topicId, tableVersion = Infinity }: RunningErasure): Promise<Barrier> {
    const { writer, checkpoints, transfers, copies, shards } = this.#deps
    for (const shard of shards()) if (shard.topicId === topicId) shard.table.recent.forgetBefore(tableVersion)
    // Write the copies of table commits that wait for the next batch to go into the lane, including those of shards that have left. They
    // would otherwise land after the barrier.
    copies.beforeBatch()
    const transfer = transfers.nextNumber
    await writer.flush()
    return { seq: await checkpoints.leaveBehind(), transfer }
  }
}

function keyOf({ stepVersion, id }: RunningErasure): string {
  return `${stepVersion}/${id}`
}
