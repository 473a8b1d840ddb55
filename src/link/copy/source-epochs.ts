/**
 * Stores the source's leader epochs for the mirrors whose last record may leave the source by compaction or retention. With them, the source
 * can tell that no election has removed that record (KIP-320).
 */
import { KafkaError } from '../../../protocol/errors.ts'
import { OffsetForLeaderEpoch } from '../../../protocol/messages/23-offset-for-leader-epoch.ts'
import { partitionLeaderEpoch } from '../../../protocol/records/batch.ts'
import { readableBatches } from '../../../storage/link/source-batches.ts'
import type { Fetched } from '../../../storage/link/source-batches.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { Offset } from '../../../storage/types.ts'
import { mirrorAmended, mirrorsAmong } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import { SourceError, refusalText } from '../source/source-error.ts'
import type { MirrorPartition } from './mirror-partition.ts'

const MIRRORS_PER_ENTRY = 500
const RETRY_MS = 1000

/** Whether `storeEpochs` has to write an epoch before these batches are copied. */
export function hasNewEpoch(context: LinkContext, partition: MirrorPartition, fetched: Fetched): boolean {
  const { log, keepsRows, route } = partition
  if ((log.config.compaction === undefined && !keepsRows) || route?.topicId === undefined) return false
  for (const { bytes } of readableBatches(fetched)) partition.seenEpoch = Math.max(partition.seenEpoch, partitionLeaderEpoch(bytes, 0))
  return partition.seenEpoch > storedEpoch(context, partition)
}

/** Returns the time until the next call is needed. */
export async function storeEpochs(context: LinkContext, partitions: readonly MirrorPartition[]): Promise<number> {
  const { journal, scope, log } = context
  const changed = partitions.filter(one => one.seenEpoch > storedEpoch(context, one))
  if (changed.length === 0) return Infinity
  const byTopic = Map.groupBy(changed, ({ shard }) => shard.topicId)
  const ids = byTopic.keys().take(MIRRORS_PER_ENTRY).toArray()
  try {
    await journal.append(
      state =>
        mirrorsAmong(state, ids).map(topic => {
          const epochs = [...(topic.mirror.epochs ?? [])]
          for (const one of byTopic.get(topic.id)!) epochs[one.log.partition] = one.seenEpoch + 1
          return mirrorAmended(topic, { epochs: Array.from(epochs, epoch => epoch ?? 0) })
        }),
      { signal: scope.signal },
    )
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    log.warn({ err: error }, 'a background task failed and will be tried again')
    return RETRY_MS
  }
  return byTopic.size > ids.length ? 0 : Infinity
}

/** Whether the source's log still reaches beyond `offset` in the newest epoch that was copied. Throws SourceError. */
export async function isInItsEpoch(context: LinkContext, partition: MirrorPartition, offset: Offset): Promise<boolean> {
  const { shard, log, route } = partition
  const leaderEpoch = storedEpoch(context, partition)
  // The epochs of a topic that was made again begin anew, which only its id reveals.
  const isSameTopic = route?.topicId !== undefined && route.topicId === shard.record.mirror?.sourceId
  if (leaderEpoch < 0 || !isSameTopic || !context.source.offers(OffsetForLeaderEpoch)) return false
  const connection = await context.source.connection(route.leaderId)
  const { topics } = await connection.send(OffsetForLeaderEpoch, connection.versionOf(OffsetForLeaderEpoch, [2, 4]), {
    replicaId: -1,
    topics: [{ topic: shard.name, partitions: [{ partition: log.partition, currentLeaderEpoch: route.leaderEpoch, leaderEpoch }] }],
  })
  const found = topics[0]?.partitions[0]
  if (found === undefined) return false
  if (found.errorCode !== KafkaError.NONE) throw new SourceError(refusalText(found.errorCode, 'DESCRIBE', `the topic ${shard.name}`))
  return found.leaderEpoch === leaderEpoch && found.endOffset > offset
}

function storedEpoch({ journal }: LinkContext, { shard, log }: MirrorPartition): number {
  return (journal.state.topics.get(shard.topicId)?.mirror?.epochs?.[log.partition] ?? 0) - 1
}
