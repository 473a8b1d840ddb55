/** Subjects and decoded records in the HTTP API and in `bayou consume`, with the built-in registry and with an external one. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { NewRecord } from '../../src/contract/records.ts'
import type { Api } from '../../src/contract/routes.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { avro, base64, protobuf, withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { apiAt, login, newTopic, refused, startCluster, urlOf } from './support.ts'

const start = async (flags = {}) => (await startCluster(1, flags)).brokers[0]!
const own = await start()
const outer = await start({ '--schema-registry-url': urlOf(own) })
const registry = new RestClient(urlOf(own))

const [id, name] = [
  { name: 'id', type: 'long' },
  { name: 'name', type: 'string', default: '' },
]
const money = await registry.register('money', record('Money', id))
const references = [{ name: 'Money', subject: 'money', version: 1 }]
const cart = await registry.register('a/b cart', record('Cart', { name: 'total', type: 'Money' }), { references })
await registry.register('users-value', record('User', id))
const user = await registry.register('users-value', record('User', id, name))
await registry.ok('PUT /config/users-value', { compatibility: 'FULL' })
const proto = await registry.register('proto', 'syntax = "proto3"; message A {} message B { int64 n = 1; }', { schemaType: 'PROTOBUF' })
const json = await registry.register('json', '{}', { schemaType: 'JSON' })
const big = 2n ** 63n - 1n

async function filled(api: Api, records: NewRecord[], configs = {}): Promise<string> {
  const topic = await newTopic(api, 2, configs)
  await api.call('POST /topics/:topic/records', { topic, records: records.map(one => ({ partition: 0, ...one })) })
  return topic
}

for (const [title, broker] of Object.entries({ 'the built-in registry': own, 'an external registry': outer })) {
  describe(title, () => {
    const api = apiAt(urlOf(broker))
    const read = async (topic: string, more = {}) =>
      (await api.call('GET /topics/:topic/records', { topic, decode: true, ...more })).records

    test('subjects, versions, references and changes', async () => {
      const subjects = ['a/b cart', 'json', 'money', 'proto', 'users-value']
      assert.deepEqual(await api.call('GET /subjects', {}), { isExternal: broker === outer, subjects })
      assert.deepEqual((await api.call('POST /subject-summaries', { subjects: ['none', '..', 'proto'] })).subjects, [
        { name: 'proto', type: 'PROTOBUF', version: 1, id: proto.id, compatibility: 'BACKWARD' },
      ])
      await api.call('POST /topics', { name: 'users' })
      const subject = 'users-value'
      const summary = { name: subject, type: 'AVRO', version: 2, id: user.id, compatibility: 'FULL', versions: [1, 2], topic: 'users' }
      assert.deepEqual(await api.call('GET /subjects/:subject', { subject }), summary)
      const { hunks } = await api.call('GET /subjects/:subject/changes', { subject, from: 1, to: 2 })
      assert.ok(hunks.flat().includes('+      "name": "name",'))
      const { referrers, text } = await api.call('GET /subjects/:subject/versions/:version', { subject: 'money', version: 1 })
      assert.deepEqual([referrers, text], [[{ subject: 'a/b cart', version: 1 }], JSON.stringify(JSON.parse(money.schema), null, 2)])
      const shown = await api.call('GET /schemas/:schema', { schema: cart.guid })
      assert.deepEqual([shown.id, shown.references, shown.uses], [cart.id, references, referrers])
      await refused(api.call('GET /subjects/:subject', { subject: 'none' }), 404, 'NO_SUCH_SUBJECT')
      await refused(api.call('GET /subjects/:subject/changes', { subject, from: 1, to: 3 }), 404, 'NO_SUCH_VERSION')
      await refused(api.call('GET /schemas/:schema', { schema: '999' }), 404, 'NO_SUCH_SCHEMA')
    })

    test('records are decoded by prefix and header, only on request, and keep their bytes', async () => {
      const guid = Buffer.from(`01${proto.guid.replaceAll('-', '')}`, 'hex')
      const topic = await filled(api, [
        { key: base64(withId(money.id, avro(1))), value: base64(withId(user.id, avro(big, 'é'))) },
        { value: base64(withId(cart.id, avro(-3))) },
        { value: base64(protobuf([1, big])), headers: [{ key: '__value_schema_id', value: base64(avro(guid, 1, 1)) }] },
        { value: base64(withId(json.id, Buffer.from('[1.0]'))) },
        { key: base64(Buffer.alloc(8)), value: 'plain' },
        { value: base64(withId(999, avro(1))) },
        { value: base64(withId(user.id, avro(1))) },
      ])
      const records = await read(topic)
      assert.deepEqual(
        records.map(({ decodedValue }) => decodedValue?.json ?? decodedValue?.error),
        [
          `{"id":${big},"name":"é"}`,
          '{"total":{"id":-3}}',
          `{"n":${big}}`,
          '[1.0]',
          undefined,
          'the schema was not found in the registry',
          'the bytes do not match the schema',
        ],
      )
      assert.deepEqual(records[0]!.decodedKey, { schema: String(money.id), type: 'AVRO', subject: null, json: '{"id":1}', error: null })
      assert.equal(records[4]!.decodedKey, undefined)
      const plain = records.map(one => Object.fromEntries(Object.entries(one).filter(([field]) => !field.startsWith('decoded'))))
      assert.deepEqual(await read(topic, { decode: undefined }), plain)
      const [cut] = await read(topic, { truncate: 25 })
      assert.deepEqual([cut!.decodedValue!.json, cut!.isTruncated], [`{"id":${big}`, true])
    })

    test('values without an id are read by the subject of the topic, also if they begin like an id', async () => {
      const values = [avro(5, 'five'), avro(0, 'zero')].map(bytes => ({ value: base64(bytes) }))
      const topic = await filled(api, [...values, { value: base64(withId(money.id, avro(1))) }], { 'bayou.value.subject': 'users-value' })
      assert.deepEqual(
        (await read(topic)).map(({ decodedValue }) => [decodedValue!.json, decodedValue!.subject]),
        [
          ['{"id":5,"name":"five"}', 'users-value'],
          ['{"id":0,"name":"zero"}', 'users-value'],
          ['{"id":1}', null],
        ],
      )
    })
  })
}

test("a value that fits both ways is shown with the topic's subject", async () => {
  const broker = await start({})
  const [api, schemas] = [apiAt(urlOf(broker)), new RestClient(urlOf(broker))]
  await schemas.register(
    'updates',
    record('Update', ...['a', 'b', 'c', 'd', 'email'].map(field => ({ name: field, type: ['null', 'string'] }))),
  )
  const other = await schemas.register('other', '"string"')
  const topic = await filled(api, [{ value: base64(withId(other.id, avro('ok'))) }], { 'bayou.value.subject': 'updates' })
  const { decodedValue } = (await api.call('GET /topics/:topic/records', { topic, decode: true })).records[0]!
  assert.deepEqual([decodedValue!.subject, /"email":.*"ok"/.test(decodedValue!.json!)], ['updates', true])
  const target = { BAYOU_URL: urlOf(broker), BAYOU_BROKER: broker.address }
  assert.equal(await output(target, `consume ${topic} --until-end --decode`), `${decodedValue!.json}\n`)
})

test('consume decodes on a terminal or with --decode, over Kafka and over HTTP; scripts get the bytes', async () => {
  const [broker, api] = [outer, apiAt(urlOf(outer))]
  const bytes = withId(user.id, avro(big, '\u009b'))
  const topic = await filled(api, [{ key: base64(withId(money.id, avro(1))), value: base64(bytes) }])
  const line = `consume ${topic} --until-end`
  for (const target of [{ BAYOU_URL: urlOf(broker) }, { BAYOU_URL: urlOf(broker), BAYOU_BROKER: broker.address }]) {
    assert.equal(await output(target, line, { isTerminal: true }), `{"id":${big},"name":"\\u009b"}\n`)
    assert.match(await output(target, `${line} --decode --verbose`), /\t\{"id":1\}\t\t\{"id":9223372036854775807,/)
    assert.deepEqual((await bayou(target, line)).bytes, Buffer.concat([bytes, Buffer.from('\n')]))
    assert.doesNotMatch(await output(target, `${line} --json`, { isTerminal: true }), /decoded/)
    assert.equal(JSON.parse(await output(target, `${line} --json --decode`)).decodedKey.json, '{"id":1}')
    assert.match(await output(target, `${line} --no-decode`, { isTerminal: true }), /^0x00/)
  }
  assert.match(await output({ BAYOU_BROKER: broker.address }, line, { isTerminal: true }), /^0x00/)
  await fails(bayou({ BAYOU_BROKER: broker.address }, `${line} --decode`), 1, /requires a broker's HTTP port/)
})

test('a search reads the decoded JSON, and its cursor loses and repeats no hit', async () => {
  const api = apiAt(urlOf(own))
  const users = Array.from({ length: 600 }, (_, n) => ({ partition: n % 2, value: base64(withId(user.id, avro(n, 'x'))) }))
  const topic = await filled(api, [{ value: 'no schema' }, ...users, { value: base64(withId(user.id)) }])
  const search = async (more: object) =>
    await Array.fromAsync(api.stream('GET /topics/:topic/records/search', { topic, text: '7,"NAME"', decode: true, limit: 25, ...more }))
  const found: number[] = []
  for (let cursor: string | undefined, end: string | null = null; end !== 'complete';) {
    const events = await search({ cursor })
    for (const hit of events.flatMap(({ records }) => records)) found.push(JSON.parse(String(hit.decodedValue!.json)).id)
    ;({ cursor, end } = events.at(-1)!)
  }
  assert.deepEqual(
    found.toSorted((a, b) => a - b),
    Array.from({ length: 60 }, (_, n) => 10 * n + 7),
  )
  assert.equal((await search({ limit: 100 })).at(-1)!.undecoded, 1)
  for (const more of [{ decode: false }, { in: 'key' }, { matchCase: true }]) assert.equal((await search(more)).at(-1)!.hits, 0)
})

test('keys that only look like ids cause few lookups, and the values are still decoded', async () => {
  const api = apiAt(urlOf(own))
  const value = base64(withId(money.id, avro(1)))
  const topic = await filled(
    api,
    Array.from({ length: 240 }, (_, n) => ({ key: base64(withId(10_000 + n)), value })),
  )
  const { records } = await api.call('GET /topics/:topic/records', { topic, decode: true, limit: 240 })
  assert.equal(records.filter(({ decodedKey }) => decodedKey!.error!.includes('not found in the registry')).length, 100)
  assert.ok(records.every(({ decodedValue }) => decodedValue!.json === '{"id":1}'))
})

test('records stay readable while an external registry fails', async () => {
  const api = apiAt(urlOf(await start({ '--schema-registry-url': `${urlOf(own)}/other` })))
  await refused(api.call('GET /subjects', {}), 502, 'REGISTRY_FAILED', /status 404/)
  const topic = await filled(api, [{ value: base64(withId(1, avro(1))) }, { value: 'a' }], { 'bayou.value.subject': 'money' })
  const { records } = await api.call('GET /topics/:topic/records', { topic, decode: true })
  assert.match(records.map(({ decodedValue }) => decodedValue!.error).join('\n'), /status 404.*\n.*is not responding/)
})

test("the ACLs of a subject's topic hold for an external registry too", async () => {
  const url = urlOf(
    await start({
      '--schema-registry-url': urlOf(own),
      '--http-auth': 'basic',
      '--sasl-users': 'admin:admin-secret,alice:alice-secret',
      '--super-users': 'User:admin',
      '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    }),
  )
  const [admin, alice] = ['admin', 'alice'].map(who => apiAt(url, login(who, `${who}-secret`))) as [Api, Api]
  await admin.call('POST /acls', {
    acls: [{ principal: 'User:alice', operation: 'DESCRIBE', resourceType: 'TOPIC', resourceName: 'money' }],
  })
  assert.deepEqual((await alice.call('GET /subjects', {})).subjects, ['money'])
  assert.deepEqual((await alice.call('POST /subject-summaries', { subjects: ['users-value'] })).subjects, [])
  assert.deepEqual((await alice.call('GET /subjects/:subject/versions/:version', { subject: 'money', version: 1 })).referrers, [])
  assert.deepEqual((await alice.call('GET /schemas/:schema', { schema: String(user.id) })).uses, [])
  const subject = 'users-value'
  await refused(alice.call('GET /subjects/:subject', { subject }), 403, 'SCHEMAS_NOT_ALLOWED', /DESCRIBE on TOPIC users/)
  await refused(alice.call('GET /subjects/:subject/versions/:version', { subject, version: 1 }), 403, 'SCHEMAS_NOT_ALLOWED')
  await refused(alice.call('GET /subjects/:subject/changes', { subject, from: 1, to: 2 }), 403, 'SCHEMAS_NOT_ALLOWED')
  await refused(alice.call('GET /topics/:topic/subject', { topic: await newTopic(admin) }), 403, 'TOPIC_AUTHORIZATION_FAILED')
})

test('if all Kafka listeners authenticate and the HTTP port does not, schemas are not shown', async () => {
  const api = apiAt(
    urlOf(await start({ '--listeners': 'SASL_PLAINTEXT://127.0.0.1:0', '--sasl-users': 'admin:admin-secret', '--http-auth': 'none' })),
  )
  await refused(api.call('GET /subjects', {}), 403, 'SCHEMAS_NOT_ALLOWED', /require authentication/)
  await refused(api.call('GET /schemas/:schema/source', { schema: '1' }), 403, 'SCHEMAS_NOT_ALLOWED')
})
