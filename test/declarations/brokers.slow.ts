/** Brokers whose files change at different times, as those of pods do. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import pino from 'pino'
import { stringify } from 'yaml'
import { KafkaError } from '../../protocol/errors.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { SaslHandshake } from '../../protocol/messages/17-sasl-handshake.ts'
import { SaslAuthenticate } from '../../protocol/messages/36-sasl-authenticate.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { apiAt, login, refused, urlOf, valuesOf } from '../admin/support.ts'
import { output } from '../cli/support.ts'
import { clusterOf, send, statusWhen } from '../derive/support.ts'
import { writeVolume } from '../helm/volume.ts'
import { eventually } from '../support/broker.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { shareParser } from './shared-parser.ts'
import { avro, newFolder, secured, shop } from './support.ts'

shareParser()

async function podsOf(t: TestContext, flags: Record<string, string> = secured) {
  const cluster = await clusterOf(t, 0, { flags })
  const lines: Record<string, unknown>[] = []
  const log = pino({}, { write: line => void lines.push(JSON.parse(line)) })
  const folder = newFolder(t)
  const write = (id: number, file: object, users = 'root:secret'): void =>
    writeVolume(join(folder, `${id}`), { file: stringify(file), users })
  const start = (id: number, file: object, more = {}, users?: string): Promise<ClusterBroker> => {
    write(id, file, users)
    return cluster.add(
      id,
      { '--declarations-file': join(folder, `${id}/file`), '--sasl-users': join(folder, `${id}/users`), ...more },
      { log },
    )
  }
  return { cluster, folder, write, start, lines }
}

const order = { base64: btoa('\0\0\0\0\u0001\u0002a\u0002b') }
const open = { '--num-partitions': '1' }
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
  await as('root', other).call('POST /topics/:topic/records', { topic: 'orders', records: [{ value: order }] })
  const read = (topic: string, password?: string) => as('ann', other, password).call('GET /topics/:topic/records', { topic })
  assert.equal(await eventually('the row', async () => valuesOf(await read('masked'))[0]), '{"id":"a"}')
  await refused(read('orders'), 403, 'TOPIC_AUTHORIZATION_FAILED')

  // A revocation does not wait for the other broker.
  const keyOf = (user: string) => users.find(user, 'SCRAM-SHA-256')?.storedKey.toString('hex')
  const [ofRoot, ofAnn] = [keyOf('root'), keyOf('ann')]
  write(1, {})
  await eventually('the revocation', () => acls.all().size === 0 && !users.has('ann'))
  await assert.rejects(read('masked'), { status: 401 })
  write(1, {}, 'root:secret\nann:other')
  await eventually('the user', () => users.has('ann'))
  await refused(read('masked', 'other'), 403, 'TOPIC_AUTHORIZATION_FAILED')
  assert.deepEqual([keyOf('root') === ofRoot, keyOf('ann') === ofAnn], [true, false], 'only the sessions of ann have ended')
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
  await assert.rejects(start(0, bad), /line 3: topics\[1\].*no list under acls.*declarations\.file/)
  broker = await start(0, { ...bad, acls })
  const { services } = broker
  await reports(broker, /declared-file failing .*line 3/)
  assert.equal(services.acls.all().size, 1)

  write(0, { topics: [{ name: 'fresh' }], schemas: [{ subject: 'broken', schema: '{' }] })
  await reports(broker, /^declared-schema failing line 4, which blocks the whole file: Invalid schema/)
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
  await as('root', broker).call('POST /topics/:topic/records', { topic: 'orders', records: [{ value: order }] })
  await statusWhen(as('root', broker), 'masked', ({ lag }) => lag === 0)
  write(0, { ...shop, derived: [{ name: 'masked', sql: 'SELECT id FROM orders', configs: { 'retention.bytes': 1 } }] })
  await reports(broker, /declared-derived failing .*allowDataLoss/)
  const { derivation, configs } = topics.byName('masked')!
  assert.deepEqual([derivation?.sql, configs['retention.bytes']], ['SELECT id FROM orders', undefined])
})

/** Asks for a topic as a consumer does, and returns the error code. */
async function use(broker: ClusterBroker, name: string): Promise<number> {
  const { topics } = await (await broker.connect()).send(Metadata, 9, { topics: [{ name }], allowAutoTopicCreation: true })
  return topics[0]!.errorCode
}

