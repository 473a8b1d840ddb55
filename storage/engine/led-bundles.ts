/**
 * The bundles that this process leads, kept in line with the journal (docs/internals/CLUSTER.md):
 *
 *   elsewhere ── the journal names this process ──► arriving ── recovered ──► serving ── `move` ──► leaving ── the journal ──► elsewhere
 *
 * A bundle without hops has nothing to recover, and is served at once.
 */
import { isUnsettled } from '../appended/reservations.ts'
import type { BundleId, Resharding } from '../journal/cluster-changes.ts'
import { leadsAt } from '../journal/cluster-state.ts'
import { withLeaders } from '../journal/state.ts'
import type { JournalState } from '../journal/state.ts'
import type { InheritedBatches } from '../recovery/inherited-batches.ts'
import type { LaneCheckpoints } from '../recovery/lane-checkpoints.ts'
import { demandEndCheck, runEndChecks } from '../recovery/end-checks.ts'
import { restoreLogs } from '../recovery/log-restoration.ts'
import type { Restoration } from '../recovery/log-restoration.ts'
import { recover } from '../recovery/recovery.ts'
import type { RecoveryDependencies } from '../recovery/recovery.ts'
import { allowsResharding } from '../recovery/resharded-transfer.ts'
import type { Settlement } from '../recovery/settlement.ts'
import { resumeTables } from '../recovery/table-resumption.ts'
import type { Destination, Transfers } from '../recovery/transfers.ts'
import { canReshard } from '../recovery/transfers.ts'
import { whenCalm } from '../tasks/calm.ts'
import { retry } from '../tasks/retry.ts'
import { withTimeout } from '../tasks/timeout.ts'
import type { LedShard } from '../shard/led-shard.ts'
import type { OpenShards } from '../shard/open-shards.ts'
import type { ShardServices } from '../shard/shard-services.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { Incarnation, ShardId } from '../types.ts'
import type { EngineObserver } from './engine-dependencies.ts'

export type BundleStatus = 'elsewhere' | 'arriving' | 'serving' | 'leaving'

/** Must not throw. */
export type BundleListener = (bundle: BundleId, status: BundleStatus) => void

export interface LedBundlesConfig extends RecoveryDependencies {
  readonly openShards: OpenShards
  readonly checkpoints: LaneCheckpoints
  readonly transfers: Transfers
  readonly settlement: Settlement
  readonly inherited: InheritedBatches
  readonly services: ShardServices
  /** Writes a checkpoint of the lane. */
  readonly checkpoint: () => Promise<void>
  readonly observer: Pick<EngineObserver, 'info' | 'warn' | 'batchesLost'>
  readonly signal: AbortSignal
}

interface LedBundle {
  readonly id: BundleId
  readonly epoch: number
  status: BundleStatus
}

/** A move waits this long for a flush, which spares the new leader reads from this lane. Producers do not wait meanwhile. */
const FLUSH_WAIT_MS = 1000
/** The longest time for which the work on tables gives way to the clients that have waited for a take-over. */
const CALM_WAIT_MS = 5000

export class LedBundles {
  readonly #deps: LedBundlesConfig
  readonly #bundles = new Map<BundleId, LedBundle>()
  readonly #listeners = new Set<BundleListener>()
  readonly #served = new Set<BundleId>()
  /** The shards that are being recovered a second time. */
  readonly #doubted = new Set<ShardId>()
  #seen: JournalState['leaders'] | null = null
  #isStarted = false
  #isTakingOver = false

  constructor(deps: LedBundlesConfig) {
    this.#deps = deps
  }

  /** Logs accept records only while their bundle is `serving`. They can still be read while it is `leaving`. */
  statusOf(bundle: BundleId): BundleStatus {
    return this.#bundles.get(bundle)?.status ?? 'elsewhere'
  }

  /** Whether a bundle is `serving`. */
  get servesAny(): boolean {
    return this.#served.size > 0
  }

