/** An open transaction, seen and ended through a broker that neither leads its topic nor coordinates it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import type { Api } from '../../src/contract/routes.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { patient } from '../sql/support.ts'
import { apiAt, login, produce, refused, startCluster, urlOf } from './support.ts'

const cluster = await startCluster(2, {
  ...patient,
  '--http-auth': 'basic',
  '--sasl-users': 'admin:admin-secret,alice:alice-secret',
  '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  '--super-users': 'User:admin;User:ANONYMOUS',
  '--transaction-state-log-num-partitions': '1',
})
const [leader, other] = [cluster.brokers[0]!, cluster.brokers[1]!]
const admin = apiAt(urlOf(other), login('admin', 'admin-secret'))
const alice = apiAt(urlOf(other), login('alice', 'alice-secret'))
const overKafka = { BAYOU_BROKER: other.address }
const overHttp = { BAYOU_URL: urlOf(other), BAYOU_USER: 'admin', BAYOU_PASSWORD: 'admin-secret' }

const count = (api: Api) => api.call('POST /sql', { sql: 'SELECT count(*)::INT FROM sales' })
const abort = (api: Api) => api.call('POST /transactions/:transaction/abort', { transaction: 'till/3' })
const findings = async () => (await admin.call('GET /doctor', {})).findings.filter(({ id }) => id === 'transaction.open')

async function allow(operation: 'READ' | 'DESCRIBE' | 'WRITE', resourceType: 'TOPIC' | 'TRANSACTIONAL_ID'): Promise<void> {
  await admin.call('POST /acls', { acls: [{ principal: 'User:alice', operation, resourceType, resourceName: '*' }] })
  await cluster.sync()
}

test('a long transaction is named, and an abort frees the records behind it', async t => {
  await cluster.createTopic('sales', leader)
  await allow('READ', 'TOPIC')
  await fails(bayou(overKafka, 'transactions abort till/3'), 1, /no open transaction/)
  const kafka = new Kafka({ brokers: [leader.address], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({
    transactionalId: 'till/3',
    transactionTimeout: 600_000,
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  await producer.connect()
  t.after(() => producer.disconnect())
  let nowMs = Date.now()
  t.mock.method(realEnv.clock, 'now', () => nowMs)
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'sales', messages: [{ value: 'open' }] })
  await produce(admin, 'sales', ['a', 'b'])
  await cluster.sync()
  assert.deepEqual((await count(admin)).warnings, [])

  nowMs += 20_000
  assert.match((await count(admin)).warnings.join(), /sales is missing .* transaction till\/3, open for 20 s/)
  assert.match((await count(alice)).warnings.join(), /blocked by a transaction, open for 20 s/)
  await admin.call('POST /views', { name: 'sold', sql: 'SELECT count(*) AS n FROM sales' })
  const { warnings: ofView } = await admin.call('POST /sql', { sql: 'FROM views.sold' })
  assert.match(ofView.join(), /view sold .* sales is missing .* open for 20 s/)
  assert.match(await output(overHttp, 'table sales'), /till\/3, open for 20 s/)
  assert.deepEqual(await findings(), [])
  nowMs += 50_000
  assert.match((await findings())[0]!.message, /till\/3, open for 70 s/)
  assert.match(await output(overKafka, 'transactions'), /^till\/3 +70 s +10 min +1 +sales$/m)

  assert.deepEqual(await alice.call('GET /transactions', {}), { transactions: [] })
  await allow('DESCRIBE', 'TRANSACTIONAL_ID')
  await refused(abort(alice), 403, 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
  await allow('WRITE', 'TRANSACTIONAL_ID')
  const audit = t.mock.method(leader.services.audit, 'changed')
  assert.match(await output({ ...overHttp, BAYOU_USER: 'alice', BAYOU_PASSWORD: 'alice-secret' }, 'transactions abort till/3'), /^Ended/)
  assert.deepEqual(
    audit.mock.calls.map(({ arguments: [changes, client] }) => [changes.allowed, client.principal.name]),
    [[['WRITE TRANSACTIONAL_ID till/3'], 'alice']],
  )
  await assert.rejects(transaction.commit())
  const { rows, warnings } = await count(admin)
  assert.deepEqual([rows, warnings, await findings()], [[[2]], [], []])
  await refused(abort(admin), 404, 'NO_OPEN_TRANSACTION')
})
