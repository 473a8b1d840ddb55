/** Broker processes of one cluster: `bayou drain`, SIGTERM, and the exit code of a broker that was found silent. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'

const main = join(import.meta.dirname, '../../src/main.ts')

async function metric({ http }: TestBroker, name: string): Promise<number> {
  const lines = (await (await fetch(`${http}/metrics`)).text()).split('\n')
  return Number(lines.find(line => line.startsWith(`bayou_cluster_${name} `))?.split(' ')[1])
}

test('topics leave a broker that is drained, stopped or paused, and keep their records', async t => {
  const store = await freshStore()
  const brokers: TestBroker[] = []
  t.after(() => Promise.all(brokers.map(broker => broker.kill())).then(() => removeStore(store)))
  const start = async (id: number | 'auto', sessionMs = 60_000): Promise<TestBroker> => {
    const args = ['--node-id', `${id}`, '--broker-heartbeat-interval-ms', '300', '--broker-session-timeout-ms', `${sessionMs}`]
    brokers.push(await startTestBroker({ store, args }))
    return brokers.at(-1)!
  }
  const drain = async (id: number | 'auto'): Promise<string> =>
    (await promisify(execFile)(process.execPath, [main, 'drain', '--store', store, '--node-id', `${id}`])).stdout
  const stays = await start(0)
  const [drained, stopped] = await Promise.all([start(1), start('auto')])
  const kafka = new Kafka({ brokers: [stays.address], logLevel: logLevel.NOTHING, connectionTimeout: 10_000 })
  const topics = ['a', 'b', 'c']
  const produce = async (): Promise<string> => {
    const producer = kafka.producer()
    await producer.connect()
    const offsets = []
    for (const topic of topics) offsets.push((await producer.send({ topic, messages: [{ value: 'v', partition: 0 }] }))[0]!.baseOffset)
    await producer.disconnect()
    return offsets.join()
  }
  assert.equal(await produce(), '0,0,0')
  assert.equal(await metric(stays, 'brokers'), 3)
  assert.deepEqual([await metric(stays, 'coordinator'), await metric(drained, 'coordinator')], [1, 0])
  assert.ok(Number(stopped.log.find(({ msg }) => msg === 'ready')!['nodeId']) > 1000)
  await assert.rejects(drain('auto'), { code: 2 })

  assert.equal(await drain(1), 'broker 1 leads no topics\n')
  await eventually('the move', async () => (await metric(drained, 'moves_total{reason="drain"}')) > 0)
  assert.equal(await metric(drained, 'bundles_led'), 0)
  assert.equal(await produce(), '1,1,1')

  assert.deepEqual(await Promise.all([drained.stop(), stopped.stop()]), [0, 0])
  assert.ok(stopped.log.some(({ msg }) => msg === 'moving topics to broker 0, because this broker drains'))
  assert.equal(await drain(0), 'there is no other broker to take over the topics\n')

  const paused = await start(1, 4000)
  await eventually('its share', async () => (await metric(paused, 'bundles_led')) > 0)
  paused.process.kill('SIGSTOP')
  await eventually('the take-over', async () => (await metric(stays, 'takeovers_total')) === 1)
  assert.equal(await produce(), '2,2,2')
  paused.process.kill('SIGCONT')
  await eventually('its return', () => paused.log.filter(({ msg }) => msg === 'ready').length === 2)
  assert.equal(await paused.stop(), 0)
})

test('a folder that does not exist is not taken for a store without brokers', async t => {
  const store = join(import.meta.dirname, 'no-such-store')
  t.after(() => removeStore(store))
  await assert.rejects(promisify(execFile)(process.execPath, [main, 'drain', '--store', store]), { code: 1, stderr: /does not exist/ })
  assert.equal(existsSync(store), false)
})
