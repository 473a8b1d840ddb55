/** Bayou deletes only what somebody has asked it to delete. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { AlterConfigs } from '../../protocol/messages/33-alter-configs.ts'
import { transactionLogOf } from '../../src/backup/transaction-log.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { growthPerDay } from '../../src/topics/growth.ts'
import { createBackup } from '../../storage/backup/create.ts'
import { BackupTarget } from '../../storage/backup/target.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { bodyBytes } from '../../storage/objects/keys.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { PutOutcome } from '../../storage/objects/object-store.ts'
import { alterTopic, batchOf, produceOk, readFrom } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { FaultyStore } from '../support/faulty-store.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import type { RawClient } from '../support/raw-client.ts'

type Flags = Record<string, string>

const DAY_MS = 86_400_000
const LARGE_FILE_BYTES = 100_000
const rareChecks = { '--log-retention-check-interval-ms': String(DAY_MS) }

/** While it is full, it refuses all writes. The deletion of a data file ends that. */
class FillingStore extends MemoryStore {
  isFull = false
  /** Writes up to this size succeed all the same. */
  roomBytes = -1
  refusals = 0
  /** Large data files are written only after that. */
  readonly freed = Promise.withResolvers<void>()
  hasWaitingFile = false

  override async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    if (key.includes('/data/') && bodyBytes(body) > LARGE_FILE_BYTES) {
      this.hasWaitingFile = true
      await this.freed.promise
    }
    this.#assertSpace(body)
    await super.put(key, body)
  }

  override async putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    this.#assertSpace(body)
    return await super.putIfAbsent(key, body)
  }

  override async delete(keys: readonly string[]): Promise<void> {
    await super.delete(keys)
    if (!keys.some(key => key.includes('/data/'))) return
    this.isFull = false
    this.freed.resolve()
  }

  #assertSpace(body: readonly Uint8Array[]): void {
    if (!this.isFull || bodyBytes(body) <= this.roomBytes) return
    this.refusals++
    throw new StoreError('full', 'no space left')
  }
}

async function scene(t: TestContext, flags: Flags = {}) {
  const store = new FillingStore()
  const cluster = await TestCluster.start(0, { store, flags: { '--log-retention-check-interval-ms': '200' } })
  t.after(() => ((store.isFull = false), store.freed.resolve(), cluster.stop()))
  let broker = await cluster.add(0, flags)
  const topic = (name: string) => broker.services.topics.byName(name)!
  const shard = async (name: string) => (await cluster.leaderOf(topic(name).id)).engine.shardOf(topic(name).id, 0)!
  const create = (name: string, configs: Flags = {}) => cluster.createTopic(name, broker, -1, configs)
  await create('t')
  return {
    store,
    topic,
    shard,
    create,
    cluster,
    connect: () => broker.connect(),
    write: async (name: string): Promise<void> => {
      await produceOk(await broker.connect(), { name }, batchOf([{ value: randomBytes(10_000) }]))
      const led = await shard(name)
      await eventually('the resumption of the table', () => led.phase === 'flushing')
      await led.flushForRead()
    },
    restart: async (next: Flags = {}): Promise<void> => {
      await broker.stop()
      broker = await cluster.add(0, next)
    },
    /** Stops the broker, and leaves the record of the topic as 0.10.0 has it. */
    forget: async (): Promise<void> => {
      const { id, configs } = topic('t')
      await broker.stop()
      const journal = await Journal.open(store, realEnv)
      await journal.append(() => [{ type: 'topic-configs-set', id, configs, inherited: {} }])
      await journal.close()
    },
    /** Waits until clients see the retention, and checks that the leader applies it. */
    hasRetention: async (name: string, ms: number): Promise<void> => {
      const resources = [{ resourceType: 2, resourceName: name, configurationKeys: ['retention.ms'] }]
      const client = await broker.connect()
      const shown = async () => (await client.send(DescribeConfigs, 4, { resources })).results[0]!.configs[0]!.value
      await eventually(`the retention ${ms}`, async () => (await shown()) === String(ms))
      assert.equal((await shard(name)).config.retention?.ms, ms)
    },
  }
}

