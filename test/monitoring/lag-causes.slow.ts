/** Provokes the causes of lag in a cluster, and evaluates the chart's alerts on what the coordinator exports. */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/messages/68-consumer-group-heartbeat.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { RecordTimes, SEARCHES_SAVED_MAX, SEARCH_EVERY_MS } from '../../src/lag/record-times.ts'
import type { Question } from '../../src/lag/record-times.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { unless } from '../support/tools.ts'

const DAY_MS = 86_400_000
const run = promisify(execFile)
const skip = unless(spawnSync('promtool', ['--version']).status === 0, 'Prometheus is not installed')
const flags = {
  '--table-flush-interval-ms': '200',
  '--offsets-topic-num-partitions': '1',
  '--http': '127.0.0.1:0',
  '--broker-session-timeout-ms': '600000',
}

test('lag has an age and a cause', async t => {
  const cluster = await TestCluster.start(2, { flags })
  t.after(() => cluster.stop())
  const [first, second] = cluster.brokers as [ClusterBroker, ClusterBroker]
  const [toFirst, toSecond] = await Promise.all([first.connect(), second.connect()])
  const url = `http://127.0.0.1:${first.addresses.http!.port}`
  const { clock } = first.services.env
  const commit = (groupId: string, name: string, committedOffset: number) =>
    eventually('a commit', async () => {
      const partitions = [{ partitionIndex: 0, committedOffset }]
      const { topics } = await toFirst.send(OffsetCommit, 8, { groupId, topics: [{ name, partitions }] })
      return topics[0]!.partitions[0]!.errorCode === 0
    })
  const scrape = async (): Promise<Map<string, number>> => {
    const lines = (await first.services.metrics.registry.metrics()).matchAll(/^bayou_group_(\S+\}) (\S+)$/gm)
    return new Map(lines.map(([, series, value]) => [series!, Number(value)]))
  }

  const orders = await cluster.createTopic('orders', first, 1, { 'retention.ms': `${7 * DAY_MS}` })
  const old = Array.from({ length: 600 }, (_, i) => ({ timestamp: Date.now() - (6 - i / 100) * DAY_MS, value: Buffer.from('x') }))
  await produceOk(toFirst, { name: 'orders' }, batchOf(old.map(one => ({ ...one, timestamp: Math.round(one.timestamp) }))))
  await eventually('the flush', async () => first.services.topics.partition(orders, 0)!.flushedOffset === 600)
  await cluster.move(orders, second)
  const ids = new Map<string, typeof orders>()
  for (const name of ['open', 'ended']) {
    ids.set(name, await cluster.createTopic(name, second))
    const log = second.services.topics.partition(ids.get(name)!, 0)!
    const producer = { producerId: 7, producerEpoch: 0 }
    const batch = batchOf([{ timestamp: Date.now() - 600_000 }], { ...producer, baseSequence: 0, transactional: true })
    assert.equal(log.append(batch, { origin: 'client' }).kind, 'appended')
    if (name === 'ended') log.appendMarker({ ...producer, coordinatorEpoch: 0, committed: true })
    await eventually('the write', async () => log.highWatermark === log.logEndOffset)
  }
  await commit('slow', 'orders', 500)
  const earlier = t.mock.method(clock, 'now', () => Date.now() - 600_000)
  for (const [group, offset] of Object.entries({ gone: 0, stuck: 300, done: 600 })) await commit(group, 'orders', offset)
  await commit('blocked', 'open', 0)
  await commit('marker', 'ended', 1)
  earlier.mock.restore()
  const member = { groupId: 'stuck', memberId: 'one', memberEpoch: 0, rebalanceTimeoutMs: 600_000, topicPartitions: [] }
  await toFirst.send(ConsumerGroupHeartbeat, 1, { ...member, subscribedTopicNames: ['orders'] })
  // This verdict needs half a minute of commits, and has its own tests in virtual time.
  t.mock.method(first.services.waitingConsumers, 'byGroup', () => new Map([['slow', { message: 'It waits.', advice: 'Buffer.' }]]))
  await eventually('all ages', async () => [...(await scrape()).keys()].filter(name => name.startsWith('lag_seconds')).length === 6)
  const series = await scrape()

  await t.test('the metrics, the API, the doctor and the command agree', async () => {
    const days = (group: string): number => Math.round(series.get(`lag_seconds{group="${group}",topic="orders"}`)! / 86_400)
    assert.deepEqual(['gone', 'stuck', 'slow', 'done'].map(days), [6, 3, 1, 0])
    assert.deepEqual([series.get('members{group="gone"}'), series.get('members{group="stuck"}')], [0, 1])
    assert.deepEqual(
      ['records', 'seconds'].map(unit => series.get(`lag_${unit}{group="marker",topic="ended"}`)),
      [0, 0],
    )
    const api = httpClient({ url: `http://127.0.0.1:${second.addresses.http!.port}` })
    const kinds = { gone: 'no-member', stuck: 'stuck-partition', slow: 'waiting-for-commits', blocked: 'open-transaction', marker: '' }
    for (const [group, kind] of Object.entries(kinds))
      assert.equal((await api.call('GET /groups/:group', { group })).causes!.map(one => one.kind).join(), kind)
    const findings = (await api.call('GET /doctor', {})).findings.filter(({ id }) => id === 'group.lag')
    assert.deepEqual(findings.map(({ subject }) => subject).toSorted(), ['group blocked', 'group gone', 'group stuck'])
    const { stdout } = await run(process.execPath, ['bin/bayou.js', 'groups', 'describe', 'gone', '--broker', first.address, '--url', url])
    assert.match(stdout, /The group has no members.*\n.*Start its consumers/)
  })

  await t.test('each cause fires its alert, and no other', { skip }, async () => {
    const folder = mkdtempSync(join(tmpdir(), 'bayou-lag-'))
    t.after(() => rmSync(folder, { recursive: true }))
    // The records of `gone` have just arrived, so they are not near their retention.
    const alerts = { HasNoMember: 'gone', Stuck: 'stuck', WaitsForCommits: 'slow', WaitsForTransaction: 'blocked' }
    const firing = Object.entries(alerts).map(([name, group]) => ({ labels: `{alertname="BayouGroup${name}",group="${group}"}`, value: 1 }))
    // All groups have been active for an hour before.
    const input = Array.from(series, ([name, value]) => ({
      series: `bayou_group_${name.replace('{', '{job="bayou",')}`,
      values: `${name.startsWith('active') ? '1x59' : '_x60'} ${value}x20`,
    }))
    const expr = 'count by (alertname, group) (ALERTS{alertstate="firing",group!=""})'
    const tests = [{ interval: '1m', input_series: input, promql_expr_test: [{ expr, eval_time: '80m', exp_samples: firing }] }]
    const rules = join(import.meta.dirname, '../../helm/bayou/files/alerts.yaml')
    writeFileSync(join(folder, 'tests.json'), JSON.stringify({ rule_files: [rules], tests }))
    await run('promtool', ['test', 'rules', join(folder, 'tests.json')])
  })

  await t.test('deleted records are counted once, a commit ends the cause, and other groups are not searched again', async () => {
    const searches = t.mock.method(second.services.topics.partition(orders, 0) as Required<PartitionLog>, 'firstRecordFrom')
    await toSecond.send(DeleteRecords, 2, {
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 40 }] }],
      timeoutMs: 30_000,
    })
    const deleted = async () => (await scrape()).get('deleted_unread_records_total{group="gone",topic="orders"}')
    await eventually('the count', async () => (await deleted()) === 40, 30_000)
    await commit('gone', 'orders', 600)
    await eventually('no cause', async () => !(await scrape()).keys().some(name => name.includes('cause{group="gone"')), 30_000)
    assert.deepEqual([await deleted(), searches.mock.callCount()], [40, 1])
  })

  await t.test('aborted records are no lag, but a record behind them is', async () => {
    const log = second.services.topics.partition(ids.get('open')!, 0)!
    const seconds = async () => (await scrape()).get('lag_seconds{group="blocked",topic="open"}')!
    assert.ok((await seconds()) >= 600)
    log.appendMarker({ producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, committed: false })
    await eventually('no lag', async () => (await seconds()) === 0, 30_000)
    const offset = await produceOk(toSecond, { name: 'open' }, batchOf([{ timestamp: Date.now() - DAY_MS }]))
    await eventually('the lag', async () => (await seconds()) >= 86_400, 30_000)
    assert.equal((await log.firstRecordFrom!(0, () => true))?.offset, offset)
  })

  await t.test('searches in the store are rationed by time, and those in memory are not', async () => {
    let nowMs = 0
    const stopped = new Proxy(clock, { get: (_, key) => (key === 'monotonic' ? () => nowMs : Reflect.get(clock, key).bind(clock)) })
    const times = new RecordTimes({ ...second.services, clock: stopped, brokerCount: () => 2 })
    const found = async (questions: Question[]) => (await times.answer(questions)).filter(one => typeof one!.next === 'object').length
    const cold = Array.from({ length: 200 }, (_, i): Question => [orders, 0, 100 + i])
    assert.deepEqual([await found(cold), await found(cold)], [SEARCHES_SAVED_MAX, 0])
    nowMs += 10 * SEARCH_EVERY_MS
    assert.equal(await found(cold), 5)
    assert.equal(await found([[orders, 0, await produceOk(toSecond, { name: 'orders' }, batchOf(['new']))]]), 1)
  })

  await t.test('the group of a paused derived topic has no cause until the topic is detached', async () => {
    const api = httpClient({ url })
    await api.call('POST /derived-topics', { name: 'copy', sql: 'SELECT key, 1 AS n FROM ended' })
    const derived = async (metric: string) => [...(await scrape())].find(([name]) => name.startsWith(`${metric}{group="__derived.`))
    await eventually('its commit', () => derived('lag_records'))
    await api.call('POST /derived-topics/:topic/pause', { topic: 'copy' })
    const isBehind = async (): Promise<boolean> => {
      await produceOk(toSecond, { name: 'ended' }, batchOf(['late']))
      return ((await derived('lag_seconds'))?.[1] ?? 0) > 0
    }
    await eventually('its lag', isBehind, 30_000)
    t.mock.method(clock, 'now', () => Date.now() + 600_000)
    await eventually('ten minutes of lag', async () => (await derived('lag_seconds'))![1] >= 600, 30_000)
    assert.equal(await derived('lag_cause'), undefined)
    await api.call('DELETE /derived-topics/:topic', { topic: 'copy' })
    await produceOk(toSecond, { name: 'ended' }, batchOf(['later']))
    await eventually('a cause', () => derived('lag_cause'), 30_000)
  })
})
