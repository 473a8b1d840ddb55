/** The stream window over its whole length. stream-window.test.ts has what ends it earlier. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readCommit } from '../../../storage/delta/load.ts'
import { DAY, FollowedTopic, HOUR, location } from './followed-topic.ts'

test('flushed files stay for a week and their commits for two, also across a crash, and need no tombstones', async () => {
  const settings = { retention: { ms: -1, bytes: -1 } }
  const topic = await FollowedTopic.start(settings)
  const [first, second] = [await topic.produce(3 * HOUR), await topic.produce(3 * HOUR)]
  await topic.restart(settings)
  const third = await topic.produce(7 * DAY - 7 * HOUR)
  assert.deepEqual(await topic.statesOf(first, second, third), ['kept', 'kept', 'kept'])
  const { table } = topic.shard
  assert.ok(table.snapshot.fileCount <= 3 && table.checkpoint.tombstones < 20, `${table.checkpoint.tombstones} tombstones`)
  assert.equal(await topic.dataFiles(), 24 + table.snapshot.fileCount)
  assert.deepEqual(await topic.pause(), { ms: 7 * DAY, limit: 'maximum' })
  await topic.env.pass(5 * HOUR)
  assert.deepEqual(await topic.statesOf(first, second, third), ['gone', 'gone', 'kept'])
  await topic.env.pass(3 * HOUR)
  assert.deepEqual([await topic.dataFiles(), topic.shard.removedBytes, topic.broker.warnings], [table.snapshot.fileCount, 0, []])
  for (let day = 7; day < 14; day++) {
    assert.notEqual(await readCommit(topic.store, location, first.version), null, `day ${day}`)
    await topic.env.pass(DAY)
  }
  assert.equal(await readCommit(topic.store, location, third.version), null)
})