test('a topic that a client has created first gets its configs, or at least keeps what they would keep', async t => {
  const { cluster, write, start } = await podsOf(t, { ...open, '--log-retention-ms': '604800000' })
  const [first, other] = [await start(0, {}), await start(1, {})]
  const { topics } = first.services
  const names = ['empty', 'used', 'trimmed']
  for (const name of names) await cluster.createTopic(name, other)
  const api = apiAt(urlOf(other))
  for (const name of ['used', 'trimmed']) await send(api, name, ['a', 'b'], { key: 'k' })
  await other.engine.deleteRecords(topics.byName('trimmed')!.id, 0, 2)
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '5000' }
  const configsOfAll = () => names.map(name => topics.byName(name)!.configs)

  for (const id of [0, 1]) write(id, { topics: names.map(name => ({ name, configs })) })
  await reports(first, /^declared-topic failing line \d+: The configs of used are not changed.*nothing is removed\.$/)
  assert.deepEqual(configsOfAll(), [configs, { 'cleanup.policy': '' }, configs])
  for (const id of [0, 1]) write(id, { topics: names.map(name => ({ name })) })
  await reports(first, /^declared-topic failing line \d+: used has an empty cleanup.policy[^\n]*$/)
  for (const id of [0, 1]) write(id, { topics: [{ name: 'used', configs: { 'cleanup.policy': 'delete', 'retention.ms': 60_000 } }] })
  await reports(first, /because with delete in its cleanup.policy, retention.ms would delete/)
  for (const id of [0, 1]) write(id, { topics: names.map(name => ({ name, configs, allowDataLoss: true })) })
  await eventually('the compaction', () => topics.byName('used')!.configs['cleanup.policy'] === 'compact')
  assert.deepEqual(configsOfAll(), [configs, configs, configs])
})

test('rows that another program has appended keep a declaration from deleting them, although no leader has found them', async t => {
  const { cluster, write, start } = await podsOf(t, open)
  const declared = (retention: number) => ({
    topics: [{ name: 'loaded', configs: { 'retention.ms': retention, 'bayou.table.poll.interval.ms': -1 } }],
  })
  const broker = await start(0, declared(-1))
  const log = 'topics/loaded/_delta_log/'
  const versions = await eventually('the table', async () => (await cluster.store.list(log)).length || null)
  const add = { path: 'part-0.parquet', partitionValues: {}, size: 1, modificationTime: 0, dataChange: true }
  await cluster.store.put(`${log}${String(versions).padStart(20, '0')}.json`, [Buffer.from(JSON.stringify({ add }))])
  write(0, declared(86_400_000))
  await eventually('a decision', () => troubles(broker) !== '' || broker.services.topics.byName('loaded')!.configs['retention.ms'] !== '-1')
  assert.match(troubles(broker), /The configs of loaded are not changed/)
})

test('the use of a declared name creates nothing but the declared topic, and each advice runs as printed', async t => {
  const { write, start } = await podsOf(t, open)
  const [broker] = [await start(0, {}), await start(1, {})]
  const { topics } = broker.services
  const follow = async (advice: RegExp): Promise<void> => {
    await reports(broker, advice)
    await output({ BAYOU_URL: urlOf(broker) }, `${advice.exec(troubles(broker))![1]} --yes`)
  }
  await use(broker, 'paid')
  const file = {
    topics: [{ name: 'a.b', partitions: 2, configs: { 'retention.ms': -1 } }],
    derived: [{ name: 'paid', sql: 'SELECT id FROM "a.b"' }],
  }
  // Nothing is applied while the other broker lacks the file.
  write(0, file)
  await reports(broker, /other content/)
  assert.deepEqual([await use(broker, 'a_b'), await use(broker, 'a.b')], [KafkaError.INVALID_TOPIC_EXCEPTION, KafkaError.NONE])
  assert.partialDeepStrictEqual(topics.byName('a.b'), { partitions: 2, configs: { 'retention.ms': '-1' } })

  write(1, file)
  await follow(/paid already exists as a regular topic.* "bayou (.*)"/)
  assert.deepEqual([await use(broker, 'paid'), topics.byName('paid')], [KafkaError.LEADER_NOT_AVAILABLE, null])
  await send(apiAt(urlOf(broker)), 'a.b', [{ id: 1 }])
  await eventually('the derived topic', () => topics.byName('paid')?.derivation)

  // A soft deletion leaves the name free. A topic that takes it gets the declaration.
  await topics.delete(topics.byName('a.b')!.id, { keepMs: 3_600_000 })
  await reports(broker, /a.b is deleted/)
  await topics.create({ name: 'a.b', partitions: 1, replicationFactor: -1, configs: new Map() }, {})
  await eventually('the declaration', () => topics.byName('a.b')!.configs['retention.ms'] === '-1' && troubles(broker) === '')

  await topics.delete(topics.byName('a.b')!.id)
  await follow(/a.b is deleted.* or "bayou (.*)"/)
  await eventually('the new topic', () => topics.byName('a.b')?.partitions === 2)
})

