/** The rows of `current.<topic>` in the catalog, found from its data files and position deletes. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { IncrementalAlterConfigs } from '../../protocol/messages/44-incremental-alter-configs.ts'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import type { TableMetadata } from '../../storage/iceberg/metadata.ts'
import { rangeReaderOf, readFooter } from '../../storage/parquet/byte-source.ts'
import { RowGroupReader } from '../../storage/parquet/row-group-reader.ts'
import { offsetAt, partitionAt } from '../../storage/parquet/row-view.ts'
import { filesOf, positionsOf } from '../iceberg/support.ts'
import { TopicClient } from '../readers/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { seededRandom } from '../support/env.ts'
import { avroEncoder, commitColumns, compacted, consumerMap, envelope, plainHistory, record, withSchema } from './support.ts'

/** The memory for keys holds 136 of them. */
const flags = { '--http': '127.0.0.1:0', '--log-cleaner-dedupe-buffer-size': '4096', '--table-compaction-enable': 'false' }
const cluster = await TestCluster.start(2, { flags })
const { brokers, store } = cluster
const client = await TopicClient.connect(brokers[0]!)
after(async () => {
  client.close()
  await cluster.stop()
})
const httpOf = (id: number): string => `http://127.0.0.1:${brokers[id]!.addresses.http!.port}`
const json = { 'bayou.value.format': 'json' }
const kept = { 'retention.ms': '-1' }

async function ask(path: string, id = 1) {
  const response = await fetch(`${httpOf(id)}/iceberg/v1/namespaces/${path}`)
  const body = (await response.json()) as { metadata: TableMetadata; error: { message: string }; identifiers: { name: string }[] }
  return { status: response.status, ...body }
}

async function load(name: string, id = 1): Promise<TableMetadata> {
  const { status, metadata, error } = await ask(`current/tables/${name}`, id)
  assert.equal(status, 200, error?.message)
  return metadata
}

/** `<partition>@<offset>` of each row. */
async function placesOf(metadata: TableMetadata): Promise<string[]> {
  const files = await filesOf(store, metadata)
  const bytesOf = async (url: string): Promise<Uint8Array> => (await store.get(url.slice(url.indexOf('topics/'))))!
  const rows = new Map<string, (string | null)[]>()
  for (const { file_path: url } of files.filter(({ content }) => content === 0)) {
    const file = rangeReaderOf(await bytesOf(url))
    const footer = await readFooter(file)
    rows.set(url, [])
    for (const group of footer.rowGroups)
      await new RowGroupReader(file, footer, group, { isNarrow: true, asStored: true }).readSmall(
        new Set(['partition', 'offset']),
        view => {
          for (let row = 0; row < view.rows; row++) rows.get(url)!.push(`${partitionAt(view, row)}@${offsetAt(view, row)}`)
        },
      )
  }
  for (const file of files.filter(({ content }) => content === 1))
    for (const position of await positionsOf(store, file)) rows.get(file.lower_bounds[0]!.value.toString())![position] = null
  return [...rows.values()].flatMap(places => places.filter(place => place !== null)).sort()
}

/** The offsets that are current after these records. */
async function offsetsAfter(name: string, configs: Record<string, string>, records: readonly RecordToEncode[]): Promise<number[]> {
  await cluster.createTopic(name, brokers[0]!, 1, { ...kept, ...configs })
  await client.produce(name, 0, records)
  return (await placesOf(await load(name))).map(place => Number(place.slice(2))).sort((a, b) => a - b)
}

for (const [format, configs] of Object.entries({ bytes: {}, json, lists: { ...json, 'bayou.value.json.types': 'full' } }))
  test(`${format}: two brokers at once publish the map of a consumer, in several passes`, async () => {
    const random = seededRandom(format.length)
    const id = await cluster.createTopic(format, brokers[0]!, 4, { ...compacted, ...configs })
    assert.deepEqual(await placesOf(await load(format)), [])
    for (let round = 0; round < 2; round++) {
      await Promise.all([0, 1, 2, 3].map(partition => client.produce(format, partition, plainHistory(random, 100))))
      await brokers[0]!.engine.shard(id)!.flushNow()
      const [one, other] = await Promise.all([load(format, 0), load(format, 1)])
      assert.deepEqual(one, other)
      assert.deepEqual(await placesOf(one), (await consumerMap(client, format, 4)).places)
    }
  })

