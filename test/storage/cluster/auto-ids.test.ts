/** Brokers with `node.id=auto`. */
import assert from 'node:assert/strict'
import { nodeIdOf } from '../../../storage/engine/membership.ts'
import { keysOf } from '../engine/support.ts'
import { clusterTest } from './support.ts'

clusterTest('brokers that start at once get different ids, and replace none that has a fixed id', async cluster => {
  const next = nodeIdOf('auto', await cluster.state())
  // Its start takes two entries, so the next broker would get this id.
  await cluster.add(next + 2)
  await Promise.all([cluster.add('auto'), cluster.add('auto'), cluster.add('auto')])
  assert.equal(new Set(await cluster.liveIds()).size, 4)
})

clusterTest('an id that is no longer used leaves only the fence and the wall of its lane', async cluster => {
  let node = await cluster.add('auto')
  const topic = await node.createTopic()
  const restarts = 6
  for (let i = 0; i < restarts; i++) {
    await (i % 2 === 0 ? node.kill() : node.stop())
    node = await cluster.add('auto')
    await cluster.produce([topic])
  }
  await cluster.until(() => node.broker.journal.state.incarnations.size === 1, 300_000)
  assert.equal(node.broker.log(topic).highWatermark, restarts)
  const needed = ['topics/', 'meta/journal/', `lanes/${node.broker.engine.lane.brokerId}/`]
  const left = (await keysOf(cluster.store, '')).filter(key => !needed.some(prefix => key.startsWith(prefix)))
  assert.ok(left.length <= 2 * restarts + 1, left.join('\n'))
})
