/** What the table of a topic keeps beside its live files, and how it gives that up when the store is full. */
import type { KeepingOptions } from '../delta/window-rule.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { windowIndexKey } from '../paths.ts'
import type { MaintainedShard, MaintainedTable, TableMaintenanceOptions } from './job.ts'

export function keepingOf(options: TableMaintenanceOptions, topic: MaintainedShard['config']): Required<KeepingOptions> {
  return {
    logRetentionMs: Math.max(options.logRetentionMs, topic.logKeptMs ?? 0),
    deletedFileRetentionMs: Math.max(options.deletedFileRetentionMs, topic.fileDeleteDelayMs),
    window: options.window === undefined || topic.isInternal === true ? undefined : { ...options.window, topic },
  }
}

interface KeepingShard extends Pick<MaintainedShard, 'name' | 'scope' | 'table' | 'ensureTable'> {
  readonly maintenance: Pick<MaintainedTable, 'upkeep'>
}

/** Deletes what the tables keep for streaming readers. It runs beside their maintenance, whose steps wait for room. Never rejects. */
export async function giveUpWindows(
  shards: readonly KeepingShard[],
  store: ObjectStore,
  warn: (message: string, fields: Readonly<Record<string, unknown>>) => void,
): Promise<void> {
  for (const shard of shards) {
    const giveUp = async (): Promise<void> => {
      if ((await store.head(windowIndexKey(shard.table.location))) === null) return
      await shard.ensureTable()
      const files = await shard.maintenance.upkeep.window.giveUp()
      if (files > 0) warn('the store is full, so the files that were kept for streaming readers are deleted', { topic: shard.name, files })
    }
    await shard.scope.attempt(giveUp, err =>
      warn('the store is full, and the files for streaming readers could not be deleted', { topic: shard.name, err }),
    )
  }
}
