/**
 * Compares our transaction coordinator with a model of Kafka's rules over random requests: the effect of each request in each state of a
 * transactional id, for clients of both versions (KIP-98, KIP-360, KIP-890).
 *
 * Source: the behaviour of TransactionCoordinator and TransactionMetadata in Apache Kafka 4.3. One difference is on purpose: if a new
 * producer or a timeout aborts an open transaction, it takes the last epoch if necessary, and the next InitProducerId gets another producer
 * id; Kafka changes the id at once.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { errorName } from '../../protocol/errors.ts'
import { transactionRecord } from '../../src/transactions/records.ts'
import { World } from './support.ts'
import { fc } from '../support/fast-check.ts'

const { array, boolean, assert: check, constant, constantFrom, oneof, property, record } = fc

const EPOCH_MAX = 32_767
const TIMEOUT_MS = 60_000
const FIRST_ID = 7

interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
}

/** One transactional id. Everything is durable at once, so that no request finds another one in progress. */
class KafkaId {
  id = FIRST_ID
  previousId = -1
  epoch: number
  lastEpoch = -1
  state: 'Empty' | 'Ongoing' | 'CompleteCommit' | 'CompleteAbort' = 'Empty'
  readonly #freshId: () => number

  constructor(epoch: number, freshId: () => number) {
    this.epoch = epoch
    this.#freshId = freshId
  }

  init(expected: Producer | null): string {
    if (expected !== null) {
      const isFormer = expected.producerId === this.previousId && expected.producerEpoch >= EPOCH_MAX - 1
      if (expected.producerId !== this.id && !isFormer) return 'PRODUCER_FENCED'
    }
    if (this.state === 'Ongoing') {
      this.fence()
      return 'CONCURRENT_TRANSACTIONS'
    }
    const isCurrent = expected === null || expected.producerEpoch === this.epoch
    const isRetry = !isCurrent && expected.producerEpoch === this.lastEpoch
    if (!isCurrent && !isRetry) return 'PRODUCER_FENCED'
    this.previousId = this.id
    this.state = 'Empty'
    if (isRetry && this.epoch < EPOCH_MAX) return this.#answer()
    this.lastEpoch = expected === null ? -1 : expected.producerEpoch
    if (this.epoch >= EPOCH_MAX - 1) {
      this.id = this.#freshId()
      this.epoch = 0
    } else this.epoch++
    return this.#answer()
  }

  add({ producerId, producerEpoch }: Producer): string {
    if (producerId !== this.id) return 'INVALID_PRODUCER_ID_MAPPING'
    if (producerEpoch !== this.epoch) return 'PRODUCER_FENCED'
    if (this.state !== 'Ongoing') this.previousId = this.id
    this.state = 'Ongoing'
    return 'NONE'
  }

  /** Up to EndTxn v4: the epoch stays, and an end that is there already is the answer to the same request. */
  end({ producerId, producerEpoch }: Producer, committed: boolean): string {
    const end = committed ? 'CompleteCommit' : 'CompleteAbort'
    if (producerId !== this.id) return 'INVALID_PRODUCER_ID_MAPPING'
    if (producerEpoch !== this.epoch) return 'PRODUCER_FENCED'
    if (this.state !== 'Ongoing' && this.state !== end) return 'INVALID_TXN_STATE'
    this.previousId = this.id
    this.state = end
    return this.#answer()
  }

  /** From EndTxn v5 on: every end has a new epoch, so that the old one is a retry. An abort needs no transaction. */
  endWithBump({ producerId, producerEpoch }: Producer, committed: boolean): string {
    const end = committed ? 'CompleteCommit' : 'CompleteAbort'
    const afterOverflow = producerId === this.previousId && producerEpoch === EPOCH_MAX - 1 && this.epoch === 0
    if (producerId !== this.id && !afterOverflow) return 'INVALID_PRODUCER_ID_MAPPING'
    const isRetry = producerEpoch === this.epoch - 1 || afterOverflow
    const isOver = this.state === 'CompleteCommit' || this.state === 'CompleteAbort'
    if (producerEpoch !== this.epoch && !(isOver && isRetry)) return 'PRODUCER_FENCED'
    // Unlike Kafka: see `endWithBump`.
    if (isRetry && committed && this.state === 'CompleteAbort') return 'PRODUCER_FENCED'
    if (isOver && isRetry) return this.state === end ? this.#answer() : 'INVALID_TXN_STATE'
    if (committed && this.state !== 'Ongoing') return 'INVALID_TXN_STATE'
    this.#bump(end)
    if (this.lastEpoch >= EPOCH_MAX - 1) {
      this.id = this.#freshId()
      this.epoch = 0
    }
    return this.#answer()
  }

