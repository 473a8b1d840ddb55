/** Large fetch sessions in virtual time: moves of topics, and the listeners that parked partitions have on their logs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { fetch } from '../../src/api/01-fetch.ts'
import type { Broker } from '../../src/api/common/services.ts'
import { FetchSessions } from '../../src/fetch/fetch-sessions.ts'
import type { RequestContext } from '../../src/server/handler.ts'
import { Slots } from '../../storage/tasks/slots.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import { SimCluster } from '../transactions/sim-cluster.ts'

const all = Array.from({ length: 40 }, (_, partition) => partition)
const waiting = { maxWaitMs: 600_000, minBytes: 1 }

/** A session over the partitions of a topic, all of which are parked. */
async function parkedSession(env: SimEnv) {
  const cluster = await SimCluster.start(env)
  const node = cluster.nodes[0]!
  const topicId = await node.storage.createTopic('wide', all.length)
  await cluster.move(topicId, node)
  const broker = {
    ...node.services,
    authorizer: null,
    quotas: { fetchBytesMax: () => Infinity },
    fetchSessions: new FetchSessions(node.process, 10),
    storeReads: new Slots(2),
  } as unknown as Broker
  const connection = new AbortController()
  const context = {
    apiVersion: 13,
    clientId: null,
    clientSoftware: { name: 'unknown', version: 'unknown' },
    placesZone: null,
    answerBytesMax: Infinity,
    waitMsMax: Infinity,
    signal: connection.signal,
    whenSent: () => {},
  }
  const send = async (fields: object) => {
    const body = Buffer.concat(Fetch.encodeRequest(13, { maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, topics: [], ...fields }))
    return await fetch.handle(Fetch.decodeRequest(13, body), broker, context as unknown as RequestContext)
  }
  const partitions = all.map(partition => ({ partition, fetchOffset: 0, partitionMaxBytes: 1000 }))
  const { sessionId } = (await send({ sessionEpoch: 0, topics: [{ topicId, partitions }] }))!
  let sessionEpoch = 1
  const next = async (fields: object = {}) =>
    (await send({ sessionId, sessionEpoch: sessionEpoch++, ...fields }))!.responses.flatMap(topic => topic.partitions)
  await next()
  const logs = all.map(partition => node.storage.log(topicId, partition))
  const watched = (): number[] => all.filter(partition => logs[partition]!.hasListeners)
  assert.deepEqual(watched(), all)
  return { env, cluster, node, topicId, logs, connection, context, next, watched, close: () => send({ sessionId, sessionEpoch: -1 }) }
}

function scenario(name: string, body: (session: Awaited<ReturnType<typeof parkedSession>>) => Promise<void>): void {
  const env = new SimEnv(1)
  test(name, () => env.run(parkedSession(env).then(body), 60_000))
}

scenario('a fetch looks only at the partitions with news', async ({ node, topicId, logs, next }) => {
  const visited = new Set<number>()
  for (const log of logs) {
    const placeOf = log.placeOf.bind(log)
    log.placeOf = (...args) => (visited.add(log.partition), placeOf(...args))
  }
  await node.storage.produce(topicId, ['x'], 9)
  await next()
  assert.deepEqual([...visited], [9])
})

scenario('a record ends the wait of a fetch that was still looking for the end of another partition', async session => {
  const { node, topicId, logs, context, next } = session
  const looked = Promise.withResolvers<boolean>()
  logs[0]!.refresh = () => looked.promise
  context.signal = new AbortController().signal
  const news = next({ ...waiting, topics: [{ topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }] })
  await node.storage.produce(topicId, ['x'], 9)
  looked.resolve(true)
  assert.deepEqual(
    (await news).map(({ partitionIndex }) => partitionIndex),
    [9],
  )
})

scenario('the move of a topic ends the wait', async ({ cluster, topicId, next, watched }) => {
  const [news] = await Promise.all([next(waiting), cluster.move(topicId, cluster.nodes[1]!)])
  assert.deepEqual(
    news.map(({ errorCode }) => errorCode),
    all.map(() => KafkaError.NOT_LEADER_OR_FOLLOWER),
  )
  assert.deepEqual(watched(), [])
})

// The tables of topics are polled for appended rows while their logs have listeners.
scenario('parked partitions are watched as long as a fetch waits', async ({ env, node, topicId, next, watched }) => {
  const news = next(waiting)
  await env.clock.sleep(10_000)
  assert.deepEqual(watched(), all)
  await node.storage.produce(topicId, ['x'], 9)
  assert.equal((await news)[0]?.partitionIndex, 9)
})

scenario('a session that is not used leaves no listeners', async ({ env, watched }) => {
  await env.clock.sleep(1000)
  assert.deepEqual(watched(), [])
})

scenario('a session that is closed leaves no listeners', async ({ close, watched }) => {
  await close()
  assert.deepEqual(watched(), [])
})

scenario('a session that is closed during a fetch, whose connection ends, leaves no listeners', async session => {
  const news = session.next(waiting)
  await session.close()
  session.connection.abort()
  await news
  await session.env.clock.sleep(1000)
  assert.deepEqual(session.watched(), [])
})

scenario('a forgotten partition leaves no listener and wakes no fetch', async ({ env, node, topicId, next, watched }) => {
  const news = next({ ...waiting, forgottenTopicsData: [{ topicId, partitions: [0] }] })
  await node.storage.produce(topicId, ['x'], 0)
  await env.clock.sleep(10)
  assert.deepEqual(watched(), all.slice(1))
  await node.storage.produce(topicId, ['x'], 1)
  assert.deepEqual(
    (await news).map(({ partitionIndex }) => partitionIndex),
    [1],
  )
})