test('a null key is no key, and an empty key or value is one', async () => {
  const records = [record(null, 'x'), record('', 'x'), record('a', ''), record('b', 'x'), record('b', null), record(null, null)]
  assert.deepEqual(await offsetsAfter('empty', {}, records), [1, 2])
})

test('records of an aborted or open transaction replace none', async t => {
  await cluster.createTopic('aborted', brokers[0]!, 1, compacted)
  await client.produce('aborted', 0, [record('a', 'x'), record('b', 'x')])
  const kafka = new Kafka({ brokers: [brokers[0]!.address], logLevel: logLevel.NOTHING, retry: { retries: 20 } })
  const producer = kafka.producer({ transactionalId: 'aborted', createPartitioner: Partitioners.DefaultPartitioner })
  t.after(() => producer.disconnect())
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'aborted', messages: [{ key: 'a', value: null }] })
  assert.deepEqual(await placesOf(await load('aborted')), ['0@0', '0@1'])
  await transaction.abort()
  const offset = await client.produce('aborted', 0, [record('b', 'y')])
  while ((await client.consumeCommitted('aborted', 0)).nextOffset <= offset);
  assert.deepEqual(await placesOf(await load('aborted')), ['0@0', `0@${offset}`])
})

test("Debezium's deletes and truncates count in every format", async () => {
  const avro = await avroEncoder(httpOf(0))
  const schema = { 'bayou.value.format': 'schema' }
  const forms: [Record<string, string>, (value: object) => unknown][] = [
    [json, value => value],
    [json, withSchema],
    [json, value => ({ ...value, source: undefined })],
    [{ ...json, 'bayou.value.columns.max': '2' }, value => value],
    [{}, value => `\ufeff${JSON.stringify(withSchema(value), null, 2)}`],
    [schema, avro],
    [{ ...schema, 'bayou.value.columns.max': '7' }, avro],
  ]
  for (const [at, [configs, encode]] of forms.entries()) {
    const change = (op: string, id: number) =>
      record(op === 't' ? null : `${id}`, encode(envelope(op, op === 't' ? null : { id, total: 1 })))
    const records = [change('c', 1), change('t', 0), change('c', 2), change('c', 3), change('d', 2), change('u', 3), change('r', 4)]
    assert.deepEqual(await offsetsAfter(`changes-${at}`, configs, records), [5, 6], `form ${at}`)
    assert.deepEqual(await offsetsAfter(`deletes-${at}`, configs, [change('d', 1)]), [], `form ${at}`)
  }
})

test('a truncate removes the older records of other partitions', async () => {
  await cluster.createTopic('truncated', brokers[0]!, 2, { ...kept, ...json })
  const insert = (id: number, timestamp: number) => record(`${id}`, envelope('c', { id, total: 1 }), timestamp)
  await client.produce('truncated', 0, [insert(1, 10), insert(2, 30)])
  await client.produce('truncated', 1, [insert(3, 20), record(null, envelope('t', null), 20), insert(4, 20)])
  assert.deepEqual(await placesOf(await load('truncated')), ['0@1', '1@2'])
})

const connectKey = (type: string, id: number) => `{"schema":{"type":"${type}","name":"t.Key"},"payload":{"id":${id}}}`
const change = (op: string, id: number | null, lsn: number, sourceMs = 1) => ({
  ...envelope(op, id === null ? null : { id, total: lsn }),
  source: { connector: 'postgresql', lsn, ts_ms: sourceMs },
})

