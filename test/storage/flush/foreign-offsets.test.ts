/** Rows of other writers that have offsets, and transactions that other writers erase: neither changes what counts as flushed (P4). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Commit } from '../../../storage/delta/actions.ts'
import { encodeCommit, parseCommit } from '../../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { checkpointKey } from '../../../storage/delta/log-files.ts'
import { encodeStats } from '../../../storage/delta/stats.ts'
import { flushAppId } from '../../../storage/delta/app-ids.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { deltaLogPrefix } from '../../../storage/paths.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { SparkWriter } from '../../support/spark-writer.ts'
import { TestBroker } from '../engine/support.ts'
import { batchOf, textsOf } from '../partition/support.ts'

const parquet = new InlineParquet()

/** Rows of another topic with offsets from 0 on, in a file with a name of Spark's. It is no append, so the offsets count. */
async function insertSelect(env: SimEnv, store: MemoryStore, count: number): Promise<void> {
  const texts = Array.from({ length: count }, (_, n) => `theirs ${n}`)
  const encoded = await parquet.encode({ batches: [batchOf(texts)], fromOffset: 0, endOffset: count, compression: 'none' })
  const path = 'partition=0/part-00000-3f0c2a8e-0000-4000-8000-000000000000.c000.snappy.parquet'
  const body = joinBody(encoded.parquet!)
  await store.put(`topics/orders/${path}`, [body])
  const stats = encodeStats({ numRecords: count, minOffset: 0, maxOffset: count - 1 })
  const add = { path, partitionValues: { partition: '0' }, size: body.length, modificationTime: 1, dataChange: false, stats }
  await new SparkWriter(store, env.clock, 'topics/orders').commit({ adds: [add] } satisfies Partial<Commit>, 0)
}

function simulated(name: string, body: (env: SimEnv, store: MemoryStore) => Promise<void>): void {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(body(env, new MemoryStore({ clock: env.clock })))
  })
}

simulated('records are flushed where somebody inserted rows with the same offsets, and consumers get the records', async (env, store) => {
  const broker = await TestBroker.start(env, store, { flushIntervalMs: 100, options: { cacheBytes: 0 } })
  const topic = await broker.createTopic('orders', 2)
  await broker.produce(topic, ['other partition'], 1)
  await broker.flushed(topic, 1)
  await insertSelect(env, store, 10)
  await broker.engine.shard(topic)!.table.poll()
  const ours = Array.from({ length: 10 }, (_, n) => `ours ${n}`)
  for (const text of ours) await broker.produce(topic, [text])
  await broker.flushed(topic)
  const { snapshot } = broker.engine.shard(topic)!.table
  assert.equal(snapshot.txn(flushAppId(topic, 0)), 10)
  assert.equal(
    snapshot.files(0).reduce((rows, { records }) => rows + records!, 0),
    20,
  )
  assert.deepEqual(await textsOf(broker.log(topic), 0), ours)
  // A restart comes to the same end.
  const next = await TestBroker.start(env, store, { flushIntervalMs: 100, options: { cacheBytes: 0 } })
  await next.produce(topic, ['ours 10'])
  await next.flushed(topic)
  assert.deepEqual(await textsOf(next.log(topic), 0), [...ours, 'ours 10'])
})

simulated('a broker that finds a table whose transactions others have erased flushes nothing twice', async (env, store) => {
  const first = await TestBroker.start(env, store, { flushIntervalMs: 100 })
  const topic = await first.createTopic('orders')
  const texts = ['a', 'b', 'c']
  for (const text of texts) {
    await first.produce(topic, [text])
    await first.flushed(topic)
  }
  // The lane's checkpoint is older than all of these flushes.
  await eraseTransactions(store, 'topics/orders')
  const second = await TestBroker.start(env, store, { flushIntervalMs: 100 })
  assert.equal(second.log(topic).flushedOffset, 3)
  await second.produce(topic, ['d'])
  await second.flushed(topic)
  const { snapshot } = second.engine.shard(topic)!.table
  assert.deepEqual(
    snapshot.files(0).map(({ first: from, last }) => [from, last]),
    [
      [0, 0],
      [1, 1],
      [2, 2],
      [3, 3],
    ],
  )
  assert.deepEqual(await textsOf(second.log(topic), 0), [...texts, 'd'])
})

/** A checkpoint without transactions, as those of Spark where `delta.setTransactionRetentionDuration` is set, and the log before it cleaned up. */
async function eraseTransactions(store: MemoryStore, location: string): Promise<void> {
  const keys = (await store.list(deltaLogPrefix(location))).map(({ key }) => key)
  const commits: Uint8Array[] = []
  for (const key of keys) commits.push(encodeCommit({ ...parseCommit((await store.get(key))!, key), txns: [] }))
  const built = await new InlineCheckpointEngine().run({ kind: 'build', log: { parts: [], commits }, removedSinceMs: 0 })
  assert.ok(built.kind === 'built')
  await store.put(checkpointKey(location, keys.length - 1), [built.parquet])
  await store.delete(keys)
}
