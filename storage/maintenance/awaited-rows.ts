/**
 * Finds the rows of a topic that are not yet upserted into its current-state table. Retention and compaction leave them alone
 * (`retention-rule.ts`).
 */
import { appIds } from '../current/table-format.ts'
import { TableLog } from '../current/table-log.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { DeltaError } from '../delta/errors.ts'
import type { DeltaTable } from '../delta/table.ts'
import { firstAwaited } from '../retention-rule.ts'
import type { RetentionRule } from '../retention-rule.ts'
import { currentLocation } from '../paths.ts'
import type { Offset } from '../types.ts'
import type { RewritingDependencies } from './rewriting.ts'

/** Returns the first offset of a partition that has to stay, or Infinity. */
export type AwaitedRows = (partition: number) => Offset

export const noAwaitedRows: AwaitedRows = () => Infinity

/**
 * Read-only logs of current-state tables, by the topic's table. The `CurrentMaintainer`, which writes the current-state table and may run
 * on another shard's broker, has its own.
 */
const logs = new WeakMap<DeltaTable, TableLog>()

/** Reads the log of the current-state table, if the topic has one. An outdated result can only keep too many rows. Throws StoreError. */
export async function awaitedRows(
  { table, config }: { readonly table: DeltaTable; readonly config: RetentionRule },
  { env, store, checkpoints }: RewritingDependencies & { readonly checkpoints: CheckpointEngine },
): Promise<AwaitedRows> {
  const location = currentLocation(table.location)
  if (config.hasCurrentTable !== true || location === null) return noAwaitedRows
  if (!logs.has(table))
    logs.set(table, new TableLog({ store, env, checkpoints, location, isReadOnly: true, upkeep: { deletedFileRetentionMs: Infinity } }))
  const state = await logs
    .get(table)!
    .read()
    .catch((error: unknown) => {
      // The `CurrentMaintainer` reports a log that cannot be read. Meanwhile rows are kept, as if the table did not exist yet.
      if (error instanceof DeltaError) return null
      throw error
    })
  return partition => firstAwaited(table.snapshot.files(partition), state?.txns.get(appIds.partition(partition)) ?? 0, env.clock.now())
}
