/**
 * The transaction coordinator of this broker: finds the partition of a transactional id, loading it on first use, checks what does not depend
 * on the state of the id, and answers in the terms of the protocol. It knows no API versions; the handlers in `src/api/` translate.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { atOnce } from '../../storage/tasks/at-once.ts'
import type { Timer } from '../../storage/env.ts'
import type { TransactionMarker } from '../../storage/partition/types.ts'
import { LoadedPartitions, unavailable } from '../internal-topics/partitions.ts'
import type { Lookup, Tenure } from '../internal-topics/partitions.ts'
import { StateSize } from '../internal-topics/state-size.ts'
import { durableMarker, isTransient, writeMarker } from './markers.ts'
import type { TransactionCoordinatorOptions } from './ports.ts'
import { TransactionPartition, failed } from './partition.ts'
import type { ProducerReply } from './partition.ts'
import { EPOCH_BUMP_VERSION } from './transaction.ts'
import type { EndRequest, InitRequest, Partitions, Producer, Transaction } from './transaction.ts'

/** Partitions that are loaded at once when the broker starts, and how long to wait before one is tried again. */
const LOADED_AT_ONCE = 4
const LOAD_RETRY_MS = 1_000

/** A write that a producer is about to make. */
export interface AdmittedWrite extends Producer {
  readonly transactionalId: string
  readonly topic: string
  readonly partition: number
  /** Whether to add the partition to the transaction if it is not part of it (KIP-890). */
  readonly adds: boolean
}

export type TransactionLookup =
  | { readonly kind: 'found'; readonly transaction: Transaction }
  | { readonly kind: 'unavailable'; readonly errorCode: number }

export class TransactionCoordinator {
  readonly #options: TransactionCoordinatorOptions
  readonly #loadedPartitions: LoadedPartitions<TransactionPartition>
  readonly #size: StateSize
  readonly #loading = new Set<number>()
  #timers: Timer[] = []

