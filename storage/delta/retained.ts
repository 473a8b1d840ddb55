/**
 * The age and the size that retention counts for the records of a data file. Tags of the add action state them where its modification time
 * and its size would mislead (docs/internals/FORMATS.md).
 */
import { isOwnDataFile } from '../paths.ts'
import type { AddFile } from './actions.ts'
import { lateByAppId, lateUntilAppId } from './app-ids.ts'
import type { TableFile } from './table-file.ts'

const arrivedKey = 'bayou.arrived'
const recordBytesKey = 'bayou.payload'

/** When the newest record of a file was made, Unix milliseconds. Records without timestamps are as old as their file. */
export function newestRecordMs({ maxTimestampMs, modifiedMs }: TableFile): number {
  return maxTimestampMs === undefined || maxTimestampMs < 0 ? modifiedMs : maxTimestampMs
}

/**
 * What is known of records that arrived long after their timestamps, and that another program has since copied into files of its own: they
 * arrived until `untilMs`, and at most `byMs` late.
 */
export interface Lateness {
  readonly untilMs: number
  readonly byMs: number
}

export const punctual: Lateness = { untilMs: 0, byMs: 0 }

/** The lateness that is normal for the newest record of a file, which waits for its flush, and for the oldest, after a day of merges. */
const USUAL_LATENESS = { newestMs: 3_600_000, oldestMs: 2 * 86_400_000 }

/** Adds a file that another program rewrites. */
export function withLatenessOf(late: Lateness, file: TableFile | undefined): Lateness {
  if (file === undefined || !isOwnDataFile(file.key)) return late
  const arrivedMs = arrivalMs(file)
  const [newestMs, oldestMs] = [newestRecordMs(file), Math.max(0, file.minTimestampMs ?? arrivedMs)]
  if (arrivedMs - newestMs <= USUAL_LATENESS.newestMs && arrivedMs - oldestMs <= USUAL_LATENESS.oldestMs) return late
  return { untilMs: Math.max(late.untilMs, arrivedMs), byMs: Math.max(late.byMs, arrivedMs - oldestMs) }
}

export function latenessOf(snapshot: { readonly foreign: { readonly late: Lateness }; txn(appId: string): number | undefined }): Lateness {
  const { untilMs, byMs } = snapshot.foreign.late
  return { untilMs: Math.max(untilMs, snapshot.txn(lateUntilAppId) ?? 0), byMs: Math.max(byMs, snapshot.txn(lateByAppId) ?? 0) }
}

/**
 * When the last record of a file arrived. Another program's file may be a rewrite of any age, so only its timestamps and the lateness of
 * its table tell.
 */
export function arrivalMs(file: TableFile, late: Lateness = punctual): number {
  if (isOwnDataFile(file.key)) return file.arrivedMs ?? file.modifiedMs
  const newestMs = newestRecordMs(file)
  return Math.min(file.modifiedMs, Math.max(newestMs, Math.min(late.untilMs, newestMs + late.byMs)))
}

/** The time from which the age of a file's records counts: their newest timestamp, or their arrival if that is later. */
export function agesFromMs(file: TableFile, late: Lateness = punctual): number {
  return Math.max(file.maxTimestampMs ?? -1, arrivalMs(file, late))
}

/** Records in another program's file arrived before `beforeMs` if their timestamps are below the result. */
export function timestampsBeforeMs(beforeMs: number, late: Lateness): number {
  return late.untilMs < beforeMs ? beforeMs : beforeMs - late.byMs
}

/** The `arrivalMs` of a file that replaces these. */
export function lastArrivalMs(files: readonly TableFile[], late: Lateness = punctual): number {
  return files.reduce((last, file) => Math.max(last, arrivalMs(file, late)), 0)
}

/** What a file counts towards `retention.bytes`. In a small file, most bytes are Parquet's own, and those do not count. */
export function retainedBytes({ bytes, recordBytes = bytes, records = 0 }: TableFile): number {
  return Math.min(bytes, Math.max(recordBytes, records))
}

type Stated = Pick<TableFile, 'arrivedMs' | 'recordBytes'>

export function retainedTags(
  { size, modificationTime }: Pick<AddFile, 'size' | 'modificationTime'>,
  { arrivedMs = modificationTime, recordBytes = size }: Stated,
): Readonly<Record<string, string>> {
  return {
    ...(arrivedMs < modificationTime && { [arrivedKey]: String(arrivedMs) }),
    ...(recordBytes < size && { [recordBytesKey]: String(recordBytes) }),
  }
}

export function arrivedMsOf({ tags }: AddFile): number | undefined {
  return countOf(tags?.[arrivedKey])
}

export function recordBytesOf({ tags }: AddFile): number | undefined {
  return countOf(tags?.[recordBytesKey])
}

function countOf(text: string | null | undefined): number | undefined {
  return /^\d{1,15}$/.test(text ?? '') ? Number(text) : undefined
}
