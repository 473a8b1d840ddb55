/** A broker that neither polls nor is told refuses nothing that another process has just made. */
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import { LeaveGroup } from '../../protocol/messages/13-leave-group.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { CreatePartitions } from '../../protocol/messages/37-create-partitions.ts'
import { DescribeUserScramCredentials } from '../../protocol/messages/50-describe-user-scram-credentials.ts'
import { AclStore } from '../../src/metadata/acl-store.ts'
import { Users } from '../../src/metadata/users.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { parseAcl } from '../../src/security/acls.ts'
import { scramCredential } from '../../src/security/scram.ts'
import { JournalFollower } from '../../storage/cluster/journal-follower.ts'
import { clusterLevel } from '../../storage/journal/cluster-changes.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { journalPrefix } from '../../storage/paths.ts'
import { login, urlOf } from '../admin/support.ts'
import { batchOf, isError, produce } from '../api/support.ts'
import { AUTHORIZER, PASSWORD, logIn } from '../security/support.ts'
import { TestCluster } from '../support/cluster.ts'

const flags = {
  '--listeners': 'SASL_PLAINTEXT://127.0.0.1:0',
  '--http': '127.0.0.1:0',
  '--http-auth': 'basic',
  '--sasl-enabled-mechanisms': 'PLAIN',
  '--sasl-users': `admin:${PASSWORD},eve:${PASSWORD}`,
  '--authorizer-class-name': AUTHORIZER,
  '--super-users': 'User:admin',
  '--connection-failed-authentication-delay-ms': '0',
}

async function scene(t: TestContext) {
  t.mock.method(JournalFollower.prototype, 'run', () => Promise.resolve())
  const cluster = await TestCluster.start(1, { flags })
  const broker = cluster.brokers[0]!
  const journal = await Journal.open(cluster.store, realEnv)
  const clients: { close(): void }[] = []
  t.after(async () => {
    for (const client of clients) client.close()
    await cluster.stop()
  })
  const connect = async (user: string) => {
    const client = await logIn(broker.address, user)
    clients.push(client)
    return client
  }
  const status = async (path: string, user = 'admin') => {
    const response = await fetch(urlOf(broker) + path, { headers: login(user, PASSWORD) })
    await response.arrayBuffer()
    return response.status
  }
  /** Changes that reach the store alone. */
  const behind = {
    async topic(name: string) {
      const topic = { id: realEnv.uuid(), name, partitions: 1, configs: {}, location: `topics/${name}`, createdMs: 0, internal: false }
      await journal.append(() => [{ type: 'topic-created', topic }])
      return topic
    },
    broker: (brokerId: number) => journal.append(() => [{ type: 'incarnation-started', brokerId, host: {}, level: clusterLevel }]),
    async user(user: string) {
      const salt = Buffer.from('salt')
      const credential = scramCredential('SCRAM-SHA-256', pbkdf2Sync(PASSWORD, salt, 4096, 32, 'sha256'), salt, 4096)
      await new Users(journal, realEnv.clock, new Map()).alter([{ user, mechanism: 'SCRAM-SHA-256', credential }])
    },
    right: (acl: string) => new AclStore(journal, realEnv.clock).create([parseAcl(acl)!]),
  }
  return { broker, behind, connect, status }
}

test('the Kafka port knows new topics, users, rights and brokers', async t => {
  const { behind, connect } = await scene(t)
  const [admin, eve] = [await connect('admin'), await connect('eve')]
  await behind.topic('listed')
  isError((await admin.send(Metadata, 7, { topics: [{ name: 'listed' }], allowAutoTopicCreation: false })).topics[0]!.errorCode, 'NONE')
  await behind.topic('described')
  const resources = [{ resourceType: 2, resourceName: 'described', configurationKeys: null }]
  isError((await admin.send(DescribeConfigs, 1, { resources, includeSynonyms: false })).results[0]!.errorCode, 'NONE')
  await behind.topic('grown')
  const growth = { topics: [{ name: 'grown', count: 2, assignments: null }], timeoutMs: 0, validateOnly: true }
  isError((await admin.send(CreatePartitions, 1, growth)).results[0]!.errorCode, 'NONE')
  await behind.topic('deleted')
  isError((await admin.send(DeleteTopics, 3, { topicNames: ['deleted'], timeoutMs: 0 })).responses[0]!.errorCode, 'NONE')

  await behind.user('alice')
  await connect('alice')
  await behind.user('bob')
  isError((await admin.send(DescribeUserScramCredentials, 0, { users: [{ name: 'bob' }] })).results[0]!.errorCode, 'NONE')

  const topic = await behind.topic('written')
  isError((await produce(eve, topic, batchOf(['x']))).errorCode, 'TOPIC_AUTHORIZATION_FAILED')
  await behind.right('TOPIC:LITERAL:written ALLOW WRITE * User:eve')
  isError((await produce(eve, topic, batchOf(['x']))).errorCode, 'NONE')
  await behind.right('GROUP:LITERAL:readers ALLOW READ * User:eve')
  isError((await eve.send(OffsetFetch, 7, { groupId: 'readers', topics: null })).errorCode, 'NONE')

  await behind.broker(7)
  const topics = [
    { name: 'placed', numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [7] }], configs: [] },
  ]
  isError((await admin.send(CreateTopics, 7, { topics, timeoutMs: 0, validateOnly: true })).topics[0]!.errorCode, 'NONE')
})

test('the HTTP port knows new topics, users, rights and brokers', async t => {
  const { behind, status } = await scene(t)
  await behind.topic('one')
  assert.equal(await status('/api/v1/topics/one'), 200)
  await behind.topic('two')
  assert.equal(await status('/v1/topics/two'), 200)
  await behind.user('alice')
  assert.equal(await status('/api/v1/session', 'alice'), 200)
  for (const [path, refusal, acl] of [
    ['/api/v1/history', 403, 'CLUSTER:LITERAL:kafka-cluster ALLOW DESCRIBE * User:eve'],
    ['/v1/topics/one', 404, 'TOPIC:LITERAL:one ALLOW DESCRIBE * User:eve'],
    ['/api/v1/topics/two', 403, 'TOPIC:LITERAL:two ALLOW DESCRIBE * User:eve'],
  ] as const) {
    assert.equal(await status(path, 'eve'), refusal, path)
    await behind.right(acl)
    assert.equal(await status(path, 'eve'), 200, path)
  }
  await behind.broker(7)
  assert.equal(await status('/api/v1/settings?broker=7'), 503, 'it is known, and does not answer')
})

test('refusals of one kind cause few reads, and leave those of other kinds', async t => {
  const { broker, behind, connect } = await scene(t)
  const eve = await connect('eve')
  const get = t.mock.method(broker.store, 'get')
  const startedMs = performance.now()
  for (let i = 0; i < 200; i++)
    isError((await eve.send(LeaveGroup, 1, { groupId: `group-${i}`, memberId: 'a' })).errorCode, 'GROUP_AUTHORIZATION_FAILED')
  const reads = get.mock.calls.filter(({ arguments: [key] }) => key.startsWith(journalPrefix)).length
  assert.ok(reads <= 45 + (2 * (performance.now() - startedMs)) / 1000, `${reads} reads`)
  await behind.user('alice')
  await connect('alice')
})
