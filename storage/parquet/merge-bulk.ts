/** Merges gigabytes of Bayou's own files in one pass. The new files leave in parts while they are written (ADR 10). */
import { partBytes } from '../limits.ts'
import type { RangeReader } from './byte-source.ts'
import { NotMergeableError } from './errors.ts'
import { magic } from './format/footer.ts'
import { typedSchemaOf } from './format/typed-reader.ts'
import { SharedSources } from './merge-shared.ts'
import type { PartitionRows } from './merge-shared.ts'
import type { Pauses } from './merge.ts'
import { release } from './release.ts'
import type { RowColumns } from './row-columns.ts'
import { RowGroupCache } from './row-group-cache.ts'
import type { FileLayout, WrittenFile } from './topic-file-writer.ts'

export interface BulkMergeOptions {
  /** The rows of each new file. They ascend by partition and offset, and a file names a partition once. */
  readonly outputs: readonly (readonly PartitionRows[])[]
}

export interface FilePart {
  /** `partBytes`, or less at the end of a file. */
  readonly bytes: Uint8Array<ArrayBuffer>
  /** The statistics of the file that ends with this part. */
  readonly ends?: WrittenFile
}

/** Twice what the plan of a merge expects (`delta/bulk-plan.ts`), because a row group that does not fit is fetched again. */
const CACHED_BYTES_MAX = 128 * 1024 * 1024

/** Throws like `mergeShared`, and what `write` rejects with. */
export async function mergeBulk(
  readers: readonly RangeReader[],
  wanted: FileLayout & BulkMergeOptions & Pauses,
  columns: RowColumns,
  write: (part: FilePart) => Promise<void>,
): Promise<void> {
  const cache = new RowGroupCache({ asStored: true, keepsOnlyDecoded: true }, CACHED_BYTES_MAX)
  const sources = await SharedSources.open(readers, { ...wanted, packed: false }, cache)
  const [foreign] = sources.files.flatMap(({ footer }) => typedSchemaOf(footer).unsupported)
  if (foreign !== undefined) throw new NotMergeableError(`the column ${foreign} of another program can be copied only in memory`)
  await sources.expect(wanted.outputs.flat())
  for (const output of wanted.outputs) {
    const [writer, parts] = [sources.writer(columns), new Parts(write)]
    await parts.add([magic])
    const pause = async (): Promise<void> => {
      await parts.add(writer.takePages())
      await wanted.pause?.()
    }
    for (const rows of output) await sources.copy(rows, writer, pause)
    const file = writer.finish()
    if (file.parquet === null) continue
    await parts.add(file.parquet.with(0, file.parquet[0]!.subarray(magic.length)))
    await parts.end({ ...file, parquet: null })
  }
  sources.drop()
}

/** Cuts the bytes of a file into parts. */
class Parts {
  readonly #write: (part: FilePart) => Promise<void>
  #bytes = Buffer.allocUnsafeSlow(partBytes)
  #filled = 0

  constructor(write: (part: FilePart) => Promise<void>) {
    this.#write = write
  }

  /** Releases the pieces. */
  async add(pieces: readonly Uint8Array[]): Promise<void> {
    for (const piece of pieces) {
      for (let at = 0; at < piece.length;) {
        if (this.#filled === partBytes) {
          await this.#write({ bytes: this.#bytes })
          this.#bytes = Buffer.allocUnsafeSlow(partBytes)
          this.#filled = 0
        }
        const fitting = piece.subarray(at, at + partBytes - this.#filled)
        this.#bytes.set(fitting, this.#filled)
        this.#filled += fitting.length
        at += fitting.length
      }
      release(piece)
    }
  }

  end(file: WrittenFile): Promise<void> {
    return this.#write({ bytes: this.#bytes.subarray(0, this.#filled), ends: file })
  }
}
