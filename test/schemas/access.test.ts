/** Who may use the registry. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt, login, startCluster, urlOf } from '../admin/support.ts'
import { RestClient } from './support.ts'

const start = async (flags: Record<string, string> = {}) => urlOf((await startCluster(1, flags)).brokers[0]!)
const registration = ['POST /subjects/orders-value/versions', { schema: '"int"' }] as const

test('pages of other origins and forms are refused, and a proxied client only reads', async () => {
  const url = await start()
  await new RestClient(url, { origin: 'http://other.example' }).refused(403, ...registration)
  await new RestClient(url, { 'sec-fetch-site': 'cross-site' }).refused(403, 'GET /subjects')
  await new RestClient(url, { 'content-type': 'text/plain' }).refused(415, ...registration)
  const proxied = new RestClient(url, { 'x-forwarded-for': '192.0.2.1' })
  await proxied.refused(40301, ...registration, /http\.api/)
  await proxied.refused(40301, 'PUT /config', { compatibility: 'NONE' })
  assert.deepEqual(await proxied.ok('GET /subjects'), [])
})

test('if all Kafka listeners authenticate and the HTTP port does not, the registry is closed', async () => {
  const flags = { '--listeners': 'SASL_PLAINTEXT://127.0.0.1:0', '--sasl-users': 'admin:admin-secret', '--http-auth': 'none' }
  const client = new RestClient(await start(flags))
  await client.refused(40301, 'GET /subjects', undefined, /require authentication/)
  await client.refused(40301, 'GET /schemas/ids/1')
  await client.refused(40301, ...registration)
})

test('a subject has the ACLs of its topic', async () => {
  const url = await start({
    '--http-auth': 'basic',
    '--sasl-users': 'admin:admin-secret,alice:alice-secret',
    '--super-users': 'User:admin',
    '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  })
  const [admin, alice] = ['admin', 'alice'].map(user => new RestClient(url, login(user, `${user}-secret`))) as [RestClient, RestClient]
  const allow = (operation: 'DESCRIBE' | 'WRITE' | 'ALTER_CONFIGS') =>
    apiAt(url, login('admin', 'admin-secret')).call('POST /acls', {
      acls: [{ principal: 'User:alice', operation, resourceType: 'TOPIC', resourceName: 'orders' }],
    })
  await new RestClient(url).refused(401, 'GET /subjects')
  const { id } = await admin.register('secret-value', '"int"')
  await admin.register('orders-key', '"int"')
  assert.equal((await alice.ok(`GET /schemas/ids/${id}`)).schema, '"int"')
  for (const list of ['/subjects', '/schemas', `/schemas/ids/${id}/subjects`, `/schemas/ids/${id}/versions`])
    assert.deepEqual(await alice.ok(`GET ${list}`), [])
  for (const path of ['/subjects/secret-value/versions/1', '/subjects/missing/versions', '/config/secret-value'])
    await alice.refused(40301, `GET ${path}`)

  await allow('DESCRIBE')
  assert.deepEqual(await alice.ok('GET /subjects'), ['orders-key'])
  await alice.refused(40301, ...registration, /WRITE on TOPIC orders/)
  await allow('WRITE')
  await alice.ok(...registration)
  await alice.refused(40301, `${registration[0]}?force=true`, { schema: '"string"' }, /force needs ALTER_CONFIGS/)
  await alice.refused(40301, 'DELETE /subjects/orders-value')
  await alice.refused(40301, 'PUT /mode/orders-value', { mode: 'IMPORT' })
  await allow('ALTER_CONFIGS')
  await alice.ok('DELETE /subjects/orders-value')
  await alice.refused(40301, 'PUT /config', { compatibility: 'NONE' }, /CLUSTER/)
})
