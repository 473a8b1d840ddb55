/** Brokers whose files change at different times, as those of pods do. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { stringify } from 'yaml'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { apiAt, login, refused, urlOf, valuesOf } from '../admin/support.ts'
import { clusterOf } from '../derive/support.ts'
import { writeVolume } from '../helm/volume.ts'
import { eventually } from '../support/broker.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { newFolder, secured, shop } from './support.ts'

async function podsOf(t: TestContext) {
  const cluster = await clusterOf(t, 0, { flags: secured })
  const folder = newFolder(t)
  const write = (id: number, file: object, users = 'root:secret'): void =>
    writeVolume(join(folder, `${id}`), { file: stringify(file), users })
  const start = (id: number, file: object): Promise<ClusterBroker> => {
    write(id, file)
    return cluster.add(id, { '--declarations-file': join(folder, `${id}/file`), '--sasl-users': join(folder, `${id}/users`) })
  }
  return { cluster, folder, write, start }
}

const as = (user: string, broker: ClusterBroker, password = 'secret') => apiAt(urlOf(broker), login(user, password))
const troubles = ({ engine }: ClusterBroker): string =>
  engine.duties
    .list()
    .flatMap(({ kind, state, reason }) => (kind.startsWith('declared-') && reason !== null ? `${kind} ${state} ${reason}` : []))
    .join('\n')
const reports = (broker: ClusterBroker, pattern: RegExp) =>
  eventually('the report', () => pattern.test(troubles(broker))).catch(() => assert.match(troubles(broker), pattern))

test('a running cluster gets a masked topic and its reader, and loses the reader again', async t => {
  const { write, start } = await podsOf(t)
  const [, other] = [await start(0, {}), await start(1, {})]
  const { users, quotaStore, topics, acls } = other.services
  for (const id of [0, 1]) write(id, shop, 'root:secret\nann:secret')
  await eventually('the last entry', () => quotaStore.all().has('users/ann') && users.has('ann'))
  assert.equal(topics.byName('masked')?.derivation?.owner, 'root')
  const value = { base64: btoa('\0\0\0\0\u0001\u0002a\u0002b') }
  await as('root', other).call('POST /topics/:topic/records', { topic: 'orders', records: [{ value }] })
  const read = (topic: string, password?: string) => as('ann', other, password).call('GET /topics/:topic/records', { topic })
  assert.equal(await eventually('the row', async () => valuesOf(await read('masked'))[0]), '{"id":"a"}')
  await refused(read('orders'), 403, 'TOPIC_AUTHORIZATION_FAILED')

  // A revocation does not wait for the other broker.
  const generation = (user: string) => users.generationOf(user, 'SCRAM-SHA-256')
  const [ofRoot, ofAnn] = [generation('root'), generation('ann')]
  write(1, {})
  await eventually('the revocation', () => acls.all().size === 0 && !users.has('ann'))
  await assert.rejects(read('masked'), { status: 401 })
  write(1, {}, 'root:secret\nann:other')
  await eventually('the user', () => users.has('ann'))
  await refused(read('masked', 'other'), 403, 'TOPIC_AUTHORIZATION_FAILED')
  assert.deepEqual([generation('root') === ofRoot, generation('ann') === ofAnn], [true, false], 'only the sessions of ann have ended')
})

test('a stale copy undoes nothing, even on the coordinator, and a rollback does', async t => {
  const { cluster, write, start } = await podsOf(t)
  const sized = (bytes: number) => ({ topics: [{ name: 'a', configs: { 'max.message.bytes': bytes } }] })
  const first = await start(0, sized(1000))
  const size = (): number => Number(first.services.topics.byName('a')?.configs['max.message.bytes'])
  assert.equal(size(), 1000, 'the topic exists when the broker is ready')
  write(0, sized(2000))
  await eventually('the change', () => size() === 2000)

  const stale = await start(1, sized(1000))
  await cluster.move(internalBundle, stale)
  await reports(stale, /declared-entries waiting .* broker 0 \(other content\)/)
  await cluster.sync()
  assert.equal(size(), 2000)
  write(0, sized(1000))
  await eventually('the rollback', () => size() === 1000)
  await reports(stale, /^$/)
})

test('a coordinator without the file is named', async t => {
  const { cluster, start } = await podsOf(t)
  await cluster.add(0)
  await reports(await start(1, { quotas: shop.quotas }), /declared-copies waiting .* broker 0 \(no valid file\)/)
})

test('bad files change nothing and stop no restart, and a conflict holds up only its entry', async t => {
  const { write, start } = await podsOf(t)
  const { acls, topics, quotas } = shop
  let broker = await start(0, { acls, topics })
  const bad = { topics: [{ name: 'fresh' }, { name: 'no good' }] }
  write(0, bad, 'root')
  await reports(broker, /line 1 of sasl.users.*\ndeclared-file failing .*file: line 3: topics\[1\]/)
  assert.match(await broker.services.metrics.registry.metrics(), /^bayou_duties\{kind="declared-file",state="failing"\} 2$/m)
  assert.deepEqual([broker.services.acls.all().size, broker.services.users.has('root')], [1, true])

  await broker.stop()
  await assert.rejects(start(0, { acls: ['none'] }), /line 2: acls\[0\]/)
  broker = await start(0, { ...bad, acls })
  const { services } = broker
  await reports(broker, /declared-file failing .*line 3/)
  assert.equal(services.acls.all().size, 1)

  write(0, { topics: [{ name: 'fresh' }], schemas: [{ subject: 'broken', schema: '{' }] })
  await reports(broker, /^declared-schema failing line 4, which holds up the whole file: Invalid schema/)
  assert.equal(services.topics.byName('fresh'), null)

  write(0, { topics: [{ name: 'orders', partitions: 1 }, { name: 'fresh' }], quotas })
  await eventually('three attempts', () =>
    broker.engine.duties.list().some(({ subject, failures }) => subject === 'orders' && failures > 2),
  )
  const { findings } = await as('root', broker).call('GET /doctor', {})
  assert.match(findings.find(({ subject }) => subject === 'declared-topic orders')!.message, /line 2: orders has 2 partitions/)
  assert.deepEqual([services.topics.byName('fresh')?.partitions, services.quotaStore.all().size], [1, 1])
  await services.topics.delete(services.topics.byName('orders')!.id)
  await reports(broker, /^$/)
  assert.equal(services.topics.byName('orders')?.partitions, 1)
})

test('files that a failed script has left empty lift no DENY and lock nobody out', async t => {
  const { cluster, folder, write, start } = await podsOf(t)
  const broker = await start(0, { acls: ['TOPIC:LITERAL:orders DENY READ * User:ann'] })
  const { acls, users } = broker.services
  writeVolume(join(folder, '0'), { file: '', users: '\n' })
  await eventually('the reading', () => troubles(broker).includes('\n') || acls.all().size === 0)
  assert.deepEqual([acls.all().size, users.has('root')], [1, true])
  assert.match(troubles(broker), /sasl.users is empty.*\n.*file: it is empty/)
  await assert.rejects(cluster.add(1, { '--declarations-file': join(folder, '0/file') }), /it is empty/)

  write(0, {}, '# nobody')
  await eventually('the revocation', () => acls.all().size === 0 && !users.has('root'))
})

test('refused configs do not hold up a stricter query', async t => {
  const { write, start } = await podsOf(t)
  const broker = await start(0, { ...shop, derived: [{ name: 'masked', sql: 'SELECT id, email FROM orders' }] })
  const { topics } = broker.services
  await eventually('the derived topic', () => topics.byName('masked') !== null)
  write(0, { ...shop, derived: [{ name: 'masked', sql: 'SELECT id FROM orders', configs: { 'retention.bytes': 1 } }] })
  await reports(broker, /declared-derived failing .*allowDataLoss/)
  const { derivation, configs } = topics.byName('masked')!
  assert.deepEqual([derivation?.sql, configs['retention.bytes']], ['SELECT id FROM orders', undefined])
})
