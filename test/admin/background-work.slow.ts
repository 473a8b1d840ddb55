/** Any broker tells the last backup, the erasures under way and the work that waits, and each user gets what the ACLs allow. */
import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { backgroundReport } from '../../src/http/api/broker/background-report.ts'
import { writeBackupNote } from '../../storage/backup/notes.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { backupNotePrefix, erasuresPrefix } from '../../storage/paths.ts'
import { AUTHORIZER } from '../security/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { apiAt, login, produce, quickFlags, refused, urlOf } from './support.ts'

const hour = 3_600_000
const target = join(tmpdir(), 'bayou-never-written')
/** The last backup is recent enough, so that no broker begins one. A schedule needs the address of a store, which is not opened. */
const scheduled = { '--store': `${target}-store`, '--backup-target': target, '--backup-interval-ms': `${24 * hour}` }
const secured = {
  '--http-auth': 'basic',
  '--sasl-users': 'admin:secret, monitor:secret, officer:secret, stranger:secret',
  '--authorizer-class-name': AUTHORIZER,
  '--super-users': 'User:admin',
  '--acls': [
    'CLUSTER:LITERAL:kafka-cluster ALLOW DESCRIBE * User:monitor',
    'CLUSTER:LITERAL:kafka-cluster ALLOW DESCRIBE * User:officer',
    'TOPIC:LITERAL:@erase:people ALLOW DESCRIBE * User:officer',
    'TOPIC:LITERAL:people ALLOW DESCRIBE * User:officer',
  ].join('\n'),
}

/** Starts two brokers on a store with the notes of a backup of an hour ago, and of a later one that broke off. */
async function start(t, flags) {
  const store = new MemoryStore()
  const startedAt = Date.now() - hour
  await writeBackupNote(store, { id: '1', target, startedMs: startedAt - hour, expiresMs: null, isComplete: true })
  await writeBackupNote(store, { id: '2', target, startedMs: startedAt, expiresMs: null, isComplete: true })
  await writeBackupNote(store, { id: '3', target, startedMs: startedAt + 1, expiresMs: null, isComplete: false })
  const cluster = await TestCluster.start(2, { store, flags: { ...quickFlags, ...flags } })
  t.after(() => cluster.stop())
  const [first, second] = [cluster.brokers[0]!, cluster.brokers[1]!]
  const api = (broker, user = 'admin') => apiAt(urlOf(broker), login(user, 'secret'))
  /** Waits for an answer that is complete: on a busy machine, a broker may take too long. */
  const work = (broker, user = 'admin', isReady = ({ backup }) => backup.state !== 'unknown') =>
    eventually('the reports of all brokers', async () => {
      const answer = await api(broker, user).call('GET /background-work', {})
      return answer.unanswered.length === 0 && isReady(answer) && answer
    })
  return { cluster, first, second, api, work, startedAt }
}

test('both brokers tell the scheduled backup, its failure on another coordinator, and what is missing', async t => {
  const { cluster, first, second, api, work, startedAt } = await start(t, scheduled)
  for (const broker of [first, second]) {
    const { backup } = await work(broker)
    assert.partialDeepStrictEqual(backup, { state: 'ok', startedAt, intervalSeconds: 86_400, target, error: null })
    assert.ok(backup.ageSeconds >= 3600)
  }
  second.store.rules = [{ prefix: backupNotePrefix, failBefore: 1, error: 'denied' }]
  await cluster.move(internalBundle, second)
  for (const broker of [first, second])
    assert.match((await work(broker, 'admin', ({ backup }) => backup.state === 'failing')).backup.error, /failBefore/)

  const { peers } = first.services
  const send = peers.send.bind(peers)
  t.mock.method(peers, 'send', (to, request, ...rest) =>
    request.name === 'AskReport' ? Promise.resolve({ json: Buffer.from('null') }) : send(to, request, ...rest),
  )
  const { backup, unanswered } = await api(first).call('GET /background-work', {})
  assert.deepEqual([backup.state, backup.ageSeconds, unanswered], ['unknown', null, [1]])
})

