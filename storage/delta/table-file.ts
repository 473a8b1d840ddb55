/** What a snapshot knows about one data file of a Delta table. */
import type { RecordNames } from '../record-names.ts'
import type { DeletionVector, PartitionValues } from './actions.ts'
import type { PackedStats } from './column-stats.ts'
import type { OffsetRange } from './stats.ts'

/** The tag of the files of a current-state table (`current/table-format.ts`). */
export const currentTag = 'bayou.current'

/**
 * A live data file. Immutable. If several partitions share a file, each has a view of it with its own offsets, records, timestamps and
 * share of the bytes.
 */
export interface TableFile {
  /** The decoded path, which is unique: a table has at most one live file per path, with at most one deletion vector. */
  readonly key: string
  /** Percent-encoded as in the log. A remove action must repeat it exactly. */
  readonly path: string
  /** Null for files that belong to no partition of the topic, as other writers may append them, and for shared files as a whole. */
  readonly partition: number | null
  readonly partitionValues: PartitionValues
  /** Whether other partitions have rows in the file, too. */
  readonly isShared: boolean
  readonly bytes: number
  /** Size of the object in the store. */
  readonly objectBytes: number
  /** Uncompressed bytes of keys, values and headers. Only set for shared files as a whole. */
  readonly payloadBytes?: number | undefined
  /** How many times larger the decoded rows are than the file. Only set if the ratio is unusually high (`file-weight.ts`). */
  readonly expansion?: number | undefined
  readonly modifiedMs: number
  /** When its last record arrived. Only set if that was before `modifiedMs` (`retained.ts`). */
  readonly arrivedMs?: number | undefined
  /** Uncompressed bytes of the keys, values and headers of one partition. May be absent unless they are fewer than `bytes`. */
  readonly recordBytes?: number | undefined
  readonly records: number | undefined
  /** Number of rows without an offset, which other writers appended; undefined if it is not known. Consumers do not see them. */
  readonly nullOffsets: number | undefined
  readonly range: OffsetRange
  /** Number of rows without a value; undefined if it is not known. */
  readonly nullValues: number | undefined
  /** Bounds of the timestamps, milliseconds since the epoch; undefined if they are not known. */
  readonly minTimestampMs: number | undefined
  readonly maxTimestampMs: number | undefined
  /** Number of rows without a timestamp in the whole file; undefined if it is not known. */
  readonly nullTimestamps?: number | undefined
  /**
   * Statistics of the whole file's typed columns, in a compact form that `unpackStats` decodes. Only set for files that Bayou wrote: other
   * writers round decimals and ignore NaN.
   */
  readonly columnStats?: PackedStats | undefined
  /** The bounds of `range`; both are -1 if it is not known. */
  readonly first: number
  readonly last: number
  /** A file that Bayou wrote with impossible offsets in its statistics. Its range is read from its content. */
  readonly isMisstated: boolean
  /**
   * A file with typed columns that an earlier release or another program has written: it lacks the tag which states that its Parquet
   * definition levels are correct.
   */
  readonly hasUncheckedLevels?: boolean | undefined
  /** How its rows were typed (`values/auto/marks.ts`). Empty if that is not known, and undefined for a file of Bayou without typed columns. */
  readonly marks?: string | undefined
  /** Whether the statistics say that no message is in `value`. */
  readonly hasOnlyColumns?: boolean | undefined
  /** Those of its table. `columnStats` has the stored names. */
  readonly names?: RecordNames | undefined
  /** The value of the file's `currentTag`. */
  readonly current?: string | undefined
  /** Names rows that are deleted although they are in the file; null if there are none. */
  readonly deletionVector: DeletionVector | null
  /** The table version whose commit added the file, as far as known (0 when it came from a checkpoint). */
  readonly addedAt: number
}