for (const [format, configs] of Object.entries({ bytes: {}, json, auto: { 'bayou.value.format': 'auto' } })) {
  test(`${format}: a key of a database is its value, whatever its schema and partition`, async () => {
    const withId = (schema: number, id: number) => `\0\0\0\0${String.fromCharCode(schema, id)}`
    const forms = {
      connect: (isWide: boolean, id: number) => connectKey(isWide ? 'int64' : 'int32', id),
      id: (isWide: boolean, id: number) => withId(isWide ? 101 : 100, id),
    }
    for (const [form, key] of Object.entries(forms)) {
      const name = `widened-${format}-${form}`
      await cluster.createTopic(name, brokers[0]!, 2, { ...kept, ...configs })
      await client.produce(
        name,
        1,
        [1, 2, 3].map(id => record(key(false, id), change('r', id, 50), 10)),
      )
      // A transaction that was open during the snapshot has a lower position.
      const changes = [
        record(key(true, 1), change('u', 1, 40), 11),
        record(key(true, 2), change('d', 2, 60), 11),
        record(key(true, 2), null, 11),
      ]
      await client.produce(name, 0, changes)
      assert.deepEqual(await placesOf(await load(name)), ['0@0', '1@2'])
    }
  })

  test(`${format}: the log of the database orders changes and truncates, also those that come again`, async () => {
    const name = `ordered-${format}`
    await cluster.createTopic(name, brokers[0]!, 2, { ...kept, ...configs })
    const at = (op: string, id: number | null, lsn: number, sourceMs = 1) =>
      record(id === null ? null : `${id}`, change(op, id, lsn, sourceMs), 10)
    await client.produce(name, 0, [at('c', 1, 10), at('c', 2, 30), at('u', 2, 50), at('c', 2, 30)])
    await client.produce(name, 1, [at('t', null, 20), at('c', 3, 40), at('t', null, 20)])
    assert.deepEqual(await placesOf(await load(name)), ['0@2', '1@1'])
    // Another server begins with low positions.
    await client.produce(name, 1, [at('u', 3, 5, 2)])
    assert.deepEqual(await placesOf(await load(name)), ['0@2', '1@3'])
  })

  test(`${format}: flattened deletes count`, async () => {
    for (const wrap of [(value: object) => value, withSchema]) {
      const rows = ['false', 'false', 'true'].map((flag, at) => record(`${at % 2}`, wrap({ id: at % 2, __deleted: flag })))
      assert.deepEqual(await offsetsAfter(`flat-${format}-${wrap === withSchema}`, configs, rows), [1])
    }
    const rows = [{ id: 1 }, { id: 2 }, null].map((payload, at) => record(connectKey('int32', at % 2), { schema: null, payload }))
    assert.deepEqual(await offsetsAfter(`flat-${format}`, configs, rows), [1])
  })

  test(`${format}: placeholders and changes without a key are refused while they count`, async () => {
    const name = `flawed-${format}`
    const refusal = async () => (await ask(`current/tables/${name}`)).error.message
    const withBody = (body: string) => record('1', { ...change('u', 1, 1), after: { id: 1, body } })
    assert.deepEqual(await offsetsAfter(name, configs, [withBody('text')]), [0])
    await client.produce(name, 0, [withBody('__debezium_unavailable_value')])
    assert.match(await refusal(), /placeholder in "body".*bayou\.current\.table=true/)
    await client.produce(name, 0, [withBody('other'), record(null, change('c', 2, 2))])
    assert.match(await refusal(), /served: change events without a key .*message\.key\.columns/)
    await client.produce(name, 0, [record('2', change('r', 2, 3))])
    assert.deepEqual(await placesOf(await load(name)), ['0@2', '0@4'])
  })
}

test('events from before the format of the topic are refused', async () => {
  assert.deepEqual(await offsetsAfter('older', {}, [record('1', change('c', 1, 1))]), [0])
  const format = { name: 'bayou.value.format', configOperation: 0, value: 'json' }
  await client.raw.send(IncrementalAlterConfigs, 1, { resources: [{ resourceType: 2, resourceName: 'older', configs: [format] }] })
  await client.produce('older', 0, [record('2', change('c', 2, 2))])
  assert.match((await ask('current/tables/older')).error.message, /NULL in after; bayou\.value\.format=auto/)
})

