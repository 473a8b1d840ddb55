/** The things that a user waits for. Each scene prepares a bucket for its size, and returns the requests of the wait. */
import assert from 'node:assert/strict'
import type { StoreRequest } from '../simulation/simulated-s3.ts'
import { DAY, Week } from '../simulation/week/week.ts'
import type { Process } from '../together/world.ts'
import type { Bucket } from './bucket.ts'
import { commit, consume, createTopics, events, join, send, upTo } from './clients.ts'

export type Scene = (bucket: Bucket, size: number) => Promise<StoreRequest[]>

const MINUTE_MS = 60_000
const FLUSHES = 10

/** Heartbeats and polls of the journal go on all the time, and no client waits for them. */
const withoutPolls = (requests: StoreRequest[]): StoreRequest[] =>
  requests.filter(({ kind, key, readBytes }) => !key.startsWith('meta/brokers/') && (kind !== 'GET' || readBytes > 0))
const below = (prefix: string, requests: StoreRequest[]): StoreRequest[] => requests.filter(({ key }) => key.startsWith(prefix))

/** Starts a broker with topics that have just got their first record. */
async function withTopics(bucket: Bucket, count: number): Promise<{ broker: Process; topics: string[] }> {
  const broker = await bucket.startNode()
  const topics = await createTopics(bucket, count)
  await send(bucket, topics)
  return { broker, topics }
}

/** Starts a broker whose coordinators have served a client, and which has nothing left to do. */
async function atRest(bucket: Bucket, topicCount: number, partitions = 1): Promise<string> {
  await bucket.startNode()
  const [topic] = await createTopics(bucket, topicCount, partitions)
  await commit(bucket, 'first', topic!, 1, 0)
  await bucket.cluster.kafka.producer('first')
  await bucket.clock.sleep(10 * MINUTE_MS)
  return topic!
}

/** Starts a broker with a table of ten files, of which nothing is in memory or in a lane. */
async function withTable(bucket: Bucket, partitions: number, records: number): Promise<string> {
  const broker = await bucket.startNode()
  const [topic] = await createTopics(bucket, 1, partitions)
  for (const _ of upTo(FLUSHES)) {
    await Promise.all(upTo(2).map(() => send(bucket, [topic!], partitions, records / FLUSHES / partitions / 2)))
    await bucket.clock.sleep(6000)
  }
  await broker.stop()
  await bucket.startNode()
  return topic!
}

