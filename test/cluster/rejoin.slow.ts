/** A broker that the others have fenced joins again in the same process, unless its node id was taken. */
import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { login } from '../admin/support.ts'
import { batchOf, createTopic, metadata, produce } from '../api/support.ts'
import { newFolder, secured } from '../declarations/support.ts'
import { writeVolume } from '../helm/volume.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { RawClient } from '../support/raw-client.ts'

const count = ({ log }: TestBroker, text: string): number => log.filter(({ msg }) => String(msg).includes(text)).length

/** Broker 1 is the one with a short session. */
async function scene(t: TestContext, env = {}, more: readonly string[] = []) {
  const store = mkdtempSync(join(tmpdir(), 'bayou-rejoin-'))
  const started: TestBroker[] = []
  t.after(() => Promise.all(started.map(broker => broker.kill())).then(() => rmSync(store, { recursive: true })))
  const start = async (id: number, sessionMs = 600_000): Promise<TestBroker> => {
    const args = [`--node-id=${id}`, '--broker-heartbeat-interval-ms=300', `--broker-session-timeout-ms=${sessionMs}`, ...more]
    started.push(await startTestBroker({ store, args, env }))
    return started.at(-1)!
  }
  const [other, broker] = [await start(0), await start(1, 8000)]
  const fence = async (): Promise<void> => {
    const before = count(other, 'has left the cluster')
    broker.process.kill('SIGSTOP')
    await eventually('the fence', () => count(other, 'has left the cluster') > before)
  }
  /** Makes the probe of each start fail until the returned function is called. */
  const breakProbe = (): (() => void) => {
    const path = join(store, 'probe')
    rmSync(path, { recursive: true, force: true })
    writeFileSync(path, '')
    return () => renameSync(path, `${path}.away`)
  }
  return { other, broker, start, fence, breakProbe }
}

test('a fenced broker serves again on its ports, each time as a new incarnation', async t => {
  const { other, broker, fence } = await scene(t)
  const admin = await RawClient.connect(other.address)
  t.after(() => admin.close())
  for (const round of [1, 2]) {
    await fence()
    broker.process.kill('SIGCONT')
    await eventually('its return', () => count(broker, 'ready') > round)
    await eventually('both brokers', async () => (await metadata(admin, [])).brokers.length === 2)
  }
  const starts = broker.log.filter(({ msg }) => msg === 'ready')
  assert.equal(new Set(starts.map(({ incarnation }) => incarnation)).size, starts.length)
  assert.equal(new Set(starts.map(({ kafka, http, nodeId }) => JSON.stringify([kafka, http, nodeId]))).size, 1)
  assert.match(await (await fetch(`${broker.http}/metrics`)).text(), /\nprocess_resident_memory_bytes \d/)
  const topic = await createTopic(admin)
  assert.equal(await other.stop(), 0)
  const client = await RawClient.connect(broker.address)
  t.after(() => client.close())
  await eventually('a record', async () => (await produce(client, topic, batchOf(['a']))).errorCode === 0)
  assert.deepEqual([await broker.stop(), count(broker, 'a bug')], [0, 0])
})

test('a broker that joins again keeps the last valid content of its files', async t => {
  const folder = newFolder(t)
  const acl = 'TOPIC:LITERAL:a ALLOW READ * User:ann'
  writeVolume(folder, { file: `topics: [{ name: a }]\nacls: [${acl}]`, users: 'ann:secret' })
  const files = [`--declarations-file=${folder}/file`, `--sasl-users=${folder}/users`]
  const { broker, fence } = await scene(t, {}, [...files, ...Object.entries(secured).flat()])
  writeVolume(folder, { file: `acls: [${acl.replace('READ', 'Read')}]`, users: '' })
  await fence()
  broker.process.kill('SIGCONT')
  await eventually('its return', () => count(broker, 'ready') > 1 || count(broker, 'joining the cluster failed') > 0)
  assert.equal((await fetch(`${broker.http}/api/v1/topics/a/records`, { headers: login('ann', 'secret') })).status, 200)
})

test('the earlier incarnations of a broker are freed', async t => {
  const { broker, fence } = await scene(t, { NODE_OPTIONS: `--expose-gc --import=${import.meta.resolve('./count-engines.ts')}` })
  const post = (path, body) =>
    fetch(`${broker.http}/api/v1${path}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })
  for (const round of [1, 2]) {
    // Code that is loaded on first use must not keep the broker that has loaded it.
    for (const topic of ['a', 'b']) assert.ok((await post(`/topics/${topic}/records`, { records: [{ value: '{}' }] })).ok)
    assert.match(await (await post('/sql', { sql: 'SELECT count(*) AS records FROM a' })).text(), /records/)
    for (const path of ['/metrics', '/subjects', '/iceberg/v1/config']) assert.ok((await fetch(`${broker.http}${path}`)).ok)
    await fence()
    broker.process.kill('SIGCONT')
    await eventually('its return', () => count(broker, 'ready') > round)
  }
  await eventually('one engine', async () => {
    const before = count(broker, 'engines')
    broker.process.kill('SIGUSR2')
    await eventually('the count', () => count(broker, 'engines') > before)
    return broker.log.some(({ started, held }) => Number(started) >= 3 && held === 1)
  })
})

test('while it cannot join, it is live and not ready, and it does not replace a process that takes its node id meanwhile', async t => {
  const { broker, start, fence, breakProbe } = await scene(t)
  await fence()
  const repair = breakProbe()
  broker.process.kill('SIGCONT')
  await eventually('growing pauses', () => broker.log.some(({ pauseMs }) => Number(pauseMs) >= 2000))
  const health = (name: string) => eventually('the port', () => fetch(`${broker.http}/health/${name}`).catch(() => null))
  assert.equal((await health('live')).status, 200)
  await eventually('the reason', async () => {
    const ready = await health('ready')
    assert.equal(ready.status, 503)
    return (await ready.text()).includes('the store cannot be used')
  })
  // A start that has passed its check would replace the successor, as any start does.
  const tries = count(broker, 'is tried again')
  await eventually('a long pause', () => count(broker, 'is tried again') > tries)

  broker.process.kill('SIGSTOP')
  repair()
  const successor = await start(1)
  broker.process.kill('SIGCONT')
  assert.equal(await broker.exited, 3)
  assert.equal(await successor.stop(), 0)
})
