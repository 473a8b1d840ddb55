/**
 * A broker whose disk is full or read-only still serves reads, and works as usual again when the disk accepts writes. Needs root for a
 * small tmpfs.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { globSync, statSync } from 'node:fs'
import { mkdtemp, rm, statfs, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { errorName } from '../../protocol/errors.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { createTopic, endOffset, produce, produceOk, readFrom, batchOf } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { bayou } from '../cli/support.ts'
import { READS_ONLY, eventually, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { LARGE_VALUE_BYTES, fillByProducing, largeBatch } from '../support/filling.ts'
import { RawClient } from '../support/raw-client.ts'

const MEBIBYTES = 40

/** Null where nothing may be mounted. */
async function smallDisk(t: TestContext): Promise<string | null> {
  const folder = await mkdtemp(join(tmpdir(), 'bayou-disk-'))
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${MEBIBYTES}m`, 'tmpfs', folder], { stdio: 'ignore' })
  } catch {
    t.skip('nothing can be mounted here')
    return null
  }
  t.after(async () => {
    execFileSync('umount', ['-l', folder])
    await rm(folder, { recursive: true })
  })
  return folder
}

async function fill(disk: string, leaveBytes: number): Promise<void> {
  const { bavail, bsize } = await statfs(disk)
  await writeFile(join(disk, 'filler'), Buffer.alloc(Math.max(0, bavail * bsize - leaveBytes)))
}

async function readiness(broker: TestBroker): Promise<string> {
  const answer = await fetch(`${broker.http}/health/ready`)
  return `${answer.status} ${await answer.text()}`
}

/** Some records in the table, some in the lane alone, and a process that was killed. */
async function filledStore(store: string): Promise<TestTopic> {
  const broker = await startTestBroker({ store, args: ['--table-flush-interval-ms', '100'] })
  const client = await RawClient.connect(broker.address)
  const topic = await createTopic(client, { name: 'orders' })
  await produceOk(client, topic, batchOf(['a', 'b']))
  await eventually('flushed', async () => {
    const { partitions } = (await (await fetch(`${broker.http}/v1/topics/orders`)).json()) as { partitions: { flushedOffset: number }[] }
    return partitions[0]!.flushedOffset === 2
  })
  const configs = [{ name: 'bayou.table.flush.interval.ms', value: '3600000' }]
  const { topics } = await client.send(CreateTopics, 7, {
    topics: [{ name: 'slow', numPartitions: 1, replicationFactor: 1, assignments: [], configs }],
    timeoutMs: 10_000,
  })
  assert.equal(errorName(topics[0]!.errorCode), 'NONE')
  await produceOk(client, { name: 'slow' }, batchOf(['c']))
  client.close()
  await broker.kill()
  return topic
}

/** Everything that was acknowledged can be read, nothing can be written, and the broker says why. */
async function servesReadsOnly(broker: TestBroker, topic: TestTopic, reason: RegExp): Promise<void> {
  assert.match(JSON.stringify(broker.log.find(({ msg }) => msg === READS_ONLY)), reason)
  assert.match(await readiness(broker), /^503 .*only reads are served/)
  const client = await RawClient.connect(broker.address)
  assert.deepEqual(
    (await readFrom(client, topic)).map(({ value }) => value),
    ['a', 'b'],
  )
  assert.equal(await endOffset(client, { name: 'slow' }), 1)
  const refused = await produce(client, topic, batchOf(['no']))
  assert.equal(errorName(refused.errorCode), 'KAFKA_STORAGE_ERROR')
  client.close()
}

async function servesAll(broker: TestBroker, topic: TestTopic): Promise<void> {
  await eventually('ready', async () => (await readiness(broker).catch(() => '')).startsWith('200'))
  const client = await RawClient.connect(broker.address)
  await produceOk(client, topic, batchOf(['d']))
  assert.deepEqual(
    (await readFrom(client, topic)).map(({ value }) => value),
    ['a', 'b', 'd'],
  )
  client.close()
}

for (const [what, leaveBytes] of [
  ['a disk without any space', 0],
  ['a disk with space for a few small files', 40 * 1024],
] as const) {
  test(`${what}: the broker starts, is read, and goes on when there is space`, async t => {
    const disk = await smallDisk(t)
    if (disk === null) return
    const store = join(disk, 'data')
    const topic = await filledStore(store)
    await fill(disk, leaveBytes)
    const broker = await startTestBroker({ store })
    await servesReadsOnly(broker, topic, /ENOSPC.*add space/)
    await rm(join(disk, 'filler'))
    await servesAll(broker, topic)
    assert.equal(await broker.stop(), 0)
  })
}

test('a read-only disk: the broker starts, is read, and goes on when it can be written', async t => {
  const disk = await smallDisk(t)
  if (disk === null) return
  const store = join(disk, 'data')
  const topic = await filledStore(store)
  execFileSync('mount', ['-o', 'remount,ro', disk])
  const broker = await startTestBroker({ store })
  await servesReadsOnly(broker, topic, /EROFS/)
  execFileSync('mount', ['-o', 'remount,rw', disk])
  await servesAll(broker, topic)
  assert.equal(await broker.stop(), 0)
})

/** Producers have filled the disk through the topic `logs`. Commands go to a broker that leads nothing, and so has had no write refused. */
async function filledByProducers(t: TestContext, disk: string) {
  const args = ['--table-flush-interval-ms', '200', '--auto-leader-rebalance-enable', 'false']
  const leader = await startTestBroker({ store: join(disk, 'data'), args })
  t.after(() => leader.kill())
  const client = await RawClient.connect(leader.address)
  t.after(() => client.close())
  for (const name of ['logs', 'orders']) await createTopic(client, { name })
  const other = await startTestBroker({ store: join(disk, 'data'), args: [...args, '--node-id', '1'] })
  t.after(() => other.kill())
  await fillByProducing(leader, 'logs')
  return {
    leader,
    repeat: (command: string) =>
      eventually(command, async () => (await bayou({ BAYOU_BROKER: other.address, BAYOU_URL: other.http }, `${command} --yes`)).code === 0),
    takesBatch: (name: string) => eventually('a batch', async () => (await produce(client, { name }, largeBatch())).errorCode === 0),
  }
}

test('a disk that producers have filled takes records again after a shorter retention, and has none of the expired ones', async t => {
  const disk = await smallDisk(t)
  if (disk === null) return
  const { leader, repeat, takesBatch } = await filledByProducers(t, disk)
  type Offsets = Record<'logStartOffset' | 'flushedOffset' | 'highWatermark', number>
  const offsets = async () => ((await (await fetch(`${leader.http}/v1/topics/logs`)).json()) as { partitions: Offsets[] }).partitions[0]!
  const { flushedOffset } = await offsets()
  await repeat('topics alter logs --config retention.ms=1')

  // How much of the disk the write-ahead log has, and how many of its records are not flushed, depends on the speed of the machine.
  const folder = join(disk, 'data', 'topics', 'logs', 'data')
  const sizes = globSync('*.parquet', { cwd: folder }).map(name => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0)
  const { logStartOffset, highWatermark } = await offsets()
  assert.ok(flushedOffset > 0 && logStartOffset >= flushedOffset, `the log starts at ${logStartOffset}, and ${flushedOffset} had expired`)
  const bytes = sizes.reduce((sum, size) => sum + size, 0)
  assert.ok(bytes <= (highWatermark - flushedOffset) * LARGE_VALUE_BYTES, `${bytes} bytes for ${highWatermark - flushedOffset} records`)
  await takesBatch('logs')
  await eventually('a flush', async () => (await offsets()).flushedOffset > highWatermark)
  assert.notDeepEqual(globSync('*.parquet', { cwd: folder }), [])
})

test('a disk that producers have filled takes records again after a purge', async t => {
  const disk = await smallDisk(t)
  if (disk === null) return
  const { repeat, takesBatch } = await filledByProducers(t, disk)
  await repeat('topics delete logs --purge')
  await eventually('the space', async () => (await statfs(disk)).bavail * (await statfs(disk)).bsize > (MEBIBYTES / 2) * 2 ** 20)
  await takesBatch('orders')
})
