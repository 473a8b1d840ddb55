/** A setting that is merely absent takes no columns away. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { valueFieldsOf } from '../../storage/delta/value-columns.ts'
import { isTyped } from '../../storage/delta/typing.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { shardIdsOf } from '../../storage/journal/shards.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { formatsOf } from '../../src/topics/topic-log-config.ts'
import type { ClusterBroker } from '../support/cluster.ts'

const auto = { '--table-value-format': 'auto' }
const bytes = { '--table-value-format': 'bytes' }
const FORMATS = ['bayou.value.format', 'bayou.key.format', 'bayou.value.columns.max']

async function scene(t: TestContext, flags: Record<string, string>, partitions = 1, configs = {}) {
  const cluster = await TestCluster.start(0)
  t.after(() => cluster.stop())
  const first = await cluster.add(0, flags)
  await cluster.createTopic('t', first, partitions, configs)
  const topic = () => cluster.brokers[0]!.services.topics.byName('t')!
  /** Flushes a record, runs the backfill to its end, and returns the table's columns and whether each file has typed ones. */
  const write = async (partition = 0, values = ['{"amount":3.5}']) => {
    const leader = await cluster.leaderOf(shardIdsOf(topic())[partition]!)
    const kafka = new Kafka({ brokers: [leader.address], logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    await producer.send({ topic: 't', messages: values.map(value => ({ partition, key: '{"id":1}', value })) })
    await producer.disconnect()
    const shard = leader.engine.shardOf(topic().id, partition)!
    // A new leader serves clients before it writes the table, and takes no call of a reader until then.
    await eventually('the resumption of the table', () => shard.phase === 'flushing')
    await shard.flushForRead()
    if (partition === 0) await eventually('the backfill', async () => (await shard.backfill.advance(), shard.backfill.state === 'done'))
    const { snapshot } = shard.table
    return {
      columns: valueFieldsOf(snapshot.metadata)
        .map(({ name }) => name)
        .sort(),
      isTyped: [...snapshot.allFiles()].every(isTyped),
    }
  }
  const restart = async (next: Record<string, string> = {}) => {
    await cluster.brokers[0]!.stop()
    return await cluster.add(0, next)
  }
  /** Leaves the record as a release before 0.7.0 has it. */
  const forget = async (next: Record<string, string> = {}) => {
    const { id, configs: own } = topic()
    await cluster.brokers[0]!.stop()
    const journal = await Journal.open(cluster.store, realEnv)
    await journal.append(() => [{ type: 'topic-configs-set', id, configs: own, inherited: {} }])
    await journal.close()
    return await cluster.add(0, next)
  }
  const shows = (broker: ClusterBroker, expected: string) =>
    eventually(
      `the formats ${expected}`,
      async () => {
        await cluster.sync()
        const resources = [{ resourceType: 2, resourceName: 't', configurationKeys: FORMATS }]
        const { results } = await (await broker.connect()).send(DescribeConfigs, 4, { resources })
        return FORMATS.map(key => results[0]!.configs.find(({ name }) => name === key)!.value).join() === expected
      },
      20_000,
    )
  return { cluster, first, topic, write, restart, forget, shows }
}

const typed = { columns: ['amount'], isTyped: true }
const untyped = { columns: [], isTyped: false }

for (const how of ['restart', 'forget'] as const) {
  const origin = how === 'restart' ? 'a table' : 'a table of an earlier release'

  test(`${origin} keeps its columns without the settings, and loses them with bytes`, async t => {
    const world = await scene(t, { ...auto, '--table-key-format': 'auto', '--table-value-columns-max': '500' })
    const both = { columns: ['amount', 'keyFields'], isTyped: true }
    assert.deepEqual(await world.write(), both)
    const broker = await world[how]()
    assert.deepEqual(await world.write(), both)
    await world.shows(broker, 'auto,auto,500')
    await world.restart({ '--table-key-format': 'bytes' })
    assert.deepEqual(await world.write(), typed)
    await world.restart(bytes)
    assert.deepEqual(await world.write(), untyped)
    await world.shows(await world.restart(), 'bytes,bytes,500')
    assert.deepEqual(await world.write(), untyped)
  })

  test(`${origin} with the format json gets its columns in new rows too`, async t => {
    const world = await scene(t, { '--table-value-format': 'json' })
    await world.write()
    const broker = await world[how]()
    assert.deepEqual(await world.write(), typed)
    await world.shows(broker, 'json,bytes,200')
  })
}

for (const values of [['{"amount":1.50}'], ['{"amount":1}', 'no JSON'], ['{"amount":1.50}', '{"other":1}', null]]) {
  test(`a table of an earlier release keeps the format json after ${values.map(String).join(' and ')}`, async t => {
    const { write, forget, shows } = await scene(t, { '--table-value-format': 'json' })
    await write()
    await write(0, values)
    const broker = await forget()
    await write()
    await shows(broker, 'json,bytes,200')
  })
}

for (const format of ['json', 'bytes']) {
  test(`a table of an earlier release whose last flush had the format ${format} keeps it after a merge with a malformed message`, async t => {
    const { first, topic, write, forget, shows } = await scene(t, { ...bytes, '--table-flush-interval-ms': '10' }, 1, {
      'bayou.value.format': 'json',
    })
    await write(0, ['{"amount":1}', 'no JSON'])
    const change = () => first.services.topics.alterConfigs('t', () => ({}), {})
    if (format === 'bytes') await change()
    const { table } = first.engine.shardOf(topic().id, 0)!
    // `write` would take a second for each flush.
    const producer = new Kafka({ brokers: [first.address], logLevel: logLevel.NOTHING }).producer({
      createPartitioner: Partitioners.DefaultPartitioner,
    })
    await producer.connect()
    for (let files = 2; files <= 32; files++) {
      const { version } = table.snapshot
      await producer.send({ topic: 't', messages: [{ value: files < 32 ? '{"amount":1}' : 'no JSON' }] })
      await eventually('the flush', () => table.snapshot.version > version)
    }
    await producer.disconnect()
    await eventually('the merge', () => table.snapshot.fileCount === 1)
    await change()
    const broker = await forget()
    await write()
    await shows(broker, `${format},bytes,200`)
  })
}

test('a table of an earlier release that has left the format json stays without it', async t => {
  const { first, write, forget, shows } = await scene(t, bytes, 1, { 'bayou.value.format': 'json' })
  await write()
  await first.services.topics.alterConfigs('t', () => ({}), {})
  await write()
  await shows(await forget(), 'bytes,bytes,200')
})

test('a new topic has columns by default', async t => {
  const { first, write, shows } = await scene(t, {})
  assert.deepEqual(await write(), typed)
  await shows(first, 'auto,bytes,200')
})

test('a topic of an earlier release keeps its bytes, until the setting asks for auto', async t => {
  const { topic, write, restart, forget, shows } = await scene(t, bytes)
  assert.deepEqual(await write(), untyped)
  const upgraded = await forget()
  await shows(upgraded, 'bytes,bytes,200')
  assert.equal(formatsOf(topic(), upgraded.services.config).values, undefined)
  assert.deepEqual(await write(), untyped)
  await restart(auto)
  assert.deepEqual(await write(), typed)
  await shows(await restart(), 'auto,bytes,200')
})

test('the config bytes takes the columns away, and so does the removal of the config', async t => {
  const { first, write, restart, shows } = await scene(t, bytes, 1, { 'bayou.value.format': 'auto' })
  await write()
  await first.services.topics.alterConfigs('t', () => ({}), {})
  await shows(await restart(), 'bytes,bytes,200')
  assert.deepEqual(await write(), untyped)
  const flagged = await restart(auto)
  assert.deepEqual(await write(), typed)
  await flagged.services.topics.alterConfigs('t', () => ({ 'bayou.value.format': 'bytes' }), {})
  assert.deepEqual(await write(), untyped)
})

test('a second broker without the setting shows the format, and keeps it after a move', async t => {
  const { cluster, topic, write, shows } = await scene(t, auto)
  await write()
  const second = await cluster.add(1)
  await shows(second, 'auto,bytes,200')
  await cluster.move(topic().id, second)
  assert.deepEqual(await write(), typed)
})

test('all shards of a split topic have the format of its first shard, and their leaders do not take turns', async t => {
  const { cluster, topic, write, shows } = await scene(t, auto, 2, { 'bayou.shard.partitions': '1' })
  const second = await cluster.add(1, bytes)
  await cluster.move(shardIdsOf(topic())[1]!, second)
  assert.deepEqual([await write(1), await write(0)], [typed, typed])
  await shows(second, 'auto,bytes,200')
  const third = await cluster.add(2)
  await cluster.move(topic().id, third)
  assert.deepEqual([await write(1), await write(0)], [typed, typed])
})
