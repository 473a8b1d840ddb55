/** Users, ACLs and quotas that are changed through one broker are in force on another one as soon as that is acknowledged. */
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { test } from 'node:test'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { EndTxn } from '../../protocol/messages/26-end-txn.ts'
import { DeleteAcls } from '../../protocol/messages/31-delete-acls.ts'
import { AlterClientQuotas } from '../../protocol/messages/49-alter-client-quotas.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/51-alter-user-scram-credentials.ts'
import { batchOf, isError, produce, produceRequest } from '../api/support.ts'
import { AUTHORIZER, PASSWORD, createAcls, logIn } from '../security/support.ts'
import { TestCluster } from '../support/cluster.ts'

const flags = {
  '--listeners': 'SASL_PLAINTEXT://127.0.0.1:0',
  '--sasl-enabled-mechanisms': 'PLAIN,SCRAM-SHA-256',
  '--sasl-users': `admin:${PASSWORD}`,
  '--authorizer-class-name': AUTHORIZER,
  '--super-users': 'User:admin',
}

test('a user is created, allowed, refused, throttled and deleted through another broker', async t => {
  const cluster = await TestCluster.start(2, { flags })
  const leader = cluster.brokers[1]!
  const topic = { name: 'events', id: await cluster.createTopic('events', leader) }
  const admin = await logIn(cluster.brokers[0]!.address, 'admin')
  const user = { name: 'alice', mechanism: 1 }
  const salt = Buffer.from('salt')
  const credential = { iterations: 4096, salt, saltedPassword: pbkdf2Sync(PASSWORD, salt, 4096, 32, 'sha256') }
  await admin.send(AlterUserScramCredentials, 0, { deletions: [], upsertions: [{ ...user, ...credential }] })
  const alice = await logIn(leader.address, 'alice')
  t.after(async () => {
    for (const client of [admin, alice]) client.close()
    await cluster.stop()
  })

  // A request that would be passed on to the coordinator is checked first.
  const end = { transactionalId: 'of-bob', producerId: 0, producerEpoch: 0, committed: true }
  isError((await alice.send(EndTxn, 1, end)).errorCode, 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED')

  const allow = (): Promise<void> => createAcls(admin, ['TOPIC:LITERAL:events ALLOW WRITE * User:alice'])
  await allow()
  isError((await produce(alice, topic, batchOf(['x']))).errorCode, 'NONE')
  const any = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 }
  await admin.send(DeleteAcls, 3, { filters: [{ ...any, resourceNameFilter: null, principalFilter: null, hostFilter: null }] })
  isError((await produce(alice, topic, batchOf(['x']))).errorCode, 'TOPIC_AUTHORIZATION_FAILED')

  await allow()
  const quota = { entity: [{ entityType: 'user', entityName: 'alice' }], ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }] }
  await admin.send(AlterClientQuotas, 1, { entries: [quota], validateOnly: false })
  assert.ok((await alice.send(Produce, 12, produceRequest(topic, batchOf(['x'.repeat(30_000)])))).throttleTimeMs > 0)

  await admin.send(AlterUserScramCredentials, 0, { deletions: [user], upsertions: [] })
  await assert.rejects(logIn(leader.address, 'alice'), /alice is refused/)
})
