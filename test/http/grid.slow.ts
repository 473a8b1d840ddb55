/** Every route with every value of `http.api` and `http.auth`, without ACLs and with them. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { ParquetWorkers } from '../../storage/parquet/threads/parquet-workers.ts'
import { login, quickFlags, urlOf } from '../admin/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { gridRoutes } from './route-grid.ts'

// Most of these brokers get no record, so they start their Parquet thread only if they need it.
mock.method(ParquetWorkers.prototype, 'warm', () => {})

const token = 'a-token-of-the-grid'
const levels = {
  auto: ['view', 'schemas', 'records', 'change'],
  write: ['view', 'schemas', 'records', 'change'],
  read: ['view', 'schemas', 'records'],
  off: [],
  /** `auto`, for a client behind a proxy that has not authenticated. */
  untrusted: ['view', 'schemas'],
}

async function outcomeOf(url: string, route, name: string, headers) {
  const { method, path, body } = route.request(name)
  const response = await fetch(url + path, { method, body, headers: { 'content-type': 'application/json', ...headers } })
  const text = await response.text()
  // A request of the grid must get as far as the checks of access. That a topic has no current-state table is found after them.
  const isMalformed = /INVALID_INPUT|NO_SUCH_ROUTE/.test(text.slice(0, 1000)) && !text.includes('has no current-state table')
  assert.ok(response.status !== 500 && !isMalformed, `${route.key}: ${text.slice(0, 300)}`)
  return { status: response.status, text, isClosed: response.status === 403 && (method === 'HEAD' || text.includes('http.api')) }
}

for (const api of ['auto', 'read', 'write', 'off'])
  for (const auth of ['none', 'bearer', 'basic'])
    for (const hasAcls of [false, true])
      test(`http.api ${api}, http.auth ${auth}, ${hasAcls ? 'with' : 'without'} ACLs`, async t => {
        const flags = {
          ...quickFlags,
          '--http-api': api,
          '--http-auth': auth,
          '--sql-queries-max': '0',
          '--sasl-users': 'admin:admin-secret,eve:eve-secret',
          ...(auth === 'bearer' && { '--http-token': token }),
          ...(hasAcls && {
            '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
            '--super-users': 'User:admin',
          }),
        }
        const cluster = await TestCluster.start(1, { flags })
        t.after(() => cluster.stop())
        const url = urlOf(cluster.brokers[0])
        await cluster.createTopic('payroll', cluster.brokers[0])
        const credentials = { none: {}, bearer: { authorization: `Bearer ${token}` }, basic: login('eve', 'eve-secret') }[auth]
        const clients = [
          { headers: credentials, allowed: levels[api], isStranger: hasAcls },
          ...(auth === 'basic' && hasAcls ? [{ headers: login('admin', 'admin-secret'), allowed: levels[api], isStranger: false }] : []),
          ...(auth === 'none' && api === 'auto' ? [{ headers: { via: 'proxy' }, allowed: levels.untrusted, isStranger: hasAcls }] : []),
        ]
        const wrong = []
        for (const route of gridRoutes) {
          const expect = (isRight: boolean, what: string, { status, text }) =>
            isRight || wrong.push(`${route.key} should be ${what}: ${status} ${text.slice(0, 150)}`)
          if (auth !== 'none') {
            const outcome = await outcomeOf(url, route, 'payroll', {})
            expect((outcome.status === 401) === (route.level !== 'open'), `${route.level} without credentials`, outcome)
          }
          for (const { headers, allowed, isStranger } of clients) {
            const outcome = await outcomeOf(url, route, isStranger ? 'payroll' : 'other', headers)
            const { status, text, isClosed } = outcome
            const isMonitor = auth !== 'basic'
            if (!['open', 'always', ...allowed].includes(route.level)) expect(isClosed, 'closed', outcome)
            else if (!isStranger || (isMonitor && (route.stranger === 'monitored' || route.key.includes(' /v1/topics'))))
              expect(status !== 401 && status !== 403, 'allowed', outcome)
            else if (route.stranger === 'shown') expect(status !== 403 && !text.includes('payroll'), 'shown without the topic', outcome)
            else if (route.stranger === 'hidden' || route.stranger === 'listed') expect(status === 404, 'hidden', outcome)
            else expect(status === 403 && !isClosed, 'denied', outcome)
          }
        }
        assert.deepEqual(wrong, [])
      })
