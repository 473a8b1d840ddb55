/**
 * Skips offsets without records at the end of a source partition. When Redpanda compacts away the last records of a partition, or all, the
 * end offset stays, and no fetch returns a batch for the offsets before it. The mirror would show a lag until the next record. Quotas and
 * tiered storage cause empty responses too, so a gap has to be proven before it is skipped.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import { Fetch } from '../../../protocol/messages/01-fetch.ts'
import { ListOffsets } from '../../../protocol/messages/02-list-offsets.ts'
import { skipTo } from '../../../storage/link/copy.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { Offset } from '../../../storage/types.ts'
import type { LinkContext } from '../parts.ts'
import { SourceError } from '../source/source-error.ts'
import type { Stretch } from './mirror-partition.ts'
import { uncomparedReason } from './uncompared.ts'

const CHECK_MS = 3000
const PROBES_PER_CHECK = 16
const WAIT_MS = 500

interface Tail {
  readonly from: Offset
  readonly to: Offset
  isProbed: boolean
}

/**
 * True only for Redpanda. Other sources end with a batch, and in a source that is itself a mirror, empty offsets before the end are just
 * not copied yet.
 */
export function mayHaveEmptyTails(clusterId: string): boolean {
  return clusterId.startsWith('redpanda.')
}

/**
 * Finds and skips empty tails until the scope closes. `stretches` returns one `Stretch` (a period of fetching without a failure) for each
 * partition that is being fetched from one source broker.
 */
export async function passEmptyTails(
  context: LinkContext,
  stop: (stretch: Stretch, uncompared: string) => void,
  stretches: () => readonly Stretch[],
): Promise<void> {
  for (let tails = new Map<Stretch, Tail>(); await context.scope.sleep(CHECK_MS);) {
    const before = tails
    tails = new Map()
    let probes = 0
    for (const stretch of stretches()) {
      const { log, sourceStart, sourceStable: to } = stretch.partition
      const [end, { unconfirmed }] = [log.logEndOffset, stretch]
      const from = unconfirmed?.offset ?? end
      if (to === null || from >= to || from < sourceStart || log.config.compaction === undefined) continue
      const known = before.get(stretch)
      const tail = known?.from === from && known.to === to ? known : { from, to, isProbed: false }
      tails.set(stretch, tail)
      if (tail !== known || tail.isProbed || probes++ >= PROBES_PER_CHECK) continue
      try {
        const isEmpty = await isEmptyTail(context, stretch, tail)
        tail.isProbed = isEmpty === false
        if (isEmpty !== true) continue
        const uncompared = unconfirmed === null ? null : await uncomparedReason(context, stretch.partition, from)
        if (log.logEndOffset !== end || !stretches().includes(stretch)) continue
        if (uncompared !== null) {
          stop(stretch, uncompared)
          continue
        }
        stretch.unconfirmed = null
        skipTo(log, to)
      } catch (error) {
        // Failures of the source or the store are already reported by the fetcher.
        if (!(error instanceof SourceError || error instanceof StoreError))
          context.log.error({ err: error }, 'a bug: a round of a link has failed')
      }
    }
  }
}

/**
 * Whether the tail has no records. True if fetches at its first and last offset return nothing, and there is evidence that this is no
 * delay: the source returns the record before the tail at once, or a lookup by timestamp finds no record at all. Null if that cannot be
 * decided now.
 */
async function isEmptyTail({ source }: LinkContext, { partition, brokerId }: Stretch, { from, to }: Tail): Promise<boolean | null> {
  const connection = await source.connection(brokerId, 'tails')
  const hasBatchAt = async (fetchOffset: Offset): Promise<boolean | null> => {
    const topics = [
      { topic: partition.shard.name, partitions: [{ partition: partition.log.partition, fetchOffset, partitionMaxBytes: 1 }] },
    ]
    const request = { maxWaitMs: WAIT_MS, minBytes: 1, isolationLevel: 1, topics }
    const { responses, throttleTimeMs } = await connection.send(Fetch, connection.versionOf(Fetch, [5, 12]), request)
    const answer = responses[0]?.partitions[0]
    if (answer?.errorCode !== KafkaError.NONE || answer.lastStableOffset < to) return null
    return (answer.records?.[0]?.length ?? 0) > 0 || (throttleTimeMs > 0 ? null : false)
  }
  const hasNoRecord = async (): Promise<boolean> => {
    const topics = [{ name: partition.shard.name, partitions: [{ partitionIndex: partition.log.partition, timestamp: 0 }] }]
    const request = { replicaId: -1, isolationLevel: 0, topics }
    const answer = (await connection.send(ListOffsets, connection.versionOf(ListOffsets, [2, 7]), request)).topics[0]?.partitions[0]
    return answer?.errorCode === KafkaError.NONE && (answer.offset < 0 || answer.offset >= to)
  }
  const showsRecordBefore = from > partition.sourceStart && (await hasBatchAt(from - 1)) === true
  if (!showsRecordBefore && !(await hasNoRecord())) return null
  for (const offset of new Set([to - 1, from])) {
    const hasBatch = await hasBatchAt(offset)
    if (hasBatch !== false) return hasBatch === null ? null : false
  }
  return true
}
