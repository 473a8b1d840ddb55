/** Helpers of the Delta tests: changes as a topic's flusher makes them, and commits as other writers make them. */
import { crc32 } from 'node:zlib'
import type { AddFile, Commit, RemoveFile } from '../../../storage/delta/actions.ts'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import type { TableChange } from '../../../storage/delta/change.ts'
import type { MergePlan } from '../../../storage/delta/merge-plan.ts'
import { encodeStats } from '../../../storage/delta/stats.ts'
import { flushAppId } from '../../../storage/delta/app-ids.ts'
import { removalOf } from '../../../storage/maintenance/rewriting.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { partitionedLayout } from '../../../storage/old-formats/partitioned-tables.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'

export const topicId = 'q83vEjRWeJCrze8SNFZ4kA'
export const location = 'topics/orders'

export function addOf(partition: number, first: number, last: number, uuid = 'aaaaaaaaaaaaaaaaaaaaaa', dataChange = true): AddFile {
  return {
    path: partitionedLayout.dataFilePath(partition, first, uuid),
    partitionValues: { partition: String(partition) },
    size: 1000 + (last - first),
    modificationTime: 1_700_000_000_000,
    dataChange,
    stats: encodeStats({ numRecords: last - first + 1, minOffset: first, maxOffset: last }),
  }
}

export function removeOf(add: AddFile, dataChange = false): RemoveFile {
  return {
    path: add.path,
    dataChange,
    deletionTimestamp: 1_700_000_000_000,
    extendedFileMetadata: true,
    partitionValues: add.partitionValues,
    size: add.size,
  }
}

/** The change of a merge of the plan's files into `outputs`. */
export function mergeChange(
  plan: Pick<MergePlan, 'files' | 'bytes'>,
  outputs: readonly AddFile[],
  commitId: string,
  nowMs: number,
): TableChange {
  return {
    commitId,
    operation: 'OPTIMIZE',
    operationParameters: { predicate: '[]', targetSize: String(plan.bytes) },
    adds: outputs.map(add => ({ ...add, dataChange: false })),
    removes: plan.files.map(file => removalOf(file, false, nowMs)),
    txns: [],
  }
}

/** The change of a flush of [from, to) of one partition. */
export function flush(partition: number, from: number, to: number, commitId: string): TableChange {
  return {
    commitId,
    operation: 'STREAMING UPDATE',
    adds: [addOf(partition, from, to - 1, commitId)],
    removes: [],
    txns: [{ appId: flushAppId(topicId, partition), from: from === 0 ? null : from, to }],
  }
}

/** Writes a commit as a stranger would, without our commit id. */
export async function foreign(store: ObjectStore, version: number, commit: Partial<Commit>, operation = 'WRITE'): Promise<void> {
  const body = encodeCommit({ commitInfo: { timestamp: 1, operation, engineInfo: 'somebody/1' }, ...commit })
  const outcome = await store.putIfAbsent(deltaCommitKey(location, version), [body])
  if (outcome.kind !== 'created') throw new Error(`version ${version} is taken`)
}

/** A deletion vector of ascending row indexes below 2^32, as other programs write it: one 32-bit Roaring bitmap of arrays. */
export function deletionVectorOf(rows: readonly number[]): Uint8Array {
  const containers = Map.groupBy(rows, row => row >>> 16)
  const bytes: number[] = []
  const u16 = (value: number): void => void bytes.push(value & 255, (value >>> 8) & 255)
  const u32 = (value: number): void => {
    u16(value & 0xffff)
    u16(value >>> 16)
  }
  for (const value of [1681511377, 1, 0, 0, 12346, containers.size]) u32(value)
  for (const [high, values] of containers) {
    u16(high)
    u16(values.length - 1)
  }
  let position = 8 + containers.size * 8
  for (const values of containers.values()) {
    u32(position)
    position += values.length * 2
  }
  for (const row of rows) u16(row & 0xffff)
  return Uint8Array.from(bytes)
}

/** A file with one deletion vector, at offset 1. */
export function deletionVectorFile(data: Uint8Array): Uint8Array {
  const file = Buffer.alloc(data.length + 9)
  file[0] = 1
  file.writeUInt32BE(data.length, 1)
  file.set(data, 5)
  file.writeUInt32BE(crc32(data), 5 + data.length)
  return file
}
