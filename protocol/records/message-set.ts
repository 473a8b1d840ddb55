/**
 * Converts between record batches and message sets, the formats 0 and 1 of clients before Kafka 0.11 (Kafka protocol guide, "Old Message
 * Format"; KIP-31, KIP-32). A message set is a sequence of
 *
 *     offset int64, size int32, CRC-32 of the rest, magic int8, attributes int8, timestamp int64 (format 1), key bytes, value bytes
 *
 * The value of a compressed message is another message set. Logs keep record batches only (ADR 4).
 */
import { crc32 } from '@node-rs/crc32'
import {
  BATCH_HEADER_SIZE,
  CODEC_LZ4,
  CODEC_NONE,
  MAGIC_AT,
  MAGIC_V2,
  NO_TIMESTAMP,
  attributes,
  codecOf,
  isControl,
  iterateBatches,
  lastOffset,
  makeAttributes,
  timestampTypeOf,
} from './batch.ts'
import { decompress } from './compression.ts'
import { RangeCopier } from './copy.ts'
import { BatchBuilder } from './encoder.ts'
import { DecompressionError } from './errors.ts'
import { readInt32, readInt64, readUint32, writeInt32, writeInt64 } from './integers.ts'
import { withStandardLz4Header } from './lz4-frame.ts'
import { RecordCursor } from './record.ts'
import type { RefusedBatch } from './validate.ts'

const SIZE_AT = 8
const CRC_AT = 12
const ATTRIBUTES_AT = 17
const TIMESTAMP_AT = 18
/** Bytes of a message of format 0 without key and value. */
const MESSAGE_BYTES_MIN = 26
const TIMESTAMP_BYTES = 8
/** Starting a decoder takes about as long as converting this many bytes, so every compressed unit counts as at least that. */
const DECODER_COST_BYTES = 1024
/** Timestamps are clamped to this, so that their differences are exact. No topic with CreateTime accepts such a value. */
const TIMESTAMP_ABS_MAX = 2 ** 50

/** Whether the records of a Produce request begin with a message of format 0 or 1. The magic has the same place in all formats. */
export function isMessageSet(bytes: Uint8Array): boolean {
  return bytes.length > MAGIC_AT && bytes[MAGIC_AT]! < MAGIC_V2
}

export type UpConverted = { readonly kind: 'ok'; readonly bytes: Uint8Array } | RefusedBatch

/**
 * Returns one record batch with the messages of an untrusted set, in the codec of its last compressed message. The producer's offsets are
 * ignored, relative or not: clients disagree about them, and the log assigns its own. So is the timestamp type. Does not throw.
 *
 * @param bytesMax limit on the set and its decompressed content together; beyond it the outcome is `expands-too-far`
 */
export function upConvert(set: Uint8Array, bytesMax: number): UpConverted {
  if (set.length > bytesMax) return expandsTooFar(bytesMax)
  // The builder reads the codec when it finishes.
  const options = { baseOffset: 0, codec: CODEC_NONE }
  const builder = new BatchBuilder(options, set.length + BATCH_HEADER_SIZE)
  let maxBytes = bytesMax - set.length
  const refused = appendMessages(set, builder, (codec, format, value) => {
    if (codec > CODEC_LZ4) return { kind: 'unsupported-codec', reason: `message format ${format} has no codec ${codec}` }
    if (maxBytes <= 0) return expandsTooFar(bytesMax)
    let inner: Uint8Array
    try {
      inner = decompress(codec, codec === CODEC_LZ4 && format === 0 ? withStandardLz4Header(value) : value, { maxBytes })
    } catch (error) {
      if (!(error instanceof DecompressionError)) throw error
      return error.reason === 'too-large' ? expandsTooFar(bytesMax) : corrupt(error.message)
    }
    maxBytes -= Math.max(inner.length, DECODER_COST_BYTES)
    options.codec = codec
    return appendMessages(inner, builder, () => ({ kind: 'invalid', reason: 'a compressed message contains another one' }))
  })
  return refused ?? { kind: 'ok', bytes: builder.finish() }
}

