/**
 * The old leader's side of planned moves. It seals the logs, waits until what they have accepted is durable, writes their state to a
 * transfer, and names that in the journal. The transfer and the segments that it refers to stay until no hop names it (P5).
 *
 * Sealed logs are never opened again. If the target has gone meanwhile, or a split no longer fits, the bundles move to their old leader,
 * which recovers them.
 */
import type { Env } from '../env.ts'
import type { BundleId, Resharding, TransferRef } from '../journal/cluster-changes.ts'
import { leadsAt, openHops } from '../journal/cluster-state.ts'
import type { JournalChange } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import { obstacleTo } from '../journal/obstacles.ts'
import { resharded } from '../journal/resharding.ts'
import type { JournalState } from '../journal/state.ts'
import { writeTransfer } from '../lane/checkpoint-store.ts'
import type { LaneWriter } from '../lane/lane-writer.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { laneTransferKey } from '../paths.ts'
import { retry } from '../tasks/retry.ts'
import type { LedShard } from '../shard/led-shard.ts'
import type { Incarnation, LogVersion } from '../types.ts'
import type { LaneCheckpoints } from './lane-checkpoints.ts'
import type { MoveOffers } from './move-offers.ts'
import { allowsResharding } from './resharded-transfer.ts'

export interface TransfersConfig {
  readonly store: ObjectStore
  readonly env: Env
  readonly journal: Journal
  readonly writer: LaneWriter
  readonly checkpoints: LaneCheckpoints
  readonly offers: MoveOffers
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
  readonly signal: AbortSignal
}

/** Bundles with the epochs at which they are led. */
export type Epochs = ReadonlyMap<BundleId, number>

/** One broker for all bundles, or the shards that replace them. */
export type Destination = Incarnation | Resharding

export class Transfers {
  readonly #deps: TransfersConfig
  /** Transfers whose journal append has finished, by number, with the segments that they hold. */
  readonly #decided = new Map<number, ReadonlySet<LogVersion>>()
  /** The numbers of all transfers that may be in the store. */
  readonly #written = new Set<number>()
  #next = 0

  constructor(deps: TransfersConfig) {
    this.#deps = deps
  }

  /** Number of transfers that new leaders may still need. */
  get size(): number {
    return this.#decided.size
  }

  get nextNumber(): number {
    return this.#next
  }

  /** Whether all transfers with lower numbers are deleted. */
  isClearBelow(number: number): boolean {
    return this.#written.values().every(written => written >= number)
  }

  /**
   * Moves `bundles`, which consist of `shards`. Resolves when the journal has the move, or when this process is fenced or stops. Returns
   * whether the bundles went to the wanted destination.
   */
  async send(bundles: Epochs, shards: readonly LedShard[], wanted: Destination): Promise<boolean> {
    const { store, journal, writer, checkpoints, offers, signal } = this.#deps
    for (const shard of shards) shard.seal()
    if (shards.some(shard => shard.hasPending)) await writer.flush()
    if (writer.state !== 'open') return false
    // Batches that became durable since the seal may rule out a join.
    const to = typeof wanted === 'number' || allowsResharding(shards, wanted) ? wanted : writer.lane.incarnation
    const transfer = { number: this.#next++, endSeq: writer.committedSeq }
    this.#written.add(transfer.number)
    const segments = unflushedSegments(shards, writer.lane.incarnation)
    checkpoints.hold(segments)
    const body = await checkpoints.encodeTransfer(shards)
    const leaders = new Set(typeof to === 'number' ? [to] : to.into.map(({ leader }) => leader))
    for (const leader of leaders) offers.offerTransfer(leader, transfer.number, body)
    await this.#insist(() => writeTransfer(store, writer.lane, transfer.number, body))
    let made: JournalChange | undefined
    const changes = (state: JournalState): JournalChange[] => {
      const all = this.#changes(state, bundles, to, transfer)
      made = all.findLast(({ type }) => type !== 'bundle-assigned') ?? made
      return all
    }
    await this.#insist(() => journal.append(changes, { signal }))
    if (signal.aborted) return false
    for (const leader of leaders) offers.offerEntries(leader)
    this.#decided.set(transfer.number, segments)
    return made?.type === 'bundles-resharded' || (made?.type === 'bundles-moved' && made.to === wanted)
  }

  /** Deletes the transfers that no hop names any more, and releases their segments. Throws StoreErrors. */
  async collect(): Promise<void> {
    const { store, journal, writer, checkpoints } = this.#deps
    const { brokerId, incarnation } = writer.lane
    for (const [number, segments] of this.#decided) {
      if (openHops(journal.state).some(hop => hop.incarnation === incarnation && hop.transfer?.number === number)) continue
      await store.delete([laneTransferKey(brokerId, incarnation, number)])
      this.#decided.delete(number)
      this.#written.delete(number)
      checkpoints.unhold(segments)
    }
  }

  #changes(state: JournalState, epochs: Epochs, to: Destination, transfer: TransferRef): JournalChange[] {
    const { leaders, incarnations } = state
    const from = this.#deps.writer.lane.incarnation
    const bundles = [...epochs.keys()].filter(id => leadsAt(leaders, id, from, epochs.get(id)!))
    if (bundles.length === 0) return []
    if (typeof to !== 'number' && bundles.length === epochs.size && canReshard(state, to))
      return [{ type: 'bundles-resharded', from, bundles: to.bundles, into: to.into, transfer }, ...inheritedAssignments(state, to)]
    const target = typeof to === 'number' && incarnations.get(to)?.status === 'serving' ? to : from
    return [{ type: 'bundles-moved', from, to: target, bundles, transfer }]
  }

  /** Retries a write even if the store refuses it: the sealed partitions cannot accept records again until it succeeds. */
  async #insist(write: () => Promise<unknown>): Promise<void> {
    const { env, warn, signal } = this.#deps
    if (signal.aborted) return
    const when = (error: unknown): boolean => error instanceof StoreError
    const onRetry = (err: unknown): void =>
      warn('a move of topics to another broker waits for the store; their producers wait, too', { err })
    await retry(env, write, { signal, when, onRetry, delayMs: 20, delayMaxMs: 2000 }).catch((error: unknown) => {
      if (!when(error)) throw error
    })
  }
}

/** Whether the journal would accept this split or join from its leader now. */
export function canReshard(state: JournalState, resharding: Resharding): boolean {
  const after = resharded(state, resharding)
  if (after === null) return false
  return after.topic === null || obstacleTo('reshard', after.topic, state) === null
}

/**
 * When the journal applies a split or join, it drops the assignments of the old shards. The new shards get the first of those assignments.
 */
function inheritedAssignments(state: JournalState, resharding: Resharding): JournalChange[] {
  const [brokerId] = resharding.bundles.flatMap(id => state.assignments.get(id) ?? [])
  if (brokerId === undefined) return []
  return Array.from(resharded(state, resharding)!.leaders.keys(), bundle => ({ type: 'bundle-assigned', bundle, brokerId }))
}

function unflushedSegments(shards: readonly LedShard[], incarnation: Incarnation): ReadonlySet<LogVersion> {
  const seqs = new Set<LogVersion>()
  for (const { batches, flushedOffset } of shards.flatMap(shard => shard.logs)) {
    const run = batches.run(batches.firstAtOrAfter(flushedOffset), batches.end)
    for (let i = 0; i < run.length; i++) if (run.lane(i).incarnation === incarnation) seqs.add(run.laneSeq(i))
  }
  return seqs
}
