/**
 * The storage engine of one broker process: the partition logs of the topics that it leads, the lane that they share, the flusher that turns
 * them into tables, and the background tasks around them. A start takes the next incarnation, recovers the topics that the journal gives it,
 * and writes a checkpoint of its own before it serves.
 */
import type { DeltaTable } from '../delta/table.ts'
import type { Env } from '../env.ts'
import type { CurrentMaintainer } from '../erasure/current-table.ts'
import { SMALL_FLUSH_BYTES } from '../flush/data-files.ts'
import { unflushedBytes } from '../flush/table-position.ts'
import { TrialTyping } from '../flush/trial-typing.ts'
import { internalBundle } from '../journal/cluster-changes.ts'
import { liveIncarnations, skipsOf } from '../journal/cluster-state.ts'
import { storedTopic, storedTopicOfShard } from '../journal/soft-deleted-topics.ts'
import { obstacleTo } from '../journal/obstacles.ts'
import { firstShardId, shardIdOf } from '../journal/shards.ts'
import { LaneWriter } from '../lane/lane-writer.ts'
import type { BatchRef } from '../lane/read-batches.ts'
import type { LaneId } from '../lane/types.ts'
import { Retention } from '../maintenance/retention.ts'
import type { MaintenanceBacklog } from '../maintenance/scheduler.ts'
import type { KeepingOptions } from '../delta/window-rule.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { keepingOf } from '../maintenance/keeping.ts'
import { StoreError, isFull, isTooLarge } from '../objects/object-store.ts'
import { QueuedStore } from '../objects/queued-store.ts'
import { Uplink } from '../objects/uplink.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { HotCache } from '../partition/hot-cache.ts'
import type { PartitionHost, StoredPartitionLog } from '../partition/log.ts'
import type { PendingBatch } from '../partition/pending-batch.ts'
import type { RecordJobs } from '../partition/record-jobs.ts'
import { RefusedBatches } from '../partition/refused-batches.ts'
import type { TableReads } from '../partition/table-reads.ts'
import { DeadLanes } from '../recovery/dead-lanes.ts'
import { ErasedLanes } from '../recovery/erased-lanes.ts'
import { InheritedBatches } from '../recovery/inherited-batches.ts'
import { LaneCheckpoints } from '../recovery/lane-checkpoints.ts'
import { LaneRetention } from '../recovery/lane-retention.ts'
import { MoveOffers } from '../recovery/move-offers.ts'
import { Settlement } from '../recovery/settlement.ts'
import { Transfers } from '../recovery/transfers.ts'
import type { ValueValidation } from '../schemas/validation/value-validation.ts'
import { Duties } from '../tasks/duties.ts'
import type { DutyHandle } from '../tasks/duties.ts'
import { Scope } from '../tasks/scope.ts'
import { Serial } from '../tasks/serial.ts'
import { withTimeout } from '../tasks/timeout.ts'
import { CommitCopies } from '../shard/commit-copies.ts'
import type { TopicCommit } from '../shard/control-rows.ts'
import { deleteRecords } from '../shard/delete-records.ts'
import type { DeleteRecordsOutcome } from '../shard/delete-records.ts'
import type { FlushBacklog } from '../shard/flush-backlog.ts'
import type { LedShard } from '../shard/led-shard.ts'
import { OpenShards } from '../shard/open-shards.ts'
import { OtherWriters } from '../shard/other-writers.ts'
import { ShardNetwork } from '../shard/shard-network.ts'
import { isVacant } from '../shard/table-creation.ts'
import { supersededTablesDuty } from '../shard/superseded-tables.ts'
import { tablePlacesDuty } from '../shard/table-places.ts'
import type { ShardServices } from '../shard/shard-services.ts'
import type { Incarnation, LogVersion, Offset, ShardId, TopicId, Uuid } from '../types.ts'
import { AppendGate } from './append-gate.ts'
import type { EngineDependencies } from './engine-dependencies.ts'
import { LedBundles } from './led-bundles.ts'
import { every, journalTrimDuty, startFallbackTrimming, startTableChecks } from './loops.ts'
import { LockedSegments } from './locked-segments.ts'
import { announceServing, announceStop, nodeIdOf, reasonToEnd, register } from './membership.ts'
import { createServices } from './services.ts'

const STUCK =
  'the table of the topic cannot take records, or a transaction is open for long, and too many batches wait for that: see the log of the broker'

