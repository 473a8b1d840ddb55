/**
 * The output of a codec: one contiguous buffer that grows by doubling. Each thread keeps the memory of one such buffer for the next. New
 * memory for each batch would cost more than the codec: the kernel has to clear it, and the garbage collector to find it (ADR 3).
 */

const CAPACITY_MIN = 64 * 1024
/** Larger buffers are freed. */
export const KEPT_BYTES_MAX = 4 * 1024 * 1024

let spare: ArrayBuffer | null = null
const lent = new WeakSet<ArrayBufferLike>()

export class OutputBuffer {
  /** What was written is `bytes[0, length)`. The rest is undefined. */
  bytes: Buffer<ArrayBuffer>
  length = 0
  readonly #expectedMax: number

  /** `expectedMax`: the buffer does not double beyond this size. */
  constructor(expectedMax: number) {
    this.#expectedMax = expectedMax
    this.bytes = spare === null ? Buffer.allocUnsafeSlow(CAPACITY_MIN) : Buffer.from(spare)
    spare = null
  }

  /** Makes space for `more` bytes behind `length`. */
  reserve(more: number): void {
    const old = this.bytes
    if (this.length + more <= old.length) return
    this.bytes = Buffer.allocUnsafeSlow(Math.max(this.length + more, Math.min(this.#expectedMax, old.length * 2)))
    old.copy(this.bytes, 0, 0, this.length)
    old.buffer.transfer(0)
  }

  append(piece: Uint8Array): void {
    this.reserve(piece.length)
    this.bytes.set(piece, this.length)
    this.length += piece.length
  }

  /** Ends the output, and returns it as a view that the caller passes to `giveBack` after its use. Otherwise it becomes garbage. */
  lend(): Buffer {
    lent.add(this.bytes.buffer)
    return this.bytes.subarray(0, this.length)
  }

  /** Ends the output, and returns it in memory of its own. */
  take(): Buffer {
    const written = this.bytes.subarray(0, this.length)
    if (this.length > KEPT_BYTES_MAX) return written
    const copy = Buffer.allocUnsafeSlow(this.length)
    copy.set(written)
    this.discard()
    return copy
  }

  discard(): void {
    keep(this.bytes.buffer)
  }
}

/** Returns false unless the view is from `lend`. Then all views on its memory become empty, so none can show the next output. */
export function giveBack({ buffer }: Uint8Array): boolean {
  if (!lent.delete(buffer)) return false
  keep(buffer as ArrayBuffer)
  return true
}

function keep(buffer: ArrayBuffer): void {
  if (buffer.byteLength > KEPT_BYTES_MAX) buffer.transfer(0)
  else spare = buffer.transfer()
}
