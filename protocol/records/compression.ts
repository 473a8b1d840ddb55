/**
 * The four codecs of record batches, in the framings that Kafka clients write, with a bound on the output. A bomb costs
 * no more memory than a small multiple of the bound: sizes that the input claims are checked before they are allocated.
 *
 * gzip: one or more members (RFC 1952). snappy: one raw block (librdkafka) or the framing of snappy-java. lz4: frames,
 * see lz4-frame.ts. zstd: one or more frames (RFC 8878, KIP-110).
 */
import { compressSync as snappyCompress, uncompressSync as snappyUncompress } from 'snappy'
import { constants, gunzipSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { CODEC_GZIP, CODEC_LZ4, CODEC_NONE, CODEC_SNAPPY, CODEC_ZSTD } from './batch.ts'
import { DecompressionError } from './errors.ts'
import { readInt32 } from './integers.ts'
import { appendLz4Content, compressLz4, hasLz4FrameHeader } from './lz4-frame.ts'
import { OutputBuffer, giveBack } from './output-buffer.ts'
import { appendZstdContent } from './zstd-contexts.ts'

export type CodecName = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

const CODEC_NAMES: readonly CodecName[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

/** The name of a codec number (as in the topic config `compression.type`), or null for an unknown number. */
export function codecName(codec: number): CodecName | null {
  return CODEC_NAMES[codec] ?? null
}

/** The number of a codec in a batch's attributes. */
export function codecNumber(name: CodecName): number {
  return CODEC_NAMES.indexOf(name)
}

/** Bound on the output for callers that have no better one: 64 times the largest batch Kafka takes by default. */
export const DECOMPRESSED_BYTES_MAX_DEFAULT = 64 * 1024 * 1024

/** Smaller results may lie in Node's pool, which is shared. */
const FREED_BYTES_MIN = 256 * 1024
const CHUNK_BYTES_MIN = 4096
const CHUNK_BYTES_MAX = 256 * 1024
// Node's zlib refuses an output limit of 0, which is what is left when a budget is used up. So the limit is at least 1, and the length of
// the output is checked again after each call.

export interface DecompressOptions {
  readonly maxBytes: number
  /** The caller passes the result to `freeDecompressed` when it has read it. That saves new memory and a copy. */
  readonly isBorrowed?: boolean | undefined
}

/**
 * Decompresses the records behind a batch header. For codec 0 it returns the input.
 *
 * The result may be a view on the input or on a larger buffer; the caller may read it, but should not keep it for
 * long.
 *
 * @param codec number from the batch's attributes
 * @throws DecompressionError `too-large` beyond `maxBytes`, `unsupported` for an unknown codec, else `corrupt`
 */
export function decompress(codec: number, bytes: Uint8Array, options: DecompressOptions): Uint8Array {
  const { maxBytes } = options
  switch (codec) {
    case CODEC_NONE:
      if (bytes.length > maxBytes) throw tooLarge('none', maxBytes)
      return bytes
    case CODEC_GZIP:
      return gunzip(bytes, maxBytes)
    case CODEC_SNAPPY:
      return hasSnappyJavaHeader(bytes) ? decompressSnappyJava(bytes, maxBytes) : decompressSnappyBlock(bytes, maxBytes)
    case CODEC_LZ4:
      return collected(appendLz4Content, bytes, options)
    case CODEC_ZSTD:
      return collected(appendZstdFrames, bytes, options)
    default:
      throw new DecompressionError('unsupported', `codec ${codec} does not exist`)
  }
}

function collected(
  append: (bytes: Uint8Array, output: OutputBuffer, maxBytes: number) => void,
  bytes: Uint8Array,
  { maxBytes, isBorrowed }: DecompressOptions,
): Uint8Array {
  const output = new OutputBuffer(maxBytes + CHUNK_BYTES_MAX)
  try {
    append(bytes, output, maxBytes)
  } catch (error) {
    output.discard()
    throw error
  }
  return isBorrowed === true ? output.lend() : output.take()
}

/**
 * Frees a result of `decompress` for a codec other than none. Left to the garbage collector, such results would cause most of its work. Views
 * on it may be empty afterwards.
 */
export function freeDecompressed(records: Uint8Array): void {
  const { buffer, length } = records
  if (!giveBack(records) && length >= FREED_BYTES_MIN && buffer instanceof ArrayBuffer) buffer.transfer(0)
}

/**
 * Compresses records for a batch. For codec 0 it returns the input.
 *
 * @param options.level of gzip (1–9) or zstd (negative to 22); the library's default without it; ignored by snappy and lz4
 * @param options.isFramed whether snappy has the framing of snappy-java
 * @throws RangeError for an unknown codec or level: the caller chose it
 */
export function compress(
  codec: number,
  bytes: Uint8Array,
  options: { readonly level?: number | undefined; readonly isFramed?: boolean | undefined } = {},
): Uint8Array {
  const { level, isFramed } = options
  switch (codec) {
    case CODEC_NONE:
      return bytes
    case CODEC_GZIP:
      return gzipSync(bytes, level === undefined ? {} : { level })
    case CODEC_SNAPPY:
      return isFramed === true ? compressSnappyJava(bytes) : compressSnappyBlock(bytes)
    case CODEC_LZ4:
      return compressLz4(bytes)
    case CODEC_ZSTD: {
      const params = level === undefined ? {} : { params: { [constants.ZSTD_c_compressionLevel]: level } }
      // The known size makes the encoder claim no larger window than the content, which spares consumers the memory.
      return zstdCompressSync(bytes, { ...params, pledgedSrcSize: bytes.length })
    }
    default:
      throw new RangeError(`codec ${codec} does not exist`)
  }
}

/**
 * A cheap check whether compressed bytes start like the codec's framing. True for codec 0, false for unknown ones. It
 * finds mislabelled batches; only `decompress` can tell whether the rest is valid.
 */
export function startsLikeCodec(codec: number, bytes: Uint8Array): boolean {
  switch (codec) {
    case CODEC_NONE:
      return true
    case CODEC_GZIP:
      return bytes.length >= 18 && bytes[0] === 0x1f && bytes[1] === 0x8b && bytes[2] === 8
    case CODEC_SNAPPY:
      return hasSnappyJavaHeader(bytes) || snappyBlockSize(bytes) >= 0
    case CODEC_LZ4:
      return hasLz4FrameHeader(bytes)
    case CODEC_ZSTD:
      return zstdFrameEnd(bytes, 0) !== -1
    default:
      return false
  }
}

// ── gzip ──────────────────────────────────────────────────────────────────────────────────────────────────────────

function gunzip(bytes: Uint8Array, maxBytes: number): Uint8Array {
  // The last four bytes hold the size modulo 2^32. It is a hint for the size of the output's pieces, never trusted.
  const end = bytes.length
  const hint = end < 18 ? 0 : bytes[end - 4]! | (bytes[end - 3]! << 8) | (bytes[end - 2]! << 16) | (bytes[end - 1]! << 24)
  try {
    const content = gunzipSync(bytes, { maxOutputLength: Math.max(1, maxBytes), chunkSize: chunkSize(hint >>> 0) })
    if (content.length > maxBytes) throw tooLarge('gzip', maxBytes)
    return content
  } catch (error) {
    throw zlibFailure('gzip', maxBytes, error)
  }
}

// ── snappy ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** snappy-java: magic, version 1, compatible with version 1, then blocks with a big-endian length each. */
const SNAPPY_JAVA_HEADER = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0, 0, 0, 0, 1, 0, 0, 0, 1)
const SNAPPY_JAVA_MAGIC_BYTES = 8
const SNAPPY_JAVA_HEADER_BYTES = 16
/**
 * The magic's first four bytes, read as the length of a block. Streams may be concatenated with their headers, so there can be a header in
 * the place of a block.
 */
const SNAPPY_JAVA_MAGIC_AS_LENGTH = readInt32(SNAPPY_JAVA_HEADER, 0)
/** Blocks per stream: far more than any client writes, and few enough that tiny ones do not stall the process. */
const SNAPPY_BLOCKS_MIN = 256
const SNAPPY_BYTES_PER_BLOCK_MIN = 128
/** A copy element of three bytes produces at most 64 bytes, so no block expands to more than 22 times its size. */
const SNAPPY_EXPANSION_MAX = 22

export function hasSnappyJavaHeader(bytes: Uint8Array): boolean {
  return bytes.length >= SNAPPY_JAVA_HEADER_BYTES && startsWith(bytes, 0, SNAPPY_JAVA_HEADER, SNAPPY_JAVA_MAGIC_BYTES)
}

/** Uncompressed size that a raw block claims, or -1 when the claim is malformed or impossible. */
function snappyBlockSize(bytes: Uint8Array): number {
  let size = 0
  for (let at = 0, scale = 1; at < 5 && at < bytes.length; at++, scale *= 128) {
    size += (bytes[at]! & 0x7f) * scale
    if (bytes[at]! < 0x80) return size > bytes.length * SNAPPY_EXPANSION_MAX ? -1 : size
  }
  return -1
}

function decompressSnappyBlock(bytes: Uint8Array, maxBytes: number): Uint8Array {
  const size = snappyBlockSize(bytes)
  if (size === -1) throw corrupt('snappy', 'a block claims an impossible size')
  if (size > maxBytes) throw tooLarge('snappy', maxBytes)
  try {
    // A copied output is several times faster than an external buffer, which costs a finalizer.
    return snappyUncompress(bytes, { asBuffer: true, copyOutputData: true }) as Buffer
  } catch (error) {
    throw new DecompressionError('corrupt', 'snappy: a block does not decompress', { cause: error })
  }
}

function decompressSnappyJava(bytes: Uint8Array, maxBytes: number): Uint8Array {
  const blocks: Uint8Array[] = []
  const blocksMax = SNAPPY_BLOCKS_MIN + bytes.length / SNAPPY_BYTES_PER_BLOCK_MIN
  let total = 0
  let at = SNAPPY_JAVA_HEADER_BYTES
  while (at < bytes.length) {
    if (at + 4 > bytes.length) throw corrupt('snappy', 'a block length is cut off')
    const length = readInt32(bytes, at)
    if (length === SNAPPY_JAVA_MAGIC_AS_LENGTH && startsWith(bytes, at, SNAPPY_JAVA_HEADER, SNAPPY_JAVA_MAGIC_BYTES)) {
      at += SNAPPY_JAVA_HEADER_BYTES
      if (at > bytes.length) throw corrupt('snappy', 'a stream header is cut off')
      continue
    }
    at += 4
    if (length < 0 || at + length > bytes.length) throw corrupt('snappy', 'a block is cut off')
    const block = decompressSnappyBlock(bytes.subarray(at, at + length), maxBytes - total)
    total += block.length
    if (blocks.push(block) > blocksMax) throw corrupt('snappy', 'there are too many tiny blocks')
    at += length
  }
  if (blocks.length === 0) throw corrupt('snappy', 'there is no block')
  return blocks.length === 1 ? blocks[0]! : Buffer.concat(blocks, total)
}

/** One raw block, as librdkafka writes it. A codec that is plugged into kafkajs may read nothing else. */
export function compressSnappyBlock(bytes: Uint8Array): Buffer {
  return snappyCompress(bytes, { copyOutputData: true })
}

/** Some clients in Rust read nothing else. One block is enough: readers size their buffers by the block's own length fields. */
function compressSnappyJava(bytes: Uint8Array): Uint8Array {
  const block = compressSnappyBlock(bytes)
  const length = Buffer.allocUnsafe(4)
  length.writeUInt32BE(block.length, 0)
  return Buffer.concat([SNAPPY_JAVA_HEADER, length, block])
}

// ── zstd ──────────────────────────────────────────────────────────────────────────────────────────────────────────

/** A frame may need a new decoder, which takes some 40 µs. Clients write one frame; a few concatenated ones are accepted. */
const ZSTD_FRAMES_MIN = 16
const ZSTD_BYTES_PER_FRAME_MIN = 4096
const ZSTD_MAGIC = Uint8Array.of(0x28, 0xb5, 0x2f, 0xfd)

/** Node decodes the first frame and ignores what follows, so frames are told apart here. */
function appendZstdFrames(bytes: Uint8Array, output: OutputBuffer, maxBytes: number): void {
  let framesLeft = ZSTD_FRAMES_MIN + bytes.length / ZSTD_BYTES_PER_FRAME_MIN
  for (let at = 0; at < bytes.length || at === 0;) {
    const end = zstdFrameEnd(bytes, at)
    if (end === -1) throw corrupt('zstd', 'a frame is malformed or cut off')
    if (!isSkippable(bytes, at)) {
      try {
        appendZstdContent(bytes.subarray(at, end), output, maxBytes)
      } catch (error) {
        throw zlibFailure('zstd', maxBytes, error)
      }
      if (output.length > maxBytes) throw tooLarge('zstd', maxBytes)
      if (--framesLeft < 0) throw corrupt('zstd', 'there are too many tiny frames')
    }
    at = end
  }
}

/** Whether the bytes are one complete zstd frame with content. */
export function isOneZstdFrame(bytes: Uint8Array): boolean {
  return !isSkippable(bytes, 0) && zstdFrameEnd(bytes, 0) === bytes.length
}

/**
 * End of the frame at `at`, found by walking its block headers (RFC 8878, 3.1.1), or -1 when it is malformed or cut off.
 */
function zstdFrameEnd(bytes: Uint8Array, at: number): number {
  if (isSkippable(bytes, at)) {
    const size = bytes[at + 4]! + bytes[at + 5]! * 256 + bytes[at + 6]! * 65_536 + bytes[at + 7]! * 16_777_216
    return at + 8 + size <= bytes.length ? at + 8 + size : -1
  }
  if (at + 5 > bytes.length || !startsWith(bytes, at, ZSTD_MAGIC, 4)) return -1
  const descriptor = bytes[at + 4]!
  const singleSegment = (descriptor >>> 5) & 1
  const dictionaryIdBytes = [0, 1, 2, 4][descriptor & 0b11]!
  const contentSizeBytes = [singleSegment, 2, 4, 8][descriptor >>> 6]!
  let position = at + 5 + (1 - singleSegment) + dictionaryIdBytes + contentSizeBytes
  for (let last = 0; last === 0;) {
    if (position + 3 > bytes.length) return -1
    const header = bytes[position]! | (bytes[position + 1]! << 8) | (bytes[position + 2]! << 16)
    last = header & 1
    const type = (header >>> 1) & 0b11
    if (type === 3) return -1
    position += 3 + (type === 1 ? 1 : header >>> 3)
  }
  position += (descriptor & 0b100) === 0 ? 0 : 4
  return position <= bytes.length ? position : -1
}

function isSkippable(bytes: Uint8Array, at: number): boolean {
  return (
    at + 8 <= bytes.length && (bytes[at]! & 0xf0) === 0x50 && bytes[at + 1] === 0x2a && bytes[at + 2] === 0x4d && bytes[at + 3] === 0x18
  )
}

// ── shared ────────────────────────────────────────────────────────────────────────────────────────────────────────

function startsWith(bytes: Uint8Array, at: number, prefix: Uint8Array, length: number): boolean {
  for (let index = 0; index < length; index++) if (bytes[at + index] !== prefix[index]) return false
  return true
}

function chunkSize(expected: number): number {
  return Math.min(CHUNK_BYTES_MAX, Math.max(CHUNK_BYTES_MIN, expected))
}

function zlibFailure(codec: CodecName, maxBytes: number, error: unknown): DecompressionError {
  if (error instanceof DecompressionError) return error
  if (error instanceof Error && 'code' in error && error.code === 'ERR_BUFFER_TOO_LARGE') return tooLarge(codec, maxBytes)
  return new DecompressionError('corrupt', `${codec}: the data does not decompress`, { cause: error })
}

function corrupt(codec: CodecName, what: string): DecompressionError {
  return new DecompressionError('corrupt', `${codec}: ${what}`)
}

function tooLarge(codec: CodecName, maxBytes: number): DecompressionError {
  return new DecompressionError('too-large', `${codec}: the output exceeds ${maxBytes} bytes`)
}
