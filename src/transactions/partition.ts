/**
 * The transactional ids of one partition of `__transaction_state`. The state in memory includes records that are not durable yet. The lane
 * keeps the order of appends over all partitions, so that a crash leaves a prefix of them, and never an effect without its cause.
 *
 * The end of a transaction is written in one turn of the event loop: the record with the decision (Prepare…), a marker in each of its
 * partitions, and the record of its completion (Complete…). A coordinator that loads a Prepare… without its Complete… writes the markers
 * again. A marker without an open transaction has no effect. Markers for other lanes are sent when Prepare… is durable, and Complete… is
 * written when those markers are durable.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { RecordCursor } from '../../protocol/records/record.ts'
import type { Env, Timer } from '../../storage/env.ts'
import type { PartitionLog, TransactionMarker } from '../../storage/partition/types.ts'
import type { Offset } from '../../storage/types.ts'
import { OFFSETS_TOPIC } from '../topics/topic-names.ts'
import { PartitionSnapshots } from '../internal-topics/snapshots.ts'
import type { SnapshotsOptions } from '../internal-topics/snapshots.ts'
import type { StateSize } from '../internal-topics/state-size.ts'
import type { Owner } from '../quotas/shares.ts'
import { durableMarker, isOvertaken, markerOf, writeMarker } from './markers.ts'
import type { MarkerOutcome } from './markers.ts'
import type { MarkerTargets, TransactionEnd, TransactionLogger, TransactionMetrics } from './ports.ts'
import { decodeTransactionRecord, expiryRecord, transactionRecord } from './records.ts'
import { StateLog } from '../internal-topics/state-log.ts'
import { NONE, completed, decideAdd, decideEnd, decideInit, fence, isPrepared, mayExpire, replaceProducer, verify } from './transaction.ts'
import type { Decision, EndRequest, InitRequest, Partitions, Producer, Transaction } from './transaction.ts'

/** How long a client waits for the object store before it is told to ask again; Kafka's request.timeout.ms is 30 s. */
const WRITE_TIMEOUT_MS = 25_000
/** Tombstones in one batch. */
const EXPIRED_PER_BATCH = 1000
/** Share of the unused ids that are forgotten when there is no memory for more ids. */
const FORGOTTEN_SHARE = 0.1
/** The estimated memory, in bytes, for the objects and maps of an id, and for each partition of its transaction. */
const ID_OVERHEAD = 800
const PARTITION_BYTES = 50

export interface TransactionPartitionOptions {
  readonly env: Env
  readonly stalledMs: () => number
  readonly log: TransactionLogger
  readonly partitionLog: PartitionLog
  readonly targets: MarkerTargets
  readonly snapshots: SnapshotsOptions
  readonly size: StateSize
  readonly metrics: TransactionMetrics | null
  readonly coordinatorEpoch: number
  readonly nextProducerId: () => Promise<number | null>
  /** Called when another broker leads the partition or it was deleted. */
  readonly onLost: () => void
}

export interface ProducerReply {
  readonly errorCode: number
  /** -1 after an error. */
  readonly producerId: number
  readonly producerEpoch: number
}

interface Entry {
  transaction: Transaction
  /** Offset of the newest record of the id. */
  lastOffset: Offset
  /** Set while the id is being initialised or its transaction ended, until that is durable. Other requests then have to be sent again. */
  busy: boolean
  /** The last result of `entrySize`. */
  size: number
  /** The principal that has last initialised the id. */
  owner?: Owner
  /**
   * The value of `stalledMs()`, the total time for which this coordinator could not work, when the transaction began. Stalls since then do
   * not count against its timeout.
   */
  stalledBeforeMs: number
}

export class TransactionPartition {
  readonly #options: TransactionPartitionOptions
  readonly #log: StateLog
  readonly #entries = new Map<string, Entry>()
  readonly #snapshots: PartitionSnapshots
  /** Callbacks that each answer a client whose transaction is decided and waits for markers on other brokers. */
  readonly #delivering = new Set<() => void>()
  /** Records since the last snapshot. */
  #records = 0
  #snapshotScheduled = false
  #closed = false

