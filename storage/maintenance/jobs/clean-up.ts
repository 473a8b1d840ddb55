/** Moves the stream window, and deletes the entries of the Delta log and the removed data files before it. One shard does all of it. */
import type { CleanedUp, TableUpkeep } from '../../delta/upkeep.ts'
import { StoreError } from '../../objects/object-store.ts'
import type { MaintainedTable, MaintenanceJob } from '../job.ts'

/**
 * Delay of the first clean-up after a shard arrives at this broker. It is short, so that a table whose leader changes often is cleaned too.
 */
export const FIRST_CLEAN_UP_MS = 2 * 60_000
const CLEAN_EVERY_MS = 10 * 60_000
const RETRY_MS = 60_000

export const logCleanUpJob: MaintenanceJob = {
  name: 'log clean-up',
  isDue(table, occasion) {
    if (occasion === 'commit' || table.nowMs < table.cleanUpAtMs) return false
    return isLogDue(table.upkeep) || table.upkeep.isVacuumDue || table.isBehind(logCleanUpJob) || table.isBehind(vacuumJob)
  },
  async run(table) {
    const { upkeep } = table
    table.cleanUpAtMs = table.nowMs + CLEAN_EVERY_MS
    table.awaitsVacuum = !(await upkeep.leavesCleanUp())
    if (!table.awaitsVacuum) table.setBehind(vacuumJob, false)
    return await finish(table, logCleanUpJob, table.awaitsVacuum && isLogDue(upkeep) ? cleanLog(upkeep) : null)
  },
}

export const vacuumJob: MaintenanceJob = {
  name: 'vacuum',
  isDue: ({ awaitsVacuum }, occasion) => occasion === 'pass' && awaitsVacuum,
  async run(table) {
    table.awaitsVacuum = false
    return await finish(table, vacuumJob, table.upkeep.isVacuumDue ? table.upkeep.vacuum() : null)
  },
}

function isLogDue(upkeep: TableUpkeep): boolean {
  return upkeep.isLogCleaningDue || upkeep.window.isDue || upkeep.window.needsRefresh
}

async function cleanLog(upkeep: TableUpkeep): Promise<CleanedUp> {
  const nothing = { deleted: 0, more: false }
  if (upkeep.window.needsRefresh) await upkeep.window.refresh()
  const files = upkeep.window.isDue ? await upkeep.window.advance() : nothing
  const log = upkeep.isLogCleaningDue ? await upkeep.cleanLog() : nothing
  return { deleted: files.deleted + log.deleted, more: files.more || log.more }
}

/** Waits for one portion of deletions. If more are due, another maintenance pass follows. The job is behind until all have succeeded. */
async function finish(table: MaintainedTable, job: MaintenanceJob, portion: Promise<CleanedUp> | null): Promise<object | null> {
  table.setBehind(job, portion !== null)
  if (portion === null) return null
  try {
    const { deleted, more } = await portion
    table.setBehind(job, more)
    if (more) {
      table.cleanUpAtMs = table.nowMs
      table.requestPass()
    }
    return deleted === 0 ? null : { deleted }
  } catch (error) {
    if (error instanceof StoreError && error.retriable) table.cleanUpAtMs = Math.min(table.cleanUpAtMs, table.nowMs + RETRY_MS)
    throw error
  }
}
