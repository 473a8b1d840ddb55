/** A view runs with the rights of its owner, and shows its readers its rows and nothing else of its sources. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt, login, refused } from '../admin/support.ts'
import { useEmbeddedBroker } from '../api/embedded.ts'
import { patiently } from '../support/broker.ts'
import { rowsOf, send } from './support.ts'

const subject = useEmbeddedBroker([
  ...'--http-auth basic --sasl-users admin:admin-secret,owner:owner-secret,reader:reader-secret --super-users User:admin'.split(' '),
  ...'--sql-queries-max 4 --sql-timeout-ms 150000'.split(' '),
  '--authorizer-class-name',
  'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
])
const DENIED = 'TOPIC_AUTHORIZATION_FAILED'

test('rights on views and on their sources', async () => {
  const headersOf = (user: string) => login(user, `${user}-secret`)
  const [admin, owner, reader] = ['admin', 'owner', 'reader'].map(user => apiAt(subject.broker.http, headersOf(user)))
  const aclOf = (user: string, operation, resourceName: string) => ({
    acls: [{ principal: `User:${user}`, operation, resourceType: 'TOPIC', patternType: 'PREFIXED', resourceName } as const],
  })
  const grant = (user: string, operation: string, name: string) => admin.call('POST /acls', aclOf(user, operation, name))
  const load = async () => {
    const response = await fetch(`${subject.broker.http}/iceberg/v1/namespaces/views/tables/kept`, { headers: headersOf('reader') })
    return [response.status, await response.text()] as const
  }
  await admin.call('POST /topics', { name: 'salaries' })
  await send(admin, 'salaries', [{ id: 1, amount: '5' }])
  const sql = 'SELECT sum(amount::INT) AS total FROM current.salaries'

  await refused(owner.call('POST /views', { name: 'live', sql }), 403, DENIED, /CREATE/)
  await grant('owner', 'ALL', '@view:')
  await refused(owner.call('POST /views', { name: 'live', sql }), 404, 'UNKNOWN_TOPIC_OR_PARTITION')
  await grant('owner', 'READ', 'salaries')
  await owner.call('POST /views', { name: 'live', sql })
  await owner.call('POST /views', { name: 'kept', sql, everyMs: 1000 })

  await refused(rowsOf(reader, 'FROM views.live'), 404, 'NO_SUCH_VIEW')
  assert.deepEqual([(await reader.call('GET /views', {})).views, (await load())[0]], [[], 404])
  await grant('reader', 'DESCRIBE', '@view:')
  for (const view of ['live', 'kept']) await refused(rowsOf(reader, `FROM views.${view}`), 403, DENIED, /READ/)
  assert.deepEqual([(await reader.call('GET /views/:view', { view: 'kept' })).sql, (await load())[0]], [null, 403])
  await grant('reader', 'READ', '@view:')
  const both = await reader.call('POST /sql', { sql: 'FROM views.live UNION ALL FROM views.kept' })
  assert.deepEqual([both.rows, (await load())[0]], [[[5], [5]], 200])
  assert.doesNotMatch(JSON.stringify(both), /salaries/)
  await refused(rowsOf(reader, 'FROM views.live, salaries'), 404, 'UNKNOWN_TOPIC_OR_PARTITION')

  // Whoever sets a query lends it their own rights.
  await grant('reader', 'ALTER_CONFIGS', '@view:')
  await refused(reader.call('PATCH /views/:view', { view: 'live', sql: 'FROM salaries' }), 404, 'UNKNOWN_TOPIC_OR_PARTITION')

  await send(admin, 'salaries', [{ id: 2, amount: 'a-secret' }])
  await patiently('the failure', async () => /a-secret/.test((await owner.call('GET /views/:view', { view: 'kept' })).problem ?? ''))
  const seen = await Promise.all([
    ...['live', 'kept'].map(view => rowsOf(reader, `FROM views.${view}`).catch(error => error.problem)),
    reader.call('POST /views/:view/refresh', { view: 'kept' }).catch(error => error.problem),
    reader.call('PATCH /views/:view', { view: 'live', everyMs: 1000 }).catch(error => error.problem),
    reader.call('GET /views/:view', { view: 'kept' }).then(({ problem }) => problem),
    load(),
  ])
  for (const one of seen) assert.match(JSON.stringify(one), /^(?!.*(a-secret|salaries)).*Only its owner/)
  assert.doesNotMatch(JSON.stringify(subject.broker.log), /a-secret/)

  await send(admin, 'salaries', [{ id: 2, amount: '1' }])
  const stateIs = (state: string) => patiently(state, async () => (await owner.call('GET /views/:view', { view: 'kept' })).state === state)
  await stateIs('ok')
  await admin.call('POST /acls/delete', aclOf('owner', 'READ', 'salaries'))
  await stateIs('failing')
  await refused(rowsOf(reader, 'FROM views.live'), 404, 'UNKNOWN_TOPIC_OR_PARTITION', /view live/)
  await refused(rowsOf(reader, 'FROM views.kept'), 422, 'INCOMPLETE')
})
