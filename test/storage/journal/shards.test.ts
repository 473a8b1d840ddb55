/** How the fold assigns the shards of a topic to brokers, and which shapes of a topic it refuses. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bundleOf } from '../../../storage/journal/cluster-state.ts'
import type { JournalChange, TopicRecord } from '../../../storage/journal/entries.ts'
import { internalBundleOf } from '../../../storage/journal/internal-bundles.ts'
import { raisesTo } from '../../../storage/journal/levels.ts'
import { SHARDS_MAX, partitionsOf, shardConfig, shardIdOf, shardIdsOf, topicOfShard } from '../../../storage/journal/shards.ts'
import { applyEntry, decodeSnapshot, emptyJournalState, encodeSnapshot } from '../../../storage/journal/state.ts'
import type { JournalState } from '../../../storage/journal/state.ts'

const id = 'q1Sh-9_ISia_zwGINzRvyQ'
const raise: JournalChange = { type: 'level-raised', level: 3 }

function after(state: JournalState, ...changes: JournalChange[]): JournalState {
  return applyEntry(state, state.version + 1, { v: 1, commitId: '', atMs: 0, changes })
}

/** The brokers get the incarnations 2, 4, 6 and so on. */
function cluster(...levels: number[]): JournalState {
  return levels.reduce(
    (state, level, brokerId) => {
      const started = after(state, { type: 'incarnation-started', brokerId, host: {}, level })
      return after(started, { type: 'incarnation-serving', incarnation: started.version })
    },
    after(emptyJournalState, { type: 'level-raised', level: 2 }),
  )
}

function topic(partitions: number, width?: number): TopicRecord {
  return { id, name: 'orders', partitions, configs: configsOf(width), location: 'topics/orders', createdMs: 0, internal: false }
}

function configsOf(width?: number): Record<string, string> {
  return width === undefined ? {} : { [shardConfig]: String(width) }
}

function leadersOf({ topics, leaders }: JournalState): (number | undefined)[] {
  return shardIdsOf(topics.get(id)!).map(shard => leaders.get(shard)?.leader)
}

test('each partition is in one shard, whose id leads back to the topic', () => {
  const record = topic(3 * SHARDS_MAX - 1, 3)
  const topics = new Map([[id, record]])
  assert.equal(new Set(shardIdsOf(record)).size, SHARDS_MAX)
  for (let partition = 0; partition < record.partitions; partition++) {
    const shard = shardIdOf(record, partition)
    const first = partition - (partition % 3)
    assert.deepEqual(partitionsOf(record, shard), { first, end: Math.min(first + 3, record.partitions) })
    assert.equal(Buffer.from(shard, 'base64url').toString('base64url'), shard)
    assert.equal(topicOfShard(topics, shard), record)
  }
  assert.equal(topicOfShard(new Map([[id, topic(3, 3)]]), shardIdOf(record, 3)), undefined)
})

test('shards are dealt out to the brokers, also those of added partitions', () => {
  const created = after(cluster(3, 3, 3), raise, { type: 'topic-created', topic: topic(4, 2), leader: 4 })
  assert.deepEqual(leadersOf(created), [4, 6])
  const grown = after(created, { type: 'partitions-created', id, partitions: 9 })
  assert.deepEqual(leadersOf(grown), [4, 6, 2, 6, 2])
  assert.deepEqual(decodeSnapshot(encodeSnapshot(grown)), grown)
})

test('no topic is split while a broker of an earlier release lives, and none of those joins afterwards', () => {
  const mixed = after(cluster(3, 2), raise, { type: 'topic-created', topic: topic(4, 2) })
  assert.deepEqual([mixed.level, mixed.topics.size], [2, 0])
  const raised = after(cluster(3), raise)
  assert.equal(after(raised, { type: 'incarnation-started', brokerId: 9, host: {}, level: 2 }).incarnations.size, 1)
})

test('below level 5 a change is void if a partition would change its shard, or if there would be too many', () => {
  const widthAfter = (before: TopicRecord, width?: number): string | undefined => {
    const changes: JournalChange[] = [
      raise,
      { type: 'topic-created', topic: before },
      { type: 'topic-configs-set', id, configs: configsOf(width) },
    ]
    return after(cluster(3), ...changes).topics.get(id)!.configs[shardConfig]
  }
  assert.deepEqual(
    [widthAfter(topic(4), 4), widthAfter(topic(4), 3), widthAfter(topic(4, 4)), widthAfter(topic(4, 8), 5)],
    ['4', undefined, undefined, '5'],
  )
  assert.deepEqual([widthAfter(topic(4, 2), 3), widthAfter(topic(4, 2), 4), widthAfter(topic(4, 2))], ['2', '2', '2'])
  for (const [level, most] of [
    [3, 16],
    [5, 64],
  ]) {
    const full = after(cluster(level), ...raisesTo(cluster(level), level), { type: 'topic-created', topic: topic(most, 1) })
    assert.equal(after(full, { type: 'partitions-created', id, partitions: most + 1 }).topics.get(id)!.partitions, most)
  }
})

