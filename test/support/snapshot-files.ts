/** The files of a table's snapshot, by kind. */
import type { SnapshotView, TableFile } from '../../storage/delta/snapshot.ts'

/** Files that several partitions share, as a whole. */
export function sharedFilesOf(snapshot: SnapshotView): TableFile[] {
  return [...snapshot.allFiles()].filter(file => file.isShared)
}

/** Files of a partition whose rows all lack an offset. */
export function appendsOf(snapshot: SnapshotView, partition: number): TableFile[] {
  return [...snapshot.allFiles()].filter(file => file.partition === partition && file.range.kind === 'none')
}

/** Files in no partition of the topic (partition null, empty, Hive's default, or no number). */
export function straysOf(snapshot: SnapshotView): TableFile[] {
  const unlocated = new Set(snapshot.unlocated())
  return [...snapshot.allFiles()].filter(file => file.partition === null && !file.isShared && !unlocated.has(file))
}
