/** The sizes of the shards that this broker leads. */
import { isControl } from '../../../../protocol/records/batch.ts'
import type { LedShard } from '../../../../storage/shard/led-shard.ts'
import { atOnce } from '../../../../storage/tasks/at-once.ts'
import type { TableFile } from '../../../../storage/delta/snapshot.ts'
import { DeltaError } from '../../../../storage/delta/errors.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import { StoreError } from '../../../../storage/objects/object-store.ts'
import { unflushedBytes } from '../../../../storage/flush/table-position.ts'
import { dataFilesOf, tableSizeOf } from '../../../metrics/table-sizes.ts'
import { growthPerDay } from '../../../topics/growth.ts'
import type { AdminParts } from './parts.ts'

const TABLES_AT_ONCE = 16

interface ShardSize {
  readonly name: string
  readonly bytes: number
  readonly rows: number | null
  readonly growth: number | null
}

/**
 * `names` is a JSON array of topic names. A shard is left out if it moves away meanwhile, or if its table cannot be read or belongs to
 * another program.
 */
export async function shardBytesReport({ broker }: AdminParts, names: string): Promise<ShardSize[]> {
  const wanted = new Set(JSON.parse(names) as string[])
  const shards = Array.from(broker.engine.shards()).filter(({ name, record }) => wanted.has(name) && !isAttached(record))
  const sizes: ShardSize[] = []
  await atOnce(TABLES_AT_ONCE, shards, async shard => {
    try {
      // `ensureTable` would create a table that does not exist yet.
      if (shard.hasFlushed) await shard.ensureTable()
      sizes.push({
        name: shard.name,
        bytes: tableSizeOf(shard).bytes + unflushedBytes(shard),
        growth: growthPerDay(shard, broker.env.clock.now()),
        rows: rowsIn(shard),
      })
    } catch (error) {
      if (!(error instanceof StoreError || error instanceof DeltaError || shard.scope.isClosed)) throw error
    }
  })
  return sizes
}

/** The committed records of a shard, without the markers of transactions. */
function rowsIn(shard: LedShard): number | null {
  const rows = Array.from(dataFilesOf(shard), rowsOf)
  for (const { batches, flushedOffset, lastStableOffset, endedTransactions } of shard.logs) {
    const aborted = Map.groupBy(endedTransactions.filter(({ committed }) => !committed).toReversed(), ({ producerId }) => producerId)
    for (let at = batches.firstAtOrAfter(flushedOffset); at < batches.end && batches.lastOffset(at) < lastStableOffset; at++) {
      const [first, own] = [Math.max(flushedOffset, batches.baseOffset(at)), aborted.get(batches.producerId(at)) ?? []]
      while (own.length > 0 && own.at(-1)!.lastOffset < first) own.pop()
      const isAborted = own.length > 0 && own.at(-1)!.firstOffset <= first
      if (!isAborted && !isControl(batches.attributes(at))) rows.push(batches.lastOffset(at) + 1 - first)
    }
  }
  return sumOrNull(rows)
}

export function rowsOf({ records, deletionVector }: TableFile): number | null {
  return records === undefined ? null : records - (deletionVector?.cardinality ?? 0)
}

export function sumOrNull(counts: readonly (number | null)[]): number | null {
  return counts.reduce((sum, count) => (sum === null || count === null ? null : sum + count), 0)
}
