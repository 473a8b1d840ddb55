/** The API of a broker with users and ACLs: the authorizer decides, and the audit log names the HTTP client. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { useBroker } from '../api/support.ts'
import { RestClient } from '../schemas/support.ts'
import { eventually } from '../support/broker.ts'
import { apiAt, login, newTopic, produce, refused, valuesOf } from './support.ts'

const subject = useBroker([
  ...'--http-auth basic --sasl-users admin:admin-secret --super-users User:admin'.split(' '),
  '--authorizer-class-name',
  'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
])
const as = (user: string, password: string) => apiAt(subject.broker.http, login(user, password))
const admin = () => as('admin', 'admin-secret')

test('ACLs decide, and the audit log has the user and the address', async () => {
  const [own, foreign] = [await newTopic(admin()), await newTopic(admin())]
  await produce(admin(), own, ['a'])
  await admin().call('PUT /users/:user', { user: 'alice', password: 'pä:ss' })
  const acl = { principal: 'User:alice', operation: 'READ', resourceType: 'TOPIC', resourceName: own, host: '127.0.0.1' } as const
  await admin().call('POST /acls', { acls: [acl] })
  const stored = { acls: [{ ...acl, permission: 'ALLOW', patternType: 'LITERAL' }] }
  assert.deepEqual(await admin().call('GET /acls', { principal: 'User:alice' }), stored)
  await admin().call('POST /groups/:group/reset', { group: 'hidden', topic: own, to: 'earliest' })

  const alice = as('alice', 'pä:ss')
  const { principal, clusterOperations } = await alice.call('GET /session', {})
  assert.deepEqual([principal, clusterOperations], ['User:alice', []])
  assert.deepEqual(
    (await alice.call('GET /topics', {})).topics.map(({ name }) => name),
    [own],
  )
  const { topics: summaries } = await alice.call('POST /topic-summaries', { topics: [own, foreign] })
  assert.deepEqual(
    summaries.map(({ name, retention }) => [name, retention]),
    [[own, null]],
  )
  assert.deepEqual((await alice.call('GET /topics/:topic', { topic: own })).operations, ['READ', 'DESCRIBE'])
  assert.deepEqual(valuesOf(await alice.call('GET /topics/:topic/records', { topic: own })), ['a'])
  assert.deepEqual(await alice.call('GET /groups', {}), { groups: [] })
  await refused(produce(alice, own, ['b']), 403, 'TOPIC_AUTHORIZATION_FAILED', /ACL/)
  await refused(alice.call('DELETE /topics/:topic', { topic: own }), 403, 'TOPIC_AUTHORIZATION_FAILED')
  for (const topic of [foreign, 'missing'])
    for (const key of ['GET /topics/:topic/records', 'GET /topics/:topic/table', 'GET /topics/:topic/table/history'] as const)
      await refused(alice.call(key, { topic }), 403, 'TOPIC_AUTHORIZATION_FAILED')
  for (const key of ['GET /overview', 'GET /settings', 'GET /doctor', 'GET /users', 'GET /acls', 'GET /quotas'] as const)
    await refused(alice.call(key, {}), 403, 'CLUSTER_AUTHORIZATION_FAILED')

  const audited = (fields: Record<string, string>) =>
    eventually(JSON.stringify(fields), () =>
      subject.broker.log.find(line => Object.entries(fields).every(([name, value]) => line[name] === value)),
    )
  await audited({ msg: 'administration', api: 'CreateTopics', principal: 'User:admin', client: '/127.0.0.1', clientId: 'bayou-http' })
  await audited({ msg: 'denied', principal: 'User:alice', operation: 'DELETE', resource: `TOPIC ${own}` })
  await audited({ msg: 'denied', principal: 'User:alice', operation: 'DESCRIBE_CONFIGS', api: 'HTTP' })
  assert.deepEqual(await admin().call('POST /acls/delete', { acls: [acl] }), stored)
  await refused(alice.call('GET /topics/:topic/records', { topic: own }), 403, 'TOPIC_AUTHORIZATION_FAILED')
})

test('the audit log has the changes and refusals that are no Kafka request, and resets of offsets', async () => {
  const [topic, hidden] = [await newTopic(admin()), await newTopic(admin())]
  await admin().call('PUT /users/:user', { user: 'carol', password: 'secret' })
  const acl = { principal: 'User:carol', operation: 'ALL', resourceName: topic } as const
  await admin().call('POST /acls', { acls: (['TOPIC', 'GROUP'] as const).map(resourceType => ({ ...acl, resourceType })) })
  const send = (request: string, body?: object) => new RestClient(subject.broker.http, login('carol', 'secret')).send(request, body)
  const audited = (fields: object) =>
    eventually(JSON.stringify(fields), () =>
      subject.broker.log.find(line =>
        Object.entries({ ...fields, principal: 'User:carol' }).every(([name, value]) => String(line[name]) === value),
      ),
    )

  await send(`POST /subjects/${topic}-value/versions`, { schema: '"int"' })
  await audited({ msg: 'administration', allowed: `WRITE TOPIC ${topic}`, subject: `${topic}-value` })
  await send(`DELETE /subjects/${topic}-value`)
  await audited({ msg: 'administration', api: 'DELETE /subjects/:subject', subject: `${topic}-value` })
  await as('carol', 'secret').call('POST /groups/:group/reset', { group: topic, topic, to: 'earliest' })
  await audited({ msg: 'administration', api: 'OffsetCommit', allowed: `READ GROUP ${topic}` })

  const refusals = {
    'GET /namespaces/{namespace}/tables/{table}': `/iceberg/v1/namespaces/topics/tables/${hidden}`,
    'GET /sql/tables/:name': `/api/v1/sql/tables/${hidden.toUpperCase()}`,
    'GET /subjects/:subject/versions': `/subjects/${hidden}-key/versions`,
    'GET /v1/topics/:name': `/v1/topics/${hidden}`,
    'GET /v1/topics/:name/versions/:version': `/v1/topics/${hidden}/versions/0`,
  }
  for (const [route, path] of Object.entries(refusals)) {
    await send(`GET ${path}`)
    await audited({ msg: 'denied', route, operation: 'DESCRIBE', resource: `TOPIC ${hidden}` })
  }
  await send('GET /metrics')
  await audited({ msg: 'denied', route: 'GET /metrics' })
})

test('a remembered password stops working when it is changed or its user is deleted', async () => {
  const user = 'bob'
  await admin().call('PUT /users/:user', { user, password: 'first' })
  const listed = (await admin().call('GET /users', {})).users.find(({ name }) => name === user)
  assert.deepEqual(listed?.mechanisms, ['SCRAM-SHA-256', 'SCRAM-SHA-512'])
  await as(user, 'first').call('GET /session', {})
  await admin().call('PUT /users/:user', { user, password: 'second' })
  await refused(as(user, 'first').call('GET /session', {}), 401, 'AUTHENTICATION_NEEDED')
  await as(user, 'second').call('GET /session', {})
  assert.deepEqual(await admin().call('DELETE /users/:user', { user }), { warnings: [] })
  await refused(as(user, 'second').call('GET /session', {}), 401, 'AUTHENTICATION_NEEDED')
  await refused(admin().call('DELETE /users/:user', { user }), 404, 'RESOURCE_NOT_FOUND')
})

test('a quota of the user slows its requests down', async () => {
  const topic = await newTopic(admin())
  const entity = { user: 'admin', clientId: 'bayou-http' }
  await admin().call('PATCH /quotas', { entity, limits: { producer_byte_rate: 1000 } })
  await produce(admin(), topic, ['x'.repeat(500_000)])
  const metrics = await (await fetch(`${subject.broker.http}/metrics`, { headers: login('admin', 'admin-secret') })).text()
  assert.match(metrics, /^bayou_throttled_requests_total\{api="Produce"\} 1$/m)
  await admin().call('PATCH /quotas', { entity, limits: { producer_byte_rate: null } })
})

test('quotas are set, listed and removed', async () => {
  const entity = { user: 'carol', clientId: null }
  await admin().call('PATCH /quotas', { entity, limits: { producer_byte_rate: 1000, consumer_byte_rate: 2000 } })
  await admin().call('PATCH /quotas', { entity, limits: { consumer_byte_rate: null } })
  assert.deepEqual(await admin().call('GET /quotas', {}), { quotas: [{ entity, limits: { producer_byte_rate: 1000 } }] })
  await refused(admin().call('PATCH /quotas', { entity: {}, limits: { producer_byte_rate: 1 } }), 400, 'INVALID_REQUEST')
})

test('a user who may not see the query of a derived topic cannot ask for a conflict that shows it', async () => {
  const topic = await newTopic(admin())
  await admin().call('PUT /users/:user', { user: 'erin', password: 'secret' })
  const acl = { principal: 'User:erin', resourceType: 'TOPIC', resourceName: topic } as const
  await admin().call('POST /acls', {
    acls: [
      { ...acl, operation: 'ALL' },
      { ...acl, operation: 'DESCRIBE_CONFIGS', permission: 'DENY' },
    ],
  })
  const probe = as('erin', 'secret').call('PATCH /derived-topics/:topic', { topic, onError: 'stop', replaces: 'SELECT 1' })
  await refused(probe, 403, 'TOPIC_AUTHORIZATION_FAILED', /DESCRIBE_CONFIGS/)
})
