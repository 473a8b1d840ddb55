/** How long a table keeps removed files and old commits. Deletes the files kept for streaming readers when the store is full. */
import { hasKeptFiles, parseIndex } from '../delta/window-index.ts'
import type { KeepingOptions } from '../delta/window-rule.ts'
import { isFull, isTooLarge } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { roomProbeKey, windowIndexKey } from '../paths.ts'
import type { MaintainedShard, MaintainedTable, TableMaintenanceOptions } from './job.ts'

export function keepingOf(options: TableMaintenanceOptions, topic: MaintainedShard['config']): Required<KeepingOptions> {
  return {
    logRetentionMs: Math.max(options.logRetentionMs, topic.logKeptMs ?? 0),
    deletedFileRetentionMs: Math.max(options.deletedFileRetentionMs, topic.fileDeleteDelayMs),
    window: options.window === undefined || topic.isInternal === true ? undefined : { ...options.window, topic },
  }
}

/** Whether a table keeps removed files for streaming readers. It need not be loaded. Throws StoreError. */
export async function keepsFiles({ table }: Pick<MaintainedShard, 'table'>, store: ObjectStore): Promise<boolean> {
  const stored = await store.get(windowIndexKey(table.location))
  const index = stored && parseIndex(stored)
  return index !== null && hasKeptFiles(index)
}

interface KeepingShard extends Pick<MaintainedShard, 'name' | 'scope' | 'table' | 'ensureTable'> {
  readonly maintenance: Pick<MaintainedTable, 'upkeep'>
  readonly removedBytes: number
}

/** Twice a full segment of the write-ahead log. */
const ROOM_BYTES = 16 * 1024 * 1024

/**
 * Deletes what tables keep for streaming readers, the largest first, until `store` has room. It runs beside their maintenance, whose steps
 * wait for that room. Never rejects.
 */
export async function giveUpWindows(
  shards: readonly KeepingShard[],
  store: ObjectStore,
  warn: (message: string, fields: Readonly<Record<string, unknown>>) => void,
): Promise<void> {
  const sized = shards.map(shard => ({ shard, bytes: shard.removedBytes }))
  let isDone = false
  for (const { shard } of sized.sort((a, b) => b.bytes - a.bytes)) {
    if (isDone) return
    const giveUp = async (): Promise<void> => {
      const stored = await store.get(windowIndexKey(shard.table.location))
      const index = stored && parseIndex(stored)
      if (index === null || index.released === index.next || (isDone = await hasRoom(store))) return
      await shard.ensureTable()
      const files = await shard.maintenance.upkeep.window.giveUp(shard.scope.signal)
      if (files > 0) warn('the store is full, so the files that were kept for streaming readers are deleted', { topic: shard.name, files })
    }
    await shard.scope.attempt(giveUp, err =>
      warn('the store is full, and the files for streaming readers could not be deleted', { topic: shard.name, err }),
    )
  }
}

/** A refused write does not tell: it may have been for the store of the lanes, or the last table may have freed enough. */
async function hasRoom(store: ObjectStore): Promise<boolean> {
  try {
    await store.put(roomProbeKey, [new Uint8Array(ROOM_BYTES)])
  } catch (error) {
    if (isFull(error) || isTooLarge(error)) return false
    throw error
  }
  await store.delete([roomProbeKey])
  return true
}