/** After a checkpoint that took t ms, the next one waits for this many times t, so that checkpoints take at most 5 % of the time. */
const CHECKPOINT_RESTS = 20
const CHECKPOINT_REST_MAX_MS = 30_000
/** A checkpoint, and so a stop, waits at most this long for the deletion of dead lanes, in which the store may have locked a key. */
const RETIREMENT_WAIT_MS = 2000
/** During a stop, each small flush adds one slot for concurrent flushes, up to this number. */
const SMALL_FLUSHES_AT_STOP = 256

export class StorageEngine implements PartitionHost {
  readonly env: Env
  readonly cache: HotCache
  readonly cold: TableReads
  readonly lane: LaneId
  /** Producers wait here while the lane is full. */
  readonly appends: AppendGate
  readonly refusedBatches: RefusedBatches
  readonly #deps: EngineDependencies
  readonly #shards: OpenShards
  readonly #backlog: FlushBacklog
  readonly #services: ShardServices
  readonly #writer: LaneWriter
  /** Null if flushed segments are not kept for consumers. */
  readonly retainedLane: LaneRetention | null
  readonly #checkpoints: LaneCheckpoints
  readonly #copies: CommitCopies
  readonly tables: OtherWriters
  /** True if this process writes nothing, because the store takes no writes. The lanes belong to other processes then. */
  readonly isReadOnly: boolean
  #fenced = false
  /**
   * Set if this incarnation has ended because the store refused a segment of this size as too large. As `LaneOptions.refusedBytes`, it
   * limits the segments of a lane to half that size.
   */
  refusedSegmentBytes: number | null = null
  #isClosing = false
  /** Closed when this process is fenced or stops. */
  readonly #scope: Scope
  /** What this process leads. */
  readonly bundles: LedBundles
  /** The work of the first coordinator. A read-only engine never runs it. */
  readonly duties: Duties
  readonly offers: MoveOffers
  readonly shardNetwork: ShardNetwork
  /** Set by the component that maintains current-state tables. */
  currentMaintainerOf: (shard: LedShard) => CurrentMaintainer | null = () => null
  readonly #deadLanes: DeadLanes
  readonly #inherited: InheritedBatches
  readonly #retirement: DutyHandle
  readonly #transfers: Transfers
  readonly #settlement: Settlement
  readonly #erasedLanes: ErasedLanes
  readonly #retention: Retention
  /** Serializes the tasks on lane checkpoints. */
  readonly #upkeep = new Serial()

