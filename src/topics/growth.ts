/** How fast the topics grow that nothing limits, for `bayou cost` and the console. */
import { arrivalMs } from '../../storage/delta/retained.ts'
import { unflushedBytes } from '../../storage/flush/table-position.ts'
import { isFirstShard } from '../../storage/journal/shards.ts'
import { losesRows } from '../../storage/retention-rule.ts'
import type { LedShard } from '../../storage/shard/led-shard.ts'
import { inherits } from './inherited-configs.ts'

const DAY_MS = 86_400_000
const AVERAGED_DAYS = 7

/**
 * The bytes that a shard has gained per day in the last week, or since the creation of its topic; a younger topic counts as one day old. The
 * first shard counts the table, if it is loaded. Null if retention or compaction removes rows.
 */
export function growthPerDay(shard: LedShard, nowMs: number): number | null {
  const { record, config, table } = shard
  if (!inherits(record) || losesRows(config) || config.compaction !== undefined) return null
  const days = Math.min(AVERAGED_DAYS, Math.max(1, (nowMs - record.createdMs) / DAY_MS))
  let bytes = unflushedBytes(shard)
  if (isFirstShard(shard) && table.isLoaded)
    for (const file of table.snapshot.allFiles()) if (arrivalMs(file) >= nowMs - AVERAGED_DAYS * DAY_MS) bytes += file.objectBytes
  return Math.round(bytes / days)
}
