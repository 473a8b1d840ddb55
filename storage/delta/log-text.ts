/** JSON lines of a log that wait in memory. Most of a large log is the names of columns in statistics, so it waits compressed. */
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'

export type LogText = Uint8Array | { readonly zstd: Uint8Array; readonly length: number }

/** About so many bytes of a log are decoded at once. A smaller log is not compressed. */
export const portionBytes = 4 * 1024 * 1024

export function packed(lines: Uint8Array): LogText {
  // Copied, because zlib returns a small part of a large buffer.
  return { zstd: new Uint8Array(zstdCompressSync(lines, { params: { [constants.ZSTD_c_compressionLevel]: 1 } })), length: lines.length }
}

export function unpacked(text: LogText): Uint8Array {
  return 'zstd' in text ? zstdDecompressSync(text.zstd, { chunkSize: text.length + constants.Z_MIN_CHUNK }) : text
}

/** The bytes that a text occupies. */
export function heldBytesOf(text: LogText): Uint8Array {
  return 'zstd' in text ? text.zstd : text
}
