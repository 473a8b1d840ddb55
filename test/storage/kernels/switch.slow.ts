/** Whole brokers whose kernels are broken: with the setting that turns them off, and without it. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { apiAt, newTopic, produce, valuesOf } from '../../admin/support.ts'
import { assertRuleTests, rules } from '../../monitoring/faults/rules.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../../support/broker.ts'
import { unless } from '../../support/tools.ts'

const documentsOf = word => Array.from({ length: 500 }, (_, n) => JSON.stringify({ id: n, name: `${word} ${n}` }))
const noPrometheus = unless(spawnSync('promtool', ['--version']).status === 0, 'Prometheus is not installed')
const OFF = 'the fast code for typed columns was wrong, and is off until a restart'

async function start(t, store, flags) {
  const args = ['--http-api', 'write', '--table-worker-threads', '2', ...flags]
  const broker = await startTestBroker({ store, args, env: { NODE_OPTIONS: `--import=${import.meta.resolve('./flawed.ts')}` } })
  t.after(() => broker.kill())
  const api = apiAt(broker.http)
  const flushed = async (topic, documents) => {
    await produce(api, topic, documents)
    await eventually('the flush', async () => (await api.call('GET /topics/:topic/table', { topic })).freshness.unflushedRecords === 0)
    return topic
  }
  return {
    broker,
    flushed,
    topicWith: async documents =>
      flushed(await newTopic(api, 1, { 'bayou.value.format': 'auto', 'bayou.table.flush.interval.ms': '100' }), documents),
    replay: async topic => valuesOf(await api.call('GET /topics/:topic/records', { topic, from: 'earliest', limit: 500 })),
    metric: async () => /^bayou_kernel_fault (.+)$/m.exec(await (await fetch(`${broker.http}/metrics`)).text())[1],
    findings: async () => (await api.call('GET /doctor', {})).findings.filter(({ id }) => id === 'table.kernels'),
    faults: () => broker.log.filter(({ fault }) => fault !== undefined).map(({ msg, fault }) => [msg, fault]),
  }
}

test('a broken kernel is not used with table.kernels.enable=false, or after the first difference', async t => {
  const store = await freshStore()
  const [users, canaries] = [documentsOf('user'), documentsOf('canary')]
  const plain = await start(t, store, ['--table-kernels-enable=false'])
  const topics = await Promise.all([users, users, users, canaries].map(plain.topicWith))
  assert.deepEqual([await plain.metric(), plain.faults()], ['0', []])
  assert.equal(await plain.broker.stop(), 0)

  const fast = await start(t, store, [])
  t.after(() => removeStore(store))
  assert.equal((await fast.replay(topics[0]))[1], users[1].replace('user', 'User'))
  const healthy = await fast.metric()
  assert.deepEqual([healthy, await fast.findings()], ['0', []])

  await fast.topicWith(canaries)
  // The first topic is in the cache, and the others keep both threads busy.
  assert.deepEqual(await Promise.all(topics.map(fast.replay)), [users, users, users, canaries])
  assert.deepEqual(await eventually('the log', () => fast.faults()[0] && fast.faults()), [[OFF, 'the reader and the reference differ']])
  const [finding] = await fast.findings()
  assert.equal(finding.severity, 'error')
  assert.match(finding.message, /the reader and the reference differ/)

  await t.test('the alert fires', { skip: noPrometheus }, async t => {
    const input_series = [{ series: 'bayou_kernel_fault{job="bayou"}', values: `${healthy}x4 ${await fast.metric()}x4` }]
    const expr = 'count(ALERTS{alertstate="firing"})'
    const promql_expr_test = [
      { expr, eval_time: '4m', exp_samples: [] },
      { expr, eval_time: '5m', exp_samples: [{ labels: '{}', value: 1 }] },
    ]
    const rule = rules.filter(({ alert }) => alert === 'BayouKernelFault')
    await assertRuleTests(t, rule, '1m', [{ interval: '1m', input_series, promql_expr_test }])
  })
})
