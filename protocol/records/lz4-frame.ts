/**
 * LZ4 frames (lz4_Frame_format.md 1.6.x) around a native block codec. The frame layer is ours because the library's
 * own frame reader cannot bound its output, and because its writer picks blocks of up to 4 MiB, for which Java clients
 * allocate as much per partition.
 *
 * Header checksums are verified. Block and content checksums are skipped: the batch's CRC covers the same bytes.
 */
import { compressSync, uncompressSync } from 'lz4-napi'
import { DecompressionError } from './errors.ts'
import type { OutputBuffer } from './output-buffer.ts'

const FRAME_MAGIC = 0x184d2204
const SKIPPABLE_MAGIC = 0x184d2a50
const SKIPPABLE_MASK = 0xfffffff0
const WINDOW_BYTES = 65_536
const RAW_BLOCK_BIT = 0x80000000
/** A byte of compressed input adds at most 255 bytes of output, so no more than that is allocated, whatever the header allows. */
const EXPANSION_MAX = 255

/**
 * The input may have `BLOCKS_MIN` blocks, plus one for each `BYTES_PER_BLOCK_MIN` of its bytes: far more than any client writes, and few
 * enough that tiny blocks do not stall the process.
 */
const BLOCKS_MIN = 256
const BYTES_PER_BLOCK_MIN = 128

/** Version 01, independent blocks, at most 64 KiB each; the last byte is the checksum of the two before. As the Java client writes. */
const WRITTEN_HEADER = Uint8Array.of(0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82)
const WRITTEN_BLOCK_BYTES = 65_536

interface FrameHeader {
  /** Where the first block starts. */
  readonly end: number
  readonly blockBytesMax: number
  readonly linked: boolean
  readonly blockChecksum: boolean
  readonly contentChecksum: boolean
  /** Size of the content as declared, or -1. */
  readonly contentSize: number
}

/** Whether `bytes` start with a well-formed frame header; says nothing about what follows. */
export function hasLz4FrameHeader(bytes: Uint8Array): boolean {
  return typeof readFrameHeader(asBuffer(bytes), 0) !== 'string'
}

/**
 * Appends the content of one or more concatenated frames, linked or independent blocks, with or without checksums and sizes.
 *
 * @throws DecompressionError
 */
export function appendLz4Content(input: Uint8Array, buffer: OutputBuffer, maxBytes: number): void {
  const bytes = asBuffer(input)
  const output = new Output(buffer, maxBytes, BLOCKS_MIN + Math.floor(bytes.length / BYTES_PER_BLOCK_MIN))
  let at = 0
  do {
    if (at + 8 <= bytes.length && (bytes.readUInt32LE(at) & SKIPPABLE_MASK) === SKIPPABLE_MAGIC) {
      at += 8 + bytes.readUInt32LE(at + 4)
      if (at > bytes.length) throw corrupt('a skippable frame is cut off')
      continue
    }
    const header = readFrameHeader(bytes, at)
    if (typeof header === 'string') throw corrupt(header)
    at = readBlocks(bytes, header, output)
  } while (at < bytes.length)
}

/**
 * Returns a copy of a frame with the right header checksum. Clients of message format 0 include the magic number in it (KIP-57); the CRC of
 * their message covers the same bytes.
 */
export function withStandardLz4Header(frame: Uint8Array): Uint8Array {
  const bytes = Buffer.from(frame)
  const checksumAt = ((bytes[4] ?? 0) & 0b1000) === 0 ? 6 : 14
  if (checksumAt < bytes.length) bytes[checksumAt] = (shortXxh32(bytes, 4, checksumAt) >>> 8) & 0xff
  return bytes
}

/** One frame of independent 64 KiB blocks without checksums or sizes, which every Kafka client reads. */
export function compressLz4(input: Uint8Array): Uint8Array {
  const bytes = asBuffer(input)
  const pieces: Uint8Array[] = [WRITTEN_HEADER]
  for (let at = 0; at < bytes.length; at += WRITTEN_BLOCK_BYTES) {
    const raw = bytes.subarray(at, at + WRITTEN_BLOCK_BYTES)
    const packed = compressSync(raw)
    const packedLength = packed.length - 4
    if (packedLength < raw.length) {
      // The library puts the uncompressed size where the frame wants the compressed one.
      packed.writeUInt32LE(packedLength, 0)
      pieces.push(packed)
    } else {
      const size = Buffer.allocUnsafe(4)
      size.writeUInt32LE((raw.length | RAW_BLOCK_BIT) >>> 0, 0)
      pieces.push(size, raw)
    }
  }
  pieces.push(new Uint8Array(4))
  return Buffer.concat(pieces)
}

/** Appends the blocks of one frame to `output` and returns the position behind the frame. */
function readBlocks(bytes: Buffer, header: FrameHeader, output: Output): number {
  const frameStart = output.length
  let at = header.end
  for (;;) {
    if (at + 4 > bytes.length) throw corrupt('the end mark is missing')
    const field = bytes.readUInt32LE(at)
    at += 4
    if (field === 0) break
    const size = field & ~RAW_BLOCK_BIT
    if (size > header.blockBytesMax) throw corrupt(`a block of ${size} bytes is longer than the frame allows`)
    if (at + size > bytes.length) throw corrupt('a block is cut off')
    if ((field & RAW_BLOCK_BIT) !== 0) output.append(bytes.subarray(at, at + size))
    else readBlock(bytes, at, size, header, frameStart, output)
    at += size + (header.blockChecksum ? 4 : 0)
  }
  if (header.contentSize !== -1 && output.length - frameStart !== header.contentSize) {
    throw corrupt('the content has not its declared size')
  }
  at += header.contentChecksum ? 4 : 0
  if (at > bytes.length) throw corrupt('the content checksum is cut off')
  return at
}

