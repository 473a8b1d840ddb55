/**
 * Reads the state of shards that this process takes over: at its start, after the death of another broker, and in a planned move.
 *
 * It follows the hops of a shard from the newest to the oldest, and fences each lane before it reads it (P3). The base state comes from the
 * first transfer that it finds, or the first checkpoint written after the shard had arrived, or else the checkpoint of the oldest hop. The
 * segments after the checkpoints hold what came later. A checkpoint that is older than the arrival precedes all batches of the shard in its
 * lane, so a new leader need not write one before it acknowledges.
 *
 * An owner that does not know yet that it is fenced goes on writing checkpoints and deleting segments. So objects count as lost only if
 * they are missing in several attempts.
 */
import type { Env } from '../env.ts'
import { bundleOfShard, isLive, noLeader, sourceOf } from '../journal/cluster-state.ts'
import type { Hop } from '../journal/cluster-state.ts'
import type { Journal } from '../journal/journal.ts'
import { storedTopicOfShard } from '../journal/soft-deleted-topics.ts'
import { withLeaders } from '../journal/state.ts'
import type { JournalState } from '../journal/state.ts'
import type { LaneEnd } from '../lane/fence.ts'
import type { LaneId } from '../lane/types.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { backoffMs } from '../tasks/retry.ts'
import type { Incarnation, LogVersion, ShardId } from '../types.ts'
import type { ShardStates } from './checkpoint-codec.ts'
import { followsLosses, quarantine, readLaneSource, readTransferSource } from './hop-source.ts'
import type { DurableSeqOf, HopSource } from './hop-source.ts'
import type { MoveOffers } from './move-offers.ts'
import type { LostObject, RecoveredState } from './recovered-state.ts'
import { byNewShards } from './resharded-transfer.ts'

export interface RecoveryDependencies {
  readonly store: ObjectStore
  readonly env: Env
  readonly journal: Journal
  readonly incarnation: Incarnation
  readonly offers: MoveOffers
  /** If true, nothing is fenced or written, and the lanes of the present leaders are read, too. */
  readonly isReadOnly: boolean
  /** Fences a lane and returns its end. */
  readonly fence: (lane: LaneId) => Promise<LaneEnd>
  /**
   * Returns the end of a lane, for a read-only caller that wants missing segments reported. By default a lane ends before the first missing
   * one.
   */
  readonly endOf?: (lane: LaneId) => Promise<LogVersion>
  readonly durableSeqOf?: DurableSeqOf
}

/** The journal says that this process is fenced, so it must leave the lanes alone. */
export class SupersededError extends Error {
  constructor(own: Incarnation) {
    super(`another broker process took over the topics of this one (incarnation ${own}) while it was starting`)
    this.name = 'SupersededError'
  }
}

/** An attempt usually fails because of one step of a process that was replaced and does not know it yet, and there are few such steps. */
const TRIES_MAX = 12

/** Returns one state for each set of shards that have the same hops. Leaves deleted topics out. Throws StoreErrors and SupersededError. */
export async function recover(deps: RecoveryDependencies, shardIds: readonly ShardId[]): Promise<readonly RecoveredState[]> {
  const { store, env, journal, incarnation, isReadOnly } = deps
  for (let attempt = 1; ; attempt++) {
    if (!isReadOnly && !isLive(journal.state, incarnation)) throw new SupersededError(incarnation)
    const states = await new Attempt(deps).read(shardIds)
    if (states.every(({ lost }) => lost.length === 0)) return states
    await journal.poll()
    if (attempt < TRIES_MAX) await env.clock.sleep(backoffMs(env, attempt, 5, 500))
    else if (isReadOnly) return states
    else if (isLive(journal.state, incarnation)) return await withQuarantine(store, states)
  }
}

/** One try, which reads each lane and transfer at most once. */
class Attempt {
  readonly #deps: RecoveryDependencies
  readonly #state: JournalState
  readonly #sources = new Map<string, Promise<HopSource>>()

  constructor(deps: RecoveryDependencies) {
    this.#deps = deps
    this.#state = withLeaders(deps.journal.state)
  }