test('a derived topic from before the ACLs gets the super user as its owner, and names no source to its readers', async t => {
  const { start } = await podsOf(t, open)
  const file = { topics: [{ name: 'secret-source' }], derived: [{ name: 'masked', sql: 'SELECT * EXCLUDE (email) FROM "secret-source"' }] }
  let broker = await start(0, file)
  await send(apiAt(urlOf(broker)), 'secret-source', [{ id: 1, email: 'a' }])
  await eventually('the derived topic', () => broker.services.topics.byName('masked'))
  await send(apiAt(urlOf(broker)), 'secret-source', [{ id: 2, email: 'b', phone: 'c' }])
  const { plan } = broker.services.topics.byName('masked')!.derivation!
  await broker.stop()

  const acls = ['TOPIC:LITERAL:masked ALLOW READ * User:ann', 'CLUSTER:LITERAL:kafka-cluster ALLOW DESCRIBE * User:ann']
  broker = await start(0, { ...file, acls }, secured, 'root:secret\nann:secret')
  const [root, ann] = [as('root', broker), as('ann', broker)]
  await send(root, 'secret-source', [{ id: 3, email: 'd' }])
  await statusWhen(root, 'masked', ({ owner, state, lag }) => owner === 'User:root' && state === 'running' && lag === 0)
  assert.equal(broker.services.topics.byName('masked')!.derivation!.plan, plan, 'the star has not grown')

  const seenBy = async (api: typeof root): Promise<string> =>
    JSON.stringify([
      await api.call('GET /derived-topics', {}),
      (await api.call('GET /doctor', {})).findings.filter(({ id }) => id === 'derived.topic'),
    ])
  assert.match(await seenBy(root), /"name":"secret-source"/)
  assert.doesNotMatch(await seenBy(ann), /secret-source/)
  await root.call('DELETE /topics/:topic', { topic: 'secret-source' })
  await statusWhen(root, 'masked', ({ problem }) => /source secret-source was deleted/.test(problem))
  assert.match(await seenBy(ann), /source \(hidden\) was deleted/)
  assert.doesNotMatch(await seenBy(ann), /secret-source/)
})

test('running and restarted brokers enforce the same ACLs of a file with a bad topic, and reserve its name', async t => {
  const { write, start } = await podsOf(t)
  const [kept, revoked] = ['ann', 'bob'].map(user => `TOPIC:LITERAL:orders ALLOW READ * User:${user}`)
  const usersAt = ({ services }: ClusterBroker) => [...services.acls.all().values()].flat().map(({ principal }) => principal)
  const running = await start(0, { acls: [kept, revoked] })
  const bad = { topics: [{ name: 'orders', configs: { 'retention.ms': 'long' } }], acls: [kept] }
  write(0, bad)
  const restarted = await start(1, bad)
  await reports(running, /declared-file failing .*retention.ms/)
  assert.deepEqual([running, restarted].map(usersAt), [['User:ann'], ['User:ann']])
  for (const { services } of [running, restarted])
    assert.partialDeepStrictEqual(await services.topics.autoCreate('orders'), { code: KafkaError.LEADER_NOT_AVAILABLE })
  write(0, { acls: [kept, revoked] })
  await eventually('the former file', () => usersAt(running).length === 2)
  assert.equal((await running.services.topics.autoCreate('orders')).kind, 'ok')
})

