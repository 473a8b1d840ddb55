/** `bayou doctor` against a real broker, and against its store after it has stopped. */
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { WaitingClients } from '../../src/cost/waiting-clients.ts'
import { deltaCommitKey, journalKey, journalPrefix } from '../../storage/paths.ts'
import type { Finding } from '../../src/doctor/finding.ts'
import { batchOf, createTopic, produceOk } from '../api/support.ts'
import { bayou, output } from '../cli/support.ts'
import { removeStore } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { RawClient } from '../support/raw-client.ts'

async function doctor(environment: Record<string, string>, ...args: string[]) {
  const { code, out } = await bayou(environment, ['doctor', '--json', ...args])
  const { findings } = JSON.parse(out) as { findings: Finding[] }
  // The latency depends on the load of this machine.
  const problems = findings.filter(({ severity, id }) => severity !== 'ok' && id !== 'store.latency')
  return { code, ids: new Set(findings.map(({ id }) => id)), problems: problems.map(({ id, subject }) => `${id}: ${subject}`) }
}

test('a cluster, a client with small batches, and a store without a broker', async t => {
  const store = await mkdtemp(join(tmpdir(), 'bayou-doctor-'))
  assert.deepEqual((await doctor({}, '--store', store)).problems, ['store.journal: store'])
  const broker = await startEmbeddedBroker({ store })
  t.after(async () => {
    await broker.stop()
    await removeStore(store)
  })
  const env = { BAYOU_URL: broker.http }
  const healthy = await doctor(env)
  assert.deepEqual([healthy.code, healthy.problems], [0, []])
  assert.deepEqual(
    new Set([...healthy.ids].map(id => id.split('.')[0])),
    new Set(['cluster', 'store', 'address', 'security', 'table', 'client']),
  )
  assert.deepEqual((await doctor({ BAYOU_BROKER: broker.address })).ids, new Set(['cluster.connection', 'address.reachable']))

  const client = await RawClient.connect(broker.address, { clientId: 'billing' })
  await client.send(ApiVersions, 3, { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4.1.0' })
  const topic = await createTopic(client, { name: 'orders' })
  for (let count = 0; count < 100; count++) await produceOk(client, topic, batchOf(Array<string>(15).fill('x'.repeat(1024))))
  client.close()
  assert.deepEqual((await doctor(env)).problems, [], 'the store has not held this client back')
  // A broker reports a producer only after it has waited for a minute.
  const held = { clientId: 'billing', host: '127.0.0.1', role: 'producer', remedy: 'client', message: '', advice: '', ageMs: 0 }
  t.mock.method(WaitingClients.prototype, 'heldBack', () => [held])
  assert.match(
    await output(env, 'doctor'),
    /^warning +client billing at 127\.0\.0\.1 \(apache-kafka-java\): .* MB\/s.*\n +Set batch\.size=/m,
  )
  assert.equal((await doctor(env, '--strict')).code, 1)

  await broker.stop()
  const gone = await doctor(env)
  assert.deepEqual([gone.code, gone.problems], [1, ['cluster.connection: connection']])
  const stored = await doctor({}, '--store', store)
  assert.deepEqual([stored.code, stored.problems, stored.ids.has('store.guarantees')], [0, [], true])
  await writeFile(join(store, deltaCommitKey('topics/orders', 0)), 'damaged')
  const damaged = await doctor({}, '--store', store)
  assert.deepEqual([damaged.code, damaged.problems], [1, ['table.log: topic orders']])
  assert.deepEqual((await doctor({}, '--store', join(store, 'none'))).problems, ['store.access: store'])
})

test('a store of a newer release is not blamed on the server', async t => {
  const store = await mkdtemp(join(tmpdir(), 'bayou-doctor-'))
  t.after(() => removeStore(store))
  await mkdir(join(store, journalPrefix), { recursive: true })
  await writeFile(join(store, journalKey(1)), JSON.stringify({ v: 99 }))
  const { code, out } = await bayou({}, ['doctor', '--store', store])
  assert.equal(code, 1)
  assert.match(out, /use a newer release\.\n +Run the release that last wrote to the store/)
})
