/** A reference of a schema does not read, name or pin a subject that its user may not see. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt, login, refused, startCluster, urlOf } from '../admin/support.ts'
import { RestClient, record } from '../schemas/support.ts'

const cluster = await startCluster(1, {
  '--http-auth': 'basic',
  '--sasl-users': 'admin:admin-secret,alice:alice-secret',
  '--super-users': 'User:admin',
  '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  '--acls': 'TOPIC:PREFIXED:shop ALLOW ALL * User:alice',
})
const url = urlOf(cluster.brokers[0])
const [admin, alice] = ['admin', 'alice'].map(user => new RestClient(url, login(user, `${user}-secret`)))
const api = apiAt(url, login('alice', 'alice-secret'))
const referring = (name: string, type: string, subject: string, version = 1) => ({
  schema: record(name, { name: 'part', type }),
  references: [{ name: type, subject, version }],
})

await admin.register('payroll-value', record('Pay', { name: 'salary', type: 'long' }))
await admin.register('shop-money', record('Money'))
const { id } = await admin.ok('POST /subjects/shop-staff/versions', referring('Staff', 'Pay', 'payroll-value'))

test('a submitted schema cannot refer to it, directly or not, whether it exists or not', async () => {
  const bodies = [
    referring('Order', 'Pay', 'payroll-value', -1),
    referring('Order', 'Pay', 'payroll-value', 7),
    referring('Order', 'Pay', ':.:payroll-value'),
    referring('Order', 'Pay', 'missing-value'),
    referring('Order', 'Staff', 'shop-staff'),
  ]
  for (const path of ['subjects/shop-money/versions', 'subjects/shop-money', 'compatibility/subjects/shop-money/versions/latest'])
    for (const body of bodies) await alice.refused(40301, `POST /${path}?format=resolved`, body, /^(?!.*(payroll|missing)).*reference/)
  await alice.ok('POST /subjects/shop-orders/versions', referring('Order', 'Money', 'shop-money'))
})

test('a stored schema shows neither its name nor its types', async () => {
  const references = [{ name: 'Pay', subject: '(hidden)', version: 1 }]
  for (const path of [`/schemas/ids/${id}`, '/subjects/shop-staff/versions/1']) {
    assert.deepEqual((await alice.ok(`GET ${path}`)).references, references)
    for (const form of ['', '/schema']) await alice.refused(40301, `GET ${path}${form}?format=resolved`)
    assert.match((await admin.ok(`GET ${path}?format=resolved`)).schema, /salary/)
  }
  assert.doesNotMatch(JSON.stringify(await alice.ok('GET /schemas')), /payroll|salary/)
  assert.deepEqual((await api.call('GET /schemas/:schema', { schema: `${id}` })).references, references)
  await refused(api.call('GET /schemas/:schema/source', { schema: `${id}` }), 403, 'SCHEMAS_NOT_ALLOWED')
  await refused(api.call('POST /schemas/:schema/encodings', { schema: `${id}`, texts: ['{}'] }), 403, 'SCHEMAS_NOT_ALLOWED')
})

test('its schemas are not among those that refer to a visible subject', async () => {
  const hidden = await admin.ok('POST /subjects/bonus-value/versions', referring('Bonus', 'Money', 'shop-money'))
  const referrers = client => client.ok('GET /subjects/shop-money/versions/1/referencedby')
  assert.deepEqual([(await referrers(admin)).includes(hidden.id), (await referrers(alice)).includes(hidden.id)], [true, false])
})

test('messages about compatibility do not name its fields', async () => {
  const body = { schema: record('Staff', { name: 'part', type: JSON.parse(record('Pay', { name: 'salary', type: 'string' })) }) }
  const check = client => client.ok('POST /compatibility/subjects/shop-staff/versions/latest?verbose=true', body)
  assert.match((await check(admin)).messages.join(), /salary/)
  assert.match((await check(alice)).messages.join(), /^(?!.*(salary|long)).*left out/)
  await alice.refused(409, 'POST /subjects/shop-staff/versions', body, /^(?!.*(salary|long)).*left out/)
  await alice.refused(409, 'POST /subjects/shop-money/versions', { schema: record('Money', { name: 'cents', type: 'int' }) }, /cents/)
})

test('a config of a topic cannot name it, but may keep it', async () => {
  const naming = (subject: string) => ({ configs: { 'bayou.value.subject': subject } })
  const topic = 'shop-peek'
  await api.call('POST /topics', { name: topic, ...naming('shop-money') })
  for (const subject of ['payroll-value', ':.:payroll-value', ' payroll-value', 'missing']) {
    await refused(api.call('POST /topics', { name: 'shop-other', ...naming(subject) }), 403, 'TOPIC_AUTHORIZATION_FAILED')
    await refused(api.call('PATCH /topics/:topic/configs', { topic, ...naming(subject) }), 403, 'TOPIC_AUTHORIZATION_FAILED')
  }
  for (const client of [apiAt(url, login('admin', 'admin-secret')), api])
    await client.call('PATCH /topics/:topic/configs', { topic, ...naming('payroll-value') })
})
