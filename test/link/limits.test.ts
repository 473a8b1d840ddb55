/** At its limit, what a broker remembers of producers loses the oldest entries, and not those of the present burst. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { Forwarder } from '../../src/link/copy/forwarder.ts'
import { OtherWriters } from '../../src/link/copy/other-writers.ts'
import { RefusedBatches } from '../../storage/partition/refused-batches.ts'

const LIMIT = 100_000
const clock = { monotonic: () => 0 }
const batchOf = (producerId: number, baseSequence = 0): Uint8Array =>
  encodeBatch({ baseOffset: 0, producerId, producerEpoch: 0, baseSequence, records: [{ timestamp: 1, key: null, value: null }] })

test('refused batches', () => {
  const refused = new RefusedBatches(clock)
  for (let id = 0; id < LIMIT - 1; id++) refused.refused(batchOf(id))
  // A repeated refusal counts as new.
  for (const id of [0, LIMIT, LIMIT + 1]) refused.refused(batchOf(id))
  for (const id of [0, 1, LIMIT - 2, LIMIT, LIMIT + 1])
    assert.deepEqual([refused.has(id, 0), refused.precedes(id, 1)], [id !== 1, id !== 1])
})

test('batches that a producer owes to the source of a mirror', () => {
  const log = { takesCopies: true, producers: { expectedSequence: () => 0 } }
  const partition = { log, route: null, supervisor: {}, writers: { open: 0 } }
  const context = {
    env: { clock },
    engine: { partition: () => log, refusedBatches: { refused() {} } },
    journal: { state: { topics: new Map([['t', { mirror: { state: 'copying' } }]]) } },
    link: () => assert.fail('it was sent'),
  }
  const forwarder = new Forwarder(context, { partitionOf: () => partition })
  const [first, second] = [batchOf(1), batchOf(1, 1)]
  const forward = (number: number, batch: Uint8Array) => forwarder.forward({ topicId: 't', partition: number, batch })
  for (let number = 0; number <= LIMIT; number++) assert.notEqual(forward(number, first).errorCode, KafkaError.NONE)
  partition.route = { leaderId: 0 }
  for (const number of [LIMIT - 1, LIMIT]) assert.match(forward(number, second).errorMessage, /an earlier batch/)
  assert.throws(() => forward(0, second), /it was sent/)
})

test('acknowledgements of forwarded batches', () => {
  const writers = new OtherWriters(0)
  for (let offset = 0; offset <= LIMIT; offset++) writers.acknowledged(offset, 0)
  for (const offset of [LIMIT - 1, LIMIT]) writers.copied(offset, 5, 5)
  assert.equal(writers.seen(9).lastWriteAt, null)
  writers.copied(0, 5, 5)
  assert.equal(writers.seen(9).lastWriteAt, 5)
})
