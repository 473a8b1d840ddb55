/** Notices a repeated key in a Protobuf map. It is a hash table of ranges in the message, so it allocates nothing for a key. */
import type { WireInput } from '../layout/wire-input.ts'
import { isZero } from './proto-fields.ts'

export class MapKeys {
  readonly #input: WireInput
  /** Where the keys of the current map begin. The key zero, which may be absent from the message, is not among them. */
  #starts = new Int32Array(0)
  #hashes = new Int32Array(0)
  /** A slot is in use if it has the number of the current map. */
  #maps = new Float64Array(0)
  #map = 1
  #count = 0
  #hasZero = false

  constructor(input: WireInput) {
    this.#input = input
  }

  /** Begins the next map. */
  clear(): void {
    this.#map++
    this.#count = 0
    this.#hasZero = false
  }

  /** Adds the key that the input has just read from `start`. Returns false if the map has it already. */
  add(start: number): boolean {
    const input = this.#input
    const { bytes, at: end } = input
    if (isZero(bytes, start, end)) return !this.#hasZero && (this.#hasZero = true)
    if (2 * ++this.#count > this.#maps.length) this.#grow()
    let hash = 0x811c9dc5 | 0
    for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193)
    hash ^= hash >>> 15
    const mask = this.#maps.length - 1
    let slot = hash & mask
    for (; this.#maps[slot] === this.#map; slot = (slot + 1) & mask) {
      // The encoding of a key says where it ends, so no key begins with another.
      const other = this.#starts[slot]!
      if (this.#hashes[slot] === hash && Buffer.compare(bytes.subarray(start, end), bytes.subarray(other, other + end - start)) === 0)
        return false
      // Keys that were chosen to collide must not take quadratic time.
      if (((slot - hash) & mask) > 32) input.spend(1)
    }
    this.#put(slot, hash, start)
    return true
  }

  #put(slot: number, hash: number, start: number): void {
    this.#maps[slot] = this.#map
    this.#hashes[slot] = hash
    this.#starts[slot] = start
  }

  #grow(): void {
    const [maps, hashes, starts] = [this.#maps, this.#hashes, this.#starts]
    const size = Math.max(16, 2 * maps.length)
    this.#maps = new Float64Array(size)
    this.#hashes = new Int32Array(size)
    this.#starts = new Int32Array(size)
    for (const [at, map] of maps.entries()) {
      if (map !== this.#map) continue
      let slot = hashes[at]! & (size - 1)
      while (this.#maps[slot] === map) slot = (slot + 1) & (size - 1)
      this.#put(slot, hashes[at]!, starts[at]!)
    }
  }
}
