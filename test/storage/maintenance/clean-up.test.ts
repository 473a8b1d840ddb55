/** Vacuum and the clean-up of the log delete all that is due, and the lag of maintenance shows what they have not. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import type { Commit } from '../../../storage/delta/actions.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { HOUR, MINUTE, Week } from '../../simulation/week/week.ts'

/** An idle table from which `count` files have just been removed. `deleted` gets the path of each deletion. */
async function withRemovedFiles(count: number, beforeDeletion: (week: Week) => Promise<void> = async () => {}) {
  const week = await Week.start({ partitions: 1, bytesPerSecond: 1000, maintenance: { deletedFileRetentionMs: HOUR } })
  const { env, store, objects } = week
  const topic = week.topics[0]!
  const { table } = topic
  topic.isProducing = false
  const commit = async (actions: Partial<Commit>): Promise<void> => {
    await env.run(objects.put(deltaCommitKey(table.location, table.snapshot.version + 1), [encodeCommit(actions)]))
    await env.run(table.poll())
  }
  const paths = Array.from({ length: count }, (_, n) => `data/${n}.parquet`)
  const { metadata } = table.snapshot
  const keptFor = (interval: string): Partial<Commit> => ({
    metadata: { ...metadata, configuration: { ...metadata.configuration, 'delta.deletedFileRetentionDuration': `interval ${interval}` } },
  })
  await commit({ ...keptFor('1 hours'), removes: paths.map(path => ({ path, dataChange: false, deletionTimestamp: env.clock.now() })) })
  const deleted: string[] = []
  const remove = store.delete.bind(store)
  store.delete = async keys => {
    await beforeDeletion(week)
    await remove(keys)
    deleted.push(...keys.map(key => key.slice(table.location.length + 1)))
  }
  return { week, topic, paths, deleted, commit, keptFor }
}

test('all files that are due are deleted, each once, and the lag counts until the last', async () => {
  const { week, topic, paths, deleted } = await withRemovedFiles(21_000, ({ env }) => env.clock.sleep(20_000))
  const { lagMs } = await week.pass(HOUR + 10 * MINUTE)
  assert.equal(deleted.length, paths.length)
  assert.equal(new Set(deleted).size, paths.length)
  assert.ok(lagMs >= 6 * MINUTE, `${lagMs} ms`)
  assert.equal(topic.maintenance.lagMs, 0)
  assert.deepEqual(week.problems, [])
})

for (const [kind, retryMs] of [
  ['denied', 11 * MINUTE],
  ['unavailable', 2 * MINUTE],
] as const) {
  test(`the lag grows while deletions fail as ${kind}, and ends when they succeed`, async () => {
    let fails = true
    const { week, topic, paths, deleted } = await withRemovedFiles(3, async () => {
      if (fails) throw new StoreError(kind, 'no deletions')
    })
    assert.ok((await week.pass(HOUR + 35 * MINUTE)).lagMs > 30 * MINUTE)
    fails = false
    await week.pass(retryMs)
    assert.deepEqual(deleted, paths)
    assert.equal(topic.maintenance.lagMs, 0)
  })
}

test('a vacuum that continues spares files that have come back, and obeys a longer retention', async () => {
  const { week, topic, paths, deleted, commit, keptFor } = await withRemovedFiles(4)
  const vacuum = () => week.env.run(topic.maintenance.upkeep.vacuum(1))
  topic.maintenance.cleanUpAtMs = Infinity
  await week.pass(2 * HOUR)
  await week.env.run(topic.maintenance.upkeep.window.advance())
  assert.deepEqual(await vacuum(), { deleted: 1, more: true })
  await commit({ adds: [{ path: paths[1]!, partitionValues: {}, size: 1, modificationTime: 0, dataChange: true }] })
  assert.deepEqual(await vacuum(), { deleted: 0, more: true })
  await commit(keptFor('3 hours'))
  assert.deepEqual(await vacuum(), { deleted: 0, more: false })
  assert.deepEqual(deleted, [paths[0]])
})

test('a later vacuum deletes no file again, and finds a late tombstone with an old time', async () => {
  const { week, paths, deleted, commit } = await withRemovedFiles(2)
  const deletionTimestamp = week.env.clock.now()
  await week.pass(2 * HOUR)
  await commit({ removes: [{ path: 'data/late.parquet', dataChange: false, deletionTimestamp }] })
  await week.pass(HOUR)
  assert.deepEqual(deleted, [...paths, 'data/late.parquet'])
})
