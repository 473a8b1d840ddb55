/** One partition on several Parquet threads, into the table and back. The result must be that of one thread, whichever job ends first. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { realEnv } from '../../../src/runtime/real-env.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { valueFieldsOf } from '../../../storage/delta/value-columns.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { TableReads } from '../../../storage/partition/table-reads.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { dataFilesIn } from '../../support/table-rows.ts'
import { TestBroker, engineOptions } from '../engine/support.ts'

const MiB = 1024 * 1024
const BATCH_RECORDS = 20
/** 24 MB, which is enough for three threads. */
const RECORDS = 2400
const location = 'topics/t'

const messagesOf = (fieldsOf, count = RECORDS, bytesOf: (n: number) => number = () => 10_000) =>
  Array.from({ length: count }, (_, n) => JSON.stringify({ n, ...fieldsOf(n), text: String(n).padEnd(bytesOf(n), '.') }))

/** Of the jobs that begin together, the last one ends first. */
class Reversing extends InlineParquet {
  #running = 0
  most = { encode: 0, decode: 0 }
  decodedRecords = 0

  async run(name, input) {
    const before = this.#running++
    this.most[name] = Math.max(this.most[name] ?? 0, this.#running)
    try {
      await realEnv.clock.sleep(Math.max(0, 3 - before) * 10)
      const result = await super.run(name, input)
      if (name === 'decode') for (const batch of result.batches) this.decodedRecords += recordsOf(batch).length
      return result
    } finally {
      this.#running--
    }
  }
}

async function start(t, store, threads, settings = {}) {
  const options = {
    flush: { ...engineOptions.flush, parquetCompression: 'zstd', threads },
    lane: { ...engineOptions.lane, segmentBytesMax: 64 * MiB, bufferBytesMax: 64 * MiB },
    cacheBytes: 64 * MiB,
  }
  const sizes = { maxMessageBytes: 8 * MiB, flushBytes: 32 * MiB }
  const broker = await TestBroker.start(realEnv, store, { options, ...sizes, values: { format: 'auto', columnsMax: 8 }, ...settings })
  t.after(() => broker.engine.close(0))
  return broker
}

/** All in one segment, so that one commit gets them. */
async function produce(broker, id, messages) {
  const log = broker.log(id)
  for (let at = 0; at < messages.length; at += BATCH_RECORDS) {
    const records = messages.slice(at, at + BATCH_RECORDS).map(text => ({ timestamp: 1000, key: null, value: Buffer.from(text) }))
    assert.equal(log.append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' }).kind, 'appended')
  }
  await new Promise(resolve => log.whenDurable(messages.length - 1, resolve))
}

async function flushed(t, threads, messages, settings = {}) {
  const store = new MemoryStore()
  const broker = await start(t, store, threads, settings)
  const id = await broker.createTopic('t')
  await produce(broker, id, messages)
  await broker.flushed(id)
  return { store, broker, table: await tableIn(store) }
}

async function tableIn(store) {
  const table = new DeltaTable(store, realEnv, location, { checkpoints: new InlineCheckpointEngine() })
  await table.load()
  return table
}

/** Reads the table as a consumer does, and compares every record. */
async function replay({ store, table }, messages, { threads = 3, cacheBytes = 32 * MiB } = {}) {
  const parquet = new Reversing()
  const reads = new TableReads({
    store,
    parquet,
    tableOf: async () => table,
    options: { cacheBytes, threads, compressionOf: () => 'none' },
  })
  const log = { shardId: 't', partition: 0, logStartOffset: 0, leaderEpoch: 1, epochOf: () => 1 }
  for (let next = 0; next < messages.length;) {
    const records = (await reads.read(log, next, messages.length, MiB, [])).flatMap(batch => recordsOf(batch))
    assert.ok(records.length > 0 && reads.cachedBytes <= cacheBytes)
    for (const { offset, value } of records)
      assert.ok(offset === next && Buffer.from(value).toString() === messages[next++], `offset ${offset}`)
  }
  return parquet
}

test('a backlog becomes one commit with a file for each thread, in the order of their offsets', async t => {
  const [messages, parquet] = [messagesOf(() => ({})), new Reversing()]
  const written = await flushed(t, 3, messages, { parquet })
  assert.equal(parquet.most.encode, 3)
  const commit = Buffer.from(await written.store.get(deltaCommitKey(location, written.table.snapshot.version), MiB)).toString()
  const adds = commit.split('\n').flatMap(line => JSON.parse(line || '{}').add ?? [])
  const firsts = adds.map(({ stats }) => JSON.parse(stats).minValues.offset)
  assert.deepEqual(
    firsts.map(first => Math.round(first / 100)),
    [0, 8, 16],
  )
  await replay(written, messages)
})

test('a smaller commit has one file', async t => {
  const { store } = await flushed(
    t,
    3,
    messagesOf(() => ({}), RECORDS / 2),
  )
  assert.equal((await dataFilesIn(store, location)).length, 1)
})

test('earlier records get their columns first, and the limit of columns holds', async t => {
  const messages = messagesOf(n => Object.fromEntries(['a', 'b', 'c', 'd'].map(name => [name + 'xyz'[Math.floor(n / 810)], n])))
  const columnsOf = ({ table }) => valueFieldsOf(table.snapshot.metadata).map(({ name, type }) => [name, type])
  const [one, three] = [await flushed(t, 1, messages), await flushed(t, 3, messages, { parquet: new Reversing() })]
  assert.equal(columnsOf(one).length, 8)
  assert.deepEqual(columnsOf(three), columnsOf(one))
  await replay(three, messages)
})

test('if one of the files cannot be written, none is committed, and the next attempt has one file', async t => {
  const messages = messagesOf(() => ({}))
  let puts = 0
  const gate = (operation, key) => {
    if (operation === 'put' && key.endsWith('.parquet') && ++puts === 2) throw new StoreError('unavailable', 'the store is away')
  }
  const written = await flushed(t, 3, messages, { gate })
  assert.deepEqual([puts, (await dataFilesIn(written.store, location)).length], [4, 1])
  await replay(written, messages)
})

test('after a crash between the files of a commit, the successor flushes each record once', async t => {
  const [store, messages, stuck] = [new MemoryStore(), messagesOf(() => ({})), Promise.withResolvers()]
  const end = Promise.withResolvers()
  t.after(() => end.resolve())
  let puts = 0
  const gate = (operation, key) =>
    operation === 'put' && key.endsWith('.parquet') && ++puts === 3 ? (stuck.resolve(), end.promise) : undefined
  const first = await start(t, store, 3, { gate })
  const id = await first.createTopic('t')
  await produce(first, id, messages)
  await stuck.promise
  await (await start(t, store, 3)).flushed(id)
  const table = await tableIn(store)
  assert.equal(
    table.snapshot.files(0).reduce((rows, { first: from, last }) => rows + last + 1 - from, 0),
    RECORDS,
  )
  await replay({ store, table }, messages)
})

for (const [name, bytesOf] of [
  ['of one size', () => 10_000],
  ['that are far larger than those before', n => (n % 3000 < 2400 ? 3000 : 35_000)],
] as const) {
  test(`a replay of records ${name} decodes each of them once, on several threads`, async t => {
    const messages = messagesOf(() => ({}), 5600, bytesOf)
    const written = await flushed(t, 1, messages)
    for (const threads of [1, 3]) {
      const { most, decodedRecords } = await replay(written, messages, { threads })
      assert.ok(threads === 1 || most.decode >= 3, `${most.decode} jobs at once`)
      assert.ok(decodedRecords < 1.1 * messages.length, `${decodedRecords} records were decoded`)
    }
    await replay(written, messages, { cacheBytes: 2 * MiB })
  })
}
