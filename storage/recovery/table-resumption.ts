/**
 * Resumes the work on the tables of topics that this process has taken over: finds out what is flushed, restores what other programs have
 * deleted, settles hand-overs, and starts the flushes. Clients are served meanwhile.
 */
import { isUnsettled } from '../appended/reservations.ts'
import { atOnce } from '../tasks/at-once.ts'
import { settledEnd, txnOf, unflushedBytes } from '../flush/table-position.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { LedShard } from '../shard/led-shard.ts'
import { restoreDeletedFiles } from '../shard/repair/deleted-files.ts'
import type { ShardServices } from '../shard/shard-services.ts'
import type { Offset } from '../types.ts'
import { adoptTables } from './log-restoration.ts'

const SETTLED_AT_ONCE = 16
const RANGES_NAMED_MAX = 100

export interface ResumptionObserver {
  /** The flushed batches of these shards in earlier lanes are no longer needed. The shards of a bundle come in one call. */
  checked(shards: readonly LedShard[]): void
  /** The tables of these shards show that their recovery has missed records. They are not resumed. */
  behind(shards: readonly LedShard[]): void
}

type LogEnds = ReadonlyMap<StoredPartitionLog, Offset>

/**
 * Resolves when the shards are back to normal flushing, except those with large logs, which follow one by one. Must be called in the turn in
 * which the shards begin to be served. Tables that the recovery has not read wait for `calm`.
 */
export async function resumeTables(
  all: readonly LedShard[],
  services: ShardServices,
  calm: Promise<void>,
  observer: ResumptionObserver,
): Promise<void> {
  const { scope, warn } = services
  const unread = all.filter(shard => shard.isTableDeferred)
  if (unread.length === 0) return await resume(all, [], services, observer)
  const ends: LogEnds = new Map(unread.flatMap(({ logs }) => logs.map(log => [log, log.durableEnd] as const)))
  const large = new Set<LedShard>()
  await calm
  await adoptTables(unread, warn, false, async shard => {
    const outcome = await Promise.race([shard.readTable(), shard.largeLog])
    if (typeof outcome === 'number') large.add(shard)
    return outcome === true
  })
  for (const shard of large) {
    scope.spawn(async () => {
      await adoptTables([shard], warn)
      await resume([shard], await findBehind([shard], ends, services), services, observer)
    })
  }
  const isSmall = (shard: LedShard): boolean => !large.has(shard)
  await resume(all.filter(isSmall), await findBehind(unread.filter(isSmall), ends, services), services, observer)
}

async function resume(
  all: readonly LedShard[],
  behind: readonly LedShard[],
  { scope, repair, lostTables }: ShardServices,
  observer: ResumptionObserver,
): Promise<void> {
  const shards = all.filter(shard => !shard.isClosed && !behind.includes(shard))
  scope.spawn(() => Promise.all([restoreDeletedFiles(shards, repair), lostTables.restore(shards)]).then(() => observer.checked(all)))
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
  if (behind.length > 0) observer.behind(behind)
}

/**
 * Returns the shards whose tables end after the offsets at which this process began to serve them. Without an end check, that happens only
 * if the clocks of brokers have misled the search in a large log (ADR 14).
 */
async function findBehind(shards: readonly LedShard[], recoveredEnds: LogEnds, { warn }: ShardServices): Promise<LedShard[]> {
  const behind: LedShard[] = []
  for (const shard of shards.filter(({ table, isClosed, endCheck }) => table.isLoaded && !isClosed && endCheck === null)) {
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
      advice: 'Send these records again, and find out why the store has lost objects.',
    })
    behind.push(shard)
  }
  return behind
}