  async read(shardIds: readonly ShardId[]): Promise<RecoveredState[]> {
    const existing = shardIds.filter(id => storedTopicOfShard(this.#state, id) !== undefined)
    const alike = Map.groupBy(existing, id => JSON.stringify(this.#hopsOf(id)))
    return await Promise.all(Array.from(alike.values(), ids => this.#follow(new Set(ids), this.#hopsOf(ids[0]!))))
  }

  #hopsOf(shardId: ShardId): readonly Hop[] {
    const { leaders, incarnations } = this.#state
    const { leader, epoch, hops } = leaders.get(bundleOfShard(storedTopicOfShard(this.#state, shardId)!, shardId))!
    const isWritten = this.#deps.isReadOnly && leader !== noLeader && incarnations.get(leader)!.status !== 'starting'
    return isWritten ? [...hops, { incarnation: leader, epoch }] : hops
  }

  async #follow(shardIds: ReadonlySet<ShardId>, hops: readonly Hop[]): Promise<RecoveredState> {
    const sources: HopSource[] = []
    let base: ShardStates | null = null
    for (let at = hops.length - 1; at >= 0 && base === null; at--) {
      const source = await this.#source(hops[at]!)
      sources.unshift(source)
      if (source.checkpoint !== null && (at === 0 || source.checkpoint.asOf >= hops[at]!.epoch)) base = source.checkpoint
      if (base !== null && hops[at]!.transfer?.isResharded === true) base = byNewShards(base, this.#state)
    }
    const isWanted = ({ shardId }: { readonly shardId: ShardId }): boolean => shardIds.has(shardId)
    const lost = sources.flatMap(source => source.lost)
    if (base === null && hops.length > 0) lost.push({ lane: null, seq: null, reason: 'no lane has a checkpoint', quarantine: null })
    const batches = sources.map(({ tail }) => tail.batches.filter(({ row }) => isWanted(row)))
    const damaged = sources.findLastIndex(source => source.lost.length > 0)
    const doubtful = batches
      .slice(0, damaged + 1)
      .flatMap((some, at) => some.filter(one => at < damaged || !followsLosses(sources[at]!, one)))
    return {
      shardIds,
      isComplete: sources.length > 0 && sources.every(({ isEndKnown }) => isEndKnown) && lost.length === 0,
      isPlanned: hops.at(-1)?.transfer !== undefined,
      followsCrash: hops.some(hop => hop.transfer === undefined && this.#state.incarnations.get(hop.incarnation)!.status !== 'stopped'),
      completeBeforeMs: sources.length === 0 ? -Infinity : Math.min(...sources.map(({ checkpointMs }) => checkpointMs ?? Infinity)),
      partitions: base?.partitions(shardIds) ?? [],
      batches: batches.flat(),
      logStarts: sources.flatMap(({ tail }) => tail.logStarts.filter(isWanted)),
      commits: [...(base?.commits(shardIds) ?? []), ...sources.flatMap(({ tail }) => tail.commits.filter(isWanted))],
      lost,
      intactFrom: lost.some(({ seq }) => seq === null) ? Infinity : doubtful.length,
    }
  }

  #source(hop: Hop): Promise<HopSource> {
    let source = this.#sources.get(sourceOf(hop))
    if (source === undefined) this.#sources.set(sourceOf(hop), (source = this.#readSource(hop)))
    return source
  }

  async #readSource({ incarnation, transfer }: Hop): Promise<HopSource> {
    const { store, offers, isReadOnly, fence, endOf, durableSeqOf } = this.#deps
    const { brokerId, level, skips = [] } = this.#state.incarnations.get(incarnation)!
    const lane = { brokerId, incarnation }
    if (transfer !== undefined) return await readTransferSource(store, lane, transfer.number, offers.take(incarnation, transfer.number))
    const durableSeq = durableSeqOf?.(incarnation)
    const end = isReadOnly ? { fenceSeq: (await endOf?.(lane)) ?? Infinity } : await fence(lane)
    // The third argument says that the lane must have had a checkpoint. That is unknown at level 1, where the journal did not say whether an
    // incarnation had served.
    return await readLaneSource(store, { lane, skips, ...end }, level > 1, await durableSeq)
  }
}

async function withQuarantine(store: ObjectStore, states: readonly RecoveredState[]): Promise<RecoveredState[]> {
  const kept = new Map<LostObject, LostObject>()
  for (const object of new Set(states.flatMap(({ lost }) => lost))) kept.set(object, await quarantine(store, object))
  return states.map(state => ({ ...state, lost: state.lost.map(object => kept.get(object)!) }))
}
