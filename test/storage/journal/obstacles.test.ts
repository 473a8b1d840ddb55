/** Every pair of operations on a topic has a stated outcome, and the fold accepts what the rules let through. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clusterLevel } from '../../../storage/journal/cluster-changes.ts'
import type { JournalChange, TopicRecord } from '../../../storage/journal/entries.ts'
import { raisesTo } from '../../../storage/journal/levels.ts'
import type { LinkRecord, Mirror } from '../../../storage/journal/links.ts'
import { attachedLocation } from '../../../storage/journal/locations.ts'
import { obstacleTo, topicOperations } from '../../../storage/journal/obstacles.ts'
import type { TopicOperation } from '../../../storage/journal/obstacles.ts'
import { levelToReshard } from '../../../storage/journal/resharding.ts'
import { shardConfig } from '../../../storage/journal/shards.ts'
import { JournalFold, emptyJournalState } from '../../../storage/journal/state.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import { canReshard } from '../../../storage/recovery/transfers.ts'

/**
 * A line for each first operation, a column for each second one, in the order of the lines from `read` on. The second one goes ahead (.), is
 * refused (R) or waits (W). The first operation is made on a new ordinary topic, unless the line names those before it.
 */
const outcomes = `
  read                       . . . . . . . R . . . . . . . R . R . R R
  produce                    . . . . . . . R . . . . . . . R . R . R R
  transact                   . . . . . . . R . . . . . . . R . R . R R
  takeDeadLetters            . . . . . . . R . . . . . . . R . R . R R
  deleteRecords              . . . . . . . R . . . . . . . R . R . R R
  addPartitions              . . . . . . . R . . . . . . . R . R . R R
  alterKafkaConfigs          . . . . . . . R . . . . . . . R . R . R R
  mirror,followSource        . . R R R R R . . . . . . . . . . R . R R
  pinShards                  . . . . . . . R . . . . . . . R . R . R R
  reshard                    . . . . . . . R . . . . . . . R . R . R R
  erase                      . . . . . . . R . W . . . . . R . R . R R
  showCurrentState           . . . . . . . R . . . . . . . R . R . R R
  showAsIceberg              . . . . . . . R . . . . . . . R . R . R R
  vendCredentials            . . . . . . . R . . . . . . . R . R . R R
  publish                    . . . . . . . R . . . . . . . R . R . R R
  mirror,promote             . . R R R R R . . W . . . . . R . R . R R
  deriveFrom                 . . . . . . . R . . . . . . . R . R . R R
  derived,alterDerivation    . R . R . . . R . . . . . . . R . . . R R
  delete                     R R R R R R R R R R R R R R R R R R R . .
  delete,undelete            . . . . . . . R . . . . . . . R . R . R R
  delete,purge               R R R R R R R R R R R R R R R R R R R R R
  create                     . . . . . . . R . . . . . . . R . R . R R
  internal                   . . . . R . . R R R R . R R R R R R . R R
  attach                     . R R R R R . R R R R R R R R R . R . R R
  mirror                     . . R R R R R . . . . . . . . . . R . R R
  promoted                   . . . . . . . R . . . . . . . R . R . R R
  restore                    W . . . . . . R . W . . . W . R . R . R R
  derived                    . R . R . . . R . . . . . . . R . . . R R
  mirror,erase               . . R R R R R . . W . . . . . . . R . R R
  erase,delete,undelete      . . . . . . . R . W . . . . . R . R . R R
  mirror,delete,undelete     . . R R R R R . . . . . . . . . . R . R R
  derived,delete,undelete    . R . R . . . R . . . . . . . R . . . R R`

const id = 'q1Sh-9_ISia_zwGINzRvyQ'
const LEADER = 2
const link: LinkRecord = {
  name: 'old',
  clusterId: 'source',
  bootstrap: 'localhost:9092',
  topics: '*',
  groups: '*',
  forward: true,
  paused: false,
  producerIdBase: 0,
  promoted: [],
  createdMs: 0,
}
const mirror: Mirror = { link: link.name, state: 'copying', skipBelow: [] }
const derivation = { revision: 0, sql: '', plan: '', owner: 'ann', host: '', sources: [], onError: 'list', state: 'running' } as const

function created(fields: Partial<TopicRecord> = {}): JournalChange {
  const topic = { id, name: 'orders', partitions: 8, configs: {}, location: 'topics/orders', createdMs: 0, internal: false, ...fields }
  return { type: 'topic-created', topic }
}

/** The ways in which a topic comes to exist. */
const origins: Record<string, JournalChange[]> = {
  create: [created()],
  internal: [created({ name: '__consumer_offsets', internal: true })],
  attach: [created({ location: attachedLocation('orders', id), configs: { 'bayou.attach.table': 'sales' } })],
  mirror: [created({ mirror })],
  promoted: [created({ mirror }), { type: 'mirror-set', id, mirror: { ...mirror, state: 'promoted' } }],
  restore: [created(), { type: 'erasure-begun', id: 'repeated', topicId: id, withholds: true }],
  derived: [{ type: 'level-raised', level: 6 }, created({ derivation })],
}

