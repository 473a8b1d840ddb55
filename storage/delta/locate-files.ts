/**
 * Finds the offsets of data files that have no statistics in the log (`delta.dataSkippingNumIndexedCols=0`, or a writer that does not
 * support them). The snapshot keeps the result for as long as the file is in the table.
 */
import { atOnce } from '../tasks/at-once.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import { NotMergeableError, ParquetFormatError, UnsupportedColumnError } from '../parquet/errors.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { ValueTooLongError } from '../values/printed-bytes.ts'
import type { TableFile } from './snapshot.ts'
import type { DeltaTable } from './table.ts'

/** Files that are read at once: a table may have thousands, and other work needs the workers and the connections too. */
const FILES_AT_ONCE = 8

export interface UnreadableFile {
  readonly file: TableFile
  readonly cause: unknown
}

/**
 * Finds the offsets of all files of a partition, or of all partitions (null). Returns the files that can never be read; their offsets stay unknown.
 *
 * @param open returns the content of a file
 * @throws what `open` throws, and ParquetWorkerError if the workers are busy or closed
 */
export async function locateFiles(
  table: DeltaTable,
  partition: number | null,
  parquet: Pick<ParquetCodec, 'offsetRange'>,
  open: (file: TableFile) => ParquetInput | Promise<ParquetInput>,
): Promise<readonly UnreadableFile[]> {
  const unreadable = new Map<string, UnreadableFile>()
  // Commits that arrive meanwhile may bring more.
  for (;;) {
    const withSlices = table.snapshot.layout.sharesFiles
    const unknown = table.snapshot.unlocated(partition ?? undefined).filter(file => !unreadable.has(file.key))
    if (unknown.length === 0) return [...unreadable.values()]
    await atOnce(FILES_AT_ONCE, unknown, async file => {
      try {
        // Spark's footers lack the null count of large values, but its commits have it.
        const found = await parquet.offsetRange({ file: await open(file), withSlices, mayHaveTombstones: file.nullValues !== 0 })
        const { rows, rowsWithoutOffset, minOffset, maxOffset, minTimestampMs, maxTimestampMs, slices } = found
        table.provideRange(file.path, minOffset < 0 ? { kind: 'none' } : { kind: 'known', first: minOffset, last: maxOffset }, {
          records: rows,
          nullOffsets: rowsWithoutOffset,
          minTimestampMs: minTimestampMs ?? undefined,
          maxTimestampMs: maxTimestampMs ?? undefined,
          slices,
        })
      } catch (cause) {
        if (!isLasting(cause)) throw cause
        unreadable.set(file.key, { file, cause })
      }
    })
  }
}

/** Whether the file itself is at fault, so that another try would fail as well. */
export function isLasting(error: unknown): boolean {
  if ([ParquetFormatError, UnsupportedColumnError, NotMergeableError, ValueTooLongError].some(kind => error instanceof kind)) return true
  return error instanceof Error && 'kind' in error && error.kind === 'format'
}
