/**
 * Reuses the buffers into which large row groups are copied for the Parquet workers. The allocator maps new pages for each such buffer, and
 * their faults cost several times as much as the copy (ADR 3).
 */
import type { Clock, Timer } from '../env.ts'
import { mappedBytesMin, release } from '../parquet/release.ts'

/** Limit on the buffers that wait for a read: three full row groups. */
export const SPARE_BYTES_MAX = 27 * 1024 * 1024
/** A new buffer is a multiple of this, so that it also holds the slightly larger row groups of the same file. */
const STEP_BYTES = 1024 * 1024
/** A buffer is not used for a read that would leave more than this share of it empty. */
const EMPTY_SHARE_MAX = 1 / 3
/** The buffers are freed if none has come back for so long. */
const IDLE_MS = 1000

export class SpareBuffers {
  readonly #clock: Pick<Clock, 'schedule'> | undefined
  /** The oldest first. */
  readonly #buffers: ArrayBuffer[] = []
  #timer: Timer | undefined

  /** Without a clock, idle buffers are not freed. */
  constructor(clock?: Pick<Clock, 'schedule'>) {
    this.#clock = clock
  }

  get bytes(): number {
    return this.#buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)
  }

  /** Returns the parts one after the other, in a buffer that belongs to the caller and has no bytes of an earlier read. */
  join(parts: readonly Uint8Array[]): Uint8Array {
    const length = parts.reduce((sum, part) => sum + part.length, 0)
    const buffer = length < mappedBytesMin ? Buffer.allocUnsafeSlow(length).buffer : this.#take(length)
    const joined = new Uint8Array(buffer, 0, length)
    let at = 0
    for (const part of parts) {
      joined.set(part, at)
      at += part.length
    }
    return joined
  }

  /** Like `release`: all views on the memory are empty afterwards, so none of them can show the bytes of a later read. */
  keep(bytes: Uint8Array): void {
    const { buffer } = bytes
    if (!(buffer instanceof ArrayBuffer) || buffer.byteLength < mappedBytesMin || buffer.byteLength > SPARE_BYTES_MAX) return release(bytes)
    this.#buffers.push(buffer.transfer())
    this.#trim(SPARE_BYTES_MAX)
    this.#timer?.cancel()
    this.#timer = this.#clock?.schedule(IDLE_MS, () => this.#trim(0))
  }

  #take(length: number): ArrayBuffer {
    const at = this.#buffers.findLastIndex(({ byteLength }) => byteLength >= length && byteLength * (1 - EMPTY_SHARE_MAX) <= length)
    if (at < 0) return new ArrayBuffer(Math.ceil(length / STEP_BYTES) * STEP_BYTES)
    const [buffer] = this.#buffers.splice(at, 1)
    new Uint8Array(buffer!, length).fill(0)
    return buffer!
  }

  #trim(bytesMax: number): void {
    while (this.bytes > bytesMax) this.#buffers.shift()!.transfer(0)
  }
}
