/** The names of the `txn` actions in which Bayou keeps its positions. */
import type { TopicId } from '../types.ts'

/** Suffix of the `txn.appId` of hand-overs. */
export const appendedSuffix = '/appended'

/** `txn.appId` of the flushes of a partition. */
export function flushAppId(topicId: TopicId, partition: number): string {
  return `bayou/${topicId}/${partition}`
}

/** `txn.appId` of hand-overs of appended rows: all reservations of the partition below the version of the transaction are settled. */
export function appendedAppId(topicId: TopicId, partition: number): string {
  return flushAppId(topicId, partition) + appendedSuffix
}

/** `txn.appId` of compaction by key: below the version of the transaction no two rows of the partition have the same key. */
export function cleanAppId(topicId: TopicId, partition: number, restoredAt = 0): string {
  return `bayou/${topicId}/${partition}/compacted${restoredAt === 0 ? '' : `-${restoredAt}`}`
}

/** `txn.appId` whose version is that of the last RESTORE of the table of a compacted topic. */
export function restoredAppId(topicId: TopicId): string {
  return `bayou/${topicId}/restored`
}

/**
 * `txn.appId` whose version is an offset that the partition's log start has reached. Each deletion below the log start records it, and
 * shards publish it for the files that they share.
 */
export function logStartAppId(topicId: TopicId, partition: number): string {
  return `${flushAppId(topicId, partition)}/start`
}

/** Reads a `flushAppId` as the `end` of a partition, and a `logStartAppId` as its `start`. Returns null for all others. */
export function positionOfAppId(appId: string): { readonly partition: number; readonly kind: 'start' | 'end' } | null {
  const [, partition, start] = /^bayou\/[^/]+\/(\d+)(\/start)?$/.exec(appId) ?? []
  return partition === undefined ? null : { partition: Number(partition), kind: start === undefined ? 'end' : 'start' }
}

/**
 * `txn.appId` whose version is the modification time up to which a shard's files have been checked for the wrong Parquet definition levels
 * that earlier releases wrote (`misleveled-files.ts`). `partition`: the shard's first partition.
 */
export function levelsAppId(topicId: TopicId, partition: number): string {
  return `${flushAppId(topicId, partition)}/levels`
}

/**
 * `txn.appId` whose version is a number of leaf columns in structs inside maps. All files of the shard have been checked for these columns,
 * and rewritten if they lacked one (`map-fields.ts`). `partition`: the shard's first partition. `epoch`: the number of swaps of the table,
 * since each swap begins a new count.
 */
export function mapsAppId(topicId: TopicId, partition: number, epoch: number): string {
  return `${flushAppId(topicId, partition)}/maps${epoch === 0 ? '' : `-${epoch}`}`
}

/** `txn.appId` whose version is that of the last commit in which another program deleted or changed rows. */
export const editedAppId = 'bayou/edited'

/** The same for an update of rows that are stored as bytes, if a checkpoint hides it before their backfill. */
export const bytesUpdatedAppId = 'bayou/updated'

/** The version of `bytesUpdatedAppId` up to which all such updates are backfilled. */
export const updatesBackfilledAppId = 'bayou/updated/backfilled'

/** `txn.appId` whose version is that of the last commit that gave up lost files. */
export const lostAppId = 'bayou/lost'

/** The `txn.appId`s whose versions are the two numbers of the table's `Lateness` (`retained.ts`). */
export const lateUntilAppId = 'bayou/late/until'
export const lateByAppId = 'bayou/late/by'

/** With a `lacks:` mark, the `txn.appId` which says that another program has rewritten a file with that mark. Its version is 1. */
export const inheritedPrefix = 'bayou/inherited/'

/** `txn.appId` whose version counts the erasures of a table. */
export const erasedAppId = 'bayou/erased'

export function erasuresOf({ txns }: { readonly txns: ReadonlyMap<string, number> }): number {
  return txns.get(erasedAppId) ?? 0
}
