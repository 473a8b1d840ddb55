/** Users see the work in the background, and why a topic refuses something. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkDuties } from '../../src/doctor/duties.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import { UnityMock } from '../publishing/unity-mock.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { apiAt, newTopic, produce, quickFlags, refused, startCluster, urlOf } from './support.ts'

const cluster = await startCluster(2)
const [first, second] = [cluster.brokers[0]!, cluster.brokers[1]!]
const api = apiAt(urlOf(second))

test('a duty that fails shows in the list of any broker, in the doctor and in the metrics', async t => {
  const scope = new Scope(first.services.env.clock)
  t.after(() => scope.close())
  first.engine.duties.add({ kind: 'chore', retryMs: 1, begin: () => () => Promise.reject(new Error('the store is full')) }, scope)
  await eventually('some failures', () => first.engine.duties.list().some(({ failures }) => failures > 2))
  const { duties, unanswered } = await api.call('GET /duties', {})
  assert.deepEqual([[...new Set(duties.map(({ brokerId }) => brokerId))], unanswered], [[0], []])
  assert.ok(duties.some(({ kind }) => kind === 'purge'))
  assert.partialDeepStrictEqual(duties, [{ kind: 'chore', state: 'failing', reason: 'the store is full' }])
  const finding = (await api.call('GET /doctor', {})).findings.find(({ id }) => id === 'duty.failing')
  assert.match(finding!.message, /^This background task has failed \d+ times: the store is full/)
  assert.match(await first.services.metrics.registry.metrics(), /^bayou_duties\{kind="chore",state="failing"\} 1$/m)
})

test('the doctor names a wait only if it is long', () => {
  const split = { kind: 'split', subject: 'orders 0-3', state: 'waiting', reason: 'an erasure', since: 0, failures: 0 } as const
  assert.deepEqual(checkDuties([split], 60_000), [])
  assert.partialDeepStrictEqual(checkDuties([split], 600_000), [
    {
      subject: 'split orders 0-3',
      message: 'This background task has been pending for 10 minutes, and is currently waiting for an erasure.',
    },
  ])
})

test('an attached topic says why its records are not deleted', async () => {
  const topic = await newTopic(api)
  await produce(api, topic, ['a'])
  const { warnings } = await api.call('POST /topics', {
    name: 'shown',
    configs: { 'bayou.attach.table': `topics/${topic}`, 'retention.ms': '1' },
  })
  assert.match(String(warnings), /^retention.ms has no effect/)
  const deletion = api.call('DELETE /topics/:topic/records', { topic: 'shown', before: 0 })
  await refused(deletion, 403, 'POLICY_VIOLATION', /attached to the table of another program/)
})

test('an attached topic that catalog.topics selects says that it is not published, at its creation and in the doctor', async t => {
  const { url } = await UnityMock.start(t)
  const publishing = await TestCluster.start(1, { flags: { ...quickFlags, '--catalog-url': url, '--catalog-topics': '*,!private' } })
  t.after(() => publishing.stop())
  const admin = apiAt(urlOf(publishing.brokers[0]!))
  const topic = await newTopic(admin)
  await produce(admin, topic, ['a'])
  const attach = async (name: string) => (await admin.call('POST /attachments', { table: `topics/${topic}`, name })).warnings
  assert.match(String(await attach('shown')), /^shown matches catalog.topics, but is not published: it is attached/)
  assert.equal(await attach('private'), undefined)
  const { findings } = await admin.call('GET /doctor', {})
  assert.deepEqual(
    findings.filter(({ message }) => /attached/.test(message)).map(({ subject }) => subject),
    ['topic shown'],
  )
})
