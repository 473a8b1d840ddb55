/**
 * Tables with a change data feed (`delta.enableChangeDataFeed`): whatever the broker does to them, readers of the feed see each row inserted once,
 * and deleted once if it has left the table (Delta PROTOCOL, "Change Data Files").
 */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { TopicClient, busy, flushed } from './support.ts'

type Change = readonly [version: number, type: string, partition: number, offset: number]

describe('tables with a change data feed', { skip: noDeltaReaders }, () => {
  let store = ''
  let broker: TestBroker
  let reader: DeltaReader

  before(async () => {
    store = await freshStore()
    reader = new DeltaReader()
    broker = await startTestBroker({
      store,
      args: [...busy, '--log-cleaner-backoff-ms', '100', '--log-retention-check-interval-ms', '100'],
    })
  })
  after(async () => {
    await reader.close()
    await broker.kill()
    await removeStore(store)
  })

  /** A topic with one record, whose table has got a feed since. */
  async function topicWithFeed(client: TopicClient, topic: string, configs: Record<string, string>): Promise<string> {
    await client.create(topic, 1, configs)
    await client.produce(topic, 0, [recordOf('first')])
    const { table } = await flushed(broker, topic)
    await enableFeed(table.location)
    return table.location
  }

  /** Bayou sets a property in the commit after a table's first flush, and two changes of properties conflict. */
  async function enableFeed(table: string): Promise<void> {
    await eventually('that commit', async () => (await reader.summary('deltalake', table)).version >= 2)
    await reader.ask({ op: 'properties', table, properties: { 'delta.enableChangeDataFeed': 'true' } })
  }

  const recordOf = (key: string) => ({ timestamp: Date.now(), key: Buffer.from(key), value: Buffer.from('v') })
  const offsetsIn = async (table: string): Promise<number[]> => (await reader.rows('deltalake', table)).map(({ offset }) => offset!)

  /** From the version that has turned it on, before which the broker may have committed a compaction. */
  async function feedOf(table: string): Promise<Change[]> {
    const history = await reader.ask({ op: 'history', table })
    const { version } = history.find(({ operationParameters }) =>
      JSON.stringify(operationParameters ?? '').includes('enableChangeDataFeed'),
    )
    return await reader.ask<Change[]>({ op: 'changes', table, since: version })
  }

  /** Fails unless the feed explains how the first record and those that came later became what is in the table. */
  async function assertFeed(table: string): Promise<Change[]> {
    const changes = await feedOf(table)
    const present = new Set([0])
    for (const [version, type, , offset] of changes) {
      if (type === 'insert') assert.ok(!present.has(offset), `version ${version} inserts ${offset} again`)
      else assert.ok(type === 'delete' && present.has(offset), `version ${version}: ${type} of ${offset}`)
      if (type === 'insert') present.add(offset)
      else present.delete(offset)
    }
    assert.deepEqual(
      [...present].toSorted((a, b) => a - b),
      await offsetsIn(table),
    )
    return changes
  }

  test('compaction by key deletes the superseded rows and nothing else', async () => {
    const client = await TopicClient.connect(broker)
    const table = await topicWithFeed(client, 'state', { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '1' })
    for (let n = 0; n < 40; n++) await client.produce('state', 0, [recordOf(`k${n % 3}`), recordOf(`once ${n}`)])
    await flushed(broker, 'state')
    await eventually('one row for each key', async () => (await offsetsIn(table)).length === 44)
    const changes = await assertFeed(table)
    assert.equal(changes.filter(([, type]) => type === 'delete').length, 37)
    client.close()
  })

  test('retention deletes the old rows of a file that partitions share, and nothing else', async () => {
    const client = await TopicClient.connect(broker)
    await client.create('aged', 2, { 'retention.ms': '2000', 'segment.ms': '1' })
    // Records with this timestamp outlive the test.
    const lasting = (key: string) => ({ ...recordOf(key), timestamp: Date.now() + 1_800_000 })
    await client.produce('aged', 1, [lasting('first')])
    const { location } = (await flushed(broker, 'aged')).table
    await enableFeed(location)
    const old = recordOf('old')
    await Promise.all([client.produce('aged', 0, [old, old, old]), client.produce('aged', 1, [lasting('new')])])
    await flushed(broker, 'aged')
    await eventually('the old rows are gone', async () => (await offsetsIn(location)).length === 2)
    const changes = await feedOf(location)
    const rowsOf = (wanted: string) => changes.flatMap(([, type, ...place]) => (type === wanted ? [place.join('/')] : [])).toSorted()
    assert.deepEqual(rowsOf('insert'), ['0/0', '0/1', '0/2', '1/1'])
    assert.deepEqual(rowsOf('delete'), ['0/0', '0/1', '0/2'])
    client.close()
  })

  test('DeleteRecords deletes the rows below the offset and nothing else', async () => {
    const client = await TopicClient.connect(broker)
    const table = await topicWithFeed(client, 'trimmed', {})
    for (let n = 0; n < 3; n++) {
      await client.produce(
        'trimmed',
        0,
        Array.from({ length: 10 }, () => recordOf('k')),
      )
      await flushed(broker, 'trimmed')
    }
    const { topics } = await client.raw.send(DeleteRecords, 2, {
      topics: [{ name: 'trimmed', partitions: [{ partitionIndex: 0, offset: 15 }] }],
      timeoutMs: 10_000,
    })
    assert.equal(topics[0]!.partitions[0]!.errorCode, 0)
    await eventually('the rows are gone', async () => (await offsetsIn(table)).length === 16)
    const changes = await assertFeed(table)
    assert.equal(changes.filter(([, type]) => type === 'delete').length, 15)
    client.close()
  })
})
