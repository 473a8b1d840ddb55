/** Derived topics in one broker, as their users meet them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import avsc from 'avsc'
import { KafkaError } from '../../protocol/errors.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { derivedIdOf } from '../../src/security/derived-clients.ts'
import { writeReceipt } from '../../storage/erasure/documents.ts'
import { apiAt, login, refused, urlOf } from '../admin/support.ts'
import { apiOf, caughtUp, clusterOf, consumed, create, derivedValues, send, statusWhen, stopped } from './support.ts'

const ids = (...all: number[]) => all.map(id => ({ id }))
const texts = (...all: number[]) => ids(...all).map(one => JSON.stringify(one))

test('derived topics in one broker', async t => {
  const cluster = await clusterOf(t, 1, { flags: { '--topic-delete-delay-ms': '3600000' } })
  const broker = cluster.brokers[0]!
  const api = apiOf(broker)
  const derive = (name: string, sql: string, more = {}) => api.call('POST /derived-topics', { name, sql, ...more })

  await t.test('only the query writes the topic, and only it uses its group', async () => {
    await create(api, 'a', ids(1))
    await derive('b', 'SELECT id FROM a')
    await refused(send(api, 'b', ['x']), 403, 'POLICY_VIOLATION', /only its query writes/)
    const [client, id] = [await broker.connect(), derivedIdOf(broker.services.topics.byName('b')!.id)]
    const init = await client.send(InitProducerId, 4, { transactionalId: id, transactionTimeoutMs: 1000 })
    assert.equal(init.errorCode, KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: null }] }]
    const commit = await client.send(OffsetCommit, 8, { groupId: id, topics })
    assert.equal(commit.topics[0].partitions[0].errorCode, KafkaError.GROUP_AUTHORIZATION_FAILED)
    await refused(api.call('DELETE /groups/:group', { group: id }), 403, 'GROUP_AUTHORIZATION_FAILED')
    await refused(api.call('POST /derived-topics/:topic/pause', { topic: 'a' }), 404, 'NO_SUCH_DERIVED_TOPIC')
    await caughtUp(api, 'b')
    await derive('c', 'SELECT id + 10 AS id FROM b')
    await caughtUp(api, 'c')
    await refused(api.call('PATCH /derived-topics/:topic', { topic: 'b', sql: 'SELECT id FROM c' }), 400, 'INVALID_SQL', /cycle/)
    assert.deepEqual([await derivedValues(broker, 'b'), await derivedValues(broker, 'c')], [texts(1), texts(11)])
  })

  await t.test('a query that loses fields or rows gets a warning, and one that reads its own errors is refused', async () => {
    const alter = (sql: string) => api.call('PATCH /derived-topics/:topic', { topic: 'narrow', sql })
    const wide = Object.fromEntries(Array.from({ length: 1200 }, (_, at) => [`f${at}`, at]))
    await api.call('POST /topics', { name: 'wide', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    await send(api, 'wide', [wide], { key: 'k' })
    const { warnings } = await derive('narrow', 'SELECT key, * EXCLUDE (f0) FROM wide')
    assert.match(warnings.join(), /stands for f1, f2, .* more\..*only null.*fields of wide have no column/)
    assert.deepEqual((await alter('SELECT key, f1 FROM wide')).warnings, [])
    await create(api, 'narrow.errors', ids(1))
    await refused(alter('SELECT id FROM "narrow.errors"'), 400, 'INVALID_SQL', /cycle/)
    await create(api, 'loop.errors', ids(1))
    await refused(derive('loop', 'SELECT id FROM "loop.errors"'), 400, 'INVALID_SQL', /cycle/)
  })

  await t.test('a new query takes over without a gap, and a new source begins where it is told', async () => {
    await create(api, 'later', ids(5))
    await api.call('POST /derived-topics/:topic/pause', { topic: 'b' })
    await api.call('PATCH /derived-topics/:topic', {
      topic: 'b',
      sql: 'SELECT -id AS id FROM a UNION ALL SELECT id FROM later',
      from: 'latest',
    })
    await send(api, 'a', ids(2))
    await api.call('POST /derived-topics/:topic/resume', { topic: 'b' })
    assert.deepEqual(await derivedValues(broker, 'b'), texts(1, -2))
  })

  await t.test('it stops at a failure if it is told to, at lost records, and at a deleted source', async () => {
    await create(api, 'source', ids(1))
    await derive('strict', 'SELECT 2 // id AS id FROM source', { onError: 'stop' })
    await send(api, 'source', ids(2, 0, 1))
    await stopped(api, 'strict', /offset 2 of partition 0 of source failed: the query raised an error/)
    assert.deepEqual(await consumed(broker, 'strict'), texts(2, 1))
    await assert.rejects(api.call('POST /sql', { sql: 'FROM strict' }), { code: 'INCOMPLETE', message: /derived topic strict is stopped/ })
    assert.match(JSON.stringify(await api.call('GET /doctor', {})), /"derived.topic","severity":"error","subject":"topic strict"/)
    assert.match(await broker.services.metrics.registry.metrics(), /^bayou_derived_halted_topics 1$/m)
    await api.call('PATCH /derived-topics/:topic', { topic: 'strict', onError: 'list' })
    assert.deepEqual(await derivedValues(broker, 'strict'), texts(2, 1, 2))
    assert.match((await api.call('GET /derived-topics/:topic/errors', { topic: 'strict' })).failures[0].detail, /Division by zero/)

    await api.call('DELETE /topics/:topic', { topic: 'source' })
    await stopped(api, 'strict', /source source was deleted/)
    await create(api, 'source', ids(-1, -2))
    await refused(api.call('POST /derived-topics/:topic/resume', { topic: 'strict' }), 409, 'SOURCE_DELETED')
    await api.call('POST /derived-topics/:topic/pause', { topic: 'strict' })
    await api.call('PATCH /derived-topics/:topic', { topic: 'strict', sql: 'SELECT id FROM source' })
    await api.call('DELETE /topics/:topic/records', { topic: 'source', before: 1 })
    await api.call('POST /derived-topics/:topic/resume', { topic: 'strict' })
    await stopped(api, 'strict', /from the offset 0 on were deleted.*--skip-lost/)
    await api.call('POST /derived-topics/:topic/resume', { topic: 'strict', skipLost: true })
    assert.deepEqual(await derivedValues(broker, 'strict'), texts(2, 1, 2, -2))

    await api.call('DELETE /topics/:topic', { topic: 'source' })
    await stopped(api, 'strict', /was deleted/)
    await api.call('POST /deleted-topics/:topic/undelete', { topic: 'source', as: 'renamed' })
    await send(api, 'renamed', ids(-3))
    await api.call('POST /derived-topics/:topic/resume', { topic: 'strict' })
    assert.deepEqual(await derivedValues(broker, 'strict'), texts(2, 1, 2, -2, -3))
    await send(api, 'renamed', Array(1001).fill('no JSON'))
    await stopped(api, 'strict', /after 1000 consecutive failures/)
    assert.equal((await api.call('GET /derived-topics/:topic', { topic: 'strict' })).failed, 1000)
  })

  await t.test('a compacted source gives a compacted topic, which grows with it', async () => {
    await api.call('POST /topics', { name: 'users', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    await send(api, 'users', [{ age: 20 }, { age: 10 }], { key: 'ann' })
    await refused(
      derive('adults', 'SELECT age AS key, age FROM users', { asEvents: true, configs: { 'cleanup.policy': 'compact' } }),
      400,
      'INVALID_INPUT',
      /new key/,
    )
    await derive('adults', 'SELECT key, age FROM users WHERE age >= 18')
    await api.call('POST /topics/:topic/partitions', { topic: 'users', partitions: 3 })
    await send(api, 'users', [{ age: 30 }], { key: 'bob', partition: 2 })
    assert.deepEqual([await derivedValues(broker, 'adults'), await consumed(broker, 'adults', 2)], [['{"age":20}', null], ['{"age":30}']])
  })

  const register = async (subject: string, schema: string, schemaType = 'AVRO') => {
    const post = (path: string, method: string, body: object) =>
      fetch(urlOf(broker) + path, { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })
    await post(`/config/${subject}`, 'PUT', { compatibility: 'NONE' })
    return Buffer.from([0, 0, 0, 0, (await (await post(`/subjects/${subject}/versions`, 'POST', { schema, schemaType })).json()).id])
  }

  await t.test('Avro: renames are followed, numbers widen, another type fails, and a missing schema is waited for', async () => {
    const avro = async (fields: object[], value: object, prefix?: Buffer) => {
      const schema = { type: 'record', name: 'Order', fields }
      return Buffer.concat([prefix ?? (await register('avro-value', JSON.stringify(schema))), avsc.Type.forSchema(schema).toBuffer(value)])
    }
    const [n, name] = [
      { name: 'n', type: 'int' },
      { name: 'name', type: 'string' },
    ]
    await create(api, 'avro', [await avro([n, name], { n: 1, name: 'a' })], { 'bayou.value.format': 'auto' })
    await derive('of-avro', 'SELECT n + 0 AS n, name FROM avro', { onError: 'list' })
    await derive('copied', 'SELECT n, name FROM avro')
    await send(api, 'avro', [
      await avro([n, { name: 'title', type: 'string', aliases: ['name'] }], { n: 2, title: 'b' }),
      await avro([{ name: 'n', type: 'double' }, name], { n: 2.5, name: 'c' }),
      await avro([{ name: 'n', type: 'string' }, name], { n: 'many', name: 'd' }),
      await avro([{ name: 'n', type: 'long' }], { n: 2 ** 40 }),
    ])
    const rows = ['{"n":1,"name":"a"}', '{"n":2,"name":"b"}', '{"n":2.5,"name":"c"}', '{"n":1099511627776,"name":null}']
    assert.deepEqual(await derivedValues(broker, 'copied'), rows.toSpliced(3, 0, '{"n":"many","name":"d"}'))
    assert.deepEqual(await derivedValues(broker, 'of-avro'), rows)
    assert.deepEqual(
      (await api.call('GET /derived-topics/:topic/errors', { topic: 'of-avro' })).failures.map(one => [one.offset, one.field]),
      [[3, 'n']],
    )
    await send(api, 'avro', [await avro([name, n], { n: 6, name: 'e' }, Buffer.from([0, 0, 0, 0, 6]))])
    await statusWhen(api, 'of-avro', ({ problem }) => /waits for the schema 6 of avro/.test(problem))
    await avro([name, n], { n: 0, name: '' })
    assert.deepEqual(await derivedValues(broker, 'of-avro'), [...rows, '{"n":6,"name":"e"}'])
  })

  await t.test('Avro: times keep their nanoseconds, also in a list, and those in a text fail their record', async () => {
    const nanos = { type: 'long', logicalType: 'timestamp-nanos' }
    const fields = [
      { name: 'one', type: nanos },
      { name: 'list', type: { type: 'array', items: nanos } },
      { name: 'text', type: { type: 'string', 'connect.name': 'io.debezium.time.ZonedTimestamp' } },
    ]
    const schema = { type: 'record', name: 'Times', fields }
    const prefix = await register('times-value', JSON.stringify(schema))
    const usual = { one: 1001, list: [1000], text: '1970-01-01T00:00:00.000001Z' }
    const records = [usual, { ...usual, list: [1000, 1001] }, { ...usual, text: '1970-01-01T00:00:00.000001001Z' }]
    await create(
      api,
      'times',
      records.map(one => Buffer.concat([prefix, avsc.Type.forSchema(schema).toBuffer(one)])),
    )
    await derive('of-times', 'SELECT one, list, text FROM times', { onError: 'list' })
    assert.deepEqual(await derivedValues(broker, 'of-times'), [
      JSON.stringify({ one: '1970-01-01T00:00:00.000001001Z', list: [usual.text], text: usual.text }),
      JSON.stringify({ one: '1970-01-01T00:00:00.000001001Z', list: [usual.text, '1970-01-01T00:00:00.000001001Z'], text: usual.text }),
    ])
    assert.deepEqual(
      (await api.call('GET /derived-topics/:topic/errors', { topic: 'of-times' })).failures.map(one => `${one.offset} ${one.field}`).sort(),
      ['2 text'],
    )
  })

  await t.test('Protobuf: a field is known by its number', async () => {
    const proto = async (fields: string, ...bytes: number[]) =>
      Buffer.concat([await register('proto-value', `syntax = "proto3"; message M { ${fields} }`, 'PROTOBUF'), Buffer.from([0, ...bytes])])
    await create(api, 'proto', [await proto('int32 id = 1; repeated string tags = 2;', 8, 1, 18, 1, 97, 18, 1, 98)])
    await derive('of-proto', 'SELECT id, unnest(tags) AS tag FROM proto')
    await send(api, 'proto', [await proto('int32 number = 1; repeated string labels = 2;', 8, 2, 18, 1, 99)])
    assert.deepEqual(await derivedValues(broker, 'of-proto'), ['{"id":1,"tag":"a"}', '{"id":1,"tag":"b"}', '{"id":2,"tag":"c"}'])
  })

  await t.test('a query that eats memory stops only its own topic', async () => {
    await create(api, 'sizes', ids(1))
    await derive('greedy', 'SELECT len(range(id)) AS id FROM sizes')
    await caughtUp(api, 'greedy')
    await send(api, 'sizes', ids(1e9))
    await stopped(api, 'greedy', /needs more memory than sql.memory.bytes.*offset 1 of partition 0 of sizes/)
    await send(api, 'a', ids(3))
    assert.deepEqual(await derivedValues(broker, 'b'), texts(1, -2, -3))
  })
})

test('a derived topic has the rights of its owner, and its readers need none on the sources', async t => {
  const secured = {
    '--http-auth': 'basic',
    '--sasl-users': 'admin:admin-secret,ann:ann-secret,bob:bob-secret',
    '--super-users': 'User:admin',
    '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  }
  const cluster = await clusterOf(t, 1, { flags: secured })
  const [admin, ann, bob] = ['admin', 'ann', 'bob'].map(user => apiAt(urlOf(cluster.brokers[0]!), login(user, `${user}-secret`)))
  const acl = (user: string, operation: string, resourceName: string) => ({
    acls: [{ principal: `User:${user}`, operation, resourceType: 'TOPIC', resourceName, patternType: 'PREFIXED', host: '127.0.0.1' }],
  })
  await create(admin, 'people', [{ id: '1' }, { id: 'a secret' }])
  const definition = { name: 'masked', sql: 'SELECT id::INT AS id FROM people', onError: 'list' }
  await refused(ann.call('POST /derived-topics', definition), 403, 'TOPIC_AUTHORIZATION_FAILED')
  await admin.call('POST /acls', acl('ann', 'ALL', 'masked'))
  await refused(ann.call('POST /derived-topics', definition), 404, 'UNKNOWN_TOPIC_OR_PARTITION')
  await admin.call('POST /acls', acl('ann', 'READ', 'people'))
  await ann.call('POST /derived-topics', definition)
  await admin.call('POST /acls', acl('bob', 'READ', 'masked'))
  const { sql, failed } = await caughtUp(bob, 'masked')
  assert.deepEqual([sql, failed], [null, 1])
  const detailOf = async api => (await api.call('GET /derived-topics/:topic/errors', { topic: 'masked' })).failures[0].detail
  assert.equal(await detailOf(bob), null)
  assert.match(await detailOf(ann), /a secret/)
  await refused(bob.call('POST /derived-topics/:topic/pause', { topic: 'masked' }), 403, 'TOPIC_AUTHORIZATION_FAILED')

  await admin.call('POST /acls/delete', acl('ann', 'READ', 'people'))
  await send(admin, 'people', [{ id: '2' }])
  await stopped(admin, 'masked', /its owner User:ann is refused/)
  const rows = async () =>
    (await bob.call('GET /topics/:topic/records', { topic: 'masked', from: 'earliest' })).records.map(({ value }) => value)
  assert.deepEqual(await rows(), texts(1))
  await admin.call('PATCH /derived-topics/:topic', { topic: 'masked', sql: definition.sql })
  assert.equal((await caughtUp(admin, 'masked')).owner, 'User:admin')
  assert.deepEqual(await rows(), texts(1, 2))

  await t.test('an owner needs no right to read a topic that filters states', async () => {
    await admin.call('POST /topics', { name: 'states', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    await send(admin, 'states', ids(1), { key: 'k' })
    for (const [operation, name] of Object.entries({ READ: 'states', CREATE: 'few', WRITE: 'few', ALTER_CONFIGS: 'few' }))
      await admin.call('POST /acls', acl('ann', operation, name))
    await ann.call('POST /derived-topics', { name: 'few', sql: 'SELECT * FROM states WHERE id > 0' })
    await caughtUp(admin, 'few')
    for (const verb of ['pause', 'resume'] as const) await admin.call(`POST /derived-topics/:topic/${verb}`, { topic: 'few' })
    await send(admin, 'states', [null], { key: 'k' })
    await caughtUp(admin, 'few')
    await refused(ann.call('GET /topics/:topic/records', { topic: 'few', from: 'earliest' }), 403, 'TOPIC_AUTHORIZATION_FAILED')
  })

  await t.test('no answer names an ancestor or a descendant that its caller may not describe', async () => {
    await admin.call('POST /derived-topics', { name: 'published', sql: 'SELECT id FROM masked' })
    await admin.call('PUT /users/:user', { user: 'cy', password: 'cy-secret' })
    const cy = apiAt(urlOf(cluster.brokers[0]!), login('cy', 'cy-secret'))
    for (const [operation, name] of [
      ['ALL', 'team.'],
      ['READ', 'published'],
      ['READ', 'people'],
      ['DELETE', '@erase:'],
    ])
      await admin.call('POST /acls', acl('cy', operation, name))
    const query = { sql: 'SELECT id FROM published' }
    const created = await cy.call('POST /derived-topics', { name: 'team.copy', ...query })
    const altered = await cy.call('PATCH /derived-topics/:topic', { topic: 'team.copy', ...query })
    for (const { warnings } of [created, altered]) assert.match(warnings.join(), /\(hidden\) lacks the rows of 1 failed record/)
    const erasure = { topic: 'people', where: '"offset" = 0' }
    const preview = await cy.call('POST /topics/:topic/erasures/preview', erasure)
    assert.match(preview.sideEffects.join(), /versions of \(hidden\), published, team.copy\./)
    assert.match((await admin.call('POST /topics/:topic/erasures/preview', erasure)).sideEffects.join(), /versions of masked, published/)
    assert.doesNotMatch(JSON.stringify([created, altered, preview]), /masked/)

    const { topics, env, engine } = cluster.brokers[0]!.services
    const [topicId, id] = [topics.byName('people')!.id, env.uuid()]
    const facts = { id, topicId, topic: 'people', condition: 'key', records: 1, warnings: 0, requestedBy: 'User:cy', requestedMs: 1 }
    await writeReceipt(engine.store, {
      ...facts,
      endedMs: 2,
      derived: ['masked', 'published'].map(topic => ({ topic, id, records: 1 })),
      named: [{ topicId, topic: 'former' }],
      notReached: ['Rows of former that are left. Erase in former too.'],
    })
    const receipt = await cy.call('GET /topics/:topic/erasures/:id', { topic: 'people', id })
    assert.deepEqual(
      receipt.derived.map(({ topic }) => topic),
      ['(hidden)', 'published'],
    )
    assert.deepEqual(receipt.notReached, ['Rows of (hidden) that are left. Erase in (hidden) too.'])
  })

  await t.test('the deletion of a user and the doctor name the topics and views that go on under its name', async () => {
    const findings = async () => (await admin.call('GET /doctor', {})).findings.filter(({ id }) => id === 'derived.owner')
    await admin.call('POST /acls', acl('cy', 'ALL', '@view:counts'))
    await apiAt(urlOf(cluster.brokers[0]!), login('cy', 'cy-secret')).call('POST /views', {
      name: 'counts',
      sql: 'SELECT count(*) FROM published',
    })
    assert.deepEqual(await findings(), [])
    assert.match((await admin.call('DELETE /users/:user', { user: 'cy' })).warnings.join(), /permissions of cy: team.copy, views.counts\./)
    assert.match(
      (await findings()).map(({ severity, message }) => `${severity} ${message}`).join(),
      /^warning .*permissions of cy: team.copy, views.counts\.$/,
    )
    await admin.call('PATCH /derived-topics/:topic', { topic: 'team.copy', sql: 'SELECT id FROM published' })
    await admin.call('PATCH /views/:view', { view: 'counts', sql: 'SELECT count(*) FROM published' })
    assert.deepEqual(await findings(), [])
  })
})
