/** Another program deletes data files soon after their commit, and the broker dies before it can write them again from memory. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordsOf } from '../../../protocol/records/record.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { deletionVectorKey } from '../../../storage/delta/deletion-vector.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import type { Env } from '../../../storage/env.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { dataFilesIn } from '../../support/table-rows.ts'
import { deletionVectorFile, deletionVectorOf, foreign, location } from '../delta/support.ts'
import { batchOf, textsOf } from '../partition/support.ts'
import type { EngineOptions } from '../../../storage/engine/engine-dependencies.ts'
import { Door, TestBroker, keysOf, commitMergeWithoutFile } from './support.ts'

const parquet = new InlineParquet()
const settings = { flushIntervalMs: 100, options: { checkpointIntervalMs: 3000, cacheBytes: 0, flushedKeptMs: 60_000 } }

function simulated(name: string, body: (env: SimEnv, store: MemoryStore) => Promise<void>): void {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(body(env, new MemoryStore({ clock: env.clock })))
  })
}

/** A broker and what kills it: from then on its requests to the store get no answer. */
async function mortalBroker(
  env: Env,
  store: ObjectStore,
  options: Partial<EngineOptions> = {},
): Promise<{ broker: TestBroker; kill: () => void }> {
  let isKilled = false
  const gate = (): Promise<void> | void => (isKilled ? new Promise(() => undefined) : undefined)
  return {
    broker: await TestBroker.start(env, store, { ...settings, options: { ...settings.options, ...options }, gate }),
    kill: () => void (isKilled = true),
  }
}

async function deleteDataFiles(store: ObjectStore): Promise<void> {
  const files = await dataFilesIn(store, 'topics/orders')
  assert.ok(files.length > 0)
  await store.delete(files.map(({ key }) => key))
}

/** Starts a broker, flushes 'a' and 'b' to the new topic 'orders', and kills the broker. Returns the topic's id. */
async function flushAndKill(env: Env, store: ObjectStore): Promise<string> {
  const { broker, kill } = await mortalBroker(env, store)
  const topic = await broker.createTopic('orders')
  await broker.produce(topic, ['a', 'b'])
  await broker.flushed(topic)
  kill()
  return topic
}

/** Values in the table, as a new reader sees them. */
async function tableTexts(env: SimEnv, store: MemoryStore): Promise<string[]> {
  const table = new DeltaTable(store, env, 'topics/orders', { checkpoints: new InlineCheckpointEngine() })
  await table.load()
  const texts: string[] = []
  for (const partition of table.snapshot.partitions().sort((a, b) => a - b)) {
    const partitionColumn = table.snapshot.layout.partitionColumn(partition)
    for (const { path } of table.snapshot.filesFrom(partition, 0)) {
      const file = await store.get(`topics/orders/${path}`)
      assert.ok(file !== null, `${path} is gone`)
      const { batches } = await parquet.decode({ file, partitionColumn, fromOffset: 0, maxBytes: 1 << 20 })
      texts.push(...batches.flatMap(batch => recordsOf(batch)).map(({ value }) => Buffer.from(value!).toString()))
    }
  }
  return texts
}

for (const [when, waitMs] of [
  ['before the next checkpoint of the lane', 0],
  ['after the next checkpoint of the lane', 4000],
  ['when the lane has had many checkpoints', 40_000],
] as const) {
  simulated(`files that are deleted and a broker that dies ${when}: the next one has all records`, async (env, store) => {
    const { broker, kill } = await mortalBroker(env, store)
    const topic = await broker.createTopic('orders', 2)
    const other = await broker.createTopic('busy')
    await broker.produce(topic, ['a', 'b'])
    await broker.flushed(topic)
    await broker.produce(topic, ['c'])
    await broker.produce(topic, ['x'], 1)
    await broker.flushed(topic, 1)
    for (const endMs = env.nowMs + waitMs; env.nowMs < endMs; await env.clock.sleep(1000)) await broker.produce(other, ['.'])
    await deleteDataFiles(store)
    kill()
    const next = await TestBroker.start(env, store, settings)
    await env.clock.sleep(1000)
    assert.deepEqual(await textsOf(next.log(topic), 0), ['a', 'b', 'c'])
    assert.deepEqual(await textsOf(next.log(topic, 1), 0), ['x'])
    assert.deepEqual(await tableTexts(env, store), ['a', 'b', 'c', 'x'])
    assert.ok(
      next.warnings.some(message => message.includes('written again from the write-ahead log')),
      next.warnings.join('\n'),
    )
    await env.clock.sleep(120_000)
    assert.deepEqual([...next.journal.state.incarnations.keys()], [next.engine.incarnation], 'the lane of the dead broker is retired')
  })
}

