/** Which steps of maintenance run beside each other, and which wait. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RowRemoval } from '../../../storage/erasure/rows.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { Allowance } from '../../../storage/tasks/allowance.ts'
import { Door } from '../engine/support.ts'
import { World } from './world.ts'

const merging = { maintenance: { mergesFiles: true } }

/** Returns a table whose merge has begun, and stands at a door before it writes its file. */
async function stuckInMerge(world, name) {
  const topic = await world.topic(name)
  for (const key of 'abcd') await topic.flush(key)
  const door = new Door()
  const others = world.gate
  world.gate = (operation, key) => (operation === 'put' && key.startsWith(`topics/${name}/data/`) ? door.pass() : others(operation, key))
  await door.reached
  return { topic, door }
}

test('a table that waits for the store holds up no other one, and its wait is measured', () =>
  World.run(async world => {
    const { topic: stuck, door } = await stuckInMerge(world, 'stuck')
    const sinceMs = world.env.nowMs
    const other = await world.topic('other')
    for (const key of 'abcd') await other.flush(key)
    await world.until(() => other.files.length === 1)
    assert.deepEqual([Math.round(stuck.led.maintenanceLagMs), other.led.maintenanceLagMs], [Math.round(world.env.nowMs - sinceMs), 0])
    assert.deepEqual(world.broker.engine.maintenanceBacklog, { tables: 1, lagMs: stuck.led.maintenanceLagMs, topic: 'stuck' })
    door.open()
    await world.until(() => stuck.files.length === 1 && world.broker.engine.maintenanceBacklog.tables === 0)
    assert.deepEqual(world.broker.engine.maintenanceBacklog, { tables: 0, lagMs: 0, topic: null })
    assert.deepEqual(world.broker.warnings, [])
  }, merging))

test('a deletion that fails counts as lag until it succeeds', () =>
  World.run(
    async world => {
      const topic = await world.topic('locked')
      await topic.flush('a')
      const usual = world.gate
      world.gate = (operation, key) =>
        operation === 'putIfAbsent' && key.startsWith('topics/')
          ? Promise.reject(new StoreError('denied', 'locked'))
          : usual(operation, key)
      await world.broker.engine.deleteRecords(topic.led.topicId, 0, 1)
      await world.env.clock.sleep(20 * 60_000)
      assert.ok(topic.led.maintenanceLagMs > 15 * 60_000)
      world.gate = usual
      await world.env.clock.sleep(10 * 60_000)
      assert.deepEqual([topic.files.length, topic.led.maintenanceLagMs], [0, 0])
    },
    { retentionCheckIntervalMs: 300_000 },
  ))

test('a step that outlasts its term is no longer in the backlog', () =>
  World.run(async world => {
    const { topic, door } = await stuckInMerge(world, 'stuck')
    topic.led.scope.cancel()
    await world.env.clock.sleep(1)
    assert.deepEqual(world.broker.engine.maintenanceBacklog, { tables: 0, lagMs: 0, topic: null })
    door.open()
  }, merging))

test('an erasure and a deletion wait for the merge that their table has begun', () =>
  World.run(async world => {
    const { topic, door } = await stuckInMerge(world, 'orders')
    const { version } = topic.snapshot
    const erased = new RowRemoval(topic.led, new Map([[0, [2, 3]]])).advance()
    await topic.deleteRecords(0, 1)
    await world.env.clock.sleep(10_000)
    assert.equal(topic.snapshot.version, version)
    door.open()
    assert.equal(await erased, 'found')
    await world.until(async () => (await topic.query()) === 'b@1 d@3')
    assert.deepEqual([topic.snapshot.version, world.broker.warnings], [version + 3, []])
  }, merging))

test('the merges of many tables take one thread, and a deletion does not wait for it', () =>
  World.run(async world => {
    const topics = await Promise.all(['a', 'b', 'c', 'small'].map(name => world.topic(name)))
    const small = topics.pop()
    await small.flush('x', 'y')
    for (const key of 'abcd') await Promise.all(topics.map(topic => topic.flush(key)))
    const door = new Door()
    const run = world.parquet.run.bind(world.parquet)
    let merges = 0
    world.parquet.run = async (name, input) => {
      if (input.files.length === 4 && ++merges > 0) await door.pass()
      return await run(name, input)
    }
    await door.reached
    await small.deleteRecords(0, 1)
    assert.ok((await world.until(() => small.rows() === 1)) < 1000)
    assert.equal(merges, 1)
    door.open()
    await world.until(() => topics.every(({ files }) => files.length === 1))
  }, merging))

test('an allowance serves urgent claims first and beyond its limit, and forgets those that are given up', async () => {
  const allowance = new Allowance(10)
  const granted = []
  const stop = new AbortController()
  const claim = (name, amount, isUrgent = false, signal = new AbortController().signal) => {
    const one = allowance.claim(amount, isUrgent, signal)
    one.granted.then(
      () => granted.push(name),
      () => granted.push(`no ${name}`),
    )
    return one
  }
  const news = async () => (await Promise.resolve(), granted.splice(0))
  const huge = claim('huge', 1000)
  const [, second] = [claim('first', 6, false, stop.signal), claim('second', 6), claim('third', 1)]
  const urgent = claim('urgent', 10, true)
  assert.deepEqual(await news(), ['huge', 'urgent'])
  second.hurry()
  urgent.release()
  urgent.release()
  assert.deepEqual(await news(), ['second'])
  huge.release()
  assert.deepEqual(await news(), [])
  stop.abort()
  assert.deepEqual(new Set(await news()), new Set(['no first', 'third']))
})
