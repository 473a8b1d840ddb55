/** PyIceberg and DuckDB log in to the catalog and read the rows that a Delta reader finds, also after changes by other writers. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { encodeCommit } from '../../storage/delta/actions.ts'
import type { Commit } from '../../storage/delta/actions.ts'
import { deletionVectorKey } from '../../storage/delta/deletion-vector.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { topicSchemaString } from '../../storage/delta/schema.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { deletionVectorFile, deletionVectorOf } from '../storage/delta/support.ts'
import { removeStore, startTestBroker } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { realClock, seededRandom, testEnv } from '../support/env.ts'
import { TopicClient, records } from './support.ts'

const avro = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'tags', type: { type: 'array', items: 'string' } },
    { name: 'counts', type: { type: 'map', values: 'long' } },
    { name: 'price', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 } },
  ],
}

test('Iceberg readers find the rows of the Delta table', { skip: noDeltaReaders }, async t => {
  const args = ['--http-auth', 'basic', '--sasl-users', 'ann:ann-secret', '--table-compaction-enable', 'false']
  const broker = await startTestBroker({ args })
  const objects = await openStore(broker.store, testEnv())
  const script = fileURLToPath(new URL('read_iceberg.py', import.meta.url))
  const python = spawn(process.env['BAYOU_PYTHON']!, [script, `${broker.http}/iceberg`, 'ann', 'ann-secret'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const answers = createInterface({ input: python.stdout })[Symbol.asyncIterator]()
  const delta = new DeltaReader()
  const client = await TopicClient.connect(broker)
  t.after(async () => {
    python.kill()
    client.close()
    await Promise.all([delta.close(), broker.kill(), objects.close()])
    await removeStore(broker.store)
  })
  const locationOf = (topic: string): string => `${broker.store}/topics/${topic}`
  const read = async (topic: string, count: number, where?: string): Promise<Record<string, unknown>[]> => {
    python.stdin.write(`${JSON.stringify({ topic, location: locationOf(topic), where })}\n`)
    const found = JSON.parse((await answers.next()).value as string) as { Delta: string[] }
    assert.equal(found.Delta.length, count)
    assert.deepEqual(found, { PyIceberg: found.Delta, DuckDB: found.Delta, Delta: found.Delta })
    return found.Delta.map(row => JSON.parse(row) as Record<string, unknown>)
  }
  const send = (topic: string, value: Buffer): Promise<number> =>
    client.produce(topic, 0, [{ ...records(seededRandom(1), 1, '')[0]!, value }])
  const snapshotOf = async (topic: string) =>
    (await loadTable(objects, realClock, `topics/${topic}`, new InlineCheckpointEngine())).snapshot
  const commit = async (topic: string, actions: Partial<Commit>): Promise<void> => {
    const key = deltaCommitKey(`topics/${topic}`, (await snapshotOf(topic)).version + 1)
    assert.equal((await objects.putIfAbsent(key, [encodeCommit({ commitInfo: { operation: 'WRITE' }, ...actions })])).kind, 'created')
  }

  await t.test('bytes, before and after changes of delta-rs and a deletion vector', async () => {
    await client.create('raw', 2)
    await read('raw', 0)
    for (const partition of [0, 1]) await client.produce('raw', partition, records(seededRandom(partition), 20, 'raw'))
    await read('raw', 40)
    await delta.ask({ op: 'delete', table: locationOf('raw'), where: '"offset" < 5' })
    await read('raw', 30)
    await client.produce('raw', 1, records(seededRandom(2), 10, 'later'))
    await read('raw', 10, '"partition" = 1 AND "offset" >= 20')
    const { path, objectBytes: size, partitionValues } = [...(await snapshotOf('raw')).allFiles()].find(({ first }) => first === 20)!
    const data = deletionVectorOf([0, 7, 9])
    const deletionVector = { storageType: 'u', pathOrInlineDv: '^-aqEH.-t@S}K{vb[*k^', offset: 1, sizeInBytes: data.length, cardinality: 3 }
    await objects.put(deletionVectorKey('topics/raw', deletionVector)!, [deletionVectorFile(data)])
    await commit('raw', {
      protocol: { minReaderVersion: 3, minWriterVersion: 7, readerFeatures: ['deletionVectors'], writerFeatures: ['deletionVectors'] },
      removes: [{ path, dataChange: true }],
      adds: [{ path, size, partitionValues, modificationTime: 1, dataChange: true, deletionVector }],
    })
    await read('raw', 37)
  })

  await t.test('a file without field ids that has dropped columns', async () => {
    await client.create('dropped', 1, { 'bayou.value.format': 'json' })
    for (const city of ['Oslo', 'Rome']) await send('dropped', Buffer.from(JSON.stringify({ gone: 1, to: { city, zip: 100 } })))
    await read('dropped', 2)
    await delta.ask({ op: 'delete', table: locationOf('dropped'), where: '"offset" = 0' })
    await read('dropped', 1)
    const { metadata } = await snapshotOf('dropped')
    const withoutDropped = (key: string, value: unknown): unknown =>
      key === 'fields' ? (value as { name: string }[]).filter(({ name }) => !['gone', 'zip'].includes(name)) : value
    await commit('dropped', { metadata: { ...metadata, schemaString: JSON.stringify(JSON.parse(metadata.schemaString, withoutDropped)) } })
    assert.deepEqual((await read('dropped', 1))[0]!['to'], { city: 'Rome' })
  })

  await t.test('bounds do not hide nulls', async () => {
    await client.create('timeless', 1)
    await client.produce(
      'timeless',
      0,
      records(seededRandom(3), 2, '').map((record, at) => ({ ...record, timestamp: at - 1 })),
    )
    await read('timeless', 1, '"timestamp" IS NULL')
  })

  await t.test('JSON whose struct grows and whose whole numbers become fractions', async () => {
    await client.create('json', 1, { 'bayou.value.format': 'json' })
    await send('json', Buffer.from('{"amount":1,"to":{"city":"Oslo"}}'))
    await read('json', 1)
    await send('json', Buffer.from('{"amount":2.5,"to":{"city":"Rome","zip":100}}'))
    assert.partialDeepStrictEqual(await read('json', 2), [
      { amount: 1, to: { city: 'Oslo', zip: null } },
      { amount: 2.5, to: { city: 'Rome', zip: 100 } },
    ])
  })

  await t.test('names with which a reader would fail on the whole table', async () => {
    await client.create('odd', 1, { 'bayou.value.format': 'auto' })
    const messages = [
      { log: { level: 1 }, Log: 0, 'tags.element': 2, __filename: 3, pair: { metadata: 'a', value: 'b' } },
      { 'log.level': 4, tags: [5], 'headers.element': 6 },
    ]
    for (const [at, message] of messages.entries()) {
      await send('odd', Buffer.from(JSON.stringify(message)))
      await read('odd', at + 1)
    }
    const [first, second] = (await read('odd', 2)).toSorted((a, b) => Number(a['offset']) - Number(b['offset']))
    assert.partialDeepStrictEqual(first, { __filename_2: 3, pair: { metadata: 'a', value_2: 'b' }, valueBytes: null })
    assert.partialDeepStrictEqual(second, { 'log.level_2': 4, tags_2: [5], 'headers.element_2': 6, valueBytes: null })
  })

  await t.test('Avro with a list, a map and a decimal', async () => {
    const headers = { authorization: `Basic ${btoa('ann:ann-secret')}`, 'content-type': 'application/json' }
    const body = JSON.stringify({ schema: JSON.stringify(avro) })
    const { id } = (await (await fetch(`${broker.http}/subjects/avro-value/versions`, { method: 'POST', headers, body })).json()) as {
      id: number
    }
    await client.create('avro', 1, { 'bayou.value.format': 'schema' })
    const wire = { tags: [2, 2, 97, 0], counts: [2, 2, 98, 14, 0], price: [2, 125] }
    await send('avro', Buffer.from([0, 0, 0, 0, id, ...Object.values(wire).flat()]))
    assert.partialDeepStrictEqual(await read('avro', 1), [{ tags: ['a'], counts: [['b', 7]], price: '1.25' }])
  })

  await t.test('a table that is partitioned, as those of release 79f5c30 are', async () => {
    await client.create('old', 2)
    const { metadata } = await snapshotOf('old')
    await commit('old', { metadata: { ...metadata, schemaString: topicSchemaString, partitionColumns: ['partition'] } })
    await read('old', 0)
    for (const partition of [0, 1]) await client.produce('old', partition, records(seededRandom(partition), 5, 'old'))
    await read('old', 10)
    await read('old', 5, '"partition" = 1')
  })
})