/** `window`: the earlier output to which the block may refer. Throws if the block is damaged or exceeds `capacity`. */
export function decompressLz4Block(block: Uint8Array, capacity: number, window?: Uint8Array): Uint8Array {
  // The library expects the uncompressed size in front of the block, and takes it as the capacity of its output. So it bounds what is
  // written.
  const prefixed = Buffer.allocUnsafe(block.length + 4)
  prefixed.writeUInt32LE(capacity, 0)
  prefixed.set(block, 4)
  return uncompressSync(prefixed, window)
}

function readBlock(bytes: Buffer, at: number, size: number, header: FrameHeader, frameStart: number, output: Output): void {
  const promised = Math.min(header.blockBytesMax, size * EXPANSION_MAX)
  const capacity = Math.min(promised, output.room())
  const window = header.linked ? output.tail(frameStart) : undefined
  let block: Uint8Array
  try {
    block = decompressLz4Block(bytes.subarray(at, at + size), capacity, window)
  } catch (error) {
    if (capacity < promised && error instanceof Error && error.message.includes('too small')) throw tooLarge(output.maxBytes)
    throw new DecompressionError('corrupt', 'lz4: a block does not decompress', { cause: error })
  }
  output.append(block)
}

/** Returns the header of the frame at `at`, or the reason why it is not valid. */
function readFrameHeader(bytes: Buffer, at: number): FrameHeader | string {
  if (at + 7 > bytes.length || bytes.readUInt32LE(at) !== FRAME_MAGIC) return 'no frame header'
  const flags = bytes[at + 4]!
  const descriptor = bytes[at + 5]!
  if (flags >>> 6 !== 1) return 'unknown frame version'
  if ((flags & 0b11) !== 0) return 'a dictionary or a reserved flag is set'
  const sizeCode = (descriptor >>> 4) & 0b111
  if (sizeCode < 4 || (descriptor & 0b1000_1111) !== 0) return 'unknown block size'
  const hasContentSize = (flags & 0b1000) !== 0
  const checksumAt = at + (hasContentSize ? 14 : 6)
  if (checksumAt >= bytes.length) return 'the frame header is cut off'
  if (bytes[checksumAt] !== ((shortXxh32(bytes, at + 4, checksumAt) >>> 8) & 0xff)) return 'the header checksum is wrong'
  return {
    end: checksumAt + 1,
    blockBytesMax: 1 << (2 * sizeCode + 8),
    linked: (flags & 0b10_0000) === 0,
    blockChecksum: (flags & 0b1_0000) !== 0,
    contentChecksum: (flags & 0b100) !== 0,
    contentSize: hasContentSize ? bytes.readUInt32LE(at + 6) + bytes.readUInt32LE(at + 10) * 4_294_967_296 : -1,
  }
}

/** xxHash32 with seed 0 of fewer than 16 bytes, which is all that a frame header needs. */
function shortXxh32(bytes: Buffer, start: number, end: number): number {
  let hash = (0x165667b1 + (end - start)) | 0
  let at = start
  for (; at + 4 <= end; at += 4) {
    hash = (hash + Math.imul(bytes.readInt32LE(at), 0xc2b2ae3d)) | 0
    hash = Math.imul((hash << 17) | (hash >>> 15), 0x27d4eb2f)
  }
  for (; at < end; at++) {
    hash = (hash + Math.imul(bytes[at]!, 0x165667b1)) | 0
    hash = Math.imul((hash << 11) | (hash >>> 21), 0x9e3779b1)
  }
  hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca77)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae3d)
  return (hash ^ (hash >>> 16)) >>> 0
}

/** Limits both the bytes and the number of blocks that are appended to a buffer. Linked blocks refer back to its last 64 KiB. */
class Output {
  readonly maxBytes: number
  readonly #buffer: OutputBuffer
  #blocksLeft: number

  constructor(buffer: OutputBuffer, maxBytes: number, maxBlocks: number) {
    this.maxBytes = maxBytes
    this.#buffer = buffer
    this.#blocksLeft = maxBlocks
  }

  get length(): number {
    return this.#buffer.length
  }

  room(): number {
    return this.maxBytes - this.length
  }

  /** The last 64 KiB written since `from`. */
  tail(from: number): Buffer {
    return this.#buffer.bytes.subarray(Math.max(from, this.length - WINDOW_BYTES), this.length)
  }

  append(piece: Uint8Array): void {
    if (--this.#blocksLeft < 0) throw corrupt('there are too many tiny blocks')
    if (piece.length > this.room()) throw tooLarge(this.maxBytes)
    this.#buffer.append(piece)
  }
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

function corrupt(what: string): DecompressionError {
  return new DecompressionError('corrupt', `lz4: ${what}`)
}

function tooLarge(maxBytes: number): DecompressionError {
  return new DecompressionError('too-large', `lz4: the output exceeds ${maxBytes} bytes`)
}