/** `note`: the newest one in the store. */
async function stateAt(ageMs, isBackup, { note = null, partial } = {}) {
  const engine = { bundles: { epochOf: () => 1 }, duties: { list: () => [] } }
  const config = { 'backup.target': target, 'backup.interval.ms': hour }
  const broker = { engine, config, env: { clock: { now: () => ageMs } }, journal: { state: { erasures: new Map() } } }
  const scheduledBackups = { last: () => ({ atMs: 0, isBackup, partial }) }
  const { coordinated } = await backgroundReport({ broker, scheduledBackups, latestBackup: { read: async () => ({ note }) } })
  return `${coordinated.backup.state} ${coordinated.backup.ageSeconds}`
}

test('a backup that a command has made in the target counts, and one that lacks files does not', async () => {
  const [note, partial] = [
    { target, startedMs: 7000 },
    { atMs: 5000, warning: 'it lacks a file' },
  ]
  const cases = [{ note }, { note: { ...note, target: 's3://other' } }, { partial }, { note, partial }]
  assert.deepEqual(await Promise.all(cases.map(one => stateAt(9000, true, one))), ['ok 2', 'ok 9', 'failing 9', 'ok 2'])
})

test('a backup is overdue after two intervals and ten minutes, also if it is the first one', async () => {
  assert.deepEqual(await Promise.all([stateAt(7_800_000, true), stateAt(7_801_000, true), stateAt(1, false), stateAt(7_801_000, false)]), [
    'ok 7800',
    'overdue 7801',
    'pending null',
    'overdue null',
  ])
})

test('without a schedule, the last backup of a command is read once a minute; names and reasons need their rights', async t => {
  const { cluster, first, second, api, work, startedAt } = await start(t, secured)
  const list = t.mock.method(cluster.store, 'list')
  const sinceMs = performance.now()
  for (const broker of [first, second, first, second])
    assert.partialDeepStrictEqual((await work(broker)).backup, { state: 'unscheduled', startedAt, target })
  const lookups = list.mock.calls.filter(call => call.arguments[0] === backupNotePrefix).length
  assert.ok(lookups >= 1 && lookups <= 1 + (performance.now() - sinceMs) / 60_000, `${lookups} lookups`)

  await cluster.createTopic('people', second)
  await produce(api(second), 'people', ['a'])
  // The erasure cannot read its order, so it stays in its first step.
  for (const { store } of [first, second]) store.rules = [{ operations: ['get'], prefix: erasuresPrefix, failBefore: 1, error: 'denied' }]
  const { id } = await api(second).call('POST /topics/:topic/erasures', { topic: 'people', keys: ['a-personal-key'] })
  const chore = { kind: 'chore', subject: null, state: 'failing', reason: 'the store is full', since: 0, failures: 3 } as const
  for (const { engine } of [first, second]) engine.duties.include(() => [chore])
  t.mock.getter(first.engine, 'maintenanceBacklog', () => ({ tables: 2, lagMs: 1000, topic: 'other' }))
  t.mock.getter(second.engine, 'maintenanceBacklog', () => ({ tables: 1, lagMs: hour, topic: 'people' }))
  const maintenance = { tables: 3, lagSeconds: 3600, isLate: true, brokerId: 1, topic: 'people' }

  for (const broker of [first, second]) {
    const all = await work(broker, 'officer', ({ erasures }) => erasures.length > 0)
    assert.partialDeepStrictEqual(all, {
      erasures: [{ id, topic: 'people', step: 'rows' }],
      maintenance,
      duties: [{ subject: 'chore' }],
      hidden: { erasures: 0, duties: 0 },
    })
    assert.doesNotMatch(JSON.stringify(all), /a-personal-key/)
    const some = await work(broker, 'monitor')
    assert.deepEqual([some.erasures, some.hidden.erasures, some.maintenance], [[], 1, { ...maintenance, topic: null }])
    assert.doesNotMatch(JSON.stringify(some), /people/)
    await refused(api(broker, 'stranger').call('GET /background-work', {}), 403, 'CLUSTER_AUTHORIZATION_FAILED')
  }

  // Through a proxy and without http.auth, http.api allows only the figures.
  const open = await cluster.add(2, { '--http-auth': 'none' })
  const figures = await eventually('the figures', async () => {
    const answer = await apiAt(urlOf(open), { via: '1.1 proxy' }).call('GET /background-work', {})
    return answer.unanswered.length === 0 && answer.backup.state !== 'unknown' && answer
  })
  assert.deepEqual([figures.backup.startedAt, figures.hidden], [startedAt, { erasures: 1, duties: 1 }])
  assert.doesNotMatch(JSON.stringify([figures.backup, figures.erasures, figures.duties]), /people|chore|never-written/)
})
