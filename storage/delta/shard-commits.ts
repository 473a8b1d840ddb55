/**
 * Decides which shard of a split topic is responsible for a commit. Each shard keeps copies of its own commits, checks their files, and
 * redoes them if another writer replaces them. For other commits it only needs to know that they stay in place.
 */
import { hasPartition } from '../types.ts'
import type { PartitionRange } from '../types.ts'
import { namesOfAdd } from '../record-names.ts'
import type { AddFile, Commit, Txn } from './actions.ts'
import { appendedSuffix } from './app-ids.ts'
import { parseStats } from './stats.ts'

/** Returns the partition in a transaction's `appId`, or NaN if it has none. */
export function partitionOfTxn({ appId }: Txn): number {
  // The partition is the third part of the name. A take-over calls this for every partition of every commit, so it avoids `split`.
  const start = appId.indexOf('/', appId.indexOf('/') + 1) + 1
  const end = appId.indexOf('/', start)
  return start === 0 ? Number.NaN : Number(appId.slice(start, end === -1 ? undefined : end))
}

/**
 * Returns the actions of a Bayou commit that a shard is responsible for: all, those of its partitions in a joint flush (one commit for
 * several shards), or null for none.
 */
export function shareOf(commit: Commit, shard: PartitionRange | undefined): Commit | null {
  const { bayouShard = 0, bayouJoint } = commit.commitInfo ?? {}
  // Any shard may have to redo the commit that created the table.
  if (shard === undefined || beginsLog(commit)) return commit
  const txns = commit.txns.filter(txn => hasPartition(shard, partitionOfTxn(txn)))
  // A hand-over cannot be redone in parts. The first shard and the shards with new rows are responsible for all of it.
  if ((shard.first === 0 ? commit.txns : txns).some(({ appId }) => appId.endsWith(appendedSuffix))) return commit
  // The shard that made the commit may have been split or joined since.
  const isMaker = hasPartition(shard, bayouShard)
  const isForeign = (txn: Txn): boolean => partitionOfTxn(txn) >= 0 && !hasPartition(shard, partitionOfTxn(txn))
  const isShared = bayouJoint === true || (isMaker ? commit.txns.some(isForeign) : txns.length > 0)
  if (!isShared) return isMaker ? commit : null
  const adds = addsOf(commit, shard)
  // A commit that repeats a joint one may also undo merges. The shard that made it is responsible for those removals.
  const removes = isMaker ? commit.removes : []
  return txns.length + adds.length + removes.length === 0 ? null : { ...commit, txns, adds, removes }
}

/** The files of a commit that a shard checks. The first commit of a new log has those of all shards. */
export function filesToCheck(commit: Commit, shard: PartitionRange | undefined): readonly AddFile[] {
  return shard !== undefined && beginsLog(commit) ? addsOf(commit, shard) : (shareOf(commit, shard)?.adds ?? [])
}

/** A later commit of Bayou has a protocol only to add a feature. */
function beginsLog({ protocol }: Commit): boolean {
  return protocol !== undefined && protocol.readerFeatures === undefined
}

function addsOf({ adds }: Commit, shard: PartitionRange): AddFile[] {
  return adds.filter(add => hasPartition(shard, firstPartitionOf(add)))
}

function firstPartitionOf({ partitionValues, stats, tags }: AddFile): number {
  return Number(partitionValues['partition'] ?? parseStats(stats, namesOfAdd({ tags })).partitions?.min ?? 0)
}
