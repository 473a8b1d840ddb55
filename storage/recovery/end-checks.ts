/**
 * After a crash, the store may have lost the last segments of the lane, although their records are in a table. So a shard assigns no offset
 * before its logs were compared with its table (ADR 14). This file does that for the shards that the recovery has not compared: at once
 * for a shard that gets a record, and in the background for all others.
 */
import type { LedShard } from '../shard/led-shard.ts'
import type { ShardServices } from '../shard/shard-services.ts'
import { atOnce } from '../tasks/at-once.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { areCommitsCovered, areCovered, isTableAhead, isTableCovered } from './newest-commits.ts'

/** No client waits for the checks in the background. */
const CHECKS_AT_ONCE = 16
/** The pause after a failed check. In the background it doubles. */
const PAUSE_MS = 1000
const PAUSE_MS_MAX = 60_000

export interface EndObserver {
  /** The logs of the shard end where they should, and take records now. */
  confirmed(shard: LedShard): void
  /** The table has records that the logs lack, so the shard must be recovered again. */
  behind(shards: readonly LedShard[]): void
}

/** Makes the logs of a shard refuse records until a check has passed. `completeBeforeMs`: as in `RecoveredState`. */
export function demandEndCheck(shard: LedShard, completeBeforeMs: number, services: ShardServices, observer: EndObserver): void {
  const { env, warn } = services
  const flight = new SingleFlight()
  let pausedUntilMs = -Infinity
  const check = async (): Promise<void> => {
    if (await hasAllOfTable(shard, completeBeforeMs, services)) {
      shard.endCheck = null
      return observer.confirmed(shard)
    }
    // A successor of this process may have flushed these records.
    if (await shard.isStillLed()) observer.behind([shard])
    pausedUntilMs = env.clock.monotonic() + PAUSE_MS
  }
  const failed = (err: unknown): void => {
    if (pausedUntilMs === -Infinity && !shard.isClosed)
      warn('a topic takes no records after a crash until its table can be read', { topic: shard.name, err })
    pausedUntilMs = env.clock.monotonic() + PAUSE_MS
  }
  shard.endCheck = async () => {
    if (!shard.isClosed && env.clock.monotonic() >= pausedUntilMs) await flight.run(() => check().catch(failed))
  }
}

/** Repeats the checks that are demanded until they pass. Resolves when each was tried once. */
export async function runEndChecks(shards: readonly LedShard[]): Promise<void> {
  await atOnce(CHECKS_AT_ONCE, shards, async shard => {
    await shard.endCheck?.()
    if (shard.endCheck === null || shard.isClosed) return
    shard.scope.spawn(async () => {
      for (let ms = PAUSE_MS; shard.endCheck !== null && (await shard.scope.sleep(ms)); ms = Math.min(2 * ms, PAUSE_MS_MAX))
        await shard.endCheck?.()
    })
  })
}

/** Whether the logs have all offsets of the table. Throws StoreError and DeltaError. */
async function hasAllOfTable(shard: LedShard, completeBeforeMs: number, services: ShardServices): Promise<boolean> {
  const { table } = shard
  // An earlier successor may have taken its copies from the table, so they prove nothing before they are compared too.
  if (!table.isLoaded && (await isTableCovered(shard)) && areCovered(shard, table.recent.transactionsUpTo(Infinity))) return true
  const read = shard.readTable()
  const version = await Promise.race([read, shard.largeLog])
  const isLoading = typeof version === 'number' && !table.isLoaded && completeBeforeMs > -Infinity
  if (isLoading && (await areCommitsCovered(services, shard, version, completeBeforeMs))) return true
  return !(await read) || !isTableAhead(shard)
}
