/** Erasure has a right of its own, and is audited without its keys. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt, login, newTopic, produce, refused } from '../admin/support.ts'
import { useEmbeddedBroker } from '../api/embedded.ts'
import { eventually } from '../support/broker.ts'

const subject = useEmbeddedBroker([
  ...'--http-auth basic --sasl-users admin:admin-secret --super-users User:admin'.split(' '),
  '--authorizer-class-name',
  'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
])

test('a denial of DELETE on a topic refuses an erasure in it, for those whom it concerns', async () => {
  const admin = apiAt(subject.broker.http, login('admin', 'admin-secret'))
  await admin.call('PUT /users/:user', { user: 'tool', password: 'password' })
  const tool = apiAt(subject.broker.http, login('tool', 'password'))
  const acl = { principal: 'User:tool', resourceType: 'TOPIC' } as const
  await admin.call('POST /acls', { acls: [{ ...acl, operation: 'ALL', resourceName: '*' }] })
  const request = { topic: await newTopic(admin), keys: ['a'] }
  const denial = { ...acl, permission: 'DENY', operation: 'DELETE', resourceName: request.topic } as const
  const harmless = [{ principal: 'User:other' }, { operation: 'WRITE' }, { host: '10.0.0.0/8' }, { resourceName: 'other' }] as const
  await admin.call('POST /acls', { acls: harmless.map(change => ({ ...denial, ...change })) })
  await tool.call('POST /topics/:topic/erasures/preview', request)
  for (const change of [{}, { principal: 'User:*' }, { patternType: 'PREFIXED', resourceName: request.topic.slice(0, -1) }] as const) {
    const acls = [{ ...denial, ...change }]
    await admin.call('POST /acls', { acls })
    for (const route of ['POST /topics/:topic/erasures', 'POST /topics/:topic/erasures/preview'] as const)
      await refused(tool.call(route, request), 403, 'TOPIC_AUTHORIZATION_FAILED', /no ACL that denies DELETE on /)
    await admin.call('POST /topics/:topic/erasures/preview', request)
    await admin.call('POST /acls/delete', { acls })
  }
})

test('all rights on a topic do not allow an erasure, and the right to erase does not allow to read', async () => {
  const admin = apiAt(subject.broker.http, login('admin', 'admin-secret'))
  const [topic, unread] = [await newTopic(admin), await newTopic(admin)]
  await produce(admin, topic, ['a'])
  await admin.call('PUT /users/:user', { user: 'dpo', password: 'password' })
  const user = apiAt(subject.broker.http, login('dpo', 'password'))
  const acl = { principal: 'User:dpo', resourceType: 'TOPIC', patternType: 'PREFIXED' } as const
  const keys = ['a-personal-key']
  await admin.call('POST /acls', { acls: [{ ...acl, operation: 'ALL', resourceName: topic, patternType: 'LITERAL' }] })
  await refused(user.call('POST /topics/:topic/erasures', { topic, keys }), 403, 'TOPIC_AUTHORIZATION_FAILED')
  await admin.call('POST /acls', { acls: [{ ...acl, operation: 'DELETE', resourceName: '@erase:' }] })
  await refused(user.call('POST /topics/:topic/erasures/preview', { topic: unread, keys }), 403, 'TOPIC_AUTHORIZATION_FAILED')
  const { id } = await user.call('POST /topics/:topic/erasures', { topic, keys })
  assert.equal((await user.call('GET /topics/:topic/erasures/:id', { topic, id })).requestedBy, 'User:dpo')
  for (const msg of ['denied', 'administration'])
    await eventually(msg, () =>
      subject.broker.log.some(line => line['msg'] === msg && line['api'] === 'Erase' && line['principal'] === 'User:dpo'),
    )
  assert.doesNotMatch(JSON.stringify(subject.broker.log), /a-personal-key/)
  await admin.call('POST /groups/:group/reset', { group: 'g', topic, to: 'earliest' })
  await refused(admin.call('POST /topics/:topic/erasures', { topic: '__consumer_offsets', keys }), 409, 'ERASURE_REFUSED')
})