/** Appends the plain messages of a set, and passes the values of compressed ones to `unwrap`. Returns the first problem, or null. */
function appendMessages(
  set: Uint8Array,
  builder: BatchBuilder,
  unwrap: (codec: number, format: number, value: Uint8Array) => RefusedBatch | null,
): RefusedBatch | null {
  if (set.length === 0) return { kind: 'invalid', reason: 'a message set is empty' }
  for (let at = 0, end = 0; at < set.length; at = end) {
    if (at + MESSAGE_BYTES_MIN > set.length) return corrupt('a message is cut off')
    const format = set[at + MAGIC_AT]!
    if (format >= MAGIC_V2) return corrupt(`the magic of a message is ${format}`)
    end = at + CRC_AT + readInt32(set, at + SIZE_AT)
    if (end < at + MESSAGE_BYTES_MIN + format * TIMESTAMP_BYTES || end > set.length) return corrupt('a message does not fit its set')
    if (readUint32(set, at + CRC_AT) !== crc32(set.subarray(at + MAGIC_AT, end))) return corrupt('the CRC of a message does not match')

    const keyStart = at + TIMESTAMP_AT + format * TIMESTAMP_BYTES + 4
    const keyLength = readInt32(set, keyStart - 4)
    const valueStart = keyStart + Math.max(0, keyLength) + 4
    if (valueStart > end) return corrupt('a key does not fit its message')
    const valueLength = readInt32(set, valueStart - 4)
    if (valueStart + Math.max(0, valueLength) !== end) return corrupt('a value does not fit its message')

    const flags = set[at + ATTRIBUTES_AT]!
    if (codecOf(flags) !== CODEC_NONE) {
      const refused = unwrap(codecOf(flags), format, set.subarray(valueStart, end))
      if (refused !== null) return refused
      continue
    }
    const given = format === 0 ? NO_TIMESTAMP : readInt64(set, at + TIMESTAMP_AT)
    const timestamp = Math.max(-TIMESTAMP_ABS_MAX, Math.min(given, TIMESTAMP_ABS_MAX))
    const key = keyLength < 0 ? null : set
    builder.appendRange(builder.recordCount, timestamp, key, keyStart, valueStart - 4, valueLength < 0 ? null : set, valueStart, end)
  }
  return null
}

function corrupt(reason: string): RefusedBatch {
  return { kind: 'corrupt', reason }
}

function expandsTooFar(bytesMax: number): RefusedBatch {
  return { kind: 'expands-too-far', reason: `the messages have more than ${bytesMax} bytes` }
}

export interface DownConvertOptions {
  readonly format: 0 | 1
  /** Earlier records are left out. */
  readonly fromOffset: number
  /** Limit on the message set. With `atLeastOne`, the first message is returned even if it is larger. */
  readonly maxBytes: number
  readonly atLeastOne: boolean
  /** Limit on the work: bytes of records, without compression, that may be read. */
  readonly recordBytesMax: number
}

export interface DownConverted {
  /** The message set, in a buffer of its own. */
  readonly bytes: Uint8Array
  /** The first offset that was neither converted nor skipped. */
  readonly nextOffset: number
  /** The batch at which the conversion stopped because of `recordBytesMax`, or null. */
  readonly unread: Uint8Array | null
}

/**
 * Returns the records of stored batches as uncompressed messages. Headers and transaction markers are left out, since the formats have
 * none; format 0 has no timestamps either.
 *
 * @param chunks whole batches in the order of their offsets
 * @throws RecordFormatError, DecompressionError if a batch is damaged
 */
export function downConvert(chunks: readonly Uint8Array[], options: DownConvertOptions): DownConverted {
  const writer = new MessageWriter(options)
  const cursor = new RecordCursor()
  let nextOffset = options.fromOffset
  let left = options.recordBytesMax
  for (const chunk of chunks) {
    for (const { start, end } of iterateBatches(chunk)) {
      const flags = attributes(chunk, start)
      const records = recordsWithin(left, codecOf(flags), chunk.subarray(start + BATCH_HEADER_SIZE, end))
      if (records === null) return { bytes: writer.finish(), nextOffset, unread: chunk.subarray(start, end) }
      left -= Math.max(records.length, codecOf(flags) === CODEC_NONE ? end - start : DECODER_COST_BYTES)
      cursor.resetToRecords(chunk, start, records, 0, records.length)
      while (!isControl(flags) && cursor.next()) {
        if (cursor.offset < nextOffset || writer.add(cursor, flags)) continue
        return { bytes: writer.finish(), nextOffset: cursor.offset, unread: null }
      }
      nextOffset = Math.max(nextOffset, lastOffset(chunk, start) + 1)
    }
  }
  return { bytes: writer.finish(), nextOffset, unread: null }
}

