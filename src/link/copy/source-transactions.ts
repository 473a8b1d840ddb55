/**
 * Records in the journal that the source of a mirror has transactions. Partitions are copied independently, so the table, or the topic
 * after a forced promotion, can contain only part of a transaction. SQL queries and the promotion warn of that.
 */
import { attributes, isTransactional } from '../../../protocol/records/batch.ts'
import { readableBatches } from '../../../storage/link/source-batches.ts'
import type { Fetched } from '../../../storage/link/source-batches.ts'
import { mirrorAmended, mirrorsAmong } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import type { MirrorPartition } from './mirror-partition.ts'

/**
 * Sets the mirror's `hasTransactions` if `fetched` has its first transaction, or returns null. Await it before `fetched` is copied. Throws
 * StoreError.
 */
export function noteTransactions({ journal, scope }: LinkContext, { shard }: MirrorPartition, fetched: Fetched): Promise<unknown> | null {
  if (journal.state.topics.get(shard.topicId)?.mirror?.hasTransactions === true || !hasTransaction(fetched)) return null
  return journal.append(
    state =>
      mirrorsAmong(state, [shard.topicId])
        .filter(({ mirror }) => mirror.hasTransactions !== true)
        .map(one => mirrorAmended(one, { hasTransactions: true })),
    { signal: scope.signal },
  )
}

function hasTransaction(fetched: Fetched): boolean {
  return readableBatches(fetched).some(({ bytes, kind }) => kind === 'committed' && isTransactional(attributes(bytes, 0)))
}