test('each change by a file has a line in the audit log, and what stays or is taken literally has a warning', async t => {
  const { write, start, lines } = await podsOf(t)
  const schemaOf = (...fields: string[]) => [{ subject: 's', schema: avro(...fields), compatibility: 'NONE' }]
  const [former, next] = ['TOPIC:LITERAL:a ALLOW READ * User:ann', 'TOPIC:PREFIXED:pii-* ALLOW READ * User:ann']
  const broker = await start(0, { topics: [{ name: 'a' }], acls: [former] }, {}, 'root:secret\nann:secret\nbob:secret')
  const api = as('root', broker)
  const literals = async () => (await api.call('GET /doctor', {})).findings.filter(({ id }) => id === 'security.literal')
  assert.deepEqual(await literals(), [])
  const topics = [{ name: 'a', partitions: 2, configs: { 'segment.ms': 5000 } }, { name: 'b' }]
  const users = 'root:secret\nann:other\nshop: secret'
  write(0, { acls: [next], topics, schemas: schemaOf('id') }, users)
  await eventually('the changes', async () => broker.services.users.has('shop') && lines.some(({ kind }) => kind === 'schema'))
  const audited = lines.filter(({ route }) => route === 'declarations.file' || route === 'sasl.users')
  assert.deepEqual(
    audited
      .flatMap(line => ((line.allowed ?? line.acls ?? line.users) as string[]).map(change => `${String(line.msg)}: ${change}`))
      .filter(text => !text.includes('CLUSTER') && !text.endsWith('TOPIC s'))
      .toSorted(),
    [
      'ACLs created: TOPIC:PREFIXED:pii-*: ALLOW READ * User:ann',
      'ACLs deleted: TOPIC:LITERAL:a: ALLOW READ * User:ann',
      ...['ann set', 'bob deleted', 'shop set'].map(change => `SCRAM credentials changed: ${change}`),
      ...['ALTER TOPIC a', 'ALTER_CONFIGS TOPIC a', 'CREATE TOPIC a', 'CREATE TOPIC b'].map(change => `administration: ${change}`),
    ],
  )
  assert.ok(audited.some(({ subject }) => subject === 's'))
  const warned = (await literals()).map(({ subject, message }) => `${subject} ${message}`).join('\n')
  assert.match(warned, /^sasl.users line 3 .* blank.*\ndeclarations.file line 2: .*not as a wildcard.*$/)
  assert.equal(lines.filter(({ msg }) => msg === 'a user or an ACL is taken literally').length, 2)
  await as('shop', broker, ' secret').call('GET /session', {})

  const stays = () => lines.find(({ msg }) => msg === 'a declaration does not undo an earlier one')
  write(0, { schemas: schemaOf('id', 'more') }, users)
  await eventually('the second version', () => lines.filter(({ kind }) => kind === 'schema').length === 2)
  assert.equal(stays(), undefined)
  write(0, { schemas: schemaOf('id') }, users)
  assert.match(String((await eventually('the warning', stays)).reason), /^line 2: .*version 2 remains the latest/)
})

test('a new password in the file ends the connections and streams of the old one, and no others', async t => {
  const { write, start } = await podsOf(t)
  const flags = { '--listeners': 'SASL_PLAINTEXT://127.0.0.1:0', '--sasl-enabled-mechanisms': 'PLAIN' }
  const file = { topics: [{ name: 'a' }], acls: ['TOPIC:LITERAL:a ALLOW READ * User:shop'] }
  const broker = await start(0, file, flags, 'root:secret\nshop:leaked')
  const signIn = async (password: string) => {
    const client = await broker.connect()
    await client.send(SaslHandshake, 1, { mechanism: 'PLAIN' })
    assert.equal((await client.send(SaslAuthenticate, 1, { authBytes: Buffer.from(`\0shop\0${password}`) })).errorCode, 0)
    return client
  }
  const client = await signIn('leaked')
  const stream = await fetch(`${urlOf(broker)}/api/v1/topics/a/records/follow`, { headers: login('shop', 'leaked') })
  assert.equal(stream.status, 200)

  write(0, file, 'root:secret\nshop:leaked\nann:secret')
  await eventually('the other user', () => broker.services.users.has('ann'))
  await client.send(Metadata, 9, { topics: [] })

  write(0, file, 'root:secret\nshop:new')
  const isClosed = () =>
    client.send(Metadata, 9, { topics: [] }).then(
      () => false,
      () => true,
    )
  await eventually('the end of the connection', isClosed)
  await (await signIn('new')).send(Metadata, 9, { topics: [] })
  await assert.rejects(stream.text())
})
