/** How the fold assigns the shards of a topic to brokers, and which shapes of a topic it refuses. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { JournalChange, TopicRecord } from '../../../storage/journal/entries.ts'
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

test('a change is void if a partition would change its shard, or if there would be too many', () => {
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
  const full = after(cluster(3), raise, { type: 'topic-created', topic: topic(SHARDS_MAX, 1) })
  assert.equal(after(full, { type: 'partitions-created', id, partitions: SHARDS_MAX + 1 }).topics.get(id)!.partitions, SHARDS_MAX)
})
