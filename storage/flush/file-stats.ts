/** Builds the Delta `add` action, with its statistics, for a Parquet file that Bayou has written. */
import { encodeStats } from '../delta/stats.ts'
import type { AddFile, PartitionValues } from '../delta/actions.ts'
import { encodePath } from '../delta/actions.ts'
import { weightTags } from '../delta/file-weight.ts'
import { retainedTags } from '../delta/retained.ts'
import { levelTags } from '../old-formats/faulty-files.ts'
import { encodeSlices, slicesKey } from '../parquet/file-slices.ts'
import { rowBytes } from '../parquet/row-group-sizes.ts'
import type { WrittenFile } from '../parquet/topic-file-writer.ts'
import { typingKey } from '../values/auto/marks.ts'
import { statingNames } from '../record-names.ts'

export function fileStats(file: WrittenFile): string {
  return encodeStats({
    names: file.names,
    numRecords: file.rows,
    minOffset: file.minOffset,
    maxOffset: file.maxOffset,
    ...(file.slices.length === 0 ? {} : { partitions: { min: file.slices[0]!.partition, max: file.slices.at(-1)!.partition } }),
    ...(file.minTimestampMicros === null ? {} : { minTimestampMs: Math.floor(file.minTimestampMicros / 1000) }),
    ...(file.maxTimestampMicros === null ? {} : { maxTimestampMs: Math.ceil(file.maxTimestampMicros / 1000) }),
    nullTimestamps: file.nullCounts.timestamp,
    nullValues: file.nullCounts.value,
    ...(file.nullTemplates === undefined ? {} : { nullTemplates: file.nullTemplates }),
    columns: file.columnStats ?? [],
  })
}

/** The add action of a file. `path` is relative to the table, as in the store; the times are Unix milliseconds. */
export function addOfFile(
  path: string,
  partitionValues: PartitionValues,
  bytes: number,
  modifiedMs: number,
  file: WrittenFile,
  arrivedMs = modifiedMs,
): AddFile {
  // The slices of a shared file state the bytes of its records.
  const recordBytes = file.slices.length < 2 ? file.unpackedBytes - file.rows * rowBytes : undefined
  const tags = {
    ...(file.slices.length < 2 ? {} : { [slicesKey]: encodeSlices(file.slices) }),
    ...retainedTags({ size: bytes, modificationTime: modifiedMs }, { arrivedMs, recordBytes }),
    ...weightTags(bytes, file.unpackedBytes),
    ...(file.nullTemplates !== undefined && levelTags),
    ...(file.marks !== undefined && { [typingKey]: file.marks }),
    ...statingNames(file.names),
  }
  return {
    path: encodePath(path),
    partitionValues,
    size: bytes,
    modificationTime: modifiedMs,
    dataChange: true,
    stats: fileStats(file),
    ...(Object.keys(tags).length === 0 ? {} : { tags }),
  }
}