const none = (): JournalChange[] => []
/** The changes with which each operation begins. */
const changesOf: Record<TopicOperation, (topic: TopicRecord, state: JournalState) => JournalChange[]> = {
  read: none,
  produce: none,
  transact: none,
  takeDeadLetters: none,
  deleteRecords: none,
  addPartitions: ({ partitions }) => [{ type: 'partitions-created', id, partitions: partitions + 1 }],
  alterKafkaConfigs: ({ configs }) => [{ type: 'topic-configs-set', id, configs: { ...configs, 'retention.ms': '1' } }],
  followSource: ({ partitions }) => [{ type: 'partitions-created', id, partitions: partitions + 1 }],
  pinShards: ({ configs }) => [{ type: 'topic-configs-set', id, configs: { ...configs, [shardConfig]: '100' } }],
  reshard: (topic, state) => {
    const into = [0, topic.shards === undefined ? 4 : 2].map(first => ({ first, leader: LEADER }))
    return [
      ...raisesTo(state, levelToReshard(topic)),
      { type: 'bundles-resharded', from: LEADER, bundles: [id], into, transfer: { number: 0, endSeq: 0 } },
    ]
  },
  erase: (_, { version }) => [{ type: 'erasure-begun', id: `erasure ${version}`, topicId: id }],
  showCurrentState: none,
  showAsIceberg: none,
  vendCredentials: none,
  publish: none,
  promote: () => [{ type: 'mirror-set', id, mirror: { ...mirror, state: 'promoting', attempt: 'first' } }],
  deriveFrom: none,
  alterDerivation: () => [{ type: 'derivation-set', id, derivation: { ...derivation, state: 'paused' } }],
  delete: ({ internal }) => [internal ? { type: 'topic-deleted', id } : { type: 'topic-kept', id, untilMs: 1 }],
  undelete: ({ name }) => [{ type: 'topic-undeleted', id, name }],
  purge: () => [{ type: 'topic-deleted', id }],
}

function after(state: JournalState, changes: readonly JournalChange[], story: string): JournalState {
  const fold = new JournalFold(state)
  const version = state.version + 1
  for (const change of changes) assert.ok(fold.change(version, 0, change), `${story}: the fold ignores ${change.type}`)
  return { ...fold.seal(), version }
}

const cluster = [
  (): JournalChange[] => [{ type: 'level-raised', level: 2 }],
  (): JournalChange[] => [{ type: 'incarnation-started', brokerId: 0, host: {}, level: clusterLevel }],
  (): JournalChange[] => [{ type: 'incarnation-serving', incarnation: LEADER }],
  (state: JournalState): JournalChange[] => [...raisesTo(state, 5), { type: 'link-set', link }],
].reduce((state, changes) => after(state, changes(state), 'the start'), emptyJournalState)

function topicIn({ topics, softDeletedTopics, deletedTopics }: JournalState): TopicRecord {
  return (topics.get(id) ?? softDeletedTopics.get(id) ?? deletedTopics.get(id))!
}

/** Returns null if one of the operations is refused or waits. */
function stateAfter(steps: readonly string[]): JournalState | null {
  const [origin, ...operations] = Object.hasOwn(origins, steps[0]!) ? steps : ['create', ...steps]
  let state = after(cluster, origins[origin!]!, origin!)
  for (const operation of operations as TopicOperation[]) {
    if (obstacleTo(operation, topicIn(state), state) !== null) return null
    state = after(state, changesOf[operation](topicIn(state), state), steps.join(', '))
  }
  return state
}

const lines = outcomes
  .trim()
  .split('\n')
  .map(line => line.trim().split(/ +/))
  .map(([story, ...cells]) => ({ steps: story!.split(','), cells }))

test('each pair of operations has the stated outcome', () => {
  const firsts = [...topicOperations, ...Object.keys(origins)]
  assert.deepEqual(
    lines.slice(0, firsts.length).map(({ steps }) => steps.at(-1)),
    firsts,
    'each operation needs a line and a column',
  )
  for (const { steps, cells } of lines) {
    const state = stateAfter(steps)
    assert.ok(state !== null, `${steps.join(', ')} is not possible`)
    for (const [column, second] of topicOperations.entries()) {
      const outcome = { refused: 'R', waits: 'W', none: '.' }[obstacleTo(second, topicIn(state), state)?.kind ?? 'none']
      assert.equal(outcome, cells[column], `${second} after ${steps.join(', ')}`)
    }
    assert.equal(cells.length, topicOperations.length)
  }
})

test('the fold accepts every operation that no rule hinders', () => {
  const walks = Object.keys(origins).flatMap(origin => topicOperations.flatMap(a => topicOperations.map(b => [origin, a, b])))
  const made = walks.filter(steps => stateAfter(steps) !== null)
  assert.deepEqual(new Set(made.map(steps => steps[2])), new Set(topicOperations))
})

test('a refusal names the topic, the link and what was to be changed', () => {
  const state = stateAfter(['mirror'])!
  assert.deepEqual(obstacleTo('alterKafkaConfigs', topicIn(state), state, 'retention.ms'), {
    condition: 'mirror',
    kind: 'refused',
    reason: 'orders is a mirror of the link old: change the retention.ms at the source, or promote the topic.',
  })
})

test('the split of a mirror is void at level 5, as in 0.3.0', () => {
  const state = stateAfter(['mirror'])!
  const [raise, split] = changesOf.reshard(topicIn(state), state)
  assert.deepEqual([state.level, raise], [5, { type: 'level-raised', level: 6 }])
  assert.equal(new JournalFold(state).change(state.version + 1, 0, split!), false)
  assert.equal(canReshard(state, split), true)
})
