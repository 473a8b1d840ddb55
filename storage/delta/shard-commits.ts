/**
 * Which shard of a split topic answers for a commit. Each shard keeps copies of its own commits, checks their files, and makes them again if
 * another writer replaces them. Of the others it only needs to know that they stay in place.
 */
import type { AddFile, Commit } from './actions.ts'
import { appendedSuffix } from './foreign-files.ts'
import { parseStats } from './stats.ts'

/** The partitions of a shard, from `first` up to and without `end`. */
export interface TableShard {
  readonly first: number
  readonly end: number
}

/** The actions of a commit of Bayou for which a shard answers: all, those of its partitions in a joint flush, or null. */
export function shareOf(commit: Commit, shard: TableShard | undefined): Commit | null {
  const { bayouShard = 0, bayouJoint } = commit.commitInfo ?? {}
  // Any shard may have to put the table back in its place.
  if (shard === undefined || commit.protocol !== undefined) return commit
  const has = (partition: number): boolean => partition >= shard.first && partition < shard.end
  const txns = commit.txns.filter(({ appId }) => has(Number(appId.split('/')[2])))
  // A hand-over cannot be made again in parts. The first shard and those with new rows answer for all of it.
  if ((shard.first === 0 ? commit.txns : txns).some(({ appId }) => appId.endsWith(appendedSuffix))) return commit
  if (bayouJoint !== true) return bayouShard === shard.first ? commit : null
  return txns.length === 0 ? null : { ...commit, txns, adds: commit.adds.filter(add => has(firstPartitionOf(add))) }
}

function firstPartitionOf({ partitionValues, stats }: AddFile): number {
  return Number(partitionValues['partition'] ?? parseStats(stats).partitions?.min)
}
