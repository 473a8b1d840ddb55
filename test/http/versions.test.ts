/** Versions of a topic's table and its offsets, over HTTP and with `bayou offsets`. */
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { runCli } from '../../src/cli/program.ts'
import type { VersionOffsets } from '../../src/http/http-source.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { useEmbeddedBroker } from '../api/embedded.ts'
import { batchOf, createTopic, produceOk } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { eventually } from '../support/broker.ts'

const subject = useEmbeddedBroker()

async function get(topic: string, path: string): Promise<VersionOffsets & { readonly status: number }> {
  const response = await fetch(`${subject.broker.http}/v1/topics/${topic}/${path}`)
  return { ...((await response.json()) as VersionOffsets), status: response.status }
}

/** Produces records and returns the version that they came with. */
async function flush(topic: TestTopic, partition: number, values: readonly string[]): Promise<number> {
  const offset = await produceOk(subject.client, topic, batchOf(values), { partition })
  return await eventually('the flush', async () => (await get(topic.name, `partitions/${partition}/offsets/${offset}`)).version, 120_000)
}

async function offsets(...args: string[]): Promise<readonly [number, string]> {
  let text = ''
  const print = (more: string): void => void (text += more)
  const host = {
    environment: {},
    out: print,
    error: print,
    serve: () => assert.fail(),
    drain: () => assert.fail(),
    addUser: () => assert.fail(),
  }
  return [await runCli(['offsets', ...(args.includes('--http') ? [] : ['--http', subject.broker.http]), ...args], host), text]
}

test('a group starts at a version, and reads what was not in the table then', async t => {
  const topic = await createTopic(subject.client, { partitions: 3 })
  const { name } = topic
  await flush(topic, 0, ['a', 'b'])
  const version = await flush(topic, 1, ['c'])
  await flush(topic, 0, ['d'])
  await flush(topic, 2, ['e'])
  const [code, csv] = await offsets(name, '--version', String(version), '--csv')
  assert.deepEqual([code, csv], [0, `${name},0,2\n${name},1,1\n${name},2,0\n`])

  const consumer = new Kafka({ brokers: [subject.address], logLevel: logLevel.NOTHING }).consumer({ groupId: name, maxWaitTimeInMs: 100 })
  t.after(() => consumer.disconnect())
  const rows = csv
    .trim()
    .split('\n')
    .map(line => line.split(','))
  const values: string[] = []
  await consumer.connect()
  await consumer.subscribe({ topic: name })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  for (const [, partition, offset] of rows) consumer.seek({ topic: name, partition: Number(partition), offset: offset! })
  await eventually('the later records', () => values.includes('d') && values.includes('e'), 120_000)
  assert.deepEqual(values.toSorted(), ['d', 'e'])

  const { timestampMs } = await get(name, `versions/${version}`)
  assert.deepEqual((await get(name, `versions?time=${new Date(timestampMs).toISOString()}`)).endOffsets, [2, 1, 0])
  assert.deepEqual((await get(name, `versions?time=${timestampMs - 1}`)).endOffsets, [2, 0, 0])
  assert.deepEqual((await get(name, 'versions/0')).endOffsets, [0, 0, 0])
  assert.deepEqual((await get(name, 'versions/latest')).endOffsets, [3, 1, 1])
})

test('the ends of a topic with many partitions come from the transactions of its table', async () => {
  const topic = await createTopic(subject.client, { partitions: 150 })
  const first = await flush(topic, 149, ['a', 'b'])
  const second = await flush(topic, 0, ['c'])
  await flush(topic, 149, ['d'])
  assert.deepEqual((await get(topic.name, `versions/${second}`)).endOffsets, [1, ...Array.from({ length: 148 }, () => 0), 2])
  assert.equal((await get(topic.name, 'partitions/149/offsets/1')).version, first)
})

test('wrong input, and versions that are not there yet or no longer, get an answer', async () => {
  const topic = await createTopic(subject.client)
  await flush(topic, 0, ['a'])
  const paths = {
    400: ['versions/-1', 'versions/1e3', 'versions', 'versions?time=2026-01-01T00:00', 'versions?time=1&time=2', 'partitions/0/offsets/x'],
    404: ['versions/99', 'partitions/1/offsets/0', 'partitions/0/offsets/1'],
    410: ['versions?time=2001-01-01'],
  }
  for (const [status, list] of Object.entries(paths))
    for (const path of list) assert.equal((await get(topic.name, path)).status, Number(status), path)
  assert.deepEqual(await offsets('none'), [1, 'bayou: no such topic: none\n'])
  assert.match((await offsets('none', '--http', '127.0.0.1:1'))[1], /cannot reach a broker/)
  await rm(join(subject.broker.store, deltaCommitKey(`topics/${topic.name}`, 0)))
  assert.match((await offsets(topic.name, '--version', '0'))[1], /before version 1/)
  assert.equal((await get(topic.name, 'partitions/0/offsets/0')).status, 410)
})