/** Repeats the change until it succeeds, as the manual says. */
function shorten(client: RawClient, name: string): Promise<boolean> {
  return eventually('the change', () =>
    alterTopic(client, { name }, 'retention.ms', '1').then(
      () => true,
      () => false,
    ),
  )
}

test('a new topic has one partition and keeps its records', async t => {
  const { topic, hasRetention, restart } = await scene(t)
  assert.equal(topic('t').partitions, 1)
  await hasRetention('t', -1)
  await restart()
  await hasRetention('t', -1)
})

test('a setting reaches existing topics, and its absence changes none', async t => {
  const { shard, create, restart, hasRetention } = await scene(t)
  await restart({
    '--log-retention-ms': String(DAY_MS),
    '--log-retention-bytes': '1000000',
    '--log-cleanup-policy': 'compact,delete',
    '--log-cleaner-min-compaction-lag-ms': '60000',
    '--log-cleaner-delete-retention-ms': String(9 * DAY_MS),
  })
  await hasRetention('t', DAY_MS)
  const { retention, compaction } = (await shard('t')).config
  assert.partialDeepStrictEqual([retention, compaction], [{ bytes: 1_000_000 }, { minLagMs: 60_000, deleteRetentionMs: 9 * DAY_MS }])
  await restart()
  assert.partialDeepStrictEqual((await shard('t')).config, { retention, compaction })
  await create('new')
  await hasRetention('new', -1)
  await restart({ '--log-retention-ms': '-1' })
  await hasRetention('t', -1)
})

test('a topic of an earlier release keeps seven days', async t => {
  const { forget, restart, hasRetention } = await scene(t)
  await forget()
  await restart()
  await hasRetention('t', 7 * DAY_MS)
})

test('a start without the setting on which a topic of an earlier release depends is refused, until the topic has its value', async t => {
  const forever = { '--log-retention-ms': '-1' }
  const { forget, restart, hasRetention } = await scene(t, forever)
  await forget()
  await assert.rejects(restart(), /the last start had log\.retention\.ms=-1, and without it topics such as t /)
  await restart(forever)
  await hasRetention('t', -1)
  await restart()
  await hasRetention('t', -1)
})

test('only topics without a limit report their growth', async t => {
  const { create, write, shard } = await scene(t)
  await create('limited', { 'retention.ms': String(DAY_MS) })
  for (const name of ['t', 'limited']) await write(name)
  const { bytes } = (await shard('t')).table.snapshot
  const { createdMs } = (await shard('t')).record
  const after = async (name: string, days: number) => growthPerDay(await shard(name), createdMs + days * DAY_MS)
  assert.ok(bytes > 10_000)
  assert.deepEqual([await after('t', 0), await after('t', 2), await after('t', 8)], [bytes, Math.round(bytes / 2), 0])
  assert.equal(await after('limited', 0), null)
})

test('a shorter retention frees a full store, and no other change deletes anything', async t => {
  const { store, create, write, shard, topic, connect } = await scene(t)
  await create('other')
  for (const name of ['t', 't', 'other']) await write(name)
  const files = async (name: string) => (await store.list(`${topic(name).location}/data/`)).length
  const client = await connect()
  const before = await files('t')
  store.isFull = true
  await assert.rejects(alterTopic(client, { name: 't' }, 'retention.ms', String(DAY_MS)), /The object store is full/)
  assert.equal(await files('t'), before)

  await shorten(client, 't')
  assert.deepEqual([await files('t'), await files('other'), topic('t').configs['retention.ms']], [0, 1, '1'])
  const { table, logs } = await shard('t')
  await eventually('the table without the files', () => logs[0]!.logStartOffset === 2 && table.snapshot.bytes === 0, 30_000)
  await write('other')
  assert.equal((await readFrom(client, topic('other'))).length, 2)
})