  constructor(options: TransactionPartitionOptions) {
    this.#options = options
    this.#log = new StateLog(options.partitionLog, options.env)
    this.#snapshots = new PartitionSnapshots(options.snapshots)
  }

  /** Reads the partition, and completes the transactions that an earlier coordinator began to end, if the partition is still `wanted`. */
  async load(wanted: () => boolean): Promise<void> {
    const { log } = this.#options
    let damaged = 0
    const visit = (cursor: RecordCursor): void => {
      // One record that cannot be read must not prevent all ids of the partition from being loaded.
      try {
        this.#fold(cursor)
      } catch {
        damaged++
      }
    }
    await this.#log.read(await this.#snapshots.load(visit), cursor => {
      this.#records++
      visit(cursor)
    })
    if (damaged > 0) log.warn({ partition: this.#log.partition, records: damaged }, 'records of __transaction_state could not be read')
    for (const entry of this.#entries.values()) this.#count(entry)
    if (!wanted()) return this.close()
    for (const entry of this.#entries.values()) {
      if (!isPrepared(entry.transaction)) continue
      log.debug({ transactionalId: entry.transaction.transactionalId }, 'the end of a transaction is resumed')
      this.#finish(entry, entry.transaction.state === 'PrepareCommit' ? 'committed' : 'aborted', () => {})
    }
  }

  /** Refuses everything from now on. */
  close(): void {
    this.#closed = true
    for (const entry of this.#entries.values()) this.#count(entry, 0)
    for (const answer of this.#delivering) answer()
  }

  get openCount(): number {
    let count = 0
    for (const { transaction } of this.#entries.values()) if (transaction.state === 'Ongoing') count++
    return count
  }

  transactions(): Transaction[] {
    return Array.from(this.#entries.values(), ({ transaction }) => transaction)
  }

  get(transactionalId: string): Transaction | null {
    return this.#entries.get(transactionalId)?.transaction ?? null
  }

  async init(request: InitRequest): Promise<ProducerReply> {
    return this.#decided(
      freshId => {
        const entry = this.#entries.get(request.transactionalId)
        const decision = decideInit(entry?.transaction ?? null, request, entry?.busy === true, this.#nowMs(), freshId)
        return { entry, decision }
      },
      (entry, { state }) => {
        // The open transaction of the id was aborted. The producer gets a higher epoch with its next request.
        if (state === 'PrepareAbort') return failed(KafkaError.CONCURRENT_TRANSACTIONS)
        return replyOf(entry)
      },
      'fenced',
      request.owner,
    )
  }

  end(request: EndRequest): Promise<ProducerReply> {
    return this.#decided(
      freshId => {
        const entry = this.#entries.get(request.transactionalId)
        const decision = decideEnd(entry?.transaction ?? null, request, entry?.busy === true, this.#nowMs(), freshId)
        if (entry === undefined || decision.kind !== 'become' || !this.#isOvertaken(decision.next)) return { entry, decision }
        return { entry, decision: replaceProducer(entry.transaction, this.#nowMs(), freshId) }
      },
      // The transaction may have been aborted instead, because its producer id was used with a later epoch.
      (entry, { state }) => (request.committed && state === 'PrepareAbort' ? failed(KafkaError.PRODUCER_FENCED) : replyOf(entry)),
      request.committed ? 'committed' : 'aborted',
    )
  }

  /** Adds partitions to a transaction, and begins it if necessary. Resolves with an error code when that is durable. */
  add(transactionalId: string, producer: Producer, partitions: Partitions, clientVersion: number): Promise<number> {
    const errorCode = this.admit(transactionalId, producer, partitions, clientVersion)
    return errorCode === KafkaError.NONE ? this.whenDurable(transactionalId) : Promise.resolve(errorCode)
  }

  /** Resolves with an error code when the present state of an id is durable. */
  whenDurable(transactionalId: string): Promise<number> {
    if (this.#closed) return Promise.resolve(KafkaError.NOT_COORDINATOR)
    const entry = this.#entries.get(transactionalId)
    if (entry === undefined) return Promise.resolve(KafkaError.NONE)
    return new Promise(resolve => this.#answer(entry.lastOffset, resolve))
  }

  /** `add` without waiting for durability, for callers that append to the lane next and wait for that. */
  admit(transactionalId: string, producer: Producer, partitions: Partitions, clientVersion: number): number {
    if (this.#closed) return KafkaError.NOT_COORDINATOR
    const entry = this.#entries.get(transactionalId)
    const decision = decideAdd(entry?.transaction ?? null, producer, partitions, clientVersion, entry?.busy === true, this.#nowMs())
    switch (decision.kind) {
      case 'refuse':
        return decision.errorCode
      case 'done':
        return KafkaError.NONE
      case 'become':
        return entry === undefined ? KafkaError.UNKNOWN_SERVER_ERROR : this.#write(entry, decision.next)
      case 'needsProducerId':
        return KafkaError.UNKNOWN_SERVER_ERROR
    }
  }

  /** Checks whether a partition is part of the transaction, and returns an error code. */
  verify(transactionalId: string, producer: Producer, topic: string, partition: number): number {
    return verify(this.get(transactionalId), producer, topic, partition)
  }

  /** Aborts transactions that have been open for longer than their producers asked for, not counting stalls of this broker. */
  abortTimedOut(): void {
    const stalledMs = this.#options.stalledMs()
    const nowMs = this.#nowMs()
    for (const entry of this.#entries.values()) {
      const { transactionalId, state, startMs, timeoutMs, producerId, producerEpoch } = entry.transaction
      if (this.#closed || entry.busy || state !== 'Ongoing' || startMs + timeoutMs + stalledMs - entry.stalledBeforeMs >= nowMs) continue
      const decision = fence(entry.transaction, nowMs)
      if (decision.kind !== 'become' || this.#write(entry, decision.next) !== KafkaError.NONE) continue
      this.#options.log.info(
        { transactionalId, producerId, producerEpoch, timeoutMs },
        'a transaction was open for too long and is aborted',
      )
      this.#finish(entry, 'timed-out', () => {})
    }
  }

  /** Forgets ids that have not been used for `expirationMs`. */
  removeExpired(expirationMs: number): void {
    const untilMs = this.#nowMs() - expirationMs
    const expired = this.#idle().filter(({ transaction }) => transaction.updatedMs <= untilMs)
    if (expired.length > 0) this.#options.log.debug({ transactionalIds: expired.length }, 'transactional ids have expired')
    this.#forget(expired)
  }

  /** Ids without an open transaction or a request in progress. */
  #idle(): Entry[] {
    return Array.from(this.#entries.values()).filter(({ transaction, busy }) => !busy && mayExpire(transaction))
  }

  #forget(entries: readonly Entry[]): void {
    for (let i = 0; i < entries.length && !this.#closed; i += EXPIRED_PER_BATCH) {
      const batch = entries.slice(i, i + EXPIRED_PER_BATCH)
      if (this.#append(batch.map(({ transaction }) => expiryRecord(transaction.transactionalId))) === null) return
      for (const entry of batch) {
        this.#entries.delete(entry.transaction.transactionalId)
        this.#count(entry, 0)
      }
    }
  }

  /**
   * Forgets a part of the unused ids when there is no memory for more: first those that never had a transaction, then the oldest.
   * Principals that are within their share of the memory keep their ids.
   */
  #makeRoom(): void {
    const idle = this.#idle().filter(({ owner }) => !this.#options.size.admits(1, owner))
    idle.sort((a, b) => {
      const used = Number(a.transaction.state !== 'Empty') - Number(b.transaction.state !== 'Empty')
      return used === 0 ? a.transaction.updatedMs - b.transaction.updatedMs : used
    })
    const forgotten = idle.slice(0, Math.ceil(idle.length * FORGOTTEN_SHARE))
    this.#options.log.warn(
      { transactionalIds: forgotten.length },
      'transactional ids take all of transaction.state.bytes: some are forgotten',
    )
    this.#forget(forgotten)
  }

  /** Keeps the size of the state up to date. */
  #count(entry: Entry, size = entrySize(entry.transaction)): void {
    this.#options.size.count(entry, size)
  }

  /**
   * Makes a decision (with a new producer id if it needs one), writes it, and resolves when it is durable. `how` says in which way a
   * transaction ends if that is the decision.
   */
  async #decided(
    decide: (freshId: number | null) => { readonly entry: Entry | undefined; readonly decision: Decision },
    reply: (entry: Entry, next: Transaction) => ProducerReply,
    how: TransactionEnd,
    owner?: Owner,
  ): Promise<ProducerReply> {
    let freshId: number | null = null
    for (;;) {
      if (this.#closed) return failed(KafkaError.NOT_COORDINATOR)
      const { entry, decision } = decide(freshId)
      switch (decision.kind) {
        case 'refuse':
          return failed(decision.errorCode)
        case 'done':
          return entry === undefined ? failed(KafkaError.UNKNOWN_SERVER_ERROR) : replyOf(entry)
        case 'become':
          return new Promise(resolve => this.#become(entry, decision.next, reply, how, resolve, owner))
        case 'needsProducerId':
          freshId = await this.#freshId()
          if (freshId === null) return failed(KafkaError.COORDINATOR_NOT_AVAILABLE)
      }
    }
  }

  /** Resolves with null if there is no id in time. */
  #freshId(): Promise<number | null> {
    const { env, nextProducerId } = this.#options
    return new Promise((resolve, reject) => {
      const timer = env.clock.schedule(WRITE_TIMEOUT_MS, () => resolve(null))
      nextProducerId()
        .then(resolve, reject)
        .finally(() => timer.cancel())
    })
  }

  #become(
    known: Entry | undefined,
    next: Transaction,
    reply: (entry: Entry, next: Transaction) => ProducerReply,
    how: TransactionEnd,
    resolve: (reply: ProducerReply) => void,
    owner: Owner,
  ): void {
    const { size } = this.#options
    if (known === undefined && !size.admits(1, owner)) this.#makeRoom()
    const entry = known ?? { transaction: next, lastOffset: -1, busy: false, size: 0, stalledBeforeMs: 0 }
    const errorCode = this.#write(entry, next)
    if (errorCode !== KafkaError.NONE) return resolve(failed(errorCode))
    if (known === undefined) this.#entries.set(next.transactionalId, entry)
    size.count(entry, entry.size, owner)
    const answer = (code: number): void => resolve(code === KafkaError.NONE ? reply(entry, next) : failed(code))
    if (isPrepared(next)) this.#finish(entry, how, answer)
    else this.#settle(entry, answer)
  }

  /** Whether a partition of a transaction that is about to end would refuse its marker. */
  #isOvertaken(next: Transaction): boolean {
    const { targets, coordinatorEpoch } = this.#options
    return isPrepared(next) && isOvertaken(targets, next, markerOf(next, coordinatorEpoch, Infinity))
  }

  /** Writes the markers and the end of a transaction whose Prepare… is in the log. Calls `done` when all of it is durable. */
  #finish(entry: Entry, how: TransactionEnd, done: (errorCode: number) => void): void {
    const { targets, coordinatorEpoch, log, metrics } = this.#options
    const { transactionalId, partitions, startMs } = entry.transaction
    const marker = markerOf(entry.transaction, coordinatorEpoch, this.#log.endOffset)
    const remote = new Map<string, Set<number>>()
    let lastInLane: MarkerOutcome | null = null
    entry.busy = true
    // A producer that ends a transaction without partitions only asks for its next epoch.
    if (partitions.size > 0) metrics?.ended(how === 'committed' && !marker.committed ? 'fenced' : how)
    for (const [topic, ids] of partitions) {
      if (targets.wasRenamed?.(topic, startMs) === true) {
        remote.set(topic, new Set(ids))
        continue
      }
      for (const partition of ids) {
        const outcome = writeMarker(targets, topic, partition, marker)
        switch (outcome.kind) {
          case 'appended':
            lastInLane = outcome
            break
          case 'handedOver':
          case 'elsewhere':
            // A partition of `__consumer_offsets` that is still being loaded may move to another broker before the load ends, so its marker
            // is delivered like a remote one.
            if (outcome.kind === 'handedOver' && outcome.appended) lastInLane = outcome
            else remote.set(topic, (remote.get(topic) ?? new Set<number>()).add(partition))
            break
          case 'refused':
            // Commits were checked before they were decided, so this is an abort, and nothing of the transaction is open here.
            log.warn({ transactionalId, topic, partition, reason: outcome.reason }, 'a partition knows a later epoch of a producer')
            break
          case 'gone':
            break
          case 'lost':
            this.#lose()
            return done(KafkaError.NOT_COORDINATOR)
        }
      }
    }
    if (remote.size === 0) this.#complete(entry, done)
    else void this.#finishRemotely(entry, remote, marker, lastInLane && durableMarker(lastInLane), done)
  }

  /**
   * The rest of `#finish` if markers go to other lanes. `local` resolves when the markers in this lane are durable. The client does not
   * wait until Complete… is durable: no batch of its next transaction can become durable before a later record of this log. Only the first
   * call of `done` counts. Never rejects.
   */
  async #finishRemotely(
    entry: Entry,
    remote: Partitions,
    marker: Required<TransactionMarker>,
    local: Promise<unknown> | null,
    done: (errorCode: number) => void,
  ): Promise<void> {
    const { env, targets, log } = this.#options
    // A durable decision is final. So the client is told of success even if the markers take too long or are left to the next coordinator.
    let outcome: number = KafkaError.COORDINATOR_NOT_AVAILABLE
    const answer = (): void => {
      timer.cancel()
      this.#delivering.delete(answer)
      done(outcome)
    }
    const timer = env.clock.schedule(WRITE_TIMEOUT_MS, answer)
    try {
      if (!(await new Promise<boolean>(resolve => this.#log.whenDurable(marker.decision - 1, resolve)))) return this.#lose()
      // Two cases must wait for the markers. A new producer id takes effect only with Complete…. Committed offsets take effect only with
      // their marker, and kafkajs would read the old ones until then.
      if (entry.transaction.nextProducerId === NONE && !remote.has(OFFSETS_TOPIC)) outcome = KafkaError.NONE
      this.#delivering.add(answer)
      if (!(await targets.deliver(remote, marker, () => !this.#closed, entry.transaction))) return this.#lose()
      await local
      entry.busy = false
      outcome = this.#write(entry, completed(entry.transaction, this.#nowMs()))
    } catch (error) {
      log.error({ err: error, transactionalId: entry.transaction.transactionalId }, 'a bug: the end of a transaction failed')
      this.#lose()
    } finally {
      answer()
    }
  }

  #complete(entry: Entry, done: (errorCode: number) => void): void {
    const errorCode = this.#write(entry, completed(entry.transaction, this.#nowMs()))
    if (errorCode === KafkaError.NONE) return this.#settle(entry, done)
    entry.busy = false
    done(errorCode)
  }

  /** The id is busy until its newest record is durable. */
  #settle(entry: Entry, done: (errorCode: number) => void): void {
    entry.busy = true
    this.#log.whenDurable(entry.lastOffset, durable => {
      entry.busy = false
      if (!durable) this.#lose()
    })
    this.#answer(entry.lastOffset, done)
  }

  /** Calls `done` with an error code when the record at `offset` is durable, or after `WRITE_TIMEOUT_MS`, so that the client asks again. */
  #answer(offset: Offset, done: (errorCode: number) => void): void {
    let timer: Timer | null = null
    let open = true
    const once = (errorCode: number): void => {
      if (!open) return
      open = false
      timer?.cancel()
      done(errorCode)
    }
    this.#log.whenDurable(offset, durable => once(durable ? KafkaError.NONE : KafkaError.NOT_COORDINATOR))
    if (open) timer = this.#options.env.clock.schedule(WRITE_TIMEOUT_MS, () => once(KafkaError.COORDINATOR_NOT_AVAILABLE))
  }

  /** Returns an error code. If that is NONE, the record is in the lane and in memory. */
  #write(entry: Entry, next: Transaction): number {
    if (this.#closed) return KafkaError.NOT_COORDINATOR
    const lastOffset = this.#append([transactionRecord(next)])
    if (lastOffset === null) return this.#closed ? KafkaError.NOT_COORDINATOR : KafkaError.UNKNOWN_SERVER_ERROR
    if (entry.transaction.state !== 'Ongoing') entry.stalledBeforeMs = this.#options.stalledMs()
    entry.transaction = next
    entry.lastOffset = lastOffset
    this.#count(entry)
    return KafkaError.NONE
  }

  #append(records: Parameters<StateLog['append']>[0]): Offset | null {
    const outcome = this.#log.append(records)
    switch (outcome.kind) {
      case 'appended':
        this.#records += records.length
        this.#considerSnapshot()
        return outcome.lastOffset
      case 'lost':
        this.#lose()
        return null
      case 'refused':
        this.#options.log.warn({ partition: this.#log.partition, reason: outcome.reason }, 'a record of __transaction_state was refused')
        return null
    }
  }

  #considerSnapshot(): void {
    if (this.#snapshotScheduled || !this.#snapshots.isDue(this.#records, () => this.#entries.size)) return
    this.#snapshotScheduled = true
    // Wait for the end of this turn of the event loop, when the state in memory has caught up with the log.
    this.#options.env.clock.schedule(0, () => {
      this.#snapshotScheduled = false
      if (this.#closed) return
      this.#records = 0
      const { endOffset } = this.#log
      const records = Array.from(
        this.#entries.values(),
        ({ transaction }) =>
          () =>
            transactionRecord(transaction),
      )
      const durable = new Promise<boolean>(resolve => this.#log.whenDurable(endOffset - 1, resolve))
      this.#snapshots.take(endOffset, records, async () => (await durable) && !this.#closed)
    })
  }

  #lose(): void {
    if (this.#closed) return
    this.close()
    this.#options.onLost()
  }

  #fold(cursor: RecordCursor): void {
    const key = cursor.key()
    if (key === null) return
    const record = decodeTransactionRecord(key, cursor.value())
    if (record === null) return
    const { transactionalId, transaction } = record
    if (transaction === null) this.#entries.delete(transactionalId)
    else
      this.#entries.set(transactionalId, {
        transaction,
        lastOffset: cursor.offset,
        busy: false,
        size: 0,
        stalledBeforeMs: this.#options.stalledMs(),
      })
  }

  #nowMs(): number {
    return this.#options.env.clock.now()
  }
}

function entrySize({ transactionalId, partitions }: Transaction): number {
  let bytes = ID_OVERHEAD + transactionalId.length
  for (const [topic, ids] of partitions) bytes += topic.length + ids.size * PARTITION_BYTES
  return bytes
}

function replyOf({ transaction: { producerId, producerEpoch } }: Entry): ProducerReply {
  return { errorCode: KafkaError.NONE, producerId, producerEpoch }
}

export function failed(errorCode: number): ProducerReply {
  return { errorCode, producerId: -1, producerEpoch: -1 }
}
