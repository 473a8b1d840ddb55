/**
 * The random runs with second copies of slow writes to lanes. Some requests hang for seconds before they take effect, so a copy lands after
 * its segment was acknowledged, fenced or deleted. `SEEDS=100` runs more of them.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { joinBody } from '../../storage/objects/keys.ts'
import { longScript } from './cluster/random-run.ts'
import { ClusterWorld } from './cluster/world.ts'
import { randomRunIn } from './random-run.ts'
import { play } from './runs.ts'
import { World } from './world.ts'
import { seedRange } from '../support/seeds.ts'

// Most errors of a run are simulated ones, and their stacks cost more than the rest of it.
Error.stackTraceLimit = 0

const seeds = seedRange(4)
const segmentKey = /^lanes\/\d+\/\d+\/\d+$/

function withResending<W extends World>(world: W): W {
  const { env } = world
  const start = world.startBroker.bind(world)
  world.startBroker = ({ engine, ...settings }, ...rest) => {
    const broker = start({ ...settings, engine: { ...engine, lane: { ...engine.lane, resendShare: 0.5 } } }, ...rest)
    const put = broker.door.putIfAbsent.bind(broker.door)
    // The finale removes the rules, and then expects a store that answers at once.
    const isFaulty = (): boolean => broker.door.rules.length > 0
    const hanging = new Set<string>()
    const created = new Set<string>()
    broker.door.putIfAbsent = async (key, body) => {
      if (!segmentKey.test(key)) return await put(key, body)
      const copy = [joinBody(body)]
      if (hanging.has(key)) world.count('second copies')
      else if (isFaulty() && env.oneIn(12)) {
        hanging.add(key)
        for (let steps = 1 + env.below(40); steps > 0 && isFaulty(); steps--) await env.clock.sleep(100)
        hanging.delete(key)
      }
      const outcome = await put(key, copy)
      if (outcome.kind === 'created' && created.has(key)) world.count('deleted segments created again')
      if (outcome.kind === 'created') created.add(key)
      return outcome
    }
    return broker
  }
  return world
}

const runs = {
  'one broker after the other': (seed: number) => randomRunIn(withResending(new World(seed))),
  'a cluster': (seed: number) => play(withResending(new ClusterWorld(seed, undefined, true)), longScript),
}

for (const [name, run] of Object.entries(runs)) {
  test(`late copies of segments break no promise: ${name}`, async t => {
    let [copies, returned] = [0, 0]
    for (const seed of seeds) {
      const { violations, counts } = await run(seed)
      assert.deepEqual(violations, [], `seed ${seed}`)
      copies += counts['second copies'] ?? 0
      returned += counts['deleted segments created again'] ?? 0
    }
    t.diagnostic(`${copies} second copies, ${returned} deleted segments created again`)
    assert.ok(copies > 0, 'no run had a second copy')
  })
}
