/** What /v1/topics returns about the tables of a running broker. */
import assert from 'node:assert/strict'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { checkTables } from '../../src/doctor/tables.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import type { TopicSummary } from '../../src/http/http-source.ts'
import { eventually } from '../support/broker.ts'
import { useEmbeddedBroker } from '../api/embedded.ts'
import { batchOf, createTopic, produceOk } from '../api/support.ts'

const subject = useEmbeddedBroker()

async function tableOf(name: string): Promise<TopicSummary['table']> {
  const { topics } = (await (await fetch(`${subject.broker.http}/v1/topics`)).json()) as { topics: TopicSummary[] }
  const topic = topics.find(candidate => candidate.name === name)
  assert.ok(topic !== undefined)
  return topic.table
}

/** Also waits for the commit that follows a table's first flush, and sets its property `bayou.typing`. */
async function flushed(name: string): Promise<TopicSummary['table']> {
  return await eventually(`${name} is flushed`, async () => {
    const table = await tableOf(name)
    return (table.version ?? 0) >= 2 && table.unflushedRecords === 0 ? table : null
  })
}

test('the table of the living topic is named, also after a topic of that name was deleted', async () => {
  const { client } = subject
  const first = await createTopic(client)
  await produceOk(client, first, batchOf(['old']))
  const before = await flushed(first.name)
  await client.send(DeleteTopics, 5, { topicNames: [first.name], timeoutMs: 10_000 })
  await createTopic(client, { name: first.name })
  await produceOk(client, first, batchOf(['new']))
  const table = await flushed(first.name)
  assert.deepEqual([table.lagMs, table.trouble], [0, null])
  const log = await readdir(join(table.location, '_delta_log'))
  assert.ok(log.length > 0)
  assert.ok(before.location.startsWith(join(subject.broker.store, 'topics')))
})

test('a table that somebody changed so that nothing can be written to it says why, and how old its newest records are', async () => {
  const { client } = subject
  const topic = await createTopic(client)
  await produceOk(client, topic, batchOf(['a']))
  const { location, version } = await flushed(topic.name)
  const commit = join(location, '_delta_log', `${String(version! + 1).padStart(20, '0')}.json`)
  await writeFile(commit, `${JSON.stringify({ protocol: { minReaderVersion: 1, minWriterVersion: 99 } })}\n`, { flag: 'wx' })
  await produceOk(client, topic, batchOf(['b', 'c']))
  const table = await eventually('the reason is shown', async () => {
    const found = await tableOf(topic.name)
    return found.trouble === null ? null : found
  })
  assert.match(table.trouble ?? '', /^flushing is suspended: .*99/)
  assert.equal(table.unflushedRecords, 2)
  assert.ok(table.lagMs > 0)
})

test('an incident is in the status of the topic, in its table of the API, and among the findings of the doctor', async () => {
  const topic = await createTopic(subject.client)
  await produceOk(subject.client, topic, batchOf(['a']))
  const { location, version } = await flushed(topic.name)
  const add = { path: 'damaged.parquet', partitionValues: {}, size: 100, modificationTime: 1, dataChange: true }
  await writeFile(join(location, add.path), Buffer.alloc(add.size))
  await writeFile(join(location, '_delta_log', `${String(version! + 1).padStart(20, '0')}.json`), JSON.stringify({ add }), { flag: 'wx' })
  await produceOk(subject.client, topic, batchOf(['b']))
  const notices = await eventually('the incident', async () => (await tableOf(topic.name)).notices ?? null)
  assert.match(
    notices.map(({ text }) => text).join('\n'),
    /^\S+Z: rows that another program wrote cannot become records \(path: damaged.parquet, .*$/,
  )
  const api = httpClient({ url: subject.broker.http })
  assert.deepEqual((await api.call('GET /topics/:topic/table', { topic: topic.name })).notices, notices)
  const findings = [...checkTables([{ name: topic.name, table: await tableOf(topic.name) }])]
  assert.ok(findings.some(({ id, message }) => id === 'table.notice' && message.includes(add.path)))
})