export const scenes = {
  'start, by topics': async (bucket, size) => {
    await (await withTopics(bucket, size)).broker.stop()
    return await bucket.requestsOf(() => bucket.startNode())
  },

  'start after a kill, by topics with unflushed records': async (bucket, size) => {
    const { broker, topics } = await withTopics(bucket, size)
    await broker.stop()
    const killed = await bucket.startNode()
    await send(bucket, topics)
    await killed.kill()
    return await bucket.requestsOf(() => bucket.startNode())
  },

  'stop, by topics with unflushed records': async (bucket, size) => {
    const { broker } = await withTopics(bucket, size)
    return await bucket.requestsOf(() => broker.stop())
  },

  'take-over until a record is acknowledged, by topics': async (bucket, size) => {
    const { broker, topics } = await withTopics(bucket, size)
    await bucket.startNode(2)
    await broker.kill()
    const requests = withoutPolls(await bucket.requestsOf(() => send(bucket, topics)))
    const verdict = requests.find(({ kind }) => kind === 'PUT')!
    return requests.filter(({ startMs }) => startMs >= verdict.startMs)
  },

  'first fetch after a kill, by unflushed segments': async (bucket, size) => {
    const broker = await bucket.startNode()
    const topics = await createTopics(bucket, 4)
    // The flushes of a small stream slow down to one in five minutes. Wait for the beginning of such an interval.
    const unflushed = async (): Promise<number> => {
      await send(bucket, topics)
      const { topics: all } = (
        await bucket.cluster.http<{ topics: { name: string; table: { unflushedRecords: number } }[] }>('GET', '/v1/topics')
      ).body
      return all.find(({ name }) => name === topics[0])!.table.unflushedRecords
    }
    let sent = 0
    for (; bucket.env.nowMs < 15 * MINUTE_MS; sent++) await Promise.all([send(bucket, topics), bucket.clock.sleep(2000)])
    do sent++
    while ((await unflushed()) < size)
    await broker.kill()
    await bucket.startNode()
    return below('lanes/', await bucket.requestsOf(() => Promise.all(topics.map(topic => consume(bucket, topic, 1, sent)))))
  },

  'first commit of a large group after a kill, by minutes of small commits': async (bucket, size) => {
    const broker = await bucket.startNode()
    const [topic] = await createTopics(bucket, 1, 1000)
    await commit(bucket, 'large', topic!, 1000, 0)
    for (const n of upTo(size * 15)) await Promise.all([commit(bucket, 'large', topic!, 1, n + 1), bucket.clock.sleep(4000)])
    await broker.kill()
    await bucket.startNode()
    return withoutPolls(await bucket.requestsOf(() => commit(bucket, 'large', topic!, 1, 0)))
  },

  'first record of a new topic, by other topics': async (bucket, size) => {
    await atRest(bucket, size)
    const requests = await bucket.requestsOf(async () => await send(bucket, await createTopics(bucket, 1, 1, 'new')))
    return withoutPolls(requests).filter(({ key }) => !key.startsWith('topics/'))
  },

  'join, by groups that join at once': async (bucket, size) => {
    await atRest(bucket, 1)
    return withoutPolls(await bucket.requestsOf(() => Promise.all(upTo(size).map(n => join(bucket, `group-${n}`)))))
  },

  'commit, by partitions': async (bucket, size) => {
    const topic = await atRest(bucket, 1, size)
    return withoutPolls(await bucket.requestsOf(() => commit(bucket, 'first', topic, size, 1)))
  },

  'commit of the same offsets, by partitions': async (bucket, size) => {
    const topic = await atRest(bucket, 1, size)
    await commit(bucket, 'first', topic, size, 1)
    return withoutPolls(await bucket.requestsOf(() => commit(bucket, 'first', topic, size, 1)))
  },

  'transaction with offsets, by partitions': async (bucket, size) => {
    const { kafka } = bucket.cluster
    const topic = await atRest(bucket, 1, size)
    const producer = await kafka.producer('first')
    const requests = await bucket.requestsOf(async () => {
      await Promise.all(upTo(size).map(partition => kafka.produce(producer, { topic, partition }, events(bucket, 1))))
      await kafka.commit(producer, { topic, partition: 0 }, 1)
      await kafka.end(producer, true)
    })
    return below('lanes/', requests)
  },

  'replay of 100,000 records, by partitions': async (bucket, size) => {
    const topic = await withTable(bucket, size, 100_000)
    return below('topics/topic', await bucket.requestsOf(() => consume(bucket, topic, size, 100_000 / size)))
  },

  'sum of a column, by records': async (bucket, size) => {
    const topic = await withTable(bucket, 1, size)
    const requests = await bucket.requestsOf(async () => {
      const { body } = await bucket.cluster.api<{ rows: unknown[][] }>('POST', '/sql', { sql: `SELECT count(amount) FROM "${topic}"` })
      assert.equal(Number(body.rows[0]![0]), size)
    })
    return below('topics/topic', requests)
  },

  'findings of the doctor, by topics whose records are only in their tables': async (bucket, size) => {
    await (await withTopics(bucket, size)).broker.stop()
    await bucket.startNode()
    await bucket.clock.sleep(10 * MINUTE_MS)
    return withoutPolls(await bucket.requestsOf(() => bucket.cluster.api('GET', '/doctor')))
  },

  'an idle hour of three brokers, by topics, with a tenth as many groups': async (bucket, size) => {
    const { topics } = await withTopics(bucket, size)
    await Promise.all([bucket.startNode(2), bucket.startNode(3)])
    const idle = async (minutes: number): Promise<void> => {
      const endMs = bucket.env.nowMs + minutes * MINUTE_MS
      const group = async (n: number): Promise<void> => {
        // Commits that come together share a read of the journal, so they are spread evenly.
        await bucket.clock.sleep((n * 5000) / (size / 10))
        while (bucket.env.nowMs < endMs) await Promise.all([commit(bucket, `group-${n}`, topics[n]!, 1, 1), bucket.clock.sleep(5000)])
      }
      await Promise.all(upTo(size / 10).map(group))
    }
    await idle(15)
    return await bucket.requestsOf(() => idle(60))
  },

  // Only tables: flushes are a model, and a merge makes one request for each file that it reads, and one part for each that it writes.
  'an hour of the eighth day, by kB/s': (bucket, size) => bucket.env.external(eighthDay(size)),
} satisfies Record<string, Scene>

async function eighthDay(kilobytesPerSecond: number): Promise<StoreRequest[]> {
  const requests: StoreRequest[] = []
  const week = await Week.start({ bytesPerSecond: kilobytesPerSecond * 1000, historyMs: 7 * DAY, onRequest: one => requests.push(one) })
  await week.pass(90 * MINUTE_MS)
  requests.length = 0
  const { lagMs } = await week.pass(60 * MINUTE_MS)
  assert.deepEqual([week.problems, lagMs < MINUTE_MS], [[], true])
  return requests
}