simulated('a row that a deletion vector hides stays deleted when its file is written again', async (env, store) => {
  const topic = await flushAndKill(env, store)
  const table = new DeltaTable(store, env, location, { checkpoints: new InlineCheckpointEngine() })
  await table.load()
  const { path, bytes: size, partitionValues } = table.snapshot.files(0)[0]!
  const [common, data] = [{ path, size, dataChange: true, partitionValues }, deletionVectorOf([0])]
  const deletionVector = { storageType: 'u', pathOrInlineDv: 'ab^-aqEH.-t@S}K{vb[*k^', offset: 1, sizeInBytes: data.length, cardinality: 1 }
  const stats = JSON.stringify({
    numRecords: 2,
    minValues: { partition: 0, offset: 0 },
    maxValues: { partition: 0, offset: 1 },
    nullCount: { partition: 0, offset: 0 },
  })
  await deleteDataFiles(store)
  await store.put(deletionVectorKey(location, deletionVector)!, [deletionVectorFile(data)])
  await foreign(
    store,
    table.snapshot.version + 1,
    { removes: [common], adds: [{ ...common, modificationTime: 1, stats, deletionVector }] },
    'DELETE',
  )
  const next = await TestBroker.start(env, store, settings)
  await env.clock.sleep(3000)
  assert.deepEqual(await textsOf(next.log(topic), 0), ['b'])
})

simulated('the clock of the dead broker was hours behind: its last commit is checked all the same', async (env, store) => {
  const { broker, kill } = await mortalBroker(env, store)
  const topic = await broker.createTopic('orders')
  await broker.produce(topic, ['a', 'b'])
  await broker.flushed(topic)
  await deleteDataFiles(store)
  kill()
  const clock = { ...env.clock, now: () => env.clock.now() + 3 * 3_600_000 }
  const next = await TestBroker.start({ clock, random: () => env.random(), uuid: () => env.uuid() }, store, settings)
  await env.clock.sleep(1000)
  assert.deepEqual(await textsOf(next.log(topic), 0), ['a', 'b'])
})

simulated('transactions that overlap: committed records return once, and aborted ones stay away', async (env, store) => {
  const { broker, kill } = await mortalBroker(env, store)
  const topic = await broker.createTopic('orders', 2)
  const write = (producerId: number, baseSequence: number, text: string, partition = 0): void => {
    const batch = batchOf([text], { producerId, producerEpoch: 0, baseSequence, transactional: true })
    assert.equal(broker.log(topic, partition).append(batch, { origin: 'client' }).kind, 'appended')
  }
  const end = (producerId: number, committed: boolean, partition = 0): void => {
    const marker = { producerId, producerEpoch: 0, coordinatorEpoch: 0, committed }
    assert.equal(broker.log(topic, partition).appendMarker(marker).kind, 'appended')
  }
  const settled = async (partition = 0): Promise<void> => {
    const log = broker.log(topic, partition)
    while (log.flushedOffset < log.stableEnd || log.highWatermark < log.logEndOffset) await env.clock.sleep(10)
  }
  write(1, 0, 'kept')
  write(2, 0, 'aborted')
  end(2, false)
  end(1, true)
  write(3, 0, 'also kept')
  write(4, 0, 'in both')
  write(4, 0, 'in both', 1)
  end(3, true)
  end(4, true)
  end(4, true, 1)
  write(5, 0, 'open')
  await broker.produce(topic, ['after it'])
  await settled()
  await settled(1)
  await deleteDataFiles(store)
  kill()
  const next = await TestBroker.start(env, store, settings)
  await env.clock.sleep(1000)
  assert.deepEqual(await tableTexts(env, store), ['kept', 'also kept', 'in both', 'in both'])
  assert.equal(next.log(topic).appendMarker({ producerId: 5, producerEpoch: 0, coordinatorEpoch: 0, committed: true }).kind, 'appended')
  await env.clock.sleep(1000)
  await next.flushed(topic)
  assert.deepEqual(await tableTexts(env, store), ['kept', 'also kept', 'in both', 'open', 'after it', 'in both'])
})

simulated('files whose batches are no longer in the lanes are named in the log, and consumers do not skip them', async (env, store) => {
  const { broker, kill } = await mortalBroker(env, store)
  const topic = await broker.createTopic('orders')
  await broker.produce(topic, ['a', 'b'])
  await broker.flushed(topic)
  await deleteDataFiles(store)
  await store.delete((await keysOf(store, 'lanes/1/1/0')).slice(0, 1))
  await broker.engine.checkpoint()
  kill()
  const next = await TestBroker.start(env, store, settings)
  await env.clock.sleep(1000)
  assert.ok(
    next.warnings.some(message => message.startsWith('records are lost')),
    next.warnings.join('\n'),
  )
  await assert.rejects(textsOf(next.log(topic), 0), /unavailable/)
})

for (const isLost of [false, true]) {
  const outcome = isLost ? 'is given up for both if the lanes lack the records of one' : 'returns for both'
  simulated(`a file that two partitions share ${outcome}`, async (env, store) => {
    const { broker, kill } = await mortalBroker(env, store, { sharesFiles: true })
    const topic = await broker.createTopic('orders', 2)
    await Promise.all([broker.produce(topic, ['a', 'b']), broker.produce(topic, ['x'], 1)])
    await broker.flushed(topic)
    await broker.flushed(topic, 1)
    assert.equal((await dataFilesIn(store, 'topics/orders')).length, 1)
    await deleteDataFiles(store)
    await broker.engine.checkpoint()
    if (isLost) await store.delete(['lanes/1/1/00000000000000000000'])
    kill()
    const next = await TestBroker.start(env, store, settings)
    await env.clock.sleep(1000)
    for (const [partition, texts] of [['a', 'b'], ['x']].entries()) {
      if (isLost) await assert.rejects(textsOf(next.log(topic, partition), 0), /unavailable/)
      else assert.deepEqual(await textsOf(next.log(topic, partition), 0), texts)
    }
  })
}

