/** ACLs that match nobody are named, and the paths of an attached table show no values that a user may not read. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { CreateAcls } from '../../protocol/messages/30-create-acls.ts'
import { operations, patternTypes, permissions, resourceTypes } from '../../src/security/acls.ts'
import { apiAt, login, refused } from '../admin/support.ts'
import { useEmbeddedBroker } from '../api/embedded.ts'
import { eventually } from '../support/broker.ts'
import { RawClient } from '../support/raw-client.ts'

const lake = mkdtempSync(join(tmpdir(), 'bayou-lake-'))
after(() => rmSync(lake, { recursive: true }))
const subject = useEmbeddedBroker([
  ...'--http-auth basic --sasl-users admin:admin-secret,viewer:viewer-secret,reader:reader-secret --super-users User:admin;User:ANONYMOUS'.split(
    ' ',
  ),
  '--authorizer-class-name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  `--attach-allow=${lake}`,
])
const apiOf = user => apiAt(subject.broker.http, login(user, `${user}-secret`))

test('the HTTP API refuses a denial that matches nothing; the log and the doctor name those of Kafka’s API, and no other', async t => {
  const admin = apiOf('admin')
  const acl = { principal: 'User:a:b', permission: 'DENY', operation: 'READ', resourceType: 'TOPIC', resourceName: 'salaries' }
  const logged = () => subject.broker.log.filter(({ msg }) => msg.startsWith('ACLs have no effect:')).flatMap(({ acls }) => acls)
  const findings = async () => (await admin.call('GET /doctor', {})).findings.filter(({ id }) => id === 'security.idle-acls')
  await admin.call('POST /acls', { acls: [acl, { ...acl, host: '10.0.0.0/8' }] })
  assert.deepEqual([await findings(), logged()], [[], []])

  const principals = ['Group:x', 'user:alice', 'system:serviceaccount:shop:reports', 'Broker:peer', 'Role:a', 'Role:b']
  const idle = [
    ...principals.map(principal => ({ principal })),
    { host: 'app.example.com' },
    { resourceName: 'pii-*' },
    { principal: 'User:b,User:c' },
    { principal: 'User:b ' },
    { resourceType: 'CLUSTER', resourceName: 'kafka-cluster' },
  ].map(changed => ({ ...acl, host: '*', ...changed }))
  const texts = idle.map(one => `${one.resourceType}:LITERAL:${one.resourceName} DENY READ ${one.host} ${one.principal}`)
  for (const one of idle) await refused(admin.call('POST /acls', { acls: [acl, one] }), 400, 'INVALID_INPUT', /would deny nothing/)
  const client = await RawClient.connect(subject.broker.address)
  t.after(() => client.close())
  const codes = { resourcePatternType: patternTypes.LITERAL, operation: operations.READ, permissionType: permissions.DENY }
  await client.send(CreateAcls, 3, { creations: idle.map(one => ({ ...one, ...codes, resourceType: resourceTypes[one.resourceType] })) })
  await eventually('the warnings', () => logged().length === texts.length)
  assert.deepEqual(logged(), texts)
  const messages = (await findings()).map(({ message }) => message).join()
  for (const text of texts) assert.ok(messages.includes(text), text)
  await admin.call('POST /acls/delete', { acls: idle })
  assert.deepEqual(await findings(), [])
})

/** Writes the log of a table that is partitioned by `customer`. Its data file is missing. */
function writeTable(path) {
  const fields = ['page', 'customer'].map(name => ({ name, type: 'string', nullable: true, metadata: {} }))
  const schemaString = JSON.stringify({ type: 'struct', fields })
  const format = { provider: 'parquet', options: {} }
  const file = { size: 100, modificationTime: 1, dataChange: true, stats: '{"numRecords":1}' }
  const actions = [
    { protocol: { minReaderVersion: 1, minWriterVersion: 2 } },
    { metaData: { id: 'visits', format, schemaString, partitionColumns: ['customer'], configuration: {} } },
    { add: { path, partitionValues: { customer: 'acme' }, ...file } },
  ]
  mkdirSync(join(lake, 'visits/_delta_log'), { recursive: true })
  writeFileSync(join(lake, 'visits/_delta_log/00000000000000000000.json'), actions.map(action => JSON.stringify(action)).join('\n'))
}

test('the paths of an attached table have partition values only for those who may read the column', async () => {
  const [whole, hidden] = ['customer=acme/part-0.parquet', '…/part-0.parquet']
  writeTable(whole)
  const admin = apiOf('admin')
  const acl = { resourceType: 'TOPIC', resourceName: 'visits', patternType: 'PREFIXED' }
  const acls = Object.entries({ viewer: 'DESCRIBE', reader: 'READ' }).map(([user, operation]) => ({
    ...acl,
    principal: `User:${user}`,
    operation,
  }))
  await admin.call('POST /acls', { acls })
  for (const [topic, options, ofReader] of [
    ['visits', {}, whole],
    ['visits-pages', { value: 'column:page' }, hidden],
    ['visits-by-customer', { value: 'column:page', key: 'customer' }, whole],
    ['visits-new', { from: 'latest' }, hidden],
  ]) {
    await admin.call('POST /attachments', { table: join(lake, 'visits'), name: topic, ...options })
    const pathOf = async user => (await apiOf(user).call('GET /topics/:topic/table/files', { topic })).files[0].path
    assert.deepEqual(await Promise.all(['admin', 'reader', 'viewer'].map(pathOf)), [whole, ofReader, hidden], topic)
  }

  await Promise.allSettled([admin.call('GET /topics/:topic/records', { topic: 'visits', from: 'earliest' })])
  const status = () => apiOf('viewer').call('GET /topics/:topic/table', { topic: 'visits' })
  const trouble = await eventually('the trouble', async () => (await status()).freshness.trouble)
  assert.match(trouble, /customer=…\/part-0\.parquet/)
  assert.doesNotMatch(trouble, /acme/)
  await eventually('the whole path in the log', () => subject.broker.log.some(({ files }) => files === whole), 20_000)
})
