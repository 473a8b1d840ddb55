/** The tasks that an engine repeats until it stops. */
import { JournalTrimmer } from '../journal/trimmer.ts'
import type { JournalTrimOptions } from '../journal/trimmer.ts'
import { hasBecomeDirty } from '../maintenance/jobs/key-compaction.ts'
import type { Retention } from '../maintenance/retention.ts'
import { SweepSchedule } from '../maintenance/sweep-schedule.ts'
import type { LedShard } from '../shard/led-shard.ts'
import type { ShardServices } from '../shard/shard-services.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { EngineOptions } from './engine-dependencies.ts'
import type { Duty } from '../tasks/duties.ts'

/** Interval of the check which tables are due for a clean-up or a search for orphaned files. */
const MAINTENANCE_CHECK_MS = 60_000

/** Runs a task every `ms` milliseconds, also after it has thrown. `restAfter` returns the minimum wait after a run that took `_tookMs`. */
export function every(
  { env, scope, warn }: ShardServices,
  ms: number,
  task: () => Promise<unknown>,
  restAfter = (_tookMs: number) => 0,
): void {
  scope.spawn(async () => {
    for (let restMs = ms; await scope.sleep(restMs);) {
      const startedMs = env.clock.monotonic()
      await task().catch((err: unknown) => warn('a background task failed and will be tried again', { err }))
      restMs = Math.max(ms, restAfter(env.clock.monotonic() - startedMs))
    }
  })
}

/** Trims the journal once per retention period, however often this process becomes the first coordinator. */
export function journalTrimDuty(
  { env: { clock }, store, journal }: Pick<ShardServices, 'env' | 'store' | 'journal'>,
  options: JournalTrimOptions,
): Duty {
  const trimmer = new JournalTrimmer(store, options)
  let dueMs = -Infinity
  return {
    kind: 'journal-trim',
    // Each attempt may write a snapshot.
    retryMs: options.retentionMs / 30,
    begin: () => async () => {
      if (clock.monotonic() >= dueMs) {
        await trimmer.trim(journal.state)
        dueMs = clock.monotonic() + options.retentionMs
      }
      return { restMs: dueMs - clock.monotonic() }
    },
  }
}

/** Trims the journal as a fallback, in case every first coordinator is replaced or restarted within the retention period. */
export function startFallbackTrimming(services: ShardServices, options: JournalTrimOptions, isFirstCoordinator: () => boolean): void {
  const { store, journal } = services
  const trimmer = new JournalTrimmer(store, options, journal.state.version)
  every(services, options.retentionMs, async () => isFirstCoordinator() || (await trimmer.standIn(journal.state)))
}

/** Starts the periodic checks of the tables of `shards`. */
export function startTableChecks(
  services: ShardServices,
  options: EngineOptions,
  shards: () => readonly LedShard[],
  retention: Retention,
): void {
  const { env, maintenance } = services
  const cleanDirty = async (): Promise<void> => {
    const timeSlice = new TimeSlice(env.clock)
    for (const shard of shards()) {
      if (timeSlice.isOver) await timeSlice.next()
      if (await hasBecomeDirty(shard, maintenance)) shard.maintenance.requestPass()
    }
  }
  const { retentionCheckIntervalMs: retentionMs, cleanerBackoffMs } = options
  if (retentionMs !== undefined) every(services, retentionMs, () => retention.check(shards()))
  if (cleanerBackoffMs !== undefined) every(services, cleanerBackoffMs, cleanDirty)
  const { sweepEveryMs } = options.maintenance
  const sweeps = sweepEveryMs === undefined ? null : new SweepSchedule(env, sweepEveryMs)
  every(services, MAINTENANCE_CHECK_MS, async () => {
    const all = shards()
    const swept = new Set(sweeps?.due(all))
    for (const shard of all) shard.checkMaintenance(swept.has(shard))
  })
}
