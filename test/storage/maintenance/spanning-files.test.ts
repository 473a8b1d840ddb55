/** Retention passes a merged file that has records from before and after other files, as 0.6.0 has written them. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mock, test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { mergeOf } from '../../../storage/maintenance/arrangement.ts'
import type { JobSteps } from '../../../storage/maintenance/rewriter/step.ts'
import { FollowedTopic, HOUR } from './followed-topic.ts'

/**
 * Flushes three records, each so many hours old in the end, and merges the files of the first and the last. No record arrives later than its
 * timestamp. The retention is six hours.
 */
async function withSpanningFile(hours: readonly [number, number, number], middleBytes = 5000): Promise<FollowedTopic> {
  const topic = await FollowedTopic.start({
    retention: { ms: 6 * HOUR, bytes: -1 },
    timestampAfterMaxMs: 6 * HOUR,
    maintenance: { mergesFiles: false },
  })
  const { env, shard } = topic
  const log = topic.broker.log(topic.id, 0)
  const endMs = env.clock.now() + Math.max(...hours) * HOUR
  const passUntil = (age: number) => env.pass(Math.max(0, endMs - age * HOUR - env.clock.now()))
  for (const [at, age] of hours.entries()) {
    await passUntil(Math.max(...hours.slice(at)))
    const timestamp = Math.floor(endMs - age * HOUR)
    const records = [{ key: null, headers: [], value: randomBytes(at === 1 ? middleBytes : 10), timestamp }]
    log.append(encodeBatch({ baseOffset: 0, timestampType: 0, codec: 0, records }), { origin: 'client' })
    while (log.flushedOffset <= at) await env.pass(10)
  }
  await passUntil(0)
  const [first, , last] = shard.table.snapshot.files(0)
  async function* merge(): JobSteps<void> {
    yield mergeOf([first!, last!])
  }
  await env.run(shard.maintenance.urgentSteps(merge()))
  assert.deepEqual(rangesOf(topic), ['0-2', '1-1'])
  return topic
}

const rangesOf = ({ shard }: FollowedTopic): string[] => shard.table.snapshot.files(0).map(({ first, last }) => `${first}-${last}`)

test('expired records leave the topic and the table although a younger file spans them', async () => {
  const topic = await withSpanningFile([5, 4, 0])
  const log = topic.broker.log(topic.id, 0)
  await topic.env.pass(1.5 * HOUR)
  assert.equal(log.logStartOffset, 0)
  await topic.env.pass(HOUR)
  assert.deepEqual([log.logStartOffset, rangesOf(topic), topic.broker.warnings], [2, ['2-2'], []])
})

test('a young record before the expired ones keeps them until it expires, and is looked for once', async () => {
  const topic = await withSpanningFile([2, 5, 0])
  const log = topic.broker.log(topic.id, 0)
  await topic.env.pass(3.5 * HOUR)
  assert.equal(log.logStartOffset, 0)
  await topic.env.pass(HOUR)
  assert.equal(log.logStartOffset, 2)

  const mixed = await withSpanningFile([0, 5, 5])
  const search = mock.method(mixed.broker.log(mixed.id, 0), 'offsetForTimestamp')
  await mixed.env.pass(5 * HOUR)
  assert.deepEqual([mixed.broker.log(mixed.id, 0).logStartOffset, search.mock.callCount()], [0, 1])
})

test('no file is rewritten to free less than its size', async () => {
  const topic = await withSpanningFile([5, 4, 0], 1)
  await topic.env.pass(3 * HOUR)
  assert.equal(topic.broker.log(topic.id, 0).logStartOffset, 0)
})