  private constructor(given: EngineDependencies, lane: LaneId, isReadOnly: boolean) {
    const uplink = new Uplink(given.env.clock)
    const store = new QueuedStore(given.store, given.env.clock, uplink)
    const maintenanceStore = new QueuedStore(given.maintenanceStore ?? given.store, given.env.clock, uplink, 'maintenance')
    const deps = (this.#deps = { ...given, store, maintenanceStore })
    this.isReadOnly = isReadOnly
    this.env = deps.env
    this.lane = lane
    const { incarnation } = lane
    const { observer } = deps
    const scope = (this.#scope = new Scope(deps.env.clock))
    const shared = { ...deps, incarnation, isReadOnly, signal: scope.signal, warn: observer.warn.bind(observer) }
    const { laneRetention } = deps.options
    this.retainedLane =
      laneRetention === undefined || isReadOnly
        ? null
        : new LaneRetention(deps.store, deps.env.clock, this.lane, laneRetention, () =>
            this.#services.maintenance.budget.giveWayToConsumer(deps.env.clock.monotonic()),
          )
    this.#writer = new LaneWriter({
      store: deps.store,
      env: deps.env,
      lane: this.lane,
      firstSeq: 0,
      options: deps.options.lane,
      uplink,
      observer: {
        segmentWritten: (...args) => observer.lane.segmentWritten(...args),
        segmentRetried: cause => {
          observer.lane.segmentRetried(cause)
          if (isFull(cause)) this.#makeRoom()
          else lockedSegments.watch()
        },
      },
      log: (level, message, fields) => (level === 'info' ? observer.info(message, fields) : observer.warn(message, fields)),
      onFenced: () => this.#onFenced('another broker process took over the lane'),
      locksKeys: deps.locksKeys,
      onLate: () => lockedSegments.watch(),
      onTooLarge: (bytes, error) => {
        if (!this.#fenced) this.refusedSegmentBytes = bytes
        this.#onFenced(error.message)
      },
    })
    const onCopyDurable = (commit: TopicCommit): void => {
      const shard = this.#shards.get(commit.shardId)
      // A copy of a table commit is now durable in the lane. If the shard is closed, its next leader may not know of the copy, so no commit
      // may rely on it.
      if (shard?.isClosed === false) shard.table.recent.markCopiesDurable([commit])
      this.#copies.drop(commit)
    }
    this.#copies = new CommitCopies(this.#writer, onCopyDurable)
    this.#checkpoints = new LaneCheckpoints({
      store: deps.store,
      env: deps.env,
      writer: this.#writer,
      retention: this.retainedLane,
      shards: () => this.#shards.values().filter(({ phase }) => phase !== 'recovering'),
      onCopyDurable,
      producerExpirationMs: deps.options.producerExpirationMs,
      flushedKeptMs: deps.options.flushedKeptMs,
      signal: this.#scope.signal,
    })
    const lockedSegments = new LockedSegments({
      ...shared,
      store: given.store,
      scope,
      writer: this.#writer,
      checkpoints: this.#checkpoints,
      // Peers may need a skip too, and cannot append it before they have this entry, which a hung host makes slow to read.
      onSkipped: () => {
        for (const peer of liveIncarnations(deps.journal.state)) this.offers.offerEntries(peer.incarnation)
      },
    })
    this.duties = new Duties(shared)
    this.#deadLanes = new DeadLanes(shared)
    this.#retirement = this.duties.add(this.#deadLanes.duty, scope)
    const shardById = (shardId: ShardId): LedShard | null => this.#shards.get(shardId)
    this.shardNetwork = new ShardNetwork({ ...shared, clock: deps.env.clock, shardById })
    const services = (this.#services = createServices(deps, {
      incarnation,
      scope,
      host: this,
      copies: this.#copies,
      currentMaintainerOf: shardId => {
        const shard = shardById(shardId)
        if (shard === null) throw new StoreError('unavailable', 'the topic has another leader')
        return this.currentMaintainerOf(shard)
      },
      releaseChunks: table => this.cold.release(table),
      shardsOf: caller => this.shardNetwork.of(caller),
      lanes: async () => [
        ...(await this.#deadLanes.inherited()),
        { lane, endSeq: this.#writer.committedSeq, skips: skipsOf(deps.journal.state, lane) },
      ],
    }))
    this.#retention = new Retention({
      maintenance: services.maintenance,
      observer,
      deleteRecords: (...args) => this.deleteRecords(...args, true),
    })
    this.#shards = new OpenShards(services, {
      epochOf: bundle => this.bundles.epochOf(bundle),
      bundles: () => this.bundles.ids(),
      configOf: deps.configOf,
      dropped: ({ logs, table }) => {
        for (const log of logs) this.#checkpoints.changed(log)
        this.cold.release(table)
      },
    })
    this.cache = new HotCache(deps.options.cacheBytes)
    this.#inherited = new InheritedBatches({ ...deps, scope, cache: this.cache, cacheBytes: deps.options.cacheBytes })
    this.refusedBatches = new RefusedBatches(deps.env.clock)
    this.#backlog = services.backlog
    this.appends = new AppendGate(deps.env.clock, this)
    this.cold = deps.coldReads(shardId => this.#tableOf(shardId))
    this.tables = new OtherWriters(deps.env.clock, services.polls, services.endRefreshes, shardById)
    this.offers = new MoveOffers(deps.journal, incarnation)
    const parts = { ...shared, offers: this.offers, openShards: this.#shards, checkpoints: this.#checkpoints }
    this.#transfers = new Transfers({ ...parts, writer: this.#writer })
    this.#settlement = new Settlement({ ...parts, clock: deps.env.clock })
    this.#erasedLanes = new ErasedLanes({
      ...shared,
      scope,
      writer: this.#writer,
      checkpoints: {
        leaveBehind: () => this.#upkeep.run(() => this.#checkpoints.leaveBehind()),
        isClearBelow: seq => this.#checkpoints.isClearBelow(seq),
      },
      transfers: this.#transfers,
      copies: this.#copies,
      shards: () => [...this.#shards.values()],
      collect: () => this.checkpoint(),
    })
    this.bundles = new LedBundles({
      ...parts,
      transfers: this.#transfers,
      settlement: this.#settlement,
      services,
      inherited: this.#inherited,
      fence: dead => this.#deadLanes.fence(dead),
      checkpoint: () => this.#upkeep.run(() => this.#checkpoints.force()),
    })
  }

  /**
   * Joins the cluster. Resolves when the topics that this process has got can be served. If the store does not answer or is full,
   * tries again until the signal aborts. Throws StoreError.
   */
  static async start(deps: EngineDependencies, host: Readonly<Record<string, string>>, signal?: AbortSignal): Promise<StorageEngine> {
    const engine = new StorageEngine(deps, await register(deps, host, signal), false)
    const giveUp = (): void => engine.#scope.cancel()
    signal?.addEventListener('abort', giveUp, { once: true })
    try {
      await engine.bundles.start(async () => {
        await engine.#checkpoints.begin()
        await announceServing(deps.journal, engine.incarnation, engine.#scope.signal)
        engine.#copies.open()
      })
    } catch (error) {
      giveUp()
      throw error
    } finally {
      signal?.removeEventListener('abort', giveUp)
    }
    engine.#startLoops()
    return engine
  }

  /**
   * Serves the records in the store and writes nothing, not even a fence: for a store that takes no writes. If another process takes over,
   * `onFenced` is called. Throws StoreError.
   */
  static async startReadOnly(deps: EngineDependencies): Promise<StorageEngine> {
    const { state } = deps.journal
    const lane = { brokerId: nodeIdOf(deps.options.nodeId, state), incarnation: Math.max(0, ...state.incarnations.keys()) }
    const engine = new StorageEngine(deps, lane, true)
    engine.#writer.abandon()
    await engine.bundles.start(async () => undefined)
    engine.#followJournal()
    return engine
  }

  get incarnation(): Incarnation {
    return this.lane.incarnation
  }
  get isFenced(): boolean {
    return this.#fenced
  }
  get clusterId(): Uuid {
    return this.#deps.journal.state.clusterId ?? ''
  }
  /** Bytes accepted and not yet durable. */
  get pendingBytes(): number {
    return this.#writer.pendingBytes
  }
  /** The present limit of `pendingBytes`. */
  get pendingBytesMax(): number {
    return this.#writer.pendingBytesMax
  }
  /** False while too many bytes are accepted and not durable, or durable and not in the tables (P8). */
  get hasRoom(): boolean {
    return this.#writer.hasRoom && this.#backlog.hasRoom
  }
  /** How long the oldest write to the lane has been under way, milliseconds. */
  get oldestInflightMs(): number {
    return this.#writer.oldestInflightMs
  }
  /** All segments of the lane below this number are durable. */
  get committedSeq(): LogVersion {
    return this.#writer.committedSeq
  }
  get maintenanceBacklog(): MaintenanceBacklog {
    return this.#services.maintenance.budget.backlog(this.env.clock.monotonic())
  }

  /**
   * Tells the lane that a producer sends nothing more until its batches so far are durable, so that their write may use the reserve of the
   * write budget. Returns the milliseconds for which the lane's pacing still delays that write.
   */
  hurry(): number {
    return this.#writer.hurry()
  }

  /** Calls back when `hasRoom` is true or the lane takes no more entries. Producers do not call it, but wait in `appends`. */
  whenRoom(callback: () => void): void {
    if (this.#writer.state !== 'open') return callback()
    if (!this.hasRoom) this.#services.maintenance.budget.giveWay(this.env.clock.monotonic())
    this.#backlog.whenRoom(() => {
      this.#writer.whenRoom(callback)
    })
  }

  /** The shards that this process serves, except those of soft-deleted topics. */
  shards(): IteratorObject<LedShard> {
    return this.#shards.values().filter(shard => shard.isServed && !shard.isSoftDeleted)
  }

  /** Like `shards`, with those of soft-deleted topics, whose tables are still in the store. */
  storedShards(): IteratorObject<LedShard> {
    return this.#shards.values().filter(shard => shard.isServed)
  }

  /** Null if this process does not serve the shard with this id. */
  shard(id: ShardId): LedShard | null {
    const shard = this.#shards.get(id)
    return shard?.isServed === true ? shard : null
  }

  /** The shard that has a partition; null if this process does not serve it. */
  shardOf(topicId: TopicId, partition: number): LedShard | null {
    const record = storedTopic(this.#deps.journal.state, topicId)
    return this.shard(record === undefined ? firstShardId(topicId) : shardIdOf(record, partition))
  }

  /** The log of a partition; null if this process serves no such partition. */
  partition(topicId: TopicId, partition: number): StoredPartitionLog | null {
    return this.shardOf(topicId, partition)?.partition(partition) ?? null
  }

  /** Transfers that this lane keeps for new leaders. */
  get heldTransfers(): number {
    return this.#transfers.size
  }

  /**
   * The present time between two flushes of a shard, in milliseconds. Durable records reach the table at most about this long after the
   * previous flush.
   */
  flushIntervalMs(shard: LedShard): number {
    return shard.flushIntervalMs
  }

  /**
   * Flushes the shards of split topics once, before a stop: their flushes need other brokers, which cannot call during `close`. Never
   * rejects.
   */
  async flushShards(): Promise<void> {
    if (this.#fenced || this.isReadOnly) return
    await Promise.all(this.#flushing().flatMap(shard => (shard.isSplit ? [shard.flushNow()] : [])))
  }

  /** Whether a location for a new topic is free of files. */
  async isVacant(location: string): Promise<boolean> {
    return await isVacant(this.#deps.store, this.env.clock, location)
  }

  /** Resolves when the table of a new topic exists and readers find it, or after `timeoutMs`, in which case the creation goes on. */
  async tableCreated(topicId: TopicId, timeoutMs: number): Promise<void> {
    await withTimeout(this.env.clock, timeoutMs, Promise.resolve(this.#shards.get(firstShardId(topicId))?.creation))
  }

  /**
   * Deletes the records of a partition below an offset, which is at most its high watermark; null stands for the high watermark. When this
   * resolves, consumers no longer see the records. Their rows leave the table soon after; rows that `haveExpired` may wait
   * for the other rows of their file. Throws StoreErrors.
   */
  async deleteRecords(topicId: TopicId, partition: number, below: Offset | null, haveExpired = false): Promise<DeleteRecordsOutcome> {
    const shard = this.shardOf(topicId, partition)
    const log = shard?.partition(partition) ?? null
    if (shard === null || log === null || this.#fenced) return { kind: 'notLeader' }
    return await deleteRecords(shard, log, below, {
      clock: this.env.clock,
      writer: this.#writer,
      confirmLeadership: () => this.confirmLeadership(),
      moved: () => {
        this.#checkpoints.changed(log)
        shard.maintenance.trim(!haveExpired)
      },
    })
  }

  /** Brings the partition logs in line with the journal. The engine calls it after each entry. */
  syncTopics(): void {
    if (this.#scope.isClosed) return
    const reason = reasonToEnd(this.#deps.journal.state, this.lane.brokerId, this.incarnation, this.isReadOnly)
    if (reason === null) this.bundles.sync()
    else this.#onFenced(reason)
  }

  get typing(): TrialTyping {
    return new TrialTyping({ ...this.#services, parquet: this.#deps.workers })
  }

  get layouts(): ShardServices['layouts'] {
    return this.#services.layouts
  }

  get validation(): Pick<ValueValidation, 'check' | 'checkColumns'> {
    return this.#services.validation
  }

  // ---- PartitionHost ----------------------------------------------------------------------------------------------------------

  get recordJobs(): RecordJobs {
    return this.#deps.recordJobs
  }

  get batchBytesMax(): number {
    return this.#writer.batchBytesMax
  }

  submit(batch: PendingBatch): void {
    this.#copies.beforeBatch()
    if (!this.#writer.append(batch)) queueMicrotask(() => batch.failed('fenced'))
  }

  recordRefusal(shardId: ShardId): string | null {
    return this.#deps.recordRefusal?.() ?? (this.#backlog.isStuck(shardId) ? STUCK : null)
  }

  batchDurable(log: StoredPartitionLog, bytes: number, lane: LaneId, seq: LogVersion, weight: number, rows: number): void {
    this.#checkpoints.retain(lane, seq, bytes)
    this.#checkpoints.changed(log)
    this.#backlog.add(log.shardId, bytes, lane.incarnation !== this.incarnation)
    const shard = this.#shards.get(log.shardId)
    if (shard?.isServed === true && !this.#isClosing) {
      shard.bytesIn += bytes
      shard.batchesIn++
      if (shard.phase === 'flushing') shard.flushes.touch(weight, rows)
    }
    this.cache.trim()
  }

  batchReleased(log: StoredPartitionLog, bytes: number, lane: LaneId, seq: LogVersion): void {
    this.#checkpoints.release(lane, seq)
    this.#inherited.release(lane, seq)
    this.#checkpoints.changed(log)
    this.#backlog.remove(log.shardId, bytes, lane.incarnation !== this.incarnation)
  }

  get store(): ObjectStore {
    return this.#deps.store
  }

  get isClosing(): boolean {
    return this.#isClosing
  }

  callbackFailed(error: unknown): void {
    this.#deps.observer.warn('a bug: a callback of a partition failed; the broker goes on', { err: error })
  }

  async readLane(refs: readonly BatchRef[]): Promise<readonly Uint8Array[]> {
    return await this.#inherited.read(refs)
  }

  readFailed(shardId: ShardId, partition: number, fromOffset: Offset, error: unknown): void {
    const topic = this.#shards.get(shardId)?.name ?? shardId
    const advice = 'If this repeats, run bayou doctor --verify.'
    this.#deps.observer.warn('records could not be read; the consumer tries again', { topic, partition, fromOffset, err: error, advice })
  }

  /** The shards whose tables this process writes. */
  #flushing(): LedShard[] {
    return [...this.#shards.values()].filter(({ phase }) => phase === 'flushing')
  }

  async #tableOf(shardId: ShardId): Promise<DeltaTable | null> {
    const shard = this.#shards.get(shardId)
    // The shard has moved to another leader. To a read that began before the move, a missing table would look like a gap in the offsets.
    if (shard === null && storedTopicOfShard(this.#deps.journal.state, shardId) !== undefined)
      throw new StoreError('unavailable', 'the topic has another leader')
    if (shard === null) return null
    await shard.ensureTable()
    await shard.awaitUpdates()
    return shard.table
  }

  // ---- loops ------------------------------------------------------------------------------------------------------------------

  #startLoops(): void {
    const { options } = this.#deps
    const services = this.#services
    const restAfter = (tookMs: number): number => Math.min(CHECKPOINT_RESTS * tookMs, CHECKPOINT_REST_MAX_MS)
    every(services, options.checkpointIntervalMs, () => this.checkpoint(), restAfter)
    this.#followJournal()
    this.#deps.journal.watch(() => this.#erasedLanes.sync())
    this.#erasedLanes.sync()
    this.#startDuties()
    startTableChecks(services, options, () => this.#flushing(), this.#retention)
  }

  /** Applies the retention of a topic now, rather than at the next periodic check, if `isUrgent` says so. */
  checkRetention(id: TopicId, isUrgent: () => Promise<boolean>): void {
    const shards = (): LedShard[] => this.#flushing().filter(({ topicId }) => topicId === id)
    if (shards().length > 0) this.#scope.spawn(async () => void ((await isUrgent()) && (await this.#retention.check(shards()))))
  }

  #startDuties(): void {
    const { journal, options } = this.#deps
    const { duties, bundles } = this
    if (options.journalTrim !== undefined) {
      duties.add(journalTrimDuty(this.#services, options.journalTrim), this.#scope)
      startFallbackTrimming(this.#services, options.journalTrim, () => bundles.epochOf(internalBundle) !== null)
    }
    for (const duty of [supersededTablesDuty, tablePlacesDuty]) {
      const added = duties.add(duty(this.#services), this.#scope)
      journal.watch(() => void added.wake())
    }
    bundles.watch(bundle => bundle === internalBundle && duties.follow(bundles.epochOf(bundle)))
    duties.follow(bundles.epochOf(internalBundle))
  }

  /**
   * Returns false if this process is fenced or only reads. If it returns true, a log that is still open knew everything that was acknowledged
   * before the call. Reads the journal, and with `provesEnd` lists it. Throws StoreErrors.
   */
  async confirmLeadership({ provesEnd } = { provesEnd: true }): Promise<boolean> {
    if (this.isReadOnly) return false
    const { journal } = this.#deps
    if (!this.#fenced) await (provesEnd ? journal.pollToProvenEnd() : journal.poll())
    return !this.#fenced
  }

  withholds(shardId: ShardId): boolean {
    const { state } = this.#deps.journal
    const topic = state.erasures.size > 0 ? storedTopicOfShard(state, shardId) : undefined
    return topic !== undefined && obstacleTo('read', topic, state)?.kind === 'waits'
  }

  /** To be called when another broker says that it has fenced this process. */
  reportFenced(): void {
    this.#onFenced('another broker reports that it saw no heartbeat of this one')
  }

  /** Ends this incarnation as a fence does, but without a call of `onFenced`: the store can no longer be trusted. */
  halt(): void {
    if (this.#fenced) return
    this.#fenced = true
    this.#end()
  }

  #followJournal(): void {
    const { journal, options } = this.#deps
    journal.watch(() => this.syncTopics())
    this.syncTopics()
    if (options.journalPollMs !== undefined) every(this.#services, options.journalPollMs, () => journal.poll())
  }

  #onFenced(reason: string): void {
    if (this.#fenced) return
    this.#fenced = true
    this.#end()
    this.#deps.onFenced(reason)
  }

  /** Stops acknowledging records and starting work. */
  #end(): void {
    this.#scope.cancel()
    this.#writer.abandon()
    this.#backlog.release()
    for (const { logs } of this.#shards.values()) for (const log of logs) log.close()
    this.bundles.close()
  }

  /** For how long the table of a topic keeps removed files and old commits, whichever broker leads it. */
  keepingOf(topic: TopicRecord): KeepingOptions {
    return keepingOf(this.#deps.options.maintenance, this.#deps.configOf(topic))
  }

  #makeRoom(): void {
    this.#checkpoints
      .makeRoom()
      .catch((err: unknown) => this.#deps.observer.warn('the store is full, and segments could not be deleted', { err }))
  }

  /** Writes the recovery state if anything changed, then deletes lane segments that nothing needs any more (P5). */
  async checkpoint(): Promise<void> {
    if (this.isReadOnly) return
    await this.#upkeep.run(async () => {
      try {
        await this.#settlement.run()
        await this.#transfers.collect()
        await this.#checkpoints.run()
      } catch (error) {
        // A checkpoint lists each unflushed batch, so flushing makes it smaller.
        if (isTooLarge(error)) this.#services.flush.queue.hurry()
        throw error
      }
    })
    await withTimeout(this.env.clock, RETIREMENT_WAIT_MS, this.#retirement.wake())
  }

  /**
   * Stops in order: makes everything durable that was accepted, flushes tables as far as time allows, writes a last checkpoint,
   * and leaves the topics that were not moved before to the other brokers.
   * @param timeoutMs limit for all of it
   */
  async close(timeoutMs: number): Promise<void> {
    this.#isClosing = true
    const bound = new AbortController()
    const timer = this.env.clock.schedule(timeoutMs, () => bound.abort())
    const over = aborted(bound.signal)
    try {
      if (!this.#fenced && !this.isReadOnly) {
        await Promise.race([this.#writer.flush(), over])
        const late = [...this.#shards.values()].flatMap(shard => shard.lateResumption ?? [])
        if (late.length > 0) await withTimeout(this.env.clock, timeoutMs / 2, Promise.all(late), bound.signal)
        const unflushed = bound.signal.aborted ? [] : this.#flushing().filter(shard => unflushedBytes(shard) > 0)
        const small = unflushed.filter(shard => unflushedBytes(shard) <= SMALL_FLUSH_BYTES).length
        for (let more = Math.min(small, SMALL_FLUSHES_AT_STOP); more > 0; more--) this.#services.flush.slots.leave()
        const drained = Promise.all(unflushed.map(shard => shard.flushes.drain()))
        // The rest of the time is for the checkpoint and the journal, without which the next start is one after a crash.
        await Promise.race([withTimeout(this.env.clock, (timeoutMs * 3) / 4, drained, bound.signal), over])
        if (!bound.signal.aborted) await Promise.race([this.checkpoint().catch(() => undefined), over])
        await Promise.race([this.#writer.close(), over])
        this.#scope.cancel()
        // If this journal entry fails, other brokers take over after the session timeout.
        await announceStop(this.#deps.journal, this.incarnation, bound.signal).catch(() => undefined)
      }
    } finally {
      this.#end()
      await Promise.race([this.#scope.close(), over])
      timer.cancel()
    }
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise(resolve => signal.addEventListener('abort', () => resolve(), { once: true }))
}
