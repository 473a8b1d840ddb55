/** Sources that differ from Apache Kafka, as mocks. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { eventually } from '../support/broker.ts'
import { mockSource } from './mock-source.ts'
import { startBayou } from './start-bayou.ts'
import { Target, ask } from './support.ts'

describe('a link', { concurrency: true }, () => {
  it("passes the offsets that Redpanda's compaction leaves at the end, but not those that it is slow to return", async t => {
    const [cluster, target] = await startBayou(t, 1)
    const logs = [
      { end: 5, offsets: [0, 1, 2, 3, 4], slow: [2, 3] },
      { end: 5, offsets: [0, 2] },
      { end: 6, offsets: [] },
      { end: 2, offsets: [0, 1], slow: [0, 1] },
    ]
    // The fetch of the link stays at the first offset that it has not got.
    logs[0].offsets = [0, 1]
    const configs = { 'cleanup.policy': 'compact', 'delete.retention.ms': '-1' }
    const setOnTopic = { 'remote.storage.enable': 'true' }
    const logDirs = { '/data': 1000, 'remote://bucket': 5000 }
    const { address } = await mockSource(t, { clusterId: 'redpanda.mock', topic: 'prices', logs, configs, setOnTopic, logDirs })
    const { bytes, findings } = JSON.parse(await target.ok(`link check --bootstrap ${address} --topics prices --json`))
    assert.deepEqual([bytes, findings.some(({ message }) => message.includes('tiered storage'))], [5000, true])
    await target.ok(`link create old --bootstrap ${address} --topics prices`)
    await eventually('the first records', async () => (await target.bounds('prices'))[0][1] === 2)
    logs[0].offsets = [0, 1, 2, 3, 4]
    await eventually('the gap', async () => (await target.bounds('prices'))[1][1] === 5)
    await eventually('the emptied partition', async () => (await target.bounds('prices'))[2][1] === 6)
    assert.deepEqual(
      (await target.bounds('prices')).map(([, end]) => end),
      [2, 5, 6, 0],
    )
    assert.equal(cluster.brokers[0].services.topics.byName('prices').configs['delete.retention.ms'], '9223372036854775807')
  })

  it('stops when it may have missed a tombstone, until that is accepted', async t => {
    const [, target] = await startBayou(t, 1)
    const logs = [{ end: 3, offsets: [0, 2] }]
    const { address } = await mockSource(t, {
      clusterId: 'old',
      topic: 'users',
      logs,
      configs: { 'cleanup.policy': 'compact', 'delete.retention.ms': '1' },
      timestamp: Date.now(),
    })
    await target.ok(`link create old --bootstrap ${address} --topics users`)
    const copied = async (...offsets) => {
      logs[0] = { end: (offsets.at(-1) ?? 2) + 1, offsets: [...logs[0].offsets, ...offsets] }
      await eventually('the records', async () => (await target.bounds('users'))[0][1] === logs[0].end)
      return await target.run('link status old')
    }
    assert.deepEqual([(await copied()).code, (await copied(3)).code], [0, 0])
    logs[0] = { end: 6, offsets: [...logs[0].offsets, 5] }
    const { problem } = await target.mirror('old', 'users', ({ state }) => state === 'stopped')
    assert.match(problem, /from offset 4 on .* may keep keys that were deleted.*bayou link restart old users --skip-lost/)
    assert.equal((await target.bounds('users'))[0][1], 4)
    await target.ok('link restart old users --skip-lost')
    assert.equal((await copied(6)).code, 0)
  })

  const compact = { 'cleanup.policy': 'compact' }
  const kept = { 'bayou.table.retention.ms': '-1' }
  for (const [title, clusterId, configs, later, stops] of [
    ['has the last record', 'old', compact, { end: 4, offsets: [2, 3] }, false],
    ['has compacted it', 'old', compact, { end: 4, offsets: [0, 3] }, true],
    ['has compacted it, and is a Bayou', 'old', { ...compact, 'bayou.table.flush.interval.ms': '1000' }, { end: 4, offsets: [3] }, false],
    ['has compacted it, and all after it', 'redpanda.mock', compact, { end: 4, offsets: [0, 1] }, true],
    ['has deleted it', 'old', {}, { start: 3, end: 4, offsets: [3] }, false],
    ['has deleted it, and the table here keeps it', 'old', kept, { start: 3, end: 4, offsets: [3] }, true],
  ] as const)
    it(`${stops ? 'stops' : 'goes on'} if after a pause the source ${title}`, async t => {
      const [cluster, target] = await startBayou(t, 1)
      const logs = [{ end: 3, offsets: [0, 1, 2] }]
      const { address } = await mockSource(t, { clusterId, topic: 'users', logs, setOnTopic: configs, timestamp: Date.now() })
      await target.ok(`link create old --bootstrap ${address} --topics users`)
      const copied = end => eventually('the records', async () => (await target.bounds('users'))[0][1] === end)
      await copied(3)
      if (configs === kept) assert.equal(cluster.brokers[0].services.topics.byName('users').configs['bayou.table.retention.ms'], '-1')
      await target.ok('link pause old')
      logs[0] = later
      await target.ok('link resume old')
      if (stops) {
        const { problem } = await target.mirror('old', 'users', ({ state }) => state === 'stopped')
        assert.match(problem, /no longer had the record at offset 2, so the mirror could not be compared.*topics delete.*--skip-lost/)
        assert.equal((await target.bounds('users'))[0][1], 3)
        await target.ok('link restart old users --skip-lost')
      }
      await copied(4)
      assert.equal((await target.mirror('old', 'users', ({ lag }) => lag === 0)).problem, null)
      await target.ok('link status old')
    })

  for (const [title, configs, later, stops] of [
    ['compacted the last record', compact, { end: 4, offsets: [0, 3] }, false],
    ['compacted it after a clean election', compact, { end: 4, offsets: [0, 3], epochEnd: 3 }, false],
    ['deleted it after a clean election', kept, { start: 3, end: 4, offsets: [3], epochEnd: 3 }, false],
    ['compacted it after an unclean election', compact, { end: 4, offsets: [0, 3], epochEnd: 2 }, true],
  ] as const)
    it(`${stops ? 'stops' : 'goes on'} after a restart if a source with leader epochs has ${title}`, async t => {
      const [cluster, before] = await startBayou(t, 1)
      const logs = [{ end: 3, offsets: [0, 1, 2] }]
      const topicId = 'ABEiM0RVZneImaq7zN3u_w'
      const { address } = await mockSource(t, {
        clusterId: 'old',
        topic: 'users',
        topicId,
        logs,
        setOnTopic: configs,
        timestamp: Date.now(),
      })
      await before.ok(`link create old --bootstrap ${address} --topics users`)
      await eventually('the records', async () => (await before.bounds('users'))[0][1] === 3)
      await cluster.brokers[0].stop()
      logs[0] = later
      const target = Target.of(await cluster.add(0))
      t.after(() => target.close())
      await target.mirror('old', 'users', ({ state, lag }) => (stops ? state === 'stopped' : state === 'copying' && lag === 0))
      await eventually('the records', async () => (await target.bounds('users'))[0][1] === (stops ? 3 : 4))
    })

  it('is checked for transactions that began later, and not in the first partition', async t => {
    const [, target] = await startBayou(t, 1)
    const logs = [
      { end: 0, offsets: [] },
      { end: 3, offsets: [0, 1, 2] },
    ]
    const { address } = await mockSource(t, { clusterId: 'old', topic: 'paid', logs, transactionsFrom: 2 })
    assert.match(await target.ok(`link check --bootstrap ${address} --topics paid`), /warning +paid +it has transactions/)
  })

  it('passes batches on in requests that Event Hubs accepts', async t => {
    const [, target] = await startBayou(t, 1)
    const logs = [0, 1, 2].map(() => ({ end: 0, offsets: [] }))
    const { address, produceBytes } = await mockSource(t, { clusterId: 'hub', topic: 'events', logs })
    await target.ok(`link create hub --bootstrap ${address} --topics events`)
    await target.mirror('hub', 'events', ({ lag }) => lag === 0)
    const batch = () => encodeBatch({ baseOffset: 0, records: [{ timestamp: Date.now(), key: null, value: Buffer.alloc(400_000) }] })
    const topicData = [{ name: 'events', partitionData: logs.map((_, index) => ({ index, records: [batch()] })) }]
    const { responses } = await ask(target.address, Produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
    assert.deepEqual(
      responses[0].partitionResponses.map(({ errorCode }) => errorCode),
      [0, 0, 0],
    )
    assert.ok(Math.max(...produceBytes) <= 1_046_528, produceBytes.join())
  })
})
