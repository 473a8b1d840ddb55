/** Tracks followers: links in other clusters that mirror topics of this cluster. Records which erasures each has repeated (ADR 28). */
import { createHash } from 'node:crypto'
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { JournalState } from '../journal/state.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { erasuresPrefix, followerPrefix } from '../paths.ts'
import type { TopicId, Uuid } from '../types.ts'
import { encodeDocument, fieldsOf } from './documents.ts'
import type { ErasureName } from './documents.ts'

export interface FollowerName {
  readonly clusterId: string
  readonly link: string
  /** The user as which the link connects to this cluster. No other user can report for the link. */
  readonly principal: string
}

export interface Follower extends FollowerName {
  /** When the mirror of each topic was created, by this cluster's clock. The keys are topic ids of this cluster. */
  readonly mirrors: ReadonlyMap<TopicId, number>
  /** The erasures that have a receipt in the follower's cluster. */
  readonly ended: ReadonlySet<Uuid>
}

export const FOLLOWERS_MAX = 256
/** Margin for clock skew between the store and the brokers, and for the time that a report takes. */
export const CLOCKS_MS = 60_000

/** Returns null if the follower has not reported yet. Throws StoreError. */
export async function readFollower(store: ObjectStore, name: FollowerName): Promise<Follower | null> {
  return await readAt(store, keyOf(name))
}

/** Throws StoreError. */
export async function writeFollower(store: ObjectStore, follower: Follower): Promise<void> {
  const mirrors = Array.from(follower.mirrors, ([topicId, madeMs]) => ({ topicId, madeMs }))
  await store.put(keyOf(follower), encodeDocument({ ...follower, mirrors, ended: [...follower.ended] }))
}

/** Throws StoreError. */
export async function listFollowers(store: ObjectStore): Promise<Follower[]> {
  const followers: Follower[] = []
  for await (const page of listPages(store, followerPrefix))
    await atOnce(8, page, async ({ key }) => void followers.push(...[(await readAt(store, key)) ?? []].flat()))
  return followers.sort((a, b) => (`${a.clusterId} ${a.link}` < `${b.clusterId} ${b.link}` ? -1 : 1))
}

/** Whether a follower may have copied the records of an erasure. `endedMs` is null while the erasure is running. */
export function concerns({ mirrors }: Follower, topicId: TopicId, endedMs: number | null): boolean {
  return mirrors.has(topicId) && mirrors.get(topicId)! < (endedMs ?? Infinity) + CLOCKS_MS
}

/** The erasures that a follower has to repeat. Their records are no longer served here, so it cannot copy them again. Throws StoreError. */
export async function dueErasures(store: ObjectStore, { erasures }: JournalState, follower: Follower): Promise<ErasureName[]> {
  const found = new Map<Uuid, ErasureName>()
  for await (const page of listPages(store, erasuresPrefix)) {
    for (const { key, modifiedMs } of page) {
      const [, folder, id] = /([\w-]+)\/([\w-]+)\.receipt\.json$/.exec(key) ?? []
      const topicId = folder as TopicId
      if (id !== undefined && concerns(follower, topicId, modifiedMs)) found.set(id, { topicId, id })
    }
  }
  for (const { id, topicId, step } of erasures.values())
    if (step !== 'rows' && concerns(follower, topicId, null)) found.set(id, { topicId, id })
  return [...found.values()].filter(({ id }) => !follower.ended.has(id))
}

function keyOf({ clusterId, link, principal }: FollowerName): string {
  return `${followerPrefix}${createHash('sha256')
    .update(JSON.stringify([clusterId, link, principal]))
    .digest('hex')
    .slice(0, 32)}.json`
}

async function readAt(store: ObjectStore, key: string): Promise<Follower | null> {
  const bytes = await provingAbsence(store).get(key)
  if (bytes === null) return null
  const fields = fieldsOf(bytes, key)
  return {
    clusterId: fields.string('clusterId'),
    link: fields.string('link'),
    principal: fields.string('principal'),
    mirrors: new Map(fields.list('mirrors', one => [one.topicId('topicId'), one.count('madeMs')] as const)),
    ended: new Set(fields.stringList('ended')),
  }
}
