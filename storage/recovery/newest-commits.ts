/** Compares the newest commits of a table with the recovered logs of its shard, without loading the table (ADR 112). */
import { appendedAppId, flushAppId } from '../delta/app-ids.ts'
import { partitionOfTxn } from '../delta/shard-commits.ts'
import type { LedShard } from '../shard/led-shard.ts'

/**
 * Returns true if the table certainly has no offset that the logs lack. A commit is copied into the lane after its records, and after those
 * of all earlier commits. So only commits after the newest copy can have records from a lost end of the lane. Throws StoreError and DeltaError.
 */
export async function isTableCovered(shard: LedShard): Promise<boolean> {
  const txns = await shard.table.recent.readLaterTransactions()
  if (txns === null) return false
  return txns.every(txn => {
    const partition = partitionOfTxn(txn)
    const isEnd = txn.appId === flushAppId(shard.topicId, partition) || txn.appId === appendedAppId(shard.topicId, partition)
    const log = isEnd ? shard.partition(partition) : null
    return log === null || txn.version <= log.durableEnd
  })
}