/**
 * Returns the length of the first messages of a converted set that are within the limits, and the offset that follows the last of them.
 * The offset is -1 if there is none.
 */
export function leadingMessages(
  set: Uint8Array,
  { maxBytes, atLeastOne }: Pick<DownConvertOptions, 'maxBytes' | 'atLeastOne'>,
): { readonly length: number; readonly nextOffset: number } {
  let [length, nextOffset] = [0, -1]
  while (length < set.length) {
    const end = length + CRC_AT + readInt32(set, length + SIZE_AT)
    if (end > maxBytes && (length > 0 || !atLeastOne)) break
    nextOffset = readInt64(set, length) + 1
    length = end
  }
  return { length, nextOffset }
}

/** Returns the decompressed records of a batch, or null if they have more than `maxBytes`. */
function recordsWithin(maxBytes: number, codec: number, stored: Uint8Array): Uint8Array | null {
  if (maxBytes <= 0) return null
  try {
    return decompress(codec, stored, { maxBytes })
  } catch (error) {
    if (error instanceof DecompressionError && error.reason === 'too-large') return null
    throw error
  }
}

/** Collects messages in a buffer that grows. */
class MessageWriter {
  readonly #options: DownConvertOptions
  readonly #copier = new RangeCopier()
  #bytes = new Uint8Array(0)
  #view = new DataView(this.#bytes.buffer)
  #length = 0

  constructor(options: DownConvertOptions) {
    this.#options = options
  }

  /** Adds the current record of a batch with these attributes. Returns false if it does not fit. */
  add(record: RecordCursor, batchAttributes: number): boolean {
    const { format, maxBytes, atLeastOne } = this.#options
    const { keyStart, keyEnd, valueStart, valueEnd } = record
    const at = this.#length
    const end = at + MESSAGE_BYTES_MIN + format * TIMESTAMP_BYTES + (keyEnd - keyStart) + (valueEnd - valueStart)
    if (end > maxBytes && (at > 0 || !atLeastOne)) return false
    if (end > this.#bytes.length) this.#grow(Math.max(end, Math.min(2 * end, maxBytes)))
    const bytes = this.#bytes
    writeInt64(bytes, at, record.offset)
    writeInt32(bytes, at + SIZE_AT, end - at - CRC_AT)
    bytes[at + MAGIC_AT] = format
    if (format === 1) {
      bytes[at + ATTRIBUTES_AT] = makeAttributes(CODEC_NONE, timestampTypeOf(batchAttributes), false, false)
      writeInt64(bytes, at + TIMESTAMP_AT, record.timestamp)
    }
    const valueAt = this.#writeBytes(at + TIMESTAMP_AT + format * TIMESTAMP_BYTES, record.bytes, keyStart, keyEnd)
    this.#writeBytes(valueAt, record.bytes, valueStart, valueEnd)
    writeInt32(bytes, at + CRC_AT, crc32(bytes.subarray(at + MAGIC_AT, end)))
    this.#length = end
    return true
  }

  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#length)
  }

  /** Writes `source[start, end)` with its length, or null if `start` is -1. Returns the position behind it. */
  #writeBytes(at: number, source: Uint8Array, start: number, end: number): number {
    writeInt32(this.#bytes, at, start === -1 ? -1 : end - start)
    if (end > start) this.#copier.copy(this.#bytes, this.#view, at + 4, source, start, end - start)
    return at + 4 + end - start
  }

  #grow(capacity: number): void {
    const larger = new Uint8Array(capacity)
    larger.set(this.finish())
    this.#bytes = larger
    this.#view = new DataView(larger.buffer)
  }
}
