/**
 * Chaskey-12, a keyed hash of 128 bits that needs only operations on 32 bits. Without the secret, nobody can find two texts with the same
 * hash. For a short text it takes a fraction of the time of a call into `node:crypto`.
 *
 * Source: N. Mouha, "Chaskey: a MAC Algorithm for Microcontrollers. Status Update and Proposal of Chaskey-12" (2015).
 */
import { CachedView } from '../values/short-ranges.ts'

const BLOCK_BYTES = 16
const ROUNDS = 12

export class Chaskey {
  /** The result of the last call of `hash`. */
  readonly digest = new Int32Array(4)
  /** The secret, and the subkeys for a last block that is full, and for one that is padded. */
  readonly #keys = new Int32Array(12)
  readonly #source = new CachedView()

  /** `secret` has four words. */
  constructor(secret: Int32Array) {
    const keys = this.#keys
    keys.set(secret)
    for (let i = 4; i < 12; i++) keys[i] = (keys[i - 4]! << 1) ^ (i % 4 === 0 ? (keys[i - 1]! >> 31) & 0x87 : keys[i - 5]! >>> 31)
  }

  hash(bytes: Uint8Array, start: number, end: number): void {
    const view = this.#source.of(bytes)
    const keys = this.#keys
    const subkey = end > start && (end - start) % BLOCK_BYTES === 0 ? 4 : 8
    let a = keys[0]!
    let b = keys[1]!
    let c = keys[2]!
    let d = keys[3]!
    let at = start
    do {
      a ^= wordAt(view, at, end)
      b ^= wordAt(view, at + 4, end)
      c ^= wordAt(view, at + 8, end)
      d ^= wordAt(view, at + 12, end)
      if ((at += BLOCK_BYTES) >= end) {
        a ^= keys[subkey]!
        b ^= keys[subkey + 1]!
        c ^= keys[subkey + 2]!
        d ^= keys[subkey + 3]!
      }
      for (let round = 0; round < ROUNDS; round++) {
        a = (a + b) | 0
        b = ((b << 5) | (b >>> 27)) ^ a
        c = (c + d) | 0
        d = ((d << 8) | (d >>> 24)) ^ c
        a = (((a << 16) | (a >>> 16)) + d) | 0
        d = ((d << 13) | (d >>> 19)) ^ a
        c = (c + b) | 0
        b = ((b << 7) | (b >>> 25)) ^ c
        c = (c << 16) | (c >>> 16)
      }
    } while (at < end)
    const { digest } = this
    digest[0] = a ^ keys[subkey]!
    digest[1] = b ^ keys[subkey + 1]!
    digest[2] = c ^ keys[subkey + 2]!
    digest[3] = d ^ keys[subkey + 3]!
  }
}

/** Reads a word of the text, which is padded with the byte 1 and zeros. */
function wordAt(view: DataView, at: number, end: number): number {
  if (at + 4 <= end) return view.getInt32(at, true)
  if (at > end) return 0
  let word = 1
  for (let i = end - 1; i >= at; i--) word = (word << 8) | view.getUint8(i)
  return word
}
