/** What a user without rights, or a client without a user, can learn or do with requests that no library sends. */
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { after, before, describe, test } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { SaslHandshake } from '../../protocol/messages/17-sasl-handshake.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { DescribeAcls } from '../../protocol/messages/29-describe-acls.ts'
import { DeleteAcls } from '../../protocol/messages/31-delete-acls.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { AlterConfigs } from '../../protocol/messages/33-alter-configs.ts'
import { SaslAuthenticate } from '../../protocol/messages/36-sasl-authenticate.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/44-incremental-alter-configs.ts'
import { DescribeClientQuotas } from '../../protocol/messages/48-describe-client-quotas.ts'
import { AlterClientQuotas } from '../../protocol/messages/49-alter-client-quotas.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/51-alter-user-scram-credentials.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/messages/68-consumer-group-heartbeat.ts'
import { alterTopic, createTopic, exists, isError, metadata } from '../api/support.ts'
import { eventually, removeStore } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { createAuthority } from '../support/certificates.ts'
import { RawClient } from '../support/raw-client.ts'
import { PASSWORD, createAcls, logIn, startGuardedBroker } from './support.ts'

const aclsOf = (resourceNameFilter: string) => ({
  resourceNameFilter,
  resourceTypeFilter: 1,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
})

async function saltOf({ address }: TestBroker, user: string, mechanism = 'SCRAM-SHA-256'): Promise<string> {
  const client = await RawClient.connect(address)
  await client.send(SaslHandshake, 1, { mechanism })
  const { authBytes } = await client.send(SaslAuthenticate, 1, { authBytes: Buffer.from(`n,,n=${user},r=x`) })
  client.close()
  return Buffer.from(/,s=([^,]+)/.exec(Buffer.from(authBytes).toString())![1]!, 'base64').toString('latin1')
}

