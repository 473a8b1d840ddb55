/**
 * Resumes the work on the tables of topics that this process has taken over: finds out what is flushed, restores what other programs have
 * deleted, settles hand-overs, and starts the flushes. Clients are served meanwhile.
 */
import { isUnsettled } from '../appended/reservations.ts'
import { atOnce } from '../tasks/at-once.ts'
import { settledEnd, txnOf, unflushedBytes } from '../flush/table-position.ts'
import type { LedShard } from '../shard/led-shard.ts'
import { restoreDeletedFiles } from '../shard/repair/deleted-files.ts'
import type { ShardServices } from '../shard/shard-services.ts'
import { adoptTables } from './log-restoration.ts'

const SETTLED_AT_ONCE = 16
const RANGES_NAMED_MAX = 100

/**
 * Resolves when the shards are back to normal flushing. Calls `checked` when their flushed batches in earlier lanes are no longer needed.
 * Must be called in the turn in which the shards begin to be served. Returns the shards whose tables show that their recovery has missed
 * records. These are not resumed. Tables that the recovery has not read wait for `calm`.
 */
export async function resumeTables(
  all: readonly LedShard[],
  services: ShardServices,
  calm: Promise<void>,
  checked: () => void,
): Promise<LedShard[]> {
  const { scope, repair, lostTables } = services
  const unread = all.filter(shard => shard.isTableDeferred)
  const behind = unread.length > 0 ? await adoptDeferred(unread, services, calm) : []
  const shards = all.filter(shard => !shard.isClosed && !behind.includes(shard))
  scope.spawn(() => Promise.all([restoreDeletedFiles(shards, repair), lostTables.restore(shards)]).then(checked))
  for (const shard of shards) {
    shard.phase = 'flushing'
    const bytes = unflushedBytes(shard)
    if (bytes > 0) shard.flushes.touch(bytes)
    if (shard.table.recentCommits.length === 0) continue
    shard.committedFiles.keep([])
    shard.maintenance.noticed()
  }
  await atOnce(SETTLED_AT_ONCE, shards.filter(isUnsettled), shard => shard.appended.inherit())
  for (const shard of all) shard.release()
  return behind
}

/** Reads the tables, and returns the shards whose tables end after the offsets at which this process began to serve them. */
async function adoptDeferred(shards: readonly LedShard[], { warn }: ShardServices, calm: Promise<void>): Promise<LedShard[]> {
  const recoveredEnds = new Map(shards.flatMap(({ logs }) => logs.map(log => [log, log.durableEnd] as const)))
  await calm
  await adoptTables(shards, warn)
  const behind: LedShard[] = []
  for (const shard of shards.filter(({ table, isClosed }) => table.isLoaded && !isClosed)) {
    const ranges = shard.logs
      .map(log => ({
        partition: log.partition,
        fromOffset: recoveredEnds.get(log) ?? 0,
        endOffset: Math.max(txnOf(shard, log) ?? 0, settledEnd(shard, log)),
      }))
      .filter(({ fromOffset, endOffset }) => endOffset > fromOffset)
    // A successor of this process may have flushed them. If the journal cannot tell, the second recovery will.
    if (ranges.length === 0 || !(await shard.isStillLed().catch(() => true))) continue
    warn('the write-ahead log has lost its last segments; records that got these offsets since the failover are lost', {
      topic: shard.name,
      ranges: ranges.slice(0, RANGES_NAMED_MAX),
    })
    behind.push(shard)
  }
  return behind
}
