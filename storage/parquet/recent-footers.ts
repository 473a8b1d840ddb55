/**
 * Keeps the large footers that a thread has parsed for replays. A job decodes about one row group, so parsing the footer for each job would
 * take time that grows with the square of a file's row groups (ADR 3). A footer is found by its bytes, and so cannot be stale.
 */
import { isOwnFooter, outlineFooter } from './format/footer.ts'
import type { ParquetFooter } from './format/footer.ts'
import { typedSchemaOf } from './format/typed-schema.ts'

/** Smaller footers are quick to parse. */
const FOOTER_BYTES_MIN = 32 * 1024
const MEMORY_BYTES_MAX = 5 * 1024 * 1024
/** Estimated memory of a leaf of the schema, and of a row group besides the bytes of its column chunks. */
const PART_BYTES = 1536

interface Recent {
  readonly bytes: Uint8Array
  readonly footer: ParquetFooter
  readonly memoryBytes: number
}

/** Least recently used first. */
const recent: Recent[] = []

/** Like `outlineFooter`. Other jobs may get the same result, so the caller must not change it. */
export function recentFooter(read: Uint8Array): ParquetFooter {
  if (read.length < FOOTER_BYTES_MIN || read.length > MEMORY_BYTES_MAX) return outlineFooter(read)
  const at = recent.findIndex(({ bytes }) => bytes.length === read.length && Buffer.compare(bytes, read) === 0)
  if (at >= 0) {
    recent.push(...recent.splice(at, 1))
    return recent.at(-1)!.footer
  }
  // A footer has views on its bytes, and those that were read are freed after the job.
  const bytes = new Uint8Array(read)
  const footer = outlineFooter(bytes)
  // The footers of other programs are parsed whole, and take thirty times their size.
  if (!isOwnFooter(footer) || footer.rowGroups.length < 2) return footer
  recent.push({ bytes, footer, memoryBytes: bytes.length + PART_BYTES * (typedSchemaOf(footer).leaves.length + footer.rowGroups.length) })
  while (recent.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0) > MEMORY_BYTES_MAX) recent.shift()
  return footer
}
