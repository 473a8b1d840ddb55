/** What happens to topics whose brokers differ in a setting that they inherit. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { httpClient } from '../../src/contract/http-client.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'

const DISAGREE = 'brokers disagree on a setting that topics inherit'

async function scene(t: TestContext) {
  const store = await freshStore()
  const brokers: TestBroker[] = []
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.kill()))
    await removeStore(store)
  })
  return async (nodeId: number, ...args: string[]) => {
    brokers.push(await startTestBroker({ store, args: [`--node-id=${nodeId}`, ...args] }))
    return brokers.at(-1)!
  }
}

const logged = (broker: TestBroker, message: string) => broker.log.filter(({ msg }) => msg === message)

async function findings(broker: TestBroker) {
  const report = await httpClient({ url: broker.http }).call('GET /doctor', {})
  return report.findings.filter(({ id }) => id === 'cluster.settings')
}

test('the log and the doctor name a retention on which brokers disagree, until they agree', async t => {
  const start = await scene(t)
  const first = await start(0, '--log-retention-ms=-1')
  const second = await start(1)
  const values = '-1 on broker 0; 604800000 or no value on broker 1'
  for (const broker of [first, second]) {
    const line = await eventually('the warning', () => logged(broker, DISAGREE)[0])
    assert.deepEqual([line['setting'], line['values']], ['log.retention.ms', values])
    const [finding, ...others] = await findings(broker)
    assert.deepEqual([finding!.severity, finding!.subject, others], ['warning', 'setting log.retention.ms', []])
    assert.ok(finding!.message.includes(values))
  }
  await second.stop()
  const again = await start(1, '--log-retention-ms=-1')
  assert.deepEqual(await findings(again), [])
  assert.deepEqual([logged(first, DISAGREE).length, logged(again, DISAGREE).length], [1, 0])
})

test('a rolling restart with the same settings is quiet, also if one broker states a default', async t => {
  const start = await scene(t)
  const same = ['--log-retention-ms=-1', '--log-cleanup-policy=compact', '--table-value-format=auto']
  const all = [await start(0, ...same), await start(1, ...same, '--log-retention-bytes=-1')]
  for (const id of [0, 1]) {
    await all[id]!.stop()
    all.push(await start(id, ...same))
    assert.deepEqual(await findings(all.at(-1)!), [])
  }
  assert.deepEqual(
    all.flatMap(broker => logged(broker, DISAGREE)),
    [],
  )
})
