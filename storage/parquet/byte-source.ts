/** Sources for the bytes of a Parquet file: memory, or ranges of an object in the store. */
import { ParquetFormatError } from './errors.ts'
import { checkedFooter, footerChecksumBytes } from './format/footer-checksum.ts'
import { assertConsistent } from './format/footer-consistency.ts'
import { footerLength, footerTailBytes, parseFooter } from './format/footer.ts'
import type { ParquetFooter } from './format/footer.ts'

/** A file that is read in ranges. `read` returns exactly the bytes [start, end) or rejects. */
export interface RangeReader {
  readonly size: number
  /** Rows that count as deleted, if there are any (`deleted-rows.ts`). */
  readonly deletionVector?: Uint8Array | undefined
  /** Skips checksums and the consistency check of the footer. Only to find out which offsets a damaged file has, never to copy its rows. */
  readonly skipsChecks?: boolean | undefined
  /** `isScattered`: the next read will not go on at `end`, so fetching further bytes is of no use. */
  read(start: number, end: number, isScattered?: boolean): Promise<Uint8Array>
  /** Hands back bytes from `read` that are no longer used. A reader that owns their memory frees or reuses it. */
  readonly spent?: (bytes: Uint8Array) => void
}

/** Small files are passed whole, large ones as a reader. */
export type ParquetInput = Uint8Array | RangeReader

/** One input or several as a list. */
export function inputsOf(file: ParquetInput | readonly ParquetInput[]): readonly ParquetInput[] {
  return Array.isArray(file) ? (file as readonly ParquetInput[]) : [file as ParquetInput]
}

export function rangeReaderOf(input: ParquetInput): RangeReader {
  if (!(input instanceof Uint8Array)) return input
  return { size: input.length, read: (start, end) => Promise.resolve(input.subarray(start, end)) }
}

/** Bytes at the end of a file that `readFooter` reads first. Most footers fit, so one read is enough. */
export function tailBytesOf(fileBytes: number): number {
  return fileBytes > 64 * 1024 * 1024 ? 4 * tailBytes : tailBytes
}

export const tailBytes = 64 * 1024
const footerBytesMax = 64 * 1024 * 1024
/** A range is a row group at most. */
const rangeBytesMax = 1024 * 1024 * 1024

/** Throws ParquetFormatError if the file is no Parquet file or its footer is damaged, and what `read` rejects with. */
export async function readFooter(file: RangeReader, parse = parseFooter): Promise<ParquetFooter> {
  const tailStart = Math.max(0, file.size - tailBytesOf(file.size))
  const tail = await readExactly(file, tailStart, file.size)
  const length = footerLength(tail)
  const end = file.size - footerTailBytes
  const start = end - length
  if (start < 4 || length > footerBytesMax) throw new ParquetFormatError(`no Parquet file: a footer of ${length} bytes in ${file.size}`)
  const from = Math.max(0, start - footerChecksumBytes)
  const bytes = from >= tailStart ? tail.subarray(0, end - tailStart) : await readExactly(file, from, end)
  if (file.skipsChecks === true) return parse(bytes.subarray(bytes.length - length))
  const { footer, hasChecksum } = checkedFooter(bytes, length)
  const parsed = parse(footer)
  if (!hasChecksum) assertConsistent(parsed)
  return parsed
}

/** The bytes [start, end). Throws ParquetFormatError when the file is shorter than its metadata says. */
export async function readExactly(file: RangeReader, start: number, end: number, isScattered = false): Promise<Uint8Array> {
  if (start < 0 || end > file.size || end < start) {
    throw new ParquetFormatError(`range ${start}–${end} is not in a file of ${file.size} bytes`)
  }
  if (end - start > rangeBytesMax) throw new ParquetFormatError(`a row group has more than ${rangeBytesMax} bytes`)
  const bytes = await file.read(start, end, isScattered)
  if (bytes.length !== end - start) throw new ParquetFormatError(`got ${bytes.length} bytes of the range ${start}–${end}`)
  return bytes
}
