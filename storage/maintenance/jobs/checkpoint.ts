/** Writes checkpoints of the Delta log: after many commits, and a last one when the table has gone quiet. */
import {
  bytesUpdatedAppId,
  editedAppId,
  inheritedPrefix,
  lateByAppId,
  lateUntilAppId,
  lostAppId,
  updatesBackfilledAppId,
} from '../../delta/app-ids.ts'
import type { DeltaTable } from '../../delta/table.ts'
import { StoreError } from '../../objects/object-store.ts'
import type { MaintainedTable, MaintenanceDependencies, MaintenanceJob } from '../job.ts'

/** From this number of commits on, readers need longer to replay them than to read a checkpoint. */
const QUIET_COMMITS = 8

export const checkpointJob: MaintenanceJob = {
  name: 'checkpoint',
  isDue: (table, occasion) => (occasion !== 'minute' && table.upkeep.checkpointDue) || (occasion !== 'commit' && isLastDue(table)),
  async run(table, deps) {
    const { upkeep, shard } = table
    const isLast = isLastDue(table)
    if (isLast) table.awaitsCheckpoint = false
    try {
      await upkeep.learnCheckpoint()
      if (!upkeep.checkpointDue && !(isLast && isWorthCheckpoint(shard.table))) return null
      await noteEdits(shard.table, deps)
      const outcome = await upkeep.checkpoint()
      return outcome.kind === 'written' ? outcome : null
    } catch (error) {
      if (isLast && error instanceof StoreError && error.retriable) table.awaitsCheckpoint = true
      throw error
    }
  },
}

/**
 * Records in `txn` actions that another program has deleted rows, which a checkpoint would hide. Erasures, and a current-state table that
 * is off or behind, need to know this later. The same goes for the flaws and the arrival of the files that it has rewritten.
 */
export async function noteEdits(table: DeltaTable, { env }: MaintenanceDependencies): Promise<void> {
  const { snapshot } = table
  const { editedAt, bytesUpdatedAt, updated, lostAt, late, inheritedLacks } = snapshot.foreign
  const txns = Object.entries({
    [editedAppId]: editedAt,
    [bytesUpdatedAppId]: updated.size === 0 ? 0 : bytesUpdatedAt,
    [updatesBackfilledAppId]: updated.size === 0 ? (snapshot.txn(bytesUpdatedAppId) ?? 0) : 0,
    [lostAppId]: lostAt,
  })
    .concat(Object.entries({ [lateUntilAppId]: late.untilMs, [lateByAppId]: late.byMs }))
    .concat(Array.from(inheritedLacks, mark => [inheritedPrefix + mark, 1]))
    .map(([appId, to]) => ({ appId, from: snapshot.txn(appId) ?? null, to }))
    .filter(({ from, to }) => to > (from ?? 0))
  if (txns.length > 0) await table.commit({ commitId: env.uuid(), operation: 'OPTIMIZE', adds: [], removes: [], txns })
}

/**
 * Whether the last checkpoint of a quiet table is due. It waits until no other writer can replace the newest commit (`settledVersion`), so
 * that it includes the merge that is done when a table goes quiet.
 */
function isLastDue({ shard: { table }, awaitsCheckpoint }: MaintainedTable): boolean {
  return awaitsCheckpoint && table.isLoaded && table.settledVersion === table.snapshot.version && isWorthCheckpoint(table)
}

function isWorthCheckpoint({ settledVersion, checkpoint }: DeltaTable): boolean {
  return settledVersion - checkpoint.version >= QUIET_COMMITS
}