simulated('a dead broker commits late, and the data file of its commit is gone: the records return', async (env, store) => {
  const door = new Door()
  let isDead = false
  const gate = (operation: string, key: string): Promise<void> | void => {
    if (isDead) return new Promise(() => undefined)
    if (operation !== 'putIfAbsent' || !key.includes('_delta_log/') || key.endsWith('00000.json') || key.endsWith('00001.json')) return
    isDead = true
    return door.pass()
  }
  const broker = await TestBroker.start(env, store, { ...settings, gate })
  const topic = await broker.createTopic('orders')
  await broker.produce(topic, ['a'])
  await broker.flushed(topic)
  await broker.produce(topic, ['b', 'c'])
  await door.reached
  const next = await TestBroker.start(env, store, { ...settings, flushIntervalMs: 1000 })
  const { snapshot } = next.engine.shard(topic)!.table
  const files = (await dataFilesIn(store, 'topics/orders')).map(({ key }) => key)
  const uncommitted = files.filter(key => !snapshot.hasFile(key.slice('topics/orders/'.length)))
  assert.equal(uncommitted.length, 1)
  await store.delete(uncommitted)
  door.open()
  await env.clock.sleep(5000)
  await next.produce(topic, ['d'])
  await next.flushed(topic)
  await env.clock.sleep(1000)
  assert.deepEqual(await textsOf(next.log(topic), 0), ['a', 'b', 'c', 'd'])
  assert.deepEqual(await tableTexts(env, store), ['a', 'b', 'c', 'd'])
})

simulated('a commit of which the lane has no copy has lost its file: the records return without a further flush', async (env, store) => {
  const options = { ...settings.options, flushedKeptMs: 600_000 }
  const first = await mortalBroker(env, store, options)
  const topic = await first.broker.createTopic('orders')
  await first.broker.produce(topic, ['a', 'b'])
  // No checkpoint has a copy of a commit any more.
  await env.clock.sleep(200_000)
  await first.broker.produce(await first.broker.createTopic('other'), ['.'])
  await env.clock.sleep(4000)
  first.kill()
  await store.delete((await store.list('topics/orders/')).map(({ key }) => key))
  // This one makes the table anew, and dies before its next checkpoint.
  const second = await mortalBroker(env, store, options)
  await env.clock.sleep(1000)
  second.kill()
  await deleteDataFiles(store)
  const next = await TestBroker.start(env, store, { ...settings, options })
  // After a crash, every table is compared with its logs, so no consumer meets the missing file.
  await env.clock.sleep(1000)
  assert.deepEqual(await textsOf(next.log(topic), 0), ['a', 'b'])
  assert.deepEqual(await tableTexts(env, store), ['a', 'b'])
})

simulated('a VACUUM deletes files of a dead broker after its successor has checked them: the records return', async (env, store) => {
  const topic = await flushAndKill(env, store)
  const next = await TestBroker.start(env, store, settings)
  await env.clock.sleep(2000)
  await deleteDataFiles(store)
  const { table } = next.engine.shard(topic)!
  const vacuum = `${JSON.stringify({ commitInfo: { timestamp: env.clock.now(), operation: 'VACUUM END' } })}\n`
  await store.put(deltaCommitKey(table.location, table.snapshot.version + 1), [Buffer.from(vacuum)])
  await table.poll()
  await env.clock.sleep(1000)
  assert.deepEqual(await tableTexts(env, store), ['a', 'b'])
  assert.deepEqual(await textsOf(next.log(topic), 0), ['a', 'b'])
})

simulated(
  'files of a dead broker are deleted after the check and without a commit: they return before its lane goes',
  async (env, store) => {
    await flushAndKill(env, store)
    const next = await TestBroker.start(env, store, settings)
    await env.clock.sleep(30_000)
    await deleteDataFiles(store)
    await env.clock.sleep(120_000)
    assert.deepEqual([...next.journal.state.incarnations.keys()], [next.engine.incarnation])
    assert.deepEqual(await tableTexts(env, store), ['a', 'b'])
  },
)

for (const isRead of [true, false]) {
  simulated(`a late commit whose file is gone, on an idle topic, ${isRead ? 'is read' : 'is not read'}`, async (env, store) => {
    const topic = await flushAndKill(env, store)
    const next = await TestBroker.start(env, store, { ...settings, options: { ...settings.options, flushedKeptMs: 600_000 } })
    await env.clock.sleep(300_000)
    const { table } = next.engine.shard(topic)!
    await commitMergeWithoutFile(env, store, table, 2)
    if (isRead) await table.poll()
    await env.clock.sleep(isRead ? 1000 : 400_000)
    assert.deepEqual(await tableTexts(env, store), ['a', 'b'])
  })
}
