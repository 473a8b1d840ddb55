/**
 * Fifty members of a share group crash at random, and the broker is killed twice. Every record is delivered, and none after its acceptance
 * was confirmed. RECORDS=1000000 makes the run longer.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Acknowledge } from '../../src/share/deliveries.ts'
import { batchOf, createTopic, produceOk, quick, readFrom } from '../api/support.ts'
import { eventually, removeStore, startTestBroker } from '../support/broker.ts'
import { RawClient } from '../support/raw-client.ts'
import { ShareConsumer } from './consumer.ts'
import type { Acks, Delivery } from './consumer.ts'
import { draw } from '../support/seeds.ts'

const RECORDS = Number(process.env['RECORDS'] ?? 60_000)
const PARTITIONS = [0, 1, 2, 3]
const BATCH = 250
const WAIT_MS = 120_000 + RECORDS
const [DELIVERED, ACCEPTED, CONFIRMED] = [1, 2, 3]
// No record is to be given up. After a restart the records come from the table.
const args = [...quick, '--group-share-max-delivery-count-limit=25', '--group-share-delivery-count-limit=25', '--lane-retention-bytes=0']

test('no record is lost, and none comes again after its acknowledgement', async t => {
  let broker = await startTestBroker({ args })
  let isOver = false
  t.after(async () => {
    isOver = true
    await broker.kill()
    await removeStore(broker.store)
  })
  const connect = () => eventually('a connection', () => RawClient.connect(broker.address).catch(() => null), WAIT_MS)
  const client = await connect()
  const topic = await createTopic(client, { partitions: PARTITIONS.length })
  const admin = new ShareConsumer(client, 'workers', topic)
  await admin.configure({ 'auto.offset.reset': 'earliest' })
  for (let first = 0; first < RECORDS; first += BATCH * PARTITIONS.length) {
    await Promise.all(
      PARTITIONS.map(partition =>
        produceOk(client, topic, batchOf(Array.from({ length: BATCH }, (_, i) => String(first + partition * BATCH + i))), { partition }),
      ),
    )
  }

  const states = new Uint8Array(RECORDS)
  const counts = { delivered: 0, confirmed: 0, crashes: 0 }
  const mark = (deliveries: readonly Delivery[], state: number): void => {
    for (const { value } of deliveries) states[Number(value)] = Math.max(state, states[Number(value)]!)
  }
  /** Returns when the consumer crashes. */
  async function live(consumer: ShareConsumer): Promise<void> {
    await consumer.join()
    for (;;) {
      const { deliveries } = await consumer.fetch({ maxRecords: 100, maxWaitMs: 500, shareAcquireMode: Math.round(draw()) })
      for (const { value } of deliveries) assert.ok(states[Number(value)]! < CONFIRMED, `${value} came again`)
      mark(deliveries, DELIVERED)
      counts.delivered += deliveries.length
      if (isOver || draw() < 0.05) return
      const accepted = new Set(deliveries.filter(() => draw() > 0.02))
      const acks = PARTITIONS.map((partition): Acks =>
        deliveries
          .filter(each => each.partition === partition)
          .map(each => [each.offset, each.offset, accepted.has(each) ? Acknowledge.ACCEPT : Acknowledge.RELEASE]),
      )
      mark([...accepted], ACCEPTED)
      const answer = consumer.acknowledge(...acks)
      if (draw() < 0.05) return void answer.catch(() => {})
      if ((await answer) !== 'NONE') return
      mark([...accepted], CONFIRMED)
      counts.confirmed += accepted.size
    }
  }
  async function work(): Promise<void> {
    const consumer = new ShareConsumer(client, 'workers', topic)
    for (; ; counts.crashes++) {
      if (isOver) return
      Object.assign(consumer, { client: await connect(), memberEpoch: 0, sessionEpoch: 0 })
      await live(consumer).catch((error: unknown) =>
        assert.ok(!(error instanceof assert.AssertionError) && !consumer.client.isOpen, error as Error),
      )
      consumer.client.close()
    }
  }
  async function supervise(): Promise<void> {
    for (const share of [0.25, 0.5]) {
      await eventually('progress', () => isOver || counts.confirmed > share * RECORDS, WAIT_MS)
      if (isOver) return
      await broker.kill()
      broker = await startTestBroker({ args, store: broker.store })
    }
    admin.client = await connect()
    await eventually('no lag', async () => (await admin.progress()).reduce((sum, [start]) => sum + start!, 0) === RECORDS, WAIT_MS)
    isOver = true
  }
  await Promise.all([supervise(), ...Array.from({ length: 50 }, work)])

  assert.equal(
    states.findIndex(state => state < ACCEPTED),
    -1,
    'a record was never accepted',
  )
  assert.deepEqual(
    broker.log.filter(({ level }) => level === 'error'),
    [],
  )
  assert.match(await (await fetch(`${broker.http}/metrics`)).text(), /^bayou_share_records_in_flight 0$/m)
  t.diagnostic(JSON.stringify(counts))
})

test('rejections that were confirmed get their dead letters after the broker is killed', async t => {
  let broker = await startTestBroker({ args })
  t.after(async () => {
    await broker.kill()
    await removeStore(broker.store)
  })
  const client = await RawClient.connect(broker.address)
  // Many small batches, so that the kill finds the broker at work.
  const configs = { 'errors.deadletterqueue.group.enable': 'true', 'max.message.bytes': '10000' }
  const letters = await createTopic(client, { name: 'dlq.workers', configs })
  const member = new ShareConsumer(client, 'workers', await createTopic(client))
  await member.configure({ 'auto.offset.reset': 'earliest' })
  await member.configure({ 'topic.name': letters.name, 'copy.record.enable': 'true' }, 'errors.deadletterqueue.')
  const values = Array.from({ length: 500 }, (_, index) => String(index))
  await produceOk(client, member.topic, batchOf(values))
  await (await member.join()).next()
  assert.equal(await member.acknowledge([[0, values.length - 1, Acknowledge.REJECT]]), 'NONE')
  await broker.kill()

  broker = await startTestBroker({ args, store: broker.store })
  member.client = await RawClient.connect(broker.address)
  await eventually('no lag', async () => (await member.progress())[0]?.[1] === 0, WAIT_MS)
  assert.deepEqual([...new Set((await readFrom(member.client, letters)).map(({ value }) => value))], values)
})
