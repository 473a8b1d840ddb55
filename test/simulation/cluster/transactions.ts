/** A transactional producer together with its coordinator: it writes to several partitions of a topic, decides, and sends the markers. */
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import type { AppendOutcome, MarkerAppend } from '../../../storage/partition/types.ts'
import type { PartitionLedger, TopicLedger } from '../ledger.ts'
import { makeRecord } from '../records.ts'
import type { World } from '../world.ts'

const REQUEST_TIMEOUT_MS = 300
const LATE_MARKER_MS = 200

/** Or one batch outside of transactions, which is also whole in the table. */
export interface Transaction {
  readonly name: string
  readonly committed: boolean
  /** Where its records were acknowledged. */
  readonly records: { readonly partition: number; readonly offset: number }[]
}

export interface TransactionalPlan {
  readonly transactionsMax: number
  /** Between two requests, at most, milliseconds. */
  readonly pauseMs: number
}

export class TransactionalProducer {
  readonly done: Promise<void>
  readonly #world: World
  readonly #plan: TransactionalPlan
  readonly #producerId: number
  readonly #sequences = new Map<PartitionLedger, number>()
  #decidedMs = 0

  /** Adds each transaction to `begun`. */
  constructor(world: World, topic: TopicLedger, plan: TransactionalPlan, begun: Transaction[]) {
    this.#world = world
    this.#plan = plan
    this.#producerId = world.nextProducerId()
    this.done = this.#run(topic, begun)
  }

  async #run(topic: TopicLedger, begun: Transaction[]): Promise<void> {
    const { env } = this.#world
    for (let i = 0; i < this.#plan.transactionsMax && !this.#world.draining && !topic.deleteRequested; i++) {
      if (env.oneIn(6)) {
        begun.push({ name: `${this.#producerId}.${i}.plain`, committed: true, records: [] })
        await this.#write(topic.partitions[env.below(topic.partitions.length)]!, begun.at(-1)!, false)
      }
      const transaction: Transaction = { name: `${this.#producerId}.${i}`, committed: !env.oneIn(4), records: [] }
      begun.push(transaction)
      const parts = topic.partitions.filter(() => !env.oneIn(5))
      do await Promise.all(parts.map(ledger => this.#write(ledger, transaction, true)))
      while (env.oneIn(4))
      await this.#end(parts, transaction)
      this.#world.count('transactions')
    }
  }

  /** The markers arrive in any order, some of them late. A successor of the coordinator sends all of them again. */
  async #end(parts: readonly PartitionLedger[], { committed }: Transaction): Promise<void> {
    const world = this.#world
    const { env } = world
    this.#decidedMs = Math.max(this.#decidedMs + 1, env.clock.now())
    const marker = { producerId: this.#producerId, producerEpoch: 0, coordinatorEpoch: 0, committed, decidedMs: this.#decidedMs }
    const deliver = async (ledger: PartitionLedger): Promise<void> => {
      if (env.oneIn(6)) await world.pause(env.below(LATE_MARKER_MS))
      await this.#untilDurable(ledger, log => log.appendMarker(marker), parts.at(-1)!.partition)
    }
    do await Promise.all(parts.map(deliver))
    while (env.oneIn(8))
  }

  async #write(ledger: PartitionLedger, transaction: Transaction, transactional: boolean): Promise<void> {
    const { env } = this.#world
    const name = `transactional${this.#producerId}`
    const baseSequence = this.#sequences.get(ledger) ?? 0
    const records = Array.from({ length: 1 + env.below(2) }, (_, i) => makeRecord(env, name, baseSequence + i))
    this.#sequences.set(ledger, baseSequence + records.length)
    for (const [i, record] of records.entries()) ledger.noteSent(name, baseSequence + i, record, true)
    const batch = { baseOffset: 0, producerId: this.#producerId, producerEpoch: 0, baseSequence, transactional, records }
    const baseOffset = await this.#untilDurable(ledger, log => log.append(encodeBatch(batch), { origin: 'client' }))
    if (baseOffset === null) return
    ledger.noteAcked(baseOffset, records, 'its leader')
    for (const i of records.keys()) transaction.records.push({ partition: ledger.partition, offset: baseOffset + i })
  }

  /**
   * Repeats a request until it is acknowledged, and returns its offset; null if the topic is deleted. A request that has timed out is not
   * handled any more. The broker must know of partition `known`, as it reads the journal as far as the coordinator has.
   */
  async #untilDurable(
    ledger: PartitionLedger,
    append: (log: StoredPartitionLog) => AppendOutcome | MarkerAppend,
    known = 0,
  ): Promise<number | null> {
    const world = this.#world
    while (!ledger.topic.deleteRequested) {
      await world.pause(3 + world.env.below(this.#plan.pauseMs))
      const broker = world.contact(ledger)
      if (broker === null) continue
      const { promise, resolve } = Promise.withResolvers<number | null>()
      const endMs = world.env.nowMs + REQUEST_TIMEOUT_MS
      const timer = world.env.setTimer(REQUEST_TIMEOUT_MS, () => resolve(null))
      broker.process.step(() => {
        const log = broker.partition(ledger.topic.record.id, ledger.partition)
        if (log === null || !broker.serving || world.env.nowMs >= endMs) return resolve(null)
        if (known >= (broker.journal!.state.topics.get(ledger.topic.record.id)?.partitions ?? 0)) return resolve(null)
        const outcome = append(log)
        if (outcome.kind === 'appended' || outcome.kind === 'duplicate')
          return log.whenDurable(outcome.lastOffset, result => resolve(result === 'durable' ? outcome.baseOffset : null))
        // A broker that has been replaced does not know the latest sequences.
        if (outcome.kind !== 'notLeader' && broker === world.leader(ledger) && !ledger.topic.deleteRequested)
          world.fail(`${ledger.name}: ${broker.name} refused a part of a transaction: ${JSON.stringify(outcome)}`)
        resolve(null)
      })
      const offset = await promise
      timer.cancel()
      if (offset !== null) return offset
    }
    return null
  }
}