describe('a hostile user', () => {
  let broker: TestBroker
  let admin: RawClient
  let mallory: RawClient
  before(async () => {
    const { cert, key } = await (await createAuthority()).issue([{ shortName: 'CN', value: 'broker' }])
    const env = {
      BAYOU_LISTENERS: 'SASL_PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0',
      BAYOU_HTTP_METRICS_PUBLIC: 'true',
      BAYOU_ACLS: 'TOPIC:LITERAL:configured ALLOW READ * User:mallory',
      BAYOU_HTTP_AUTH: 'bearer',
      BAYOU_HTTP_TOKEN: `${PASSWORD}-token`,
      BAYOU_SSL_KEY_PASSWORD: PASSWORD,
      BAYOU_SSL_KEYSTORE_KEY: `${PASSWORD}\n${key}`,
      // Many PEM files have the key beside the chain.
      BAYOU_SSL_KEYSTORE_CERTIFICATE_CHAIN: `${PASSWORD}\n${cert}`,
      BAYOU_LISTENER_NAME: JSON.stringify({ 'sasl_plaintext.ssl.key.password': PASSWORD }),
    }
    broker = await startGuardedBroker(['mallory'], { store: 'memory:', args: ['--log-level=debug'], env })
    admin = await logIn(broker.address, 'admin')
    mallory = await logIn(broker.address, 'mallory')
    await createAcls(admin, ['TOPIC:PREFIXED:own- ALLOW ALL * User:mallory', 'GROUP:LITERAL:own ALLOW READ * User:mallory'])
  })
  after(() => broker.kill())

  test('does not see a topic by its id beside the name of another one', async () => {
    const { id, name } = await createTopic(admin)
    const { topics } = await metadata(mallory, [{ name: 'own-any', topicId: id }])
    isError(topics[0]!.errorCode, 'TOPIC_AUTHORIZATION_FAILED')
    assert.notEqual(topics[0]!.name, name)
  })

  test('cannot direct dead letters to a topic that it may not write', async () => {
    await createAcls(admin, ['GROUP:LITERAL:queue ALLOW ALTER_CONFIGS * User:mallory', 'TOPIC:LITERAL:own-not DENY WRITE * User:mallory'])
    const denied = 'TOPIC_AUTHORIZATION_FAILED'
    for (const [value, error] of Object.entries({ 'dlq.other': denied, 'own-not ': denied, 'own-letters': 'NONE', '': 'NONE' } as const)) {
      const configs = [{ name: 'errors.deadletterqueue.topic.name', configOperation: 0, value }]
      const request = { resources: [{ resourceType: 32, resourceName: 'queue', configs }], validateOnly: false }
      isError((await mallory.send(IncrementalAlterConfigs, 1, request)).responses[0]!.errorCode, error)
      isError((await mallory.send(AlterConfigs, 2, request)).responses[0]!.errorCode, error)
    }
  })

  test('is assigned only visible topics for a regular expression, and others when they become visible', async () => {
    const [own, other] = [await createTopic(admin, { name: 'own-matched' }), await createTopic(admin, { name: 'other-matched' })]
    const member = { groupId: 'own', memberId: 'one', rebalanceTimeoutMs: 60_000, subscribedTopicRegex: '.*-matched', topicPartitions: [] }
    let memberEpoch = 0
    const assigned = (count: number): Promise<string[]> =>
      eventually('an assignment', async () => {
        const reply = await mallory.send(ConsumerGroupHeartbeat, 1, { ...member, memberEpoch })
        if (reply.errorCode === 0) memberEpoch = reply.memberEpoch
        const ids = reply.assignment?.topicPartitions.map(({ topicId }) => topicId) ?? []
        return ids.length >= count ? ids.toSorted() : null
      })
    assert.deepEqual(await assigned(1), [own.id])
    await createAcls(admin, ['TOPIC:LITERAL:other-matched ALLOW READ * User:mallory'])
    assert.deepEqual(await assigned(2), [own.id, other.id].toSorted())
  })

  test('cannot attach the table of another topic to a topic of its own', async () => {
    const value = `topics/${(await createTopic(admin)).name}`
    const configs = [{ name: 'bayou.attach.table', value }]
    const topic = { name: 'own-copy', numPartitions: 1, replicationFactor: 1, assignments: [], configs }
    const { topics } = await mallory.send(CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 })
    isError(topics[0]!.errorCode, 'TOPIC_AUTHORIZATION_FAILED')
    await assert.rejects(alterTopic(mallory, await createTopic(mallory, { name: 'own-copy' }), 'bayou.attach.table', value))
  })

  test('is in the audit log after an attempt to read', async () => {
    const topics = [{ topic: 'salaries', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
    await mallory.send(Fetch, 4, { replicaId: -1, maxWaitMs: 0, minBytes: 0, topics })
    const line = await eventually('the line', () => broker.log.find(({ msg, api }) => msg === 'denied' && api === 'Fetch'))
    assert.partialDeepStrictEqual(line, { principal: 'User:mallory', client: '/127.0.0.1', clientId: 'raw', resource: 'TOPIC salaries' })
  })

  test('cannot tell by the salts whether a user exists', async () => {
    for (const user of ['admin', 'unknown']) {
      const salts = [await saltOf(broker, user), await saltOf(broker, user, 'SCRAM-SHA-512')]
      assert.notEqual(salts[0], salts[1], user)
      for (const salt of salts) assert.match(salt, /^[0-9a-z]{16,26}$/, user)
    }
  })

  test('has the ACLs of the settings, which are listed and cannot be deleted', async () => {
    await createTopic(admin, { name: 'configured' })
    assert.equal((await admin.send(DescribeAcls, 3, aclsOf('configured'))).resources.length, 1)
    const { filterResults } = await admin.send(DeleteAcls, 3, { filters: [aclsOf('configured')] })
    isError(filterResults[0]!.matchingAcls[0]!.errorCode, 'POLICY_VIOLATION')
    assert.ok(await exists(mallory, 'configured'))
  })

  test('finds no secret in configs, metrics or the log', async () => {
    const confused = await RawClient.connect(broker.address)
    await confused.send(SaslHandshake, 1, { mechanism: 'PLAIN' })
    await confused.send(SaslAuthenticate, 2, { authBytes: Buffer.from(`admin\0${PASSWORD}`) })
    await eventually('the line', () => broker.log.find(({ msg }) => msg === 'a client could not be authenticated'))
    const resourceName = String((await metadata(admin, [])).controllerId)
    const resources = [{ resourceType: 4, resourceName, configurationKeys: null }]
    const { results } = await admin.send(DescribeConfigs, 4, { resources, includeSynonyms: true, includeDocumentation: false })
    assert.ok(results[0]!.configs.length > 50)
    const output = [...results[0]!.configs, ...broker.log, await (await fetch(`${broker.http}/metrics`)).text()]
    assert.deepEqual(
      output.filter(item => JSON.stringify(item).includes(PASSWORD)),
      [],
    )
  })
})

test('acknowledged changes of users, ACLs and quotas are in force after kill -9, and after a take-over', async t => {
  const first = await startGuardedBroker([])
  const brokers = [first]
  const successor = async (): Promise<TestBroker> => {
    brokers.push(await startGuardedBroker([], { store: first.store }))
    return brokers.at(-1)!
  }
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.kill()))
    await removeStore(first.store)
  })
  const salts = [await saltOf(first, 'admin'), await saltOf(first, 'unknown')]
  let admin = await logIn(first.address, 'admin')
  for (const name of ['kept', 'revoked', 'late']) await createTopic(admin, { name })
  const salt = Buffer.from('salt')
  const credential = { mechanism: 1, iterations: 4096, salt, saltedPassword: pbkdf2Sync(PASSWORD, salt, 4096, 32, 'sha256') }
  await admin.send(AlterUserScramCredentials, 0, { deletions: [], upsertions: ['alice', 'bob'].map(name => ({ name, ...credential })) })
  await createAcls(
    admin,
    ['kept', 'revoked'].map(name => `TOPIC:LITERAL:${name} ALLOW READ * User:alice`),
  )
  const quota = { entity: [{ entityType: 'user', entityName: 'alice' }], ops: [{ key: 'producer_byte_rate', value: 7, remove: false }] }
  await Promise.all([
    admin.send(AlterUserScramCredentials, 0, { deletions: [{ name: 'bob', mechanism: 1 }], upsertions: [] }),
    admin.send(DeleteAcls, 3, { filters: [aclsOf('revoked')] }),
    admin.send(AlterClientQuotas, 1, { entries: [quota], validateOnly: false }),
  ])
  await first.kill()

  const visible = async ({ address }: TestBroker) => (await metadata(await logIn(address, 'alice'), null)).topics.map(({ name }) => name)
  const second = await successor()
  assert.deepEqual(await visible(second), ['kept'])
  await assert.rejects(logIn(second.address, 'bob'), /bob is refused/)
  admin = await logIn(second.address, 'admin')
  const { entries } = await admin.send(DescribeClientQuotas, 1, { components: [], strict: false })
  assert.equal(entries?.[0]?.values[0]?.value, 7)

  // A broker that was paused during the take-over must not confirm the removal of an ACL that it has not heard of.
  second.process.kill('SIGSTOP')
  const third = await successor()
  await createAcls(await logIn(third.address, 'admin'), ['TOPIC:LITERAL:late ALLOW READ * User:alice'])
  const removal = admin.send(DeleteAcls, 3, { filters: [aclsOf('late')] }).catch(() => null)
  second.process.kill('SIGCONT')
  if ((await removal)?.filterResults[0]?.errorCode === KafkaError.NONE) {
    await eventually('the removal', async () => !(await visible(third)).includes('late'))
  }
  assert.deepEqual([await saltOf(third, 'admin'), await saltOf(third, 'unknown')], salts, 'a restart shows which users exist')
})
