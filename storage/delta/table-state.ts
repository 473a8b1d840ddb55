/** One fixed version of a table, for long-running readers. Unlike a snapshot, it does not change with the next commit. */
import type { FileSlice } from '../parquet/file-slices.ts'
import type { Metadata, Protocol } from './actions.ts'
import { editedAppId, inheritedPrefix, lostAppId } from './app-ids.ts'
import type { PartitionSpan } from './shared-files.ts'
import type { SnapshotView, TableFile } from './snapshot.ts'

export interface TableState {
  readonly location: string
  readonly version: number
  readonly protocol: Protocol
  readonly metadata: Metadata
  /** Stays the same for all versions until the table is loaded again, so it can key caches that those versions share. */
  readonly lineage: WeakKey
  /** In the order in which they were added to the snapshot. */
  readonly files: readonly TableFile[]
  readonly txns: ReadonlyMap<string, number>
  /**
   * The version of the last commit in which another program deleted or changed rows, even before the last checkpoint; 0 if there is none.
   */
  readonly editedAt: number
  /** The version of the last commit that gave up lost files, even before the last checkpoint; 0 if there is none. */
  readonly lostAt: number
  /** The `lacks:` marks that were lost when other programs rewrote files. They may hold for any file that has no marks. */
  readonly inheritedLacks: readonly string[]
  /** The first and the last partition of a file that several partitions share; undefined if the file is gone. */
  partitionSpan(file: TableFile): PartitionSpan | undefined
  /** Which rows of a file belong to which partition, as far as it is known; empty if the table is partitioned by `partition`. */
  fileSlices(file: TableFile): readonly FileSlice[]
}

const states = new WeakMap<SnapshotView, TableState>()

/** Returns the same object as long as the snapshot stays at its version. */
export function stateOf({ location, snapshot }: { readonly location: string; readonly snapshot: SnapshotView }): TableState {
  const known = states.get(snapshot)
  if (known?.version === snapshot.version) return known
  const { version, protocol, metadata } = snapshot
  const partitionSpan = (file: TableFile): PartitionSpan | undefined => snapshot.partitionSpan(file)
  const fileSlices = (file: TableFile): readonly FileSlice[] => snapshot.fileSlices(file)
  const [files, txns] = [[...snapshot.allFiles()], new Map(snapshot.txns)]
  const editedAt = Math.max(snapshot.foreign.editedAt, txns.get(editedAppId) ?? 0)
  const lostAt = Math.max(snapshot.foreign.lostAt, txns.get(lostAppId) ?? 0)
  const foreign = { editedAt, lostAt, inheritedLacks: inheritedLacksOf(snapshot) }
  const state = { location, version, protocol, metadata, lineage: snapshot, files, txns, ...foreign, partitionSpan, fileSlices }
  states.set(snapshot, state)
  return state
}

/** Whether another program has ever deleted or changed rows. */
export function isEditedByOthers({ txns, foreign }: SnapshotView): boolean {
  return foreign.editedAt > 0 || txns.has(editedAppId)
}

export function inheritedLacksOf({ txns, foreign }: SnapshotView): string[] {
  const noted = txns.keys().filter(appId => appId.startsWith(inheritedPrefix))
  return [...foreign.inheritedLacks, ...noted.map(appId => appId.slice(inheritedPrefix.length))]
}
