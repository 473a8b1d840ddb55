/** The load that a link puts on its source: with many idle mirrors, with a limit, and across zones. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { KafkaServer } from '../../src/server/server.ts'
import { eventually } from '../support/broker.ts'
import { startBayou } from './start-bayou.ts'
import { metricSum } from './support.ts'

// One at a time: a thousand topics hold up the event loop for longer than brokers wait for the reports of each other.
describe('the load of a link', () => {
  it('grows with the brokers, and not with 1,000 idle mirrors', async t => {
    const serve = t.mock.method(KafkaServer.prototype, 'serve')
    const [sources, source] = await startBayou(t, 2)
    const sourceServers = serve.mock.calls.map(call => call.this as KafkaServer)
    const [targets, target] = await startBayou(t, 2)
    for (let first = 0; first < 1000; first += 50) {
      const topics = Array.from({ length: 50 }, (_, i) => ({ topic: `idle-${first + i}` }))
      await source.admin.createTopics({ topics, waitForLeaders: false, timeout: 30_000 })
    }
    await source.close()
    await target.ok(`link create idle --bootstrap ${source.address} --topics .*`)
    const isCopied = async () => (await target.status('idle')).mirrors.filter(({ lag }) => lag === 0).length === 1000
    await eventually('the mirrors', isCopied, 120_000)
    const counts = async () => ({
      all: await metricSum(sources, 'bayou_requests_total'),
      rounds: await metricSum(sources, 'bayou_requests_total', 'api="Metadata"'),
      fetches: await metricSum(sources, 'bayou_requests_total', 'api="Fetch"'),
      fetchBytes: await metricSum(sources, 'bayou_request_bytes_total', 'api="Fetch"'),
      store: await metricSum(targets, 'bayou_store_operations_total'),
      seconds: performance.now() / 1000,
    })
    const twoRounds = async () => {
      const before = await counts()
      await eventually('two rounds', async () => (await counts()).rounds >= before.rounds + 2)
      return Object.fromEntries(Object.entries(await counts()).map(([name, value]) => [name, value - before[name as keyof typeof before]]))
    }
    // New topics write their tables first, and some may move to the other broker.
    assert.ok((await counts()).store > 0)
    const quiet = await eventually(
      'two quiet rounds',
      async () => {
        const grown = await twoRounds()
        return grown['store']! < 20 * grown['seconds']! && grown['fetchBytes']! < 100 * grown['fetches']! && grown
      },
      120_000,
    )
    // `bayou_connections` also counts those between the source's brokers, which stay for up to a minute after the creation of the topics.
    const connections = sourceServers.reduce((sum, { admitted }) => sum + admitted, 0)
    t.diagnostic(JSON.stringify({ ...quiet, connections }))
    const { all = NaN, rounds = NaN, fetches = NaN, seconds = NaN } = quiet
    const pairs = 2 * 2
    assert.ok(fetches <= pairs * (2 * seconds + 1), `${fetches} fetches in ${seconds} s`)
    // A round asks for the topics, for configs, and each broker for its groups. Other questions follow the clock.
    assert.ok(all - fetches <= 4 * (rounds + 1) + seconds, `${all - fetches} other requests in ${rounds} rounds`)
    // A pair has one for fetches and one for other requests, and the coordinator one to each broker for groups.
    assert.ok(connections >= pairs && connections <= 2 * pairs + 2, `${connections} connections`)
  })

  it('stays below its limit on all brokers together, and follows a new limit at once', async t => {
    const [[, source], [targets, target]] = await Promise.all([startBayou(t, 2), startBayou(t, 2)])
    const topics = ['a', 'b', 'c', 'd']
    const [batchBytes, batches, limit] = [10_000, 30, 200_000]
    for (const topic of topics) {
      await source.create(topic)
      for (let i = 0; i < batches; i++) await source.send(topic, { value: randomBytes(batchBytes) })
    }
    const sinceMs = performance.now()
    await target.ok(`link create slow --bootstrap ${source.address} --topics .* --max-bytes-per-second ${limit}`)
    const copied = () => metricSum(targets, 'bayou_link_copied_bytes_total')
    await eventually('the copy', async () => {
      const bytes = await copied()
      // Each of the four fetchers may be ahead by one response, which has a quarter of a second.
      assert.ok(bytes <= limit * ((performance.now() - sinceMs) / 1000 + 1), `${bytes} bytes after ${performance.now() - sinceMs} ms`)
      return bytes >= topics.length * batches * batchBytes
    })
    t.diagnostic(`${await copied()} bytes in ${performance.now() - sinceMs} ms`)
    for (const topic of topics) await target.caughtUp(source, topic)

    // At this limit, the batch is paid for in a quarter of an hour.
    await target.ok('link alter slow --max-bytes-per-second 1024')
    await source.send('a', { value: randomBytes(900_000) })
    await target.caughtUp(source, 'a')
    await source.send('a', 'next')
    await target.ok('link alter slow --max-bytes-per-second 10000000')
    await target.caughtUp(source, 'a')
  })

  it('stays in the zone of the broker, and goes back to the leader when that has no broker left', async t => {
    const [sources, source] = await startBayou(t, 1, { '--broker-rack': 'a', '--zone-routing': 'on' })
    await source.create('zoned')
    await source.send('zoned', 'first')
    const near = await sources.add(1, { '--broker-rack': 'b' })
    await sources.sync()
    const [targets, target] = await startBayou(t, 1, { '--broker-rack': 'b' })
    await target.ok(`link create zoned --bootstrap ${source.address} --topics zoned`)
    await source.send('zoned', 'second')
    await target.equals(source, 'zoned')
    const bytesFrom = (replica: string) => metricSum(targets, 'bayou_link_copied_bytes_total', `replica="${replica}"`)
    assert.deepEqual([await bytesFrom('leader'), (await bytesFrom('follower')) > 0], [0, true])
    await near.stop()
    await source.send('zoned', 'third')
    await target.equals(source, 'zoned')
    assert.ok((await bytesFrom('leader')) > 0)
  })
})