  /** The transaction is aborted without its producer. */
  fence(): void {
    if (this.state === 'Ongoing') this.#bump('CompleteAbort')
  }

  #bump(end: 'CompleteCommit' | 'CompleteAbort'): void {
    this.previousId = this.id
    this.lastEpoch = this.epoch
    this.epoch = Math.min(this.epoch + 1, EPOCH_MAX)
    this.state = end
  }

  #answer(): string {
    return `NONE ${this.id} ${this.epoch}`
  }
}

/** Producers know what they were told last, or what they were told before that. */
const asks = constantFrom('newest', 'newest', 'newest', 'older')
const action = oneof(
  { weight: 3, arbitrary: record({ kind: constant('init' as const), asks: constantFrom('nobody', 'newest', 'older') }) },
  { weight: 6, arbitrary: record({ kind: constant('add' as const), asks }) },
  { weight: 8, arbitrary: record({ kind: constant('end' as const), asks, committed: boolean(), bumps: constantFrom(true, true, false) }) },
  { weight: 1, arbitrary: constant({ kind: 'time' as const }) },
)

test('a transactional id does what the rules of Apache Kafka say, whatever is asked in whatever order', async () => {
  const seen = new Set<string>()
  await check(
    property(array(action, { minLength: 10, maxLength: 40, size: 'max' }), boolean(), async (actions, isNearlyUsedUp) => {
      const world = new World()
      const epoch = isNearlyUsedUp ? EPOCH_MAX - 4 : 0
      let freshId = world.nextId
      const kafka = new KafkaId(epoch, () => freshId++)
      world.states[0]!.append(encodeBatch({ baseOffset: 0, records: [{ timestamp: 0, ...transactionRecord(known(epoch)) }] }))
      const told: Producer[] = [{ producerId: FIRST_ID, producerEpoch: epoch }]
      world.transactions.start()
      await world.env.advance(0)
      for (const what of actions) {
        const producer = 'asks' in what && what.asks === 'older' ? (told.at(-2) ?? told.at(-1)!) : told.at(-1)!
        let ours = ''
        let theirs = ''
        if (what.kind === 'time') {
          kafka.fence()
          await world.env.advance(TIMEOUT_MS + 20_000)
        } else if (what.kind === 'add') {
          theirs = kafka.add(producer)
          ours = errorName(await world.transactions.addPartitions('tx', producer, new Map([['orders', new Set([0])]]), 2))
        } else {
          const expected = what.kind === 'init' && what.asks === 'nobody' ? null : producer
          if (what.kind === 'init') theirs = kafka.init(expected)
          else theirs = what.bumps ? kafka.endWithBump(producer, what.committed) : kafka.end(producer, what.committed)
          const reply =
            what.kind === 'init'
              ? await world.transactions.init({ transactionalId: 'tx', timeoutMs: TIMEOUT_MS, expected })
              : await world.transactions.end({
                  transactionalId: 'tx',
                  ...producer,
                  committed: what.committed,
                  clientVersion: what.bumps ? 2 : 0,
                })
          ours = errorName(reply.errorCode)
          if (ours === 'NONE') {
            ours = `NONE ${reply.producerId} ${reply.producerEpoch}`
            told.push({ producerId: reply.producerId, producerEpoch: reply.producerEpoch })
          }
        }
        assert.equal(ours, theirs, JSON.stringify(what))
        seen.add(`${what.kind} ${ours.split(' ')[0]}`)
        const found = await world.transactions.describe('tx')
        assert.ok(found.kind === 'found')
        const { state, producerId, producerEpoch } = found.transaction
        assert.deepEqual([state, producerId, producerEpoch], [kafka.state, kafka.id, kafka.epoch], `after ${JSON.stringify(what)}`)
      }
      world.transactions.stop()
    }),
    { numRuns: Number(process.env['RUNS'] ?? 500) },
  )
  for (const answer of [
    'init CONCURRENT_TRANSACTIONS',
    'init PRODUCER_FENCED',
    'end INVALID_TXN_STATE',
    'end INVALID_PRODUCER_ID_MAPPING',
    'end NONE',
  ])
    assert.ok(seen.has(answer), `${answer} was never seen: the walks are too tame`)
})

function known(producerEpoch: number): Parameters<typeof transactionRecord>[0] {
  return {
    transactionalId: 'tx',
    producerId: FIRST_ID,
    previousProducerId: -1,
    nextProducerId: -1,
    producerEpoch,
    lastProducerEpoch: -1,
    timeoutMs: TIMEOUT_MS,
    state: 'Empty',
    partitions: new Map(),
    startMs: -1,
    updatedMs: 0,
    clientVersion: 0,
  }
}
