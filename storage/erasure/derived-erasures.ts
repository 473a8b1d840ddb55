/** Tells which erasure in a derived topic follows from one in its source, and which have not been followed. */
import { hash } from 'node:crypto'
import type { TopicRecord } from '../journal/entries.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { TopicId, Uuid } from '../types.ts'
import type { Ancestry } from './ancestry.ts'
import { listReceipts, readOrder } from './documents.ts'
import type { ErasureOrder } from './documents.ts'
import { CLOCKS_MS } from './followers.ts'

const READS_AT_ONCE = 8

/** Returns the earlier erasures in `sourceIds` that never reached `topic`, for example because it was soft-deleted at the time. */
export async function missedBy(
  store: ObjectStore,
  topic: TopicRecord,
  sourceIds: Iterable<TopicId>,
  { lineage }: Ancestry,
): Promise<ErasureOrder[]> {
  const reached = new Set(await listReceipts(store, topic.id))
  // Erasures from before the topic's creation are skipped, except for a restored topic, whose rows are older than the topic itself.
  const sinceMs = lineage.familyOf(topic.id) === topic.id ? topic.createdMs - CLOCKS_MS : -Infinity
  const missed: ErasureOrder[] = []
  for (const topicId of sourceIds) {
    const ids = (await listReceipts(store, topicId, sinceMs)).filter(id => !reached.has(followingId(id, topic, 0)))
    await atOnce(READS_AT_ONCE, ids, async id => void missed.push(await readOrder(store, { topicId, id })))
  }
  return missed
}

export function followingId(erasureId: Uuid, { id }: TopicRecord, round: number): Uuid {
  return hash('sha256', `${erasureId} ${id} ${round}`, 'base64url').slice(0, 22)
}
