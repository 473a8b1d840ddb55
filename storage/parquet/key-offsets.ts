/**
 * A hash table from each key to its last offset, like the offset map of Kafka's LogCleaner. Its memory is allocated once and never grows. A
 * slot ("place" in the code) takes 24 bytes and identifies its key by a hash of 128 bits, with a secret of this table. The table lies in
 * shared memory, so that worker threads fill and read it without copies; only one of them may write at a time. Repeating a `put` changes
 * nothing, so a job that failed halfway can be retried.
 */
import type { Env } from '../env.ts'
import { Chaskey } from './chaskey.ts'

/** A place has the offset + 1 as a double, or 0 if it is free, and then the hash. */
const placeBytes = 24
/** The header has the number of keys, and from `secretAt` on the secret. */
const headBytes = 24
const secretAt = 8
/** Maximum load factor. Above it, lookups get slow. */
const loadMax = 0.8
const two32 = 2 ** 32

export class KeyOffsets {
  readonly memory: SharedArrayBuffer
  readonly #count: Int32Array
  /** Two views of the places. */
  readonly #doubles: Float64Array
  readonly #words: Int32Array
  readonly #places: number
  readonly #keysMax: number
  readonly #hasher: Chaskey

  constructor(memory: SharedArrayBuffer) {
    const places = Math.floor((memory.byteLength - headBytes) / placeBytes)
    if (places < 2) throw new RangeError(`${memory.byteLength} bytes are too few for a map of keys`)
    this.memory = memory
    this.#count = new Int32Array(memory, 0, 1)
    this.#doubles = new Float64Array(memory, headBytes, places * 3)
    this.#words = new Int32Array(memory, headBytes, places * 6)
    this.#places = places
    this.#keysMax = Math.max(1, Math.floor(places * loadMax))
    this.#hasher = new Chaskey(new Int32Array(memory, secretAt, 4))
  }

  /** Creates a map with space for `keys` keys, but of at most `bytesMax` bytes. */
  static create(keys: number, bytesMax: number, env: Pick<Env, 'uuid'>): KeyOffsets {
    const memory = new SharedArrayBuffer(KeyOffsets.bytesFor(keys, bytesMax))
    Buffer.from(memory, secretAt, headBytes - secretAt).write(env.uuid(), 'base64url')
    return new KeyOffsets(memory)
  }

  /** The memory that `create` takes. */
  static bytesFor(keys: number, bytesMax: number): number {
    const wanted = headBytes + placeBytes * (Math.ceil(keys / loadMax) + 1)
    return Math.max(headBytes + 2 * placeBytes, Math.min(wanted, bytesMax))
  }

  get size(): number {
    return this.#count[0]!
  }

  /** The last offset that was put for the key `bytes[start, end)`, -1 for none. */
  get(bytes: Uint8Array, start = 0, end = bytes.length): number {
    return this.#doubles[this.#placeOf(bytes, start, end) * 3]! - 1
  }

  /** Notes that the key `bytes[start, end)` occurs at the offset. Returns false if the map is full. */
  put(bytes: Uint8Array, offset: number, start = 0, end = bytes.length): boolean {
    const place = this.#placeOf(bytes, start, end)
    const known = this.#doubles[place * 3]!
    if (known === 0) {
      if (this.size >= this.#keysMax) return false
      this.#count[0]!++
      for (let i = 0; i < 4; i++) this.#words[place * 6 + 2 + i] = this.#hasher.digest[i]!
    }
    if (offset + 1 > known) this.#doubles[place * 3] = offset + 1
    return true
  }

  /** Returns the place of the key, or the free place for it, and leaves its hash in the hasher. */
  #placeOf(bytes: Uint8Array, start: number, end: number): number {
    this.#hasher.hash(bytes, start, end)
    const { digest } = this.#hasher
    const words = this.#words
    const places = this.#places
    for (let place = Math.floor(((digest[0]! >>> 0) / two32) * places); ; place = place + 1 < places ? place + 1 : 0) {
      if (this.#doubles[place * 3] === 0) return place
      const at = place * 6 + 2
      if (words[at] === digest[0] && words[at + 1] === digest[1] && words[at + 2] === digest[2] && words[at + 3] === digest[3]) return place
    }
  }
}
