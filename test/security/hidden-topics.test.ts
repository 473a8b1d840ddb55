/** A broker of a cluster reads the journal for topics that it does not know, which takes a time that a client can measure. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchOf, isError, produce } from '../api/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { AUTHORIZER } from './support.ts'

test('the time of a refusal does not tell whether a hidden topic exists', async t => {
  const flags = { '--authorizer-class-name': AUTHORIZER, '--acls': 'TOPIC:LITERAL:own ALLOW WRITE * User:ANONYMOUS' }
  const cluster = await TestCluster.start(2, { flags })
  t.after(() => cluster.stop())
  const broker = cluster.brokers[0]!
  await cluster.createTopic('hidden', broker)
  const client = await broker.connect()
  const reads = t.mock.method(broker.services.leaders, 'refresh').mock
  for (const name of ['hidden', 'missing'])
    isError((await produce(client, { name }, batchOf(['a']), { version: 9 })).errorCode, 'TOPIC_AUTHORIZATION_FAILED')
  assert.equal(reads.callCount(), 0)
  await produce(client, { name: 'own' }, batchOf(['a']), { version: 9 })
  assert.equal(reads.callCount(), 1)
})