test('on a full store, only a shorter retention deletes the files that a table keeps for time travel', async t => {
  const { store, write, shard, topic, connect } = await scene(t)
  const client = await connect()
  const alter = (name: string, value: string) => alterTopic(client, { name: 't' }, name, value)
  const files = async () => (await store.list(`${topic('t').location}/data/`)).length
  await write('t')
  await alter('retention.ms', '1')
  const { table } = await shard('t')
  await eventually('the table without the file', () => table.snapshot.bytes === 0)
  await alter('retention.ms', String(DAY_MS))
  store.isFull = true
  await assert.rejects(alter('retention.ms', String(2 * DAY_MS)), /The object store is full/)
  await assert.rejects(alter('max.message.bytes', '2000000'), /The object store is full/)
  const configs = Object.entries({ 'retention.ms': String(DAY_MS), 'max.message.bytes': '2000000' }).map(([name, value]) => ({
    name,
    value,
  }))
  const { responses } = await client.send(AlterConfigs, 2, {
    resources: [{ resourceType: 2, resourceName: 't', configs }],
    validateOnly: false,
  })
  assert.equal(await files(), 1)
  assert.match(responses[0]!.errorMessage!, /The object store is full/)

  await eventually('the change', () =>
    alter('retention.ms', String(DAY_MS)).then(
      () => true,
      () => false,
    ),
  )
  assert.equal(await files(), 0)
})

test('a merge does not write expired records into the space that a shorter retention has freed', async t => {
  const { store, create, shard, topic, connect } = await scene(t, rareChecks)
  await create('busy', { 'bayou.table.flush.interval.ms': '10' })
  const [client, led] = [await connect(), await shard('busy')]
  while (!store.hasWaitingFile) {
    await produceOk(client, { name: 'busy' }, batchOf([{ value: randomBytes(10_000) }]))
    await eventually('a flush', () => led.logs[0]!.flushedOffset === led.logs[0]!.highWatermark)
  }
  store.isFull = true
  await shorten(client, 'busy')
  await led.maintenance.runPass()
  assert.deepEqual([await store.list(`${topic('busy').location}/data/`), led.table.snapshot.bytes], [[], 0])
})

test('a running backup does not keep a store full, and is complete', async t => {
  const { store, create, write, topic, connect } = await scene(t, rareChecks)
  await create('other')
  for (const name of ['t', 'other']) await write(name)
  const folder = `${topic('t').location}/data/`
  const source = new FaultyStore(store, realEnv)
  let freeing: Promise<unknown> | undefined
  source.get = async (key, bytesMax) => {
    if (key.startsWith(folder)) await (freeing ??= connect().then(client => ((store.isFull = true), shorten(client, 't'))))
    return await store.get(key, bytesMax)
  }
  const journal = await Journal.open(store, realEnv, { isReadOnly: true })
  t.after(() => journal.close())
  const owner = { clusterId: journal.state.clusterId!, store: store.url, wasAt: () => assert.fail() }
  const { lossWarning, topics } = await createBackup(
    { store: source, env: realEnv, journal, checkpoints: new InlineCheckpointEngine(), transactions: transactionLogOf(store) },
    await BackupTarget.open(new MemoryStore(), realEnv, owner),
    { keepMs: null, isFull: false, onProgress: () => {}, warn: assert.fail },
  )
  assert.deepEqual([freeing !== undefined, await store.list(folder), lossWarning, topics], [true, [], null, 2])
})

test('a leader that has had no write refused applies the shorter retention at once', async t => {
  const flags = { ...rareChecks, '--auto-leader-rebalance-enable': 'false' }
  const { store, cluster, shard, connect } = await scene(t, flags)
  const idle = await cluster.add(1, flags)
  await cluster.createTopic('old', idle, 1)
  await produceOk(await idle.connect(), { name: 'old' }, batchOf([{ value: randomBytes(10_000) }]))
  const led = await shard('old')
  await eventually('the resumption of the table', () => led.phase === 'flushing')
  await led.flushForRead()
  Object.assign(store, { isFull: true, roomBytes: LARGE_FILE_BYTES })
  const produced = produceOk(await connect(), { name: 't' }, batchOf([{ value: randomBytes(3 * LARGE_FILE_BYTES) }]))
  await eventually('a refused write', () => store.refusals > 0)
  await shorten(await connect(), 'old')
  assert.equal(led.table.snapshot.bytes, 0)
  await produced
})