const resharding = (from, bundles, ...into) => ({
  type: 'bundles-resharded',
  from,
  bundles,
  into: into.map(([first, leader]) => ({ first, leader })),
  transfer: { number: 0, endSeq: 0 },
})
const rangesOf = ({ topics }) => shardIdsOf(topics.get(id)).map(shard => Object.values(partitionsOf(topics.get(id), shard)).join('-'))
const newest = () => after(cluster(5, 5), ...raisesTo(cluster(5, 5), 5))

test('a leader splits and joins its shards, and the others keep their ids', () => {
  const split = after(after(newest(), { type: 'topic-created', topic: topic(10) }), resharding(2, [id], [0, 2], [7, 4]))
  const again = after(split, resharding(2, [id], [0, 2], [3, 99]))
  assert.deepEqual(
    [rangesOf(again), leadersOf(again)],
    [
      ['0-3', '3-7', '7-10'],
      [2, 2, 4],
    ],
  )
  const [, second, third] = shardIdsOf(again.topics.get(id))
  assert.equal(third, shardIdsOf(split.topics.get(id))[1])
  assert.deepEqual(
    [2, 3, 6, 7].map(partition => shardIdOf(again.topics.get(id), partition)),
    [id, second, second, third],
  )
  assert.deepEqual(decodeSnapshot(encodeSnapshot(again)), again)
  const misfits = [
    resharding(2, [second, third], [3, 2]),
    resharding(2, [second, id], [3, 2]),
    resharding(2, [second], [4, 2]),
    resharding(2, [second], [3, 2], [7, 2]),
    resharding(2, [second], [3, 2], [3, 2]),
    resharding(2, [second]),
    resharding(2, []),
  ]
  for (const misfit of misfits) assert.deepEqual(after(again, misfit).leaders, again.leaders)
  const joined = after(again, resharding(2, [id, second], [0, 2]), { type: 'partitions-created', id, partitions: 12 })
  assert.deepEqual([rangesOf(joined), joined.leaders.has(second), topicOfShard(joined.topics, second)], [['0-7', '7-12'], false, undefined])
})

test('partitions stay in their shards when the config asks for others', () => {
  const created = after(newest(), { type: 'topic-created', topic: topic(4, 2) })
  for (const width of [undefined, 1, 3]) {
    const altered = after(created, { type: 'topic-configs-set', id, configs: configsOf(width) })
    assert.deepEqual(
      [altered.topics.get(id).configs, rangesOf(altered), altered.leaders],
      [configsOf(width), ['0-2', '2-4'], created.leaders],
    )
    assert.deepEqual(shardIdsOf(altered.topics.get(id)), shardIdsOf(created.topics.get(id)))
  }
})

test('a deleted internal topic is remembered until each of its shards is purged', () => {
  const created = { type: 'topic-created', topic: { ...topic(4), internal: true } }
  const deleted = after(newest(), created, resharding(2, ['internal'], [0, 2], [32, 4]), { type: 'topic-deleted', id })
  const purges = shardIdsOf(deleted.deletedTopics.get(id)).map(shard => ({ type: 'topic-purged', id: shard }))
  for (const [one, other] of [purges, purges.toReversed()]) {
    const half = decodeSnapshot(encodeSnapshot(after(deleted, one, one)))
    assert.deepEqual([shardIdsOf(half.deletedTopics.get(id)), after(half, other).deletedTopics.size], [[other.id], 0])
  }
})

test('an internal topic has the shards of the internal bundles, whether it is created before or after their split', () => {
  const split = resharding(2, ['internal'], [0, 2], [1, 4], [13, 4], [32, 2], [63, 4])
  for (const partitions of [1, 3, 50, 64, 200]) {
    const created = { type: 'topic-created', topic: { ...topic(partitions), internal: true } }
    const [before, later] = [after(newest(), created, split), after(newest(), split, created)]
    assert.deepEqual([before.topics, before.leaders], [later.topics, later.leaders])
    for (let partition = 0; partition < partitions; partition++)
      assert.equal(bundleOf(later.topics.get(id), partition), internalBundleOf(later.leaders, partition, partitions))
  }
})

test('internal bundles are not split if that would part share groups from their state', () => {
  const created = (name, partitions) => ({
    type: 'topic-created',
    topic: { ...topic(partitions), id: name.padEnd(22, 'A'), name, location: name, internal: true },
  })
  const bundlesWith = partitions =>
    after(
      newest(),
      created('__consumer_offsets', 50),
      created('__share_group_state', partitions),
      resharding(2, ['internal'], [0, 2], [32, 4]),
    ).leaders.size
  assert.deepEqual([bundlesWith(50), bundlesWith(7)], [2, 1])
})
