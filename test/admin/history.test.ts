import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Counter, Registry } from 'prom-client'
import { History, ratesOver } from '../../src/http/api/broker/history.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { VirtualEnv } from '../groups/support.ts'
import { TestCluster } from '../support/cluster.ts'

test('an hour is kept, and the rates of brokers that started at different times add up', async () => {
  const env = new VirtualEnv()
  const stopping = new AbortController()
  const counters: [Counter, number][] = []
  const broker = (perSecond: number): History => {
    const registry = new Registry()
    counters.push([new Counter({ name: 'bayou_produced_records_total', help: 'records', registers: [registry] }), perSecond])
    return new History(registry, env.clock, stopping.signal)
  }
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      await setImmediate()
      for (const [counter, perSecond] of counters) counter.inc(perSecond)
      await env.advance(1000)
    }
  }
  const first = broker(5)
  await pass(3003)
  const second = broker(100)
  await pass(1001)
  const rates = ratesOver([await first.samples(), await second.samples()])
  stopping.abort()
  assert.deepEqual([rates.length, rates.at(-1)!.time], [361, env.clock.now()])
  assert.deepEqual([...new Set(rates.map(({ producedRecords }) => producedRecords))], [5, 105])
})

test('a broker shows what another one did before the first request', async t => {
  const cluster = await TestCluster.start(2, { flags: { '--http': '127.0.0.1:0' } })
  t.after(() => cluster.stop())
  const [asked, leader] = cluster.brokers
  await cluster.createTopic('events', leader!)
  await produceOk(await leader!.connect(), { name: 'events' }, batchOf(['a', 'b']))
  const { rates } = await httpClient({ url: `http://127.0.0.1:${asked!.addresses.http!.port}` }).call('GET /history', {})
  assert.ok(rates.some(({ producedRecords }) => producedRecords > 0))
  assert.ok(rates.some(({ produceP99 }) => produceP99 !== null))
})
