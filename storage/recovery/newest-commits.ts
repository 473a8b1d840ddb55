/** Compares the newest commits of a table with the recovered logs of its shard, if possible without loading the table (ADR 14). */
import { parseCommitInSlices } from '../delta/actions.ts'
import type { Txn } from '../delta/actions.ts'
import { appendedAppId, flushAppId } from '../delta/app-ids.ts'
import { isOwnCommit } from '../delta/foreign-files.ts'
import { readInOrder } from '../delta/load.ts'
import { partitionOfTxn } from '../delta/shard-commits.ts'
import type { Env } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey } from '../paths.ts'
import type { LedShard } from '../shard/led-shard.ts'

/** Allows for the difference between the clocks of brokers, and for the time that a lane checkpoint takes to encode. */
const CLOCK_MARGIN_MS = 2 * 60_000
/** How many commits are requested in each round of the search backwards. */
const ROUNDS = [2, 30, 1000]

/**
 * Returns true if the table certainly has no offset that the logs lack. A commit is copied into the lane after its records, and after those
 * of all earlier commits. So only commits after the newest copy can have records from a lost end of the lane. Throws StoreError and DeltaError.
 */
export async function isTableCovered(shard: LedShard): Promise<boolean> {
  const txns = await shard.table.recent.readLaterTransactions()
  return txns !== null && areCovered(shard, txns)
}

/**
 * Like `isTableCovered`, without a copy: reads the commits from `version` backwards, until one of ours is older than `completeBeforeMs`
 * (`RecoveredState`). That one and all before it were written before any lost record.
 */
export async function areCommitsCovered(
  { store, env }: { readonly store: ObjectStore; readonly env: Env },
  shard: LedShard,
  version: number,
  completeBeforeMs: number,
): Promise<boolean> {
  let next = version
  for (const count of ROUNDS) {
    const keys = Array.from({ length: Math.min(count, next + 1) }, () => deltaCommitKey(shard.table.location, next--))
    for await (const { key, bytes } of readInOrder(store, keys)) {
      if (bytes === null) return false
      const commit = await parseCommitInSlices(bytes, key, env.clock)
      if (!areCovered(shard, commit.txns)) return false
      if (isOwnCommit(commit) && Number(commit.commitInfo?.timestamp) < completeBeforeMs - CLOCK_MARGIN_MS) return true
      await env.clock.sleep(0)
    }
  }
  return next < 0
}

/** Whether the loaded table has offsets that the logs lack, also in a partition that the lanes do not mention. */
export function isTableAhead(shard: LedShard): boolean {
  const { topicId, partitions, table } = shard
  for (let partition = partitions.first; partition < partitions.end; partition++) {
    const ends = [flushAppId, appendedAppId].map(appIdOf => table.snapshot.txn(appIdOf(topicId, partition)) ?? 0)
    if (Math.max(...ends) > (shard.openPartition(partition)?.durableEnd ?? 0)) return true
  }
  return false
}

export function areCovered(shard: LedShard, txns: readonly Txn[]): boolean {
  return txns.every(txn => {
    const partition = partitionOfTxn(txn)
    const isEnd = txn.appId === flushAppId(shard.topicId, partition) || txn.appId === appendedAppId(shard.topicId, partition)
    const log = isEnd ? shard.partition(partition) : null
    return log === null || txn.version <= log.durableEnd
  })
}