  /** The bundles that are not `elsewhere`. */
  ids(): Iterable<BundleId> {
    return this.#bundles.keys()
  }

  /** The leader epoch of a bundle that is `serving`, else null. */
  epochOf(bundle: BundleId): number | null {
    const led = this.#bundles.get(bundle)
    return led?.status === 'serving' ? led.epoch : null
  }

  /**
   * Calls the listener after each change of a status, and returns a function that ends this. For `leaving` it is called before the logs are
   * sealed, in the same turn of the event loop.
   */
  watch(listener: BundleListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Recovers the bundles that the start of this process has given it. `beforeServing` must write the first checkpoint of the lane.
   * Throws StoreErrors and SupersededError.
   */
  async start(beforeServing: () => Promise<void>): Promise<void> {
    const { resumed } = await this.#takeOver(beforeServing)
    await resumed
    this.#isStarted = true
    this.sync()
  }

  /** To be called when the journal has new entries, unless they fence this process. */
  sync(): void {
    if (!this.#isStarted || this.#deps.signal.aborted) return
    if (this.#follow() && !this.#isTakingOver) this.#deps.services.scope.spawn(() => this.#takeOverAll())
  }

  /**
   * Moves those of the bundles that are `serving` to another broker. Resolves when they have left, or when this process is fenced or stops.
   * If `to` no longer serves, they arrive here again. Several moves may run at once.
   */
  async move(bundles: readonly BundleId[], to: Incarnation): Promise<void> {
    await this.#send(bundles, to)
  }

  /**
   * Splits or joins shards, like a move. Nothing happens unless all of them are `serving`, and their transactions and the journal allow it.
   * Returns whether the journal has the change.
   */
  async reshard(resharding: Resharding): Promise<boolean> {
    const { journal, openShards } = this.#deps
    const { bundles } = resharding
    if (!canReshard(journal.state, resharding) || bundles.some(id => this.statusOf(id) !== 'serving')) return false
    if (resharding.into.length > 1) for (const shard of bundles.flatMap(id => openShards.of(id))) shard.prepareSplit()
    return await this.#send(bundles, resharding)
  }

  async #send(bundles: readonly BundleId[], to: Destination): Promise<boolean> {
    const { env, openShards, transfers, settlement, observer, signal } = this.#deps
    const served = (): LedBundle[] => [...new Set(bundles)].flatMap(id => (this.statusOf(id) === 'serving' ? [this.#bundles.get(id)!] : []))
    const flushes = served().flatMap(({ id }) => openShards.of(id).map(shard => shard.flushNow()))
    await withTimeout(env.clock, FLUSH_WAIT_MS, Promise.all(flushes))
    const leaving = served()
    if (leaving.length < (typeof to === 'number' ? 1 : bundles.length) || signal.aborted || this.#deps.isReadOnly) return false
    const moved = leaving.flatMap(({ id }) => openShards.of(id))
    if (typeof to !== 'number' && (moved.some(isUnsettled) || !allowsResharding(moved, to))) return false
    const startedMs = env.clock.monotonic()
    for (const led of leaving) led.status = 'leaving'
    for (const { id } of leaving) settlement.forget(id)
    this.#announce(leaving)
    const isDone = await transfers.send(new Map(leaving.map(({ id, epoch }) => [id, epoch])), moved, to)
    const toIncarnation = typeof to === 'number' ? to : to.into.map(({ leader }) => leader)
    if (!signal.aborted)
      observer.info('moved', { topics: moved.length, toIncarnation, millis: Math.round(env.clock.monotonic() - startedMs) })
    return isDone
  }

  /** This process is fenced or stops: all bundles are `elsewhere`. */
  close(): void {
    const all = [...this.#bundles.values()]
    this.#bundles.clear()
    for (const led of all) led.status = 'elsewhere'
    this.#announce(all)
  }

  /** Applies the journal. Returns whether bundles are arriving that were not before. */
  #follow(): boolean {
    const { journal, incarnation, openShards, settlement, isReadOnly } = this.#deps
    const { leaders } = withLeaders(journal.state)
    const changed: LedBundle[] = []
    if (leaders !== this.#seen) {
      this.#seen = leaders
      for (const led of this.#bundles.values()) {
        if (isReadOnly ? !this.#isResharded(led.id) : leadsAt(leaders, led.id, incarnation, led.epoch)) continue
        this.#bundles.delete(led.id)
        settlement.forget(led.id)
        openShards.release(led.id)
        led.status = 'elsewhere'
        changed.push(led)
      }
      for (const [id, { leader, epoch, hops }] of leaders) {
        if ((leader !== incarnation && !isReadOnly) || this.#bundles.has(id)) continue
        const led: LedBundle = { id, epoch, status: hops.length > 0 || !this.#isStarted || isReadOnly ? 'arriving' : 'serving' }
        this.#bundles.set(id, led)
        changed.push(led)
      }
    }
    if (this.#isStarted) openShards.sync({ isForced: changed.length > 0 })
    this.#announce(changed)
    return changed.some(({ status }) => status === 'arriving')
  }

  /** Whether an open topic of the bundle has other shards by now. */
  #isResharded(bundle: BundleId): boolean {
    const { journal, openShards } = this.#deps
    return openShards.of(bundle).some(({ record }) => (journal.state.topics.get(record.id) ?? record).shards !== record.shards)
  }

  #arriving(): LedBundle[] {
    return [...this.#bundles.values()].filter(({ status }) => status === 'arriving')
  }

  /** Rejects only when this process is fenced or stops. */
  async #takeOverAll(): Promise<void> {
    const { env, checkpoint, observer, signal } = this.#deps
    const onRetry = (err: unknown): void =>
      observer.warn('topics could not be taken over from another broker yet; their clients wait', { err })
    const insist = (task: () => Promise<unknown>) =>
      retry(env, task, { signal, when: () => true, onRetry, delayMs: 100, delayMaxMs: 10_000 })
    // Offsets that were skipped are in no segment, so only a checkpoint tells a successor of them.
    const beforeServing = async (hasSkipped: boolean): Promise<void> => void (hasSkipped && (await insist(checkpoint)))
    this.#isTakingOver = true
    do await insist(() => this.#takeOver(beforeServing))
    while (this.#arriving().length > 0 && !signal.aborted)
    this.#isTakingOver = false
  }

  /** Recovers all bundles that are arriving, and serves them. `resumed` resolves as `resumeTables` does. */
  async #takeOver(beforeServing: (hasSkipped: boolean) => Promise<void>): Promise<{ readonly resumed: Promise<void> }> {
    const { env, journal, incarnation, openShards, checkpoints, services, settlement, observer, isReadOnly, signal } = this.#deps
    const startedMs = env.clock.monotonic()
    this.#follow()
    const { version } = journal.state
    const arriving = this.#arriving()
    const received = await this.#receive(arriving)
    const all = [...received.values()].flat()
    const { batches, hasSkipped, unchecked } = await this.#restore(all).catch((error: unknown) => {
      for (const { id } of arriving) openShards.release(id)
      throw error
    })
    const readAhead = await this.#deps.inherited.adopt(isReadOnly ? [] : all.flatMap(({ logs }) => logs))
    // A standby has held the requests of all its new clients, and its code is cold. It answers these before it reads anything else.
    const wasStandby = this.#isStarted && !this.servesAny
    if (!wasStandby) readAhead()
    // Both statements run in one turn of the event loop: a lane checkpoint as of this journal version must include these shards.
    for (const shard of all) shard.phase = 'recovered'
    checkpoints.recovered(version)
    await beforeServing(hasSkipped)
    signal.throwIfAborted()
    const serving = arriving.filter(({ status }) => status === 'arriving')
    for (const led of serving) led.status = 'serving'
    for (const shard of all) shard.phase = 'serving'
    openShards.sync({ isForced: true })
    // The hops stay until the files and the end of each shard are checked, so that a later leader checks them otherwise.
    const unsettled = new Map(serving.map(led => [led.id, led]))
    const withFiles = new Set<LedShard>()
    const settle = (bundle: BundleId): void => {
      const led = unsettled.get(bundle)
      if (led === undefined || !received.get(led)!.every(shard => withFiles.has(shard) && shard.endCheck === null)) return
      unsettled.delete(bundle)
      const hasHops = journal.state.leaders.get(bundle)?.hops.length !== 0
      if (led.status === 'serving' && hasHops) settlement.add(bundle, led.epoch, received.get(led)!)
    }
    const checked = (shards: readonly LedShard[]): void => {
      for (const shard of shards) withFiles.add(shard)
      for (const bundle of unsettled.keys()) settle(bundle)
    }
    const confirmed = ({ bundle }: LedShard): void => settle(bundle)
    const behind = (shards: readonly LedShard[]): void => services.scope.spawn(() => this.#recoverAgain(shards))
    for (const [shard, completeBeforeMs] of unchecked) demandEndCheck(shard, completeBeforeMs, services, { confirmed, behind })
    const resume = async (): Promise<void> => {
      const isUrgent = (): boolean => signal.aborted || !services.backlog.hasRoom
      const calm = wasStandby ? whenCalm(env, CALM_WAIT_MS, isUrgent).then(readAhead) : Promise.resolve()
      await resumeTables(all, services, calm, { checked, behind })
      services.scope.spawn(() => openShards.createMissingTables(all))
      services.scope.spawn(() => calm.then(() => runEndChecks([...unchecked.keys()])))
    }
    const resumed = isReadOnly ? Promise.resolve() : services.scope.run(resume)
    this.#announce(serving)
    const millis = Math.round(env.clock.monotonic() - startedMs)
    observer.info(isReadOnly ? 'read without taking over' : 'recovered', { incarnation, topics: all.length, batches, millis })
    return { resumed }
  }

  /** Moves shards to this process itself. Their second recovery reads the tables first, and so skips the offsets that these have. */
  async #recoverAgain(shards: readonly LedShard[]): Promise<void> {
    for (const { id } of shards) this.#doubted.add(id)
    await this.move(
      shards.map(({ bundle }) => bundle),
      this.#deps.incarnation,
    )
  }

  /** Opens the shards of the bundles in time slices, because this process may be serving other topics. */
  async #receive(arriving: readonly LedBundle[]): Promise<ReadonlyMap<LedBundle, readonly LedShard[]>> {
    const { env, openShards } = this.#deps
    const timeSlice = new TimeSlice(env.clock)
    const received = new Map<LedBundle, readonly LedShard[]>()
    for (const led of arriving) {
      if (timeSlice.isOver) await timeSlice.next()
      received.set(led, openShards.receive(led.id, led.epoch))
    }
    return received
  }

  async #restore(shards: readonly LedShard[]): Promise<Restoration & { readonly batches: number }> {
    const { env, observer, signal } = this.#deps
    const ids = shards.map(({ id }) => id)
    const found = await retry(env, () => recover(this.#deps, ids), {
      signal,
      onRetry: err => observer.warn('the object store does not answer during the recovery, which goes on when it does', { err }),
    })
    const states = found.map(state =>
      this.#doubted.values().some(id => state.shardIds.has(id)) ? { ...state, isComplete: false, completeBeforeMs: -Infinity } : state,
    )
    const restoration = await restoreLogs({ ...this.#deps, warn: observer.warn.bind(observer) }, shards, states, this.#doubted)
    if (restoration.hasSkipped && !this.#deps.isReadOnly) observer.batchesLost?.()
    for (const id of ids) this.#doubted.delete(id)
    return { ...restoration, batches: states.reduce((sum, { batches }) => sum + batches.length, 0) }
  }

  #announce(changed: readonly LedBundle[]): void {
    for (const { id, status } of changed) {
      if (status === 'serving') this.#served.add(id)
      else this.#served.delete(id)
      for (const listener of this.#listeners) listener(id, status)
    }
  }
}
