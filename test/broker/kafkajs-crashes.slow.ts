/** kafkajs through kill -9 and a takeover. No acknowledged record is lost, and each partition has every record once and in order. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { freePort } from '../../scripts/minio.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import { assertInOrder, client, consume, fast } from './kafkajs.ts'

test('kill -9 in the middle: nothing acknowledged is lost, nothing is there twice, the group goes on', async () => {
  const store = await freshStore()
  const port = await freePort()
  let broker = await startTestBroker({ store, port, args: fast })
  const kafka = client(broker)
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const acknowledged: string[] = []
  let producing = true
  const work = (async () => {
    for (let i = 0; producing; i++) {
      const values = Array.from({ length: 5 }, (_, n) => `${i}-${n}`)
      await producer.send({ topic: 'crash', acks: -1, messages: values.map(value => ({ partition: i % 2, value })) })
      acknowledged.push(...values)
    }
  })()
  for (let round = 0; round < 3; round++) {
    const reached = acknowledged.length + 100
    await eventually('progress', () => acknowledged.length >= reached)
    await broker.kill()
    broker = await startTestBroker({ store, port, args: fast })
  }
  const reached = acknowledged.length + 100
  await eventually('progress after the last crash', () => acknowledged.length >= reached)
  producing = false
  await work
  await producer.disconnect()

  const seen = await consume(kafka, 'crash', acknowledged.length)
  assertInOrder(seen)
  const values = seen.map(({ message }) => message.value!.toString())
  assert.equal(new Set(values).size, values.length, 'a record is there twice')
  const missing = acknowledged.filter(value => !new Set(values).has(value))
  assert.deepEqual(missing, [])

  // The same from the table alone: a new process with nothing in memory.
  await broker.stop()
  broker = await startTestBroker({ store, port, args: fast })
  const cold = await consume(kafka, 'crash', acknowledged.length)
  assert.deepEqual(cold.map(({ message }) => message.value!.toString()).toSorted(), values.toSorted())
  assert.equal(await broker.stop(), 0)
  await removeStore(store)
})

test('a second broker on the same store takes over; the first one refuses, says so, and ends', async () => {
  const store = await freshStore()
  const first = await startTestBroker({ store, args: fast })
  // A send that finds its broker gone rejects only when the client has used up its own retries to connect.
  const producer = client(first, 3).producer({ retry: { retries: 0 } })
  await producer.connect()
  await producer.send({ topic: 'fence', messages: [{ value: 'before' }] })
  const second = await startTestBroker({ store, args: fast })
  const refused = producer.send({ topic: 'fence', messages: [{ value: 'too late' }] })
  await assert.rejects(refused)
  assert.equal(await first.exited, 3)
  assert.ok(first.log.some(({ msg }) => String(msg).startsWith('fenced')))
  await producer.disconnect().catch(() => undefined)
  const seen = await consume(client(second), 'fence', 1)
  assert.deepEqual(
    seen.map(({ message }) => message.value?.toString()),
    ['before'],
  )
  assert.equal(await second.stop(), 0)
  await removeStore(store)
})