  constructor(options: TransactionCoordinatorOptions) {
    this.#options = options
    this.#size = new StateSize(options.config['transaction.state.bytes'], () => {})
    this.#loadedPartitions = new LoadedPartitions(
      options.env.clock,
      options.statePartitions,
      this.#openPartition.bind(this),
      statePartition => statePartition.close(),
    )
  }

  /** The number of partitions of `__transaction_state` that could not be loaded. */
  get failedPartitions(): number {
    return this.#loadedPartitions.failedCount
  }

  /**
   * Loads all partitions in the background. Open transactions hold back readers of committed records until they time out, and transactions
   * that an earlier broker began to end have to be completed. Also starts the periodic search for transactions that take too long and for
   * unused ids.
   */
  start(): void {
    const { config } = this.#options
    this.follow()
    this.#every(config['transaction.abort.timed.out.transaction.cleanup.interval.ms'], statePartition => statePartition.abortTimedOut())
    const expirationMs = config['transactional.id.expiration.ms']
    this.#every(config['transaction.remove.expired.transaction.cleanup.interval.ms'], statePartition =>
      statePartition.removeExpired(expirationMs),
    )
  }

  /** Refuses new requests. Those that have begun are answered. */
  stop(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#loadedPartitions.stop()
  }

  /** Unloads the partitions that this broker no longer serves, and loads those that it has newly got. */
  follow(): void {
    this.#loadedPartitions.follow()
    void this.#loadAll()
  }

  /** Transactions that have begun and not ended, of the partitions that are loaded. */
  get openCount(): number {
    let count = 0
    for (const statePartition of this.#loadedPartitions) count += statePartition.openCount
    return count
  }

  /** The open transactions that began before a time, of the partitions that are loaded. */
  *openBefore(timeMs: number): Generator<Transaction> {
    for (const statePartition of this.#loadedPartitions) {
      if (statePartition.openCount === 0) continue
      for (const transaction of statePartition.transactions())
        if (transaction.state === 'Ongoing' && transaction.startMs < timeMs) yield transaction
    }
  }

  /** Returns a producer id and epoch, and fences earlier producers of the transactional id. */
  async init(request: InitRequest): Promise<ProducerReply> {
    if (request.transactionalId === '') return failed(KafkaError.INVALID_REQUEST)
    const { timeoutMs } = request
    if (timeoutMs <= 0 || timeoutMs > this.#options.config['transaction.max.timeout.ms'])
      return failed(KafkaError.INVALID_TRANSACTION_TIMEOUT)
    const found = await this.#statePartitionOf(request.transactionalId)
    return found.kind === 'ready' ? found.statePartition.init(request) : failed(found.errorCode)
  }

  /**
   * Adds partitions to the transaction. Resolves with an error code when that is durable. `clientVersion` is a level of
   * `transaction.version`.
   */
  async addPartitions(transactionalId: string, producer: Producer, partitions: Partitions, clientVersion: number): Promise<number> {
    const found = await this.#existing(transactionalId)
    return found.kind === 'ready' ? found.statePartition.add(transactionalId, producer, partitions, clientVersion) : found.errorCode
  }

  /** Checks whether partitions are part of the transaction, and returns an error code for each when that is durable. */
  async verify(transactionalId: string, producer: Producer, topic: string, partitions: readonly number[]): Promise<readonly number[]> {
    const found = await this.#existing(transactionalId)
    if (found.kind === 'unavailable') return partitions.map(() => found.errorCode)
    const errorCodes = partitions.map(partition => found.statePartition.verify(transactionalId, producer, topic, partition))
    const errorCode = await found.statePartition.whenDurable(transactionalId)
    return errorCode === KafkaError.NONE ? errorCodes : partitions.map(() => errorCode)
  }

  /** Ends the transaction. Resolves when all of it is durable, including the markers. */
  async end(request: EndRequest): Promise<ProducerReply> {
    const found = await this.#existing(request.transactionalId)
    return found.kind === 'ready' ? found.statePartition.end(request) : failed(found.errorCode)
  }

  /**
   * Checks whether a producer may write to a partition within its transaction, and returns an error code without waiting. With `adds`, the
   * partition is added to the transaction if necessary, and a transaction is begun if there is none. The record of that is in the lane
   * before this returns, and so before the records that the caller appends.
   */
  admit({ transactionalId, producerId, producerEpoch, topic, partition, adds }: AdmittedWrite): number {
    const found = this.#loaded(transactionalId)
    if (found.kind === 'unavailable') return found.errorCode
    const { statePartition } = found
    const producer = { producerId, producerEpoch }
    if (!adds) return statePartition.verify(transactionalId, producer, topic, partition)
    return statePartition.admit(transactionalId, producer, new Map([[topic, new Set([partition])]]), EPOCH_BUMP_VERSION)
  }

  /** Whether `admit` can decide for this id: this broker coordinates, and has loaded its partition. */
  canAdmit(transactionalId: string): boolean {
    const found = this.#loaded(transactionalId)
    return found.kind === 'ready' || !isTransient(found.errorCode)
  }

  /** The start time of the open transaction of an id. Null if it has none, or if `canAdmit` is false. */
  openSinceMs(transactionalId: string): number | null {
    const found = this.#loaded(transactionalId)
    const transaction = found.kind === 'ready' ? found.statePartition.get(transactionalId) : null
    return transaction?.state === 'Ongoing' ? transaction.startMs : null
  }

  /**
   * Whether the id has an open transaction other than the one that began at `startMs`. A late copy of a request must not change that other
   * transaction.
   */
  hasOtherOpen(transactionalId: string, startMs: number): boolean {
    return (this.openSinceMs(transactionalId) ?? startMs) !== startMs
  }

  /** Like `admit` with `adds`, for many partitions with one record. Callers that only batch their records may ignore the result. */
  admitAll(transactionalId: string, producer: Producer, partitions: Partitions): number {
    const found = this.#loaded(transactionalId)
    return found.kind === 'ready' ? found.statePartition.admit(transactionalId, producer, partitions, EPOCH_BUMP_VERSION) : found.errorCode
  }

  /**
   * Writes a marker for an administrator, whatever the state of the transaction. Resolves with an error code when it is durable. If the
   * marker's coordinator epoch were above that of the producer's coordinator, the partition would refuse the markers of all future
   * transactions. So the epoch is capped at `oldestEpoch`, the lowest of all present coordinators, or at the epoch that the partition
   * already knows if that is higher.
   */
  async writeMarker(topic: string, partition: number, marker: TransactionMarker, oldestEpoch: number): Promise<number> {
    const knownEpoch = this.#options.targets.partitionLog(topic, partition)?.coordinatorEpochOf?.(marker.producerId) ?? -1
    const coordinatorEpoch = Math.min(marker.coordinatorEpoch, Math.max(oldestEpoch, knownEpoch))
    return durableMarker(writeMarker(this.#options.targets, topic, partition, { ...marker, coordinatorEpoch }))
  }

  /** Returns the state of an id. */
  async describe(transactionalId: string): Promise<TransactionLookup> {
    const missing = { kind: 'unavailable', errorCode: KafkaError.TRANSACTIONAL_ID_NOT_FOUND } as const
    const found = await this.#existing(transactionalId)
    if (found.kind === 'unavailable') return found.errorCode === KafkaError.INVALID_PRODUCER_ID_MAPPING ? missing : found
    const transaction = found.statePartition.get(transactionalId)
    return transaction === null ? missing : { kind: 'found', transaction }
  }

  async list(): Promise<{ readonly errorCode: number; readonly transactions: readonly Transaction[] }> {
    const transactions: Transaction[] = []
    const partitions = this.#loadedPartitions.served()
    for (const found of await Promise.all(partitions.map(partition => this.#loadedPartitions.at(partition)))) {
      if (found.kind === 'unavailable') return { errorCode: found.errorCode, transactions: [] }
      for (const transaction of found.statePartition.transactions()) transactions.push(transaction)
    }
    return { errorCode: KafkaError.NONE, transactions }
  }

  /**
   * Returns the state partition of an id that may exist. INVALID_PRODUCER_ID_MAPPING if `__transaction_state` does not exist yet: looking
   * for an id does not create that topic.
   */
  #existing(transactionalId: string): Promise<Lookup<TransactionPartition>> {
    const refusal = this.#refusal(transactionalId)
    return refusal === null ? this.#statePartitionOf(transactionalId) : Promise.resolve(refusal)
  }

  /** `#existing` without waiting. */
  #loaded(transactionalId: string): Lookup<TransactionPartition> {
    return this.#refusal(transactionalId) ?? this.#loadedPartitions.now(this.#loadedPartitions.partitionOf(transactionalId))
  }

  /** Returns an error if no partition can have this id, otherwise null. */
  #refusal(transactionalId: string): Lookup<never> | null {
    if (transactionalId === '') return unavailable(KafkaError.INVALID_REQUEST)
    return this.#loadedPartitions.mayHave(transactionalId) ? null : unavailable(KafkaError.INVALID_PRODUCER_ID_MAPPING)
  }

  #statePartitionOf(transactionalId: string): Promise<Lookup<TransactionPartition>> {
    return this.#loadedPartitions.at(this.#loadedPartitions.partitionOf(transactionalId))
  }

  async #openPartition(partition: number, tenure: Tenure): Promise<Lookup<TransactionPartition>> {
    const { env, log, statePartitions, targets, metrics, nextProducerId, snapshots, snapshotLimits } = this.#options
    try {
      const partitionLog = await statePartitions.open(partition)
      const statePartition = new TransactionPartition({
        env,
        stalledMs: this.#options.stalledMs ?? (() => 0),
        log,
        partitionLog,
        targets,
        snapshots: { env, log, partitionLog, store: snapshots ?? null, ...(snapshotLimits && { limits: snapshotLimits }) },
        size: this.#size,
        metrics: metrics ?? null,
        coordinatorEpoch: tenure.epoch,
        nextProducerId,
        onLost: () => {
          if (tenure.drop()) log.warn({ partition }, 'a partition of __transaction_state is no longer ours')
        },
      })
      await statePartition.load(tenure.isCurrent)
      return { kind: 'ready', statePartition }
    } catch (error) {
      if (tenure.isCurrent()) log.warn({ partition, err: error }, 'a partition of __transaction_state could not be loaded')
      return unavailable(KafkaError.COORDINATOR_NOT_AVAILABLE)
    }
  }

  /** Loads the partitions that this broker serves, a few at a time, and tries again until each is loaded. */
  async #loadAll(): Promise<void> {
    const partitions = this.#loadedPartitions.served().filter(partition => !this.#loading.has(partition))
    for (const partition of partitions) this.#loading.add(partition)
    await atOnce(LOADED_AT_ONCE, partitions, async partition => {
      while ((await this.#loadedPartitions.whenLoaded(partition)).kind !== 'ready' && this.#loadedPartitions.serves(partition))
        await this.#options.env.clock.sleep(LOAD_RETRY_MS)
      this.#loading.delete(partition)
    })
  }

  #every(intervalMs: number, visit: (statePartition: TransactionPartition) => void): void {
    const { clock } = this.#options.env
    const index = this.#timers.length
    const tick = (): void => {
      if (this.#loadedPartitions.isStopped) return
      // Scheduled first, so that an exception does not end the series.
      this.#timers[index] = clock.schedule(intervalMs, tick)
      for (const statePartition of this.#loadedPartitions) visit(statePartition)
    }
    this.#timers[index] = clock.schedule(intervalMs, tick)
  }
}
