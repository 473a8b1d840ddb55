/** The lanes of fenced incarnations: finds their ends, and empties and retires those that no hop names any more (P5). */
import { atOnce } from '../tasks/at-once.ts'
import type { Env } from '../env.ts'
import { isLive, openHops, skipsOf } from '../journal/cluster-state.ts'
import type { Journal } from '../journal/journal.ts'
import { checkpointSeqs } from '../lane/checkpoint-store.ts'
import { LaneCollector } from '../lane/collector.ts'
import { fenceLane } from '../lane/fence.ts'
import type { LaneEnd } from '../lane/fence.ts'
import type { SearchedLane } from '../lane/find-batches.ts'
import { endOfSkips } from '../lane/skips.ts'
import type { LaneId } from '../lane/types.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { heartbeatKey, laneCheckpointKey, laneTransferPrefix, spareHeartbeatKeys } from '../paths.ts'
import type { Incarnation, LogVersion } from '../types.ts'
import type { Duty } from '../tasks/duties.ts'

const LANES_AT_ONCE = 8

export interface DeadLanesConfig {
  readonly store: ObjectStore
  readonly locksKeys?: (() => boolean) | undefined
  readonly env: Env
  readonly journal: Journal
  readonly incarnation: Incarnation
  readonly signal: AbortSignal
}

export class DeadLanes {
  /** The duty that empties and retires unneeded lanes. It runs only when woken, which must happen after each lane checkpoint. */
  readonly duty: Duty = {
    kind: 'dead-lanes',
    delayMs: Infinity,
    begin: () => () => this.#retireUnneeded().then(() => ({ restMs: Infinity })),
  }
  readonly #deps: DeadLanesConfig
  readonly #ends = new Map<Incarnation, LogVersion>()

  constructor(deps: DeadLanesConfig) {
    this.#deps = deps
  }

  /** Fences a lane if it is not fenced yet, and returns its end. The journal must say that its owner is fenced. Throws StoreErrors. */
  async fence(lane: LaneId): Promise<LaneEnd> {
    const { store, env, journal, incarnation, signal } = this.#deps
    for (const known of this.#ends.keys()) if (!journal.state.incarnations.has(known)) this.#ends.delete(known)
    const fenceSeq = this.#ends.get(lane.incarnation)
    if (fenceSeq !== undefined) return { fenceSeq }
    const end = await fenceLane(store, env, lane, endOfSkips(skipsOf(journal.state, lane)), incarnation, signal)
    this.#ends.set(lane.incarnation, end.fenceSeq)
    return end
  }

  /** The lanes of other incarnations that may still have batches of the shards that this incarnation leads. Throws StoreErrors. */
  async inherited(): Promise<SearchedLane[]> {
    const { journal, incarnation: own } = this.#deps
    const { leaders, incarnations } = journal.state
    const hops = [...new Set(leaders.values())].flatMap(leadership => (leadership.leader === own ? leadership.hops : []))
    const lanes = new Map<Incarnation, SearchedLane>()
    for (const { incarnation, transfer } of hops.filter(hop => hop.incarnation !== own)) {
      const lane = { brokerId: incarnations.get(incarnation)!.brokerId, incarnation }
      const endSeq = Math.max(lanes.get(incarnation)?.endSeq ?? 0, transfer?.endSeq ?? (await this.fence(lane)).fenceSeq)
      lanes.set(incarnation, { lane, endSeq, skips: skipsOf(journal.state, lane) })
    }
    return [...lanes.values()]
  }

  /** Any number of brokers may do this at the same time. Throws StoreErrors. */
  async #retireUnneeded(): Promise<void> {
    const { journal, signal } = this.#deps
    const { state } = journal
    const named = new Set(openHops(state).map(hop => hop.incarnation))
    const unneeded = [...state.incarnations.values()].filter(({ incarnation }) => !isLive(state, incarnation) && !named.has(incarnation))
    if (unneeded.length === 0) return
    await atOnce(LANES_AT_ONCE, unneeded, ({ brokerId, incarnation }) => this.#empty({ brokerId, incarnation }))
    await journal.append(
      ({ incarnations }) =>
        unneeded.flatMap(({ incarnation }) =>
          incarnations.has(incarnation) ? [{ type: 'incarnation-retired' as const, incarnation }] : [],
        ),
      { signal },
    )
  }

  async #empty(lane: LaneId): Promise<void> {
    const { store, locksKeys, signal } = this.#deps
    const { fenceSeq } = await this.fence(lane)
    await new LaneCollector({ store, lane, of: { kind: 'dead', fenceSeq } }).collect({ belowSeq: fenceSeq, isNeeded: () => false }, signal)
    if (signal.aborted) return
    const { brokerId, incarnation } = lane
    const keys = [
      heartbeatKey(incarnation),
      ...(locksKeys?.() === true ? spareHeartbeatKeys(incarnation) : []),
      ...(await checkpointSeqs(store, lane)).map(seq => laneCheckpointKey(brokerId, incarnation, seq)),
    ]
    for await (const page of listPages(store, laneTransferPrefix(brokerId, incarnation))) keys.push(...page.map(({ key }) => key))
    await store.delete(keys)
  }
}
