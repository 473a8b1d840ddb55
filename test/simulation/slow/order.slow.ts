/** A producer without idempotence keeps its order while the store is out or overloaded, also through a front. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { errorName } from '../../../protocol/errors.ts'
import { Produce } from '../../../protocol/messages/00-produce.ts'
import { AlterPartitionReassignments } from '../../../protocol/messages/45-alter-partition-reassignments.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { anonymous } from '../../../src/security/principal.ts'
import { compareAll } from '../cluster/finale.ts'
import { SimConnection } from '../wide/network.ts'
import { beginLoad, comeToRest, start } from '../wide/wide-run.ts'
import { packingFlags } from '../../support/packing.ts'
import { Line } from './line.ts'
import { pipeline } from './pipelining.ts'
import { SlowWorld } from './world.ts'

const LOAD = { topics: 1, partitionsPerTopic: 1, groups: 0, transactionalTopics: 0, pauseMs: 6000 }

/** Returns the counts of a run in which `trouble` hits the only broker. */
async function countsWith(hasFront, trouble) {
  const world = new SlowWorld(1, undefined, true)
  if (hasFront) {
    world.flags = { '--one-address': '127.0.0.1:1' }
    // The balancer.
    world.at = () => world.hosts[0] ?? null
  }
  world.replaceOutside()
  const run = async () => {
    await start(world, 1)
    await beginLoad(world, LOAD)
    await Promise.all([pipeline(world, world.topics[0].partitions[0], 120_000), trouble(world.machines.get(1), world.env)])
    await comeToRest(world, 0)
    await compareAll(world)
  }
  await world.env.run(run()).finally(() => world.brokers.forEach(broker => broker.kill()))
  assert.deepEqual(world.violations, [])
  return { acknowledged: world.counts['pipelined requests acknowledged'], failed: world.counts['pipelined requests failed'] ?? 0 }
}

/** Sends one record to the only topic, and returns the name of the error. */
async function sendOne(world, connection, value = null) {
  const records = [encodeBatch({ baseOffset: 0, records: [{ timestamp: world.env.clock.now(), key: null, value }] })]
  const topicData = [{ name: world.topics[0].record.name, partitionData: [{ index: 0, records }] }]
  const { responses } = await connection.send(Produce, 10, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData }, 60_000)
  return errorName(responses[0].partitionResponses[0].errorCode)
}

const outage = ms => (machine, env) => machine.addRule({ failBefore: 1, error: 'throttled', untilMs: env.nowMs + ms })

for (const hasFront of [false, true]) {
  const how = hasFront ? 'through a front' : 'directly'

  test(`an outage within the timeout only makes requests wait, ${how}`, async () => {
    assert.equal((await countsWith(hasFront, outage(25_000))).failed, 0)
  })

  test(`a longer outage fails requests, and no later one overtakes them, ${how}`, async () => {
    assert.ok((await countsWith(hasFront, outage(38_000))).failed > 0)
  })

  test(`nor does one under a lasting overload, in which records are still acknowledged, ${how}`, async () => {
    const { acknowledged, failed } = await countsWith(hasFront, async (machine, env) => {
      outage(5000)(machine, env)
      machine.line = new Line(env, 45_000)
      await env.clock.sleep(120_000)
      machine.line.widen()
    })
    assert.ok(acknowledged > 100 && failed > 0, `${acknowledged} acknowledged, ${failed} failed`)
  })
}

test('a partition that arrives takes no batch behind one that it has refused, until the producer has connected again', async () => {
  const world = new SlowWorld(1, undefined, true)
  world.replaceOutside()
  const run = async () => {
    await start(world, 2)
    await beginLoad(world, LOAD)
    const { id } = world.topics[0].record
    const leads = ({ running }) => running.services.topics.partition(id, 0) !== null
    const successor = world.hosts.find(host => !leads(host))
    const send = over => sendOne(world, over)
    const connection = new SimConnection(world.env, successor, anonymous)
    const refused = 'NOT_LEADER_OR_FOLLOWER'
    assert.deepEqual([await send(connection), await send(connection)], [refused, refused])
    world.hosts.find(leads).broker.kill()
    await world.until('the take-over', 50_000, () => leads(successor))
    assert.equal(await send(connection), refused)
    await world.until('the end of the connection', 1000, () => !connection.isOpen)
    assert.equal(await send(new SimConnection(world.env, successor, anonymous)), 'NONE')
  }
  await world.env.run(run()).finally(() => world.brokers.forEach(broker => broker.kill()))
  assert.deepEqual(world.violations, [])
})

test('a broker that was saturated ends a connection at its first batch for a partition that has left, even if no append waits', async () => {
  const world = new SlowWorld(1, undefined, true)
  world.flags = packingFlags
  world.replaceOutside()
  const run = async () => {
    await start(world, 2)
    await beginLoad(world, LOAD)
    const [{ record }] = world.topics
    const leads = ({ running }) => running.services.topics.partition(record.id, 0) !== null
    const [former, successor] = [world.hosts.find(leads), world.hosts.find(host => !leads(host))]
    const machine = world.machines.get(former.running.nodeId)
    machine.line = new Line(world.env, 200_000)
    const flood = new SimConnection(world.env, former, anonymous)
    const sent = []
    for (; !former.running.services.wasSaturated(); await world.env.clock.sleep(200)) {
      assert.ok(sent.length < 300, 'the broker is saturated within a minute')
      sent.push(sendOne(world, flood, randomBytes(60_000)))
    }
    machine.line.widen()
    await Promise.all(sent)
    const connection = new SimConnection(world.env, former, anonymous)
    const topics = [{ name: record.name, partitions: [{ partitionIndex: 0, replicas: [successor.running.nodeId] }] }]
    await connection.send(AlterPartitionReassignments, 0, { timeoutMs: 30_000, topics }, 60_000)
    await world.until('the move', 50_000, () => leads(successor))
    assert.ok(former.running.services.engine.appends.isOpen)
    assert.equal(await sendOne(world, connection), 'NOT_LEADER_OR_FOLLOWER')
    await world.until('the end of the connection', 1000, () => !connection.isOpen)
  }
  await world.env.run(run()).finally(() => world.brokers.forEach(broker => broker.kill()))
  assert.deepEqual(world.violations, [])
})
