/** Hands out blocks of a kernel's memory. Their sizes are powers of two, so that a block that one array has outgrown serves another. */
import type { Address } from './interface.ts'
import { SLACK_BYTES } from './kernel.ts'

export class Arena {
  readonly buffer: ArrayBuffer
  /** Set once a block was refused. */
  isFull = false
  readonly #start: Address
  #next: Address
  /** By `sizeClassOf`. */
  readonly #free: Address[][] = Array.from({ length: 33 }, () => [])

  /** Takes the memory from `start` on. */
  constructor(buffer: ArrayBuffer, start: Address) {
    this.buffer = buffer
    this.#start = this.#next = start
  }

  get usedBytes(): number {
    return this.#next - this.#start
  }

  has({ buffer }: ArrayBufferView): boolean {
    return buffer === this.buffer
  }

  /** Returns 0 if the memory is full. The bytes may have any value. */
  allocate(bytes: number): Address {
    const size = sizeClassOf(bytes)
    const at = this.#free[size]!.pop() ?? this.#next
    if (at < this.#next) return at
    if (at + 2 ** size + SLACK_BYTES > this.buffer.byteLength) this.isFull = true
    else this.#next += 2 ** size + SLACK_BYTES
    return at < this.#next ? at : 0
  }

  free(at: Address, bytes: number): void {
    this.#free[sizeClassOf(bytes)]!.push(at)
  }
}

function sizeClassOf(bytes: number): number {
  return bytes > 2 ** 31 ? 32 : 32 - Math.clz32(Math.max(127, bytes - 1))
}
