/**
 * The checksum of a data file's footer (ADR 5). It lies between the last column chunk and the footer, where no reader looks and from where
 * no rewrite copies.
 */
import { crc32 } from 'node:zlib'
import { ParquetFormatError } from '../errors.ts'

/** The CRC-32 of the footer, its length, and the marker. */
export const footerChecksumBytes = 12
const MARKER = 'BYFC'

/** The bytes that precede `footer` in a file. */
export function footerChecksumOf(footer: Uint8Array): Uint8Array {
  const bytes = Buffer.alloc(footerChecksumBytes)
  bytes.writeUInt32LE(crc32(footer), 0)
  bytes.writeUInt32LE(footer.length, 4)
  bytes.write(MARKER, 8)
  return bytes
}

/**
 * `bytes` end with a footer of `length` bytes. Returns the footer, and whether a checksum precedes it. Throws ParquetFormatError if that
 * checksum is wrong.
 */
export function checkedFooter(bytes: Uint8Array, length: number): { readonly footer: Uint8Array; readonly hasChecksum: boolean } {
  const footer = bytes.subarray(bytes.length - length)
  const before = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length - length).subarray(-footerChecksumBytes)
  const hasChecksum = before.toString('latin1', 8) === MARKER && before.readUInt32LE(4) === length
  if (hasChecksum && before.readUInt32LE(0) !== crc32(footer)) throw new ParquetFormatError('damaged Parquet footer: wrong checksum')
  return { footer, hasChecksum }
}
