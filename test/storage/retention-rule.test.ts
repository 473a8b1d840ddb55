import assert from 'node:assert/strict'
import { test } from 'node:test'
import { restoredState, retentionWarning } from '../../storage/backup/aging.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { UPSERT_WAIT_MS, firstAwaited } from '../../storage/retention-rule.ts'

const day = 86_400_000

function topicWith(configs: Record<string, string>): TopicRecord {
  return { id: 'id', name: 'orders', partitions: 1, configs, location: 'topics/orders', createdMs: 0, internal: false }
}

function stateWith(topic: TopicRecord, ...hosts: object[]): JournalState {
  const incarnations = new Map(hosts.map((host, at) => [at, { host }]))
  return { topics: new Map([['id', topic]]), softDeletedTopics: new Map(), incarnations } as unknown as JournalState
}

test('rows wait for their upsert until their file is a day old', () => {
  const files = [
    { first: 0, last: 9, modifiedMs: 0 },
    { first: 10, last: 19, modifiedMs: 5 },
  ]
  assert.deepEqual(
    [0, 4, 10, 20].map(upserted => firstAwaited(files, upserted, 5)),
    [0, 4, 10, Infinity],
  )
  assert.equal(firstAwaited(files, 4, UPSERT_WAIT_MS), 10)
  assert.equal(firstAwaited(files, 4, UPSERT_WAIT_MS + 5), Infinity)
})

test('a restore that keeps records also keeps the history of a table, whatever the cleanup policy', () => {
  const restored = (configs: Record<string, string>) => {
    return restoredState(stateWith(topicWith(configs)), day, true).topics.get('id')!.configs
  }
  const unlimited = { 'retention.ms': '-1', 'retention.bytes': '-1' }
  assert.deepEqual(restored({}), unlimited)
  assert.deepEqual(restored({ 'bayou.table.retention.ms': '5' }), { ...unlimited, 'bayou.table.retention.ms': '-1' })
  const compact = { 'cleanup.policy': 'compact' }
  assert.deepEqual(restored({ ...compact, 'bayou.table.retention.ms': '5' }), { ...compact, 'bayou.table.retention.ms': '-1' })
})

test('a restore gives a topic that states no retention that of the last start', () => {
  const hosts = [{ 'log.retention.ms': '5' }, { 'log.retention.ms': '-1', 'log.cleanup.policy': 'compact' }, { backup: 'earlier' }]
  const inherited = (topic: TopicRecord) => restoredState(stateWith(topic, ...hosts), day, false).topics.get('id')!.inherited
  assert.deepEqual(inherited(topicWith({})), { 'retention.ms': '-1', 'cleanup.policy': 'compact' })
  assert.deepEqual(inherited(topicWith({ 'retention.ms': '9' })), { 'cleanup.policy': 'compact' })
  assert.deepEqual(inherited({ ...topicWith({}), inherited: { 'retention.ms': '9' } }), { 'retention.ms': '9' })
  assert.equal(inherited({ ...topicWith({}), internal: true }), undefined)
})

test('a restore warns of the retention of a topic, and of that of its table', () => {
  const warns = (configs: Record<string, string>) => retentionWarning([topicWith(configs)], 4 * day) !== null
  assert.equal(warns({}), true)
  assert.equal(warns({ 'cleanup.policy': 'compact' }), false)
  assert.equal(warns({ 'cleanup.policy': 'compact', 'bayou.table.retention.ms': String(day) }), true)
  assert.equal(warns({ 'retention.ms': '-1', 'bayou.table.retention.ms': '-1' }), false)
})
