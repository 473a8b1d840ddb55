/** The arrays of one leaf under construction. They are ordinary ones until the leaf moves into the memory of a kernel, which then fills it too. */
import type { Arena } from '../kernels/arena.ts'
import type { Address } from '../kernels/interface.ts'

/** The words of `Leaf` in `kernels/assembly/read/leaf.ts`. Each array has two: its address and its length. */
export const leafField = {
  used: 0,
  entries: 1,
  rows: 2,
  depth: 3,
  id: 4,
  levels: 5,
  words: 7,
  starts: 9,
  ends: 11,
  bytes: 13,
  repetitions: 15,
  firstEntries: 17,
} as const
const leafWords = 19

/** Returns the length for an array that must grow to `needed` elements: the next power of two, below 2^31. */
export function capacityFor(needed: number): number {
  return Math.min(2 ** 31 - 1, 2 ** (32 - Math.clz32(needed - 1)))
}

export class LeafMemory {
  state: Int32Array = new Int32Array(leafWords)
  /** The address of the state in the memory of the kernel, or 0. */
  address: Address = 0
  #arena: Arena | null = null

  /** Afterwards, the caller must pass each array to `resized`. */
  enter(arena: Arena): void {
    this.#arena = arena
    this.state = this.#copied(this.state, leafWords, leafWords)
    this.address = arena.has(this.state) ? this.state.byteOffset : 0
  }

  /** Returns an array of `length` elements that replaces `array`, and has its first `kept` ones. The others may have any value. */
  resized<T extends Uint8Array | Int32Array>(field: number, array: T, length: number, kept: number = array.length): T {
    const resized = this.#copied(array, length, kept)
    this.state[field] = resized.byteOffset
    this.state[field + 1] = length
    return resized
  }

  #copied<T extends Uint8Array | Int32Array>(array: T, length: number, kept: number): T {
    const Type = array.constructor as { new (length: number): T; new (buffer: ArrayBuffer, at: number, length: number): T }
    const arena = this.#arena
    const at = arena === null || length === 0 ? 0 : arena.allocate(length * array.BYTES_PER_ELEMENT)
    const copy = at === 0 ? new Type(length) : new Type(arena!.buffer, at, length)
    if (kept > 0) copy.set(array.subarray(0, kept))
    if (arena?.has(array) === true) arena.free(array.byteOffset, array.byteLength)
    return copy
  }
}
