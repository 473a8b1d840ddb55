/**
 * Calls zstd with contexts that are kept from one frame to the next. The synchronous functions of `node:zlib` make a stream, a context and
 * their buffers for each call, which takes longer than the frame itself (ADR 3).
 *
 * Node has no public way to drive a stream synchronously, so this does what `processChunkSync` of its lib/zlib.js does. If a version of Node
 * lacks these fields, the public functions are used.
 */
/* oxlint-disable no-underscore-dangle -- the names of these fields */
import { constants, createZstdCompress, createZstdDecompress, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import type { ZstdCompress, ZstdDecompress } from 'node:zlib'
import { KEPT_BYTES_MAX, OutputBuffer } from './output-buffer.ts'

/** Contexts of each direction in a thread. */
const CONTEXTS_MAX = 4
/** Higher levels need tens of megabytes, and far more time than a new context. */
const KEPT_LEVEL_MAX = 3
/** The key of the decoder context that `sizedZstdContent` uses. The other decoders are keyed by the frame's window, which is never -2. */
const SIZED_KEY = -2
const STEP_BYTES_MIN = 4096
const STEP_BYTES_MAX = 256 * 1024

interface Internals {
  readonly _handle?: {
    writeSync?(flush: number, input: Uint8Array, at: number, length: number, output: Uint8Array, to: number, space: number): void
  }
  /** After a write: the bytes of the output that are still free, and those of the input that were not read. */
  readonly _writeState?: Uint32Array
}

type Stream = (ZstdCompress | ZstdDecompress) & Internals

class Contexts {
  /** The one that was used last comes last. */
  readonly #streams = new Map<number, Stream>()
  readonly #create: (key: number) => Stream
  #isSupported = true

  constructor(create: (key: number) => Stream) {
    this.#create = create
  }

  /**
   * Passes a whole frame, or its content, through the context of `key`, `step` bytes of output at a time. Stops once the output is longer than
   * `maxBytes`. Returns false, and writes nothing, if Node does not allow it. Throws the errors of `node:zlib`.
   */
  run(key: number, input: Uint8Array, output: Pick<OutputBuffer, 'bytes' | 'length' | 'reserve'>, step: number, maxBytes: number): boolean {
    const stream = this.#take(key)
    if (stream === null) return false
    const state = stream._writeState!
    const start = output.length
    let left = input.length
    let isDone = false
    try {
      while (!isDone && output.length <= maxBytes) {
        output.reserve(step)
        stream._handle!.writeSync!(constants.ZSTD_e_end, input, input.length - left, left, output.bytes, output.length, step)
        if (stream.errored !== null) throw stream.errored
        output.length += step - state[0]!
        left = state[1]!
        isDone = state[0]! > 0
      }
    } finally {
      // A context in the middle of a frame is of no use, and one that has seen a large frame holds as much memory.
      if (isDone && left === 0 && Math.max(input.length, output.length - start) <= KEPT_BYTES_MAX) this.#keep(key, stream)
      else stream.destroy()
    }
    return true
  }

  #take(key: number): Stream | null {
    const known = this.#streams.get(key)
    this.#streams.delete(key)
    if (known !== undefined || !this.#isSupported) return known ?? null
    // `run` throws the error.
    const stream = this.#create(key).on('error', () => undefined)
    this.#isSupported = typeof stream._handle?.writeSync === 'function' && stream._writeState?.length === 2
    if (!this.#isSupported) stream.destroy()
    return this.#isSupported ? stream : null
  }

  #keep(key: number, stream: Stream): void {
    this.#streams.set(key, stream)
    if (this.#streams.size <= CONTEXTS_MAX) return
    const [oldestKey, oldest] = this.#streams.entries().next().value!
    this.#streams.delete(oldestKey)
    oldest.destroy()
  }
}

const decoders = new Contexts(() => createZstdDecompress())
const encoders = new Contexts(level => createZstdCompress({ params: paramsOf(level) }))

/**
 * Appends the content of one complete frame. Stops soon after the output has more than `maxBytes`, which the caller checks. Throws the errors
 * of `node:zlib`.
 *
 * The check of a batch and its flush must agree, also on a frame that breaks the rules of the format. What zstd makes of such a frame depends
 * on the space for its first output and on the size of the context's window. So both follow from the frame alone.
 */
export function appendZstdContent(frame: Uint8Array, output: OutputBuffer, maxBytes: number): void {
  const step = Math.min(STEP_BYTES_MAX, Math.max(STEP_BYTES_MIN, frame.length * 6))
  // RFC 8878, 3.1.1.1: the window of a single segment is its content. Other frames state its size in their sixth byte.
  const window = (frame[4]! & 0b10_0000) === 0 ? frame[5]! : -1
  if (decoders.run(window, frame, output, step, maxBytes)) return
  output.append(zstdDecompressSync(frame, { maxOutputLength: Math.max(1, maxBytes - output.length), chunkSize: step }))
}

/**
 * Returns the content of one complete frame in memory of its own, cut off behind `size + 1` bytes; null if Node does not allow it. Throws the
 * errors of `node:zlib`.
 */
export function sizedZstdContent(frame: Uint8Array, size: number): Uint8Array | null {
  // With space for one more byte, the end is reached in one step.
  const output = { bytes: Buffer.allocUnsafeSlow(size + 1), length: 0, reserve: () => undefined }
  return decoders.run(SIZED_KEY, frame, output, size + 1, size) ? output.bytes.subarray(0, output.length) : null
}

/** Returns one frame with its content size and a checksum, in memory of its own. Its bytes depend only on the input and the level. */
export function checkedZstdFrame(plain: Uint8Array, level: number): Uint8Array {
  // More than the largest possible frame (ZSTD_compressBound), so that one step is enough.
  const step = plain.length + (plain.length >> 8) + 512
  const output = new OutputBuffer(0)
  // A context that has ended a frame does not begin another one without input.
  if (level > KEPT_LEVEL_MAX || plain.length === 0 || !encoders.run(level, plain, output, step, Infinity))
    output.append(zstdCompressSync(plain, { params: paramsOf(level), pledgedSrcSize: plain.length, chunkSize: step }))
  const frame = new Uint8Array(output.bytes.subarray(0, output.length))
  output.discard()
  return frame
}

function paramsOf(level: number): Record<number, number> {
  return { [constants.ZSTD_c_compressionLevel]: level, [constants.ZSTD_c_checksumFlag]: 1 }
}