test('numbers of eight bytes are no keys with the id of a schema', async () => {
  const records = [1, 2].map(high => ({ ...record('', change('c', high, high)), key: Buffer.from([0, 0, 0, 0, high, 0, 0, 7]) }))
  assert.deepEqual(await offsetsAfter('longs', json, records), [0, 1])
})

test("a user's own op, before and after remove nothing", async () => {
  const values = [
    { op: 'd' },
    { op: 'd', before: 5, after: null },
    { op: 'd', before: { n: 1 }, after: { n: 2 } },
    { op: 't', before: { n: 1 }, after: null, user: 'ann' },
    { op: 'd', source: 'web', payload: { op: 'd' } },
    { op: 'delete', before: { n: 1 }, after: null },
  ]
  for (const [at, value] of values.entries())
    for (const configs of [json, {}])
      assert.deepEqual(await offsetsAfter(`own-${at}-${configs === json}`, configs, [record('a', value), record('b', value)]), [0, 1])
})

test('only changed delete files are written, and an unchanged table is not read', async () => {
  assert.deepEqual(await offsetsAfter('reused', {}, [record('a', '1'), record('a', '2'), record('b', '1')]), [1, 2])
  const objects = async (folder: string) => (await store.list(`topics/reused/${folder}/`)).map(({ key }) => key)
  assert.deepEqual(await objects('_iceberg'), [])
  await client.produce('reused', 0, [record('c', '1')])
  const metadata = await load('reused')
  assert.equal((await objects('_iceberg_current')).filter(key => key.endsWith('deletes.parquet')).length, 1)
  assert.notEqual((await ask('topics/tables/reused')).metadata['table-uuid'], metadata['table-uuid'])
  await client.produce('reused', 0, [record('a', null), record('b', null)])
  const last = await load('reused')
  assert.equal((await filesOf(store, last)).length, 1, 'files without a current row are left out')
  assert.deepEqual(await placesOf(metadata), ['0@1', '0@2', '0@3'])
  await store.delete(await objects('data'))
  assert.deepEqual(await load('reused', 0), last)
})

test('a current-state table is served in place of positions, through a change of its columns', async () => {
  await cluster.createTopic('kept', brokers[0]!, 1, { 'bayou.current.table': 'true' })
  assert.equal((await ask('current/tables/kept')).status, 503)
  for (const [version, names] of [['id'], ['id', 'offset']].entries()) {
    await commitColumns(store, 'current/kept', version, names)
    const metadata = await load('kept')
    assert.deepEqual(
      metadata.schemas.at(-1)!.fields.map(({ name }) => name),
      names,
    )
    const files = (await filesOf(store, metadata)).map(({ content, file_path: url }) => [content, url.slice(url.indexOf('current/'))])
    assert.deepEqual(
      files.toSorted((a, b) => String(a).localeCompare(String(b))),
      names.map((_, at) => [0, `current/kept/${at}.parquet`]),
    )
  }
  const { current } = (await (await fetch(`${httpOf(1)}/api/v1/topics/kept/table`)).json()) as { current: object }
  assert.partialDeepStrictEqual(current, { version: 1, rows: 6 })
})

test('a topic that cannot be served says why', async () => {
  await cluster.createTopic('expiring', brokers[0]!, 1, { 'retention.ms': '604800000' })
  await cluster.createTopic('archived', brokers[0]!, 1, { 'retention.ms': '604800000', 'bayou.table.retention.ms': '-1' })
  const listed = (await ask('current/tables')).identifiers.map(({ name }) => name)
  assert.deepEqual([listed.includes('expiring'), listed.includes('archived')], [false, true])
  const expiring = await ask('current/tables/expiring')
  assert.equal(expiring.status, 400)
  assert.match(expiring.error.message, /retention deletes .* cleanup\.policy=compact/)
  const keys = Array.from({ length: 1200 }, (_, n) => record(`${n}`, 'x'))
  await client.produce('archived', 0, keys)
  const archived = await ask('current/tables/archived')
  assert.equal(archived.status, 400)
  assert.match(archived.error.message, /too many keys; raise log\.cleaner\.dedupe\.buffer\.size/)
})
