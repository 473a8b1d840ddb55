/** Three whole brokers with the defaults of S3, which pack, in virtual time on a simulated S3. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { monthSeconds } from '../../src/cost/bill.ts'
import { storePrices } from '../../src/cost/prices.ts'
import type { Overview } from '../../src/contract/cluster.ts'
import { Bucket, longestChain } from '../budgets/bucket.ts'
import { commit, createTopics, events, send, upTo } from '../budgets/clients.ts'

function packedTest(name: string, body: (bucket: Bucket, topics: string[]) => Promise<void>, flags = {}): void {
  test(name, async () => {
    const bucket = new Bucket()
    const run = async (): Promise<void> => {
      for (const id of [1, 2, 3]) await bucket.startNode(id, flags)
      const topics = await createTopics(bucket, 6)
      await commit(bucket, 'first', topics[0]!, 1, 0)
      await bucket.clock.sleep(40_000)
      await body(bucket, topics)
      await bucket.cluster.end()
    }
    await bucket.run(run)
    assert.deepEqual(bucket.bugs, [])
  })
}

/** Sends more often than any of these budgets can write. */
async function trickle(bucket: Bucket, topic: string, seconds: number): Promise<void> {
  const endMs = bucket.env.nowMs + seconds * 1000
  const sender = async (): Promise<void> => {
    while (bucket.env.nowMs < endMs) await send(bucket, [topic])
  }
  await Promise.all(upTo(3).map(sender))
}

packedTest('one lane takes all records and commits, also after a crash, and the overview says why', async (bucket, topics) => {
  const check = async (leader: number, offset: number): Promise<void> => {
    const work = () => Promise.all(topics.flatMap(topic => [send(bucket, [topic]), commit(bucket, topic, topic, 1, offset)]))
    await work()
    const segments = (await bucket.requestsOf(work)).filter(({ kind, key }) => kind === 'PUT' && key.startsWith('lanes/'))
    assert.deepEqual([...new Set(segments.map(({ key }) => Number(key.split('/')[1])))], [leader])
    const { placement, brokers } = (await bucket.cluster.api<Overview>('GET', '/overview')).body
    assert.equal(placement?.mode, 'packed')
    assert.match(placement.reason, new RegExp(`^broker ${leader} leads all`))
    assert.deepEqual(
      brokers.flatMap(one => (one.topics > 0 ? [one.id] : [])),
      [leader],
    )
  }
  await check(1, 1)
  await bucket.cluster.brokers.get(1)!.kill()
  await check(3, 2)
})

packedTest(
  'a transaction with offsets takes three writes in a row',
  async (bucket, topics) => {
    const { kafka } = bucket.cluster
    for (const [n, topic] of topics.entries()) {
      const producer = await kafka.producer(`id-${n}`)
      const place = { topic, partition: 0 }
      // The lane has spent what it had saved, so that requests which arrive within its interval share a write.
      await trickle(bucket, topic, n === 0 ? 30 : 1)
      const requests = await bucket.requestsOf(async () => {
        await Promise.all([kafka.produce(producer, place, events(bucket, 1)), kafka.commit(producer, place, 1)])
        await kafka.end(producer, true)
      })
      assert.equal(longestChain(requests.filter(({ key }) => /^lanes\/\d+\/\d+\/\d/.test(key))).length, 3)
    }
  },
  { '--profile': 'low-cost' },
)

packedTest('the cluster spends one budget, and the heartbeats of its standbys', async (bucket, [topic]) => {
  const dollarsOfWrites = async (): Promise<number> => {
    // The lane repays the other writes over minutes.
    await trickle(bucket, topic!, 900)
    const writes = (await bucket.requestsOf(() => trickle(bucket, topic!, 30))).filter(({ kind }) => kind === 'PUT' || kind === 'LIST')
    return (writes.length * storePrices[0].writes * monthSeconds) / 30e6
  }
  const withStandbys = await dollarsOfWrites()
  assert.ok(withStandbys > 140 && withStandbys < 140 + 2 * 10, `$${withStandbys}`)
  for (const id of [2, 3]) await bucket.cluster.brokers.get(id)!.stop()
  const alone = await dollarsOfWrites()
  assert.ok(alone > 135 && alone < 145, `$${alone}`)
})

packedTest('a rolling restart that turns packing off spreads the topics, and they stay spread', async (bucket, topics) => {
  for (const id of [3, 2, 1]) {
    await bucket.cluster.brokers.get(id)!.stop()
    await bucket.startNode(id, { '--leader-packing-enable': 'false' })
  }
  for (const minutes of [7, 16]) {
    await bucket.clock.sleep(minutes * 60_000)
    const work = () => Promise.all(topics.map(topic => send(bucket, [topic])))
    const segments = (await bucket.requestsOf(work)).filter(({ kind, key }) => kind === 'PUT' && key.startsWith('lanes/'))
    assert.equal(new Set(segments.map(({ key }) => key.split('/')[1])).size, 3)
    const { placement } = (await bucket.cluster.api<Overview>('GET', '/overview')).body
    assert.deepEqual(placement, { mode: 'spread', reason: 'balanced by traffic and partitions' })
  }
})

packedTest('200 idle groups cost less than $45 a month, with the heartbeats of the brokers', async (bucket, [topic]) => {
  const idle = (rounds: number): Promise<unknown> =>
    Promise.all(
      upTo(200).map(async n => {
        await bucket.clock.sleep(n * 25)
        for (const _ of upTo(rounds)) await Promise.all([commit(bucket, `group-${n}`, topic!, 1, 1), bucket.clock.sleep(5000)])
      }),
    )
  await idle(1)
  await bucket.clock.sleep(10 * 60_000)
  const fromMs = bucket.env.nowMs
  const requests = await bucket.requestsOf(() => idle(12))
  const [{ reads, writes }] = storePrices
  const perMillion = requests.reduce((sum, { kind }) => sum + (kind === 'PUT' || kind === 'LIST' ? writes : reads), 0)
  const dollars = ((perMillion / 1e6) * monthSeconds * 1000) / (bucket.env.nowMs - fromMs)
  assert.ok(dollars < 45, `$${dollars}`)
})
