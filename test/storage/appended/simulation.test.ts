/**
 * Appended rows under crashes, lost replies and jobs of other writers; `Scene.check` is the checker. BAYOU_APPENDED_SEEDS=from-to chooses the
 * seeds of the random runs.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SparkWriter } from '../../support/spark-writer.ts'
import { engineOptions } from '../engine/support.ts'
import { location } from './other-program.ts'
import { RandomRun } from './random-run.ts'
import { Scene, slowStore } from './scene.ts'

for (const how of [
  'killed',
  'asleep',
  'told to move the topic',
  'killed during a VACUUM',
  'killed while replies are lost and writes land late',
] as const) {
  test(`a broker that is ${how} at each step of a hand-over`, async () => {
    let gaps = 0
    for (let step = 1, isOver = false; !isOver; step++) {
      await Scene.run(how.endsWith('late') ? step : 1, { flushIntervalMs: 1000, options: { flushedKeptMs: 60_000 } }, async scene => {
        await scene.broker.produce(scene.topic, ['flushed'], 1)
        await scene.broker.flushed(scene.topic, 1)
        await scene.broker.produce(scene.topic, ['unflushed'])
        await scene.other.append([
          { id: 'a', partition: 0 },
          { id: 'b', partition: 1 },
        ])
        await scene.other.append([{ id: 'c', partition: 0, offset: 0 }])
        const old = scene.process
        const vacuum = await scene.other.vacuum()
        if (how.endsWith('late'))
          scene.faults.rules = [{ ...slowStore, operations: ['putIfAbsent'], loseReply: 0.3, landLate: 0.3, lateMs: [10, 900] }, slowStore]
        if (how.startsWith('killed')) old.killAfter(step)
        else old.pauseAfter(step)
        await new Promise(resolve => old.whenStopped(resolve))
        isOver = scene.consumed.length === 5
        if (how === 'killed during a VACUUM') await vacuum()
        await (how === 'told to move the topic' ? scene.move() : scene.start())
        if (how === 'asleep') old.resume()
        await scene.broker.produce(scene.topic, ['later'])
        await scene.check(['flushed', 'unflushed', 'a', 'b', 'c', 'later'])
        if (scene.log().highWatermark > 4) gaps++
      }).catch((cause: unknown) => Promise.reject(new Error(`step ${step}`, { cause })))
    }
    assert.ok(gaps > 0 || how === 'told to move the topic', 'some steps lie between the reservation and the commit')
  })
}

const [firstSeed = 1, lastSeed = firstSeed] = (process.env['BAYOU_APPENDED_SEEDS'] ?? '1-12').split('-').map(Number)

for (let seed = firstSeed; seed <= lastSeed; seed++) {
  const maintenance = { ...engineOptions.maintenance, compaction: true }
  const laneRetention = { bytesMax: seed % 4 === 0 ? 1_000_000 : 0, ageMaxMs: 60_000, requestBytesMin: 1, cacheBytes: 100_000 }
  const options = { laneRetention, cacheBytes: seed % 2 === 0 ? 0 : 100_000, flushedKeptMs: 60_000, maintenance }
  const settings = { flushIntervalMs: seed % 3 === 0 ? 1000 : 100, options }
  test(`producers, jobs, faults and crashes at random, seed ${seed}`, () => Scene.run(seed, settings, scene => new RandomRun(scene).run()))
  test(`appends that replace commits, moves and crashes, seed ${seed}`, () => Scene.run(seed, settings, replacingRun))
}

async function replacingRun(scene: Scene): Promise<void> {
  const { env, other, store } = scene
  const spark = new SparkWriter(store, env.clock, location)
  const ids: string[] = []
  for (let n = 0; n < 12; n++) {
    ids.push(`record ${n}`, `row ${n}`)
    await scene.broker.produce(scene.topic, [`record ${n}`], env.below(2))
    if (env.oneIn(4)) scene.process.killAfter(1 + env.below(40))
    const moving = n % 4 === 1 ? scene.move() : null
    await spark.commit({ adds: [await other.write([{ id: `row ${n}` }])] }, env.below(400))
    await moving
    await scene.pass(env.below(200))
    scene.process.disarm()
    if (!scene.process.alive) await scene.start()
  }
  await scene.pass(20_000)
  await scene.check(ids)
}
