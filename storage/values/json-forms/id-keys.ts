/** Recognizes the top-level keys that get no column because they are ids (`ids.ts`). Most occur once, so it avoids making strings of them. */
import { idRank, idRankAt } from '../ids.ts'
import { parsedString } from '../json/json-syntax.ts'
import type { ValueSchema } from '../schema-growth.ts'
import { hintFor } from './hints.ts'
import type { Hint } from './hints.ts'

export class IdKeys {
  readonly #schema: ValueSchema
  readonly #hints: readonly Hint[]
  readonly #rankMin: number
  /** The hashes of the names and fields of the top-level columns, and the number of those columns. */
  #hashes = new Set<number>()
  #columns = 0

  constructor(schema: ValueSchema, hints: readonly Hint[]) {
    this.#schema = schema
    this.#hints = hints
    this.#rankMin = schema.isMap(schema.root) ? idRank.possible : idRank.sure
  }

  /** Whether the string `bytes[start, end)`, with its quotes, is an id that has neither a column nor a hint. */
  has(bytes: Buffer, start: number, end: number): boolean {
    if (idRankAt(bytes, start + 1, end - 1) < this.#rankMin) return false
    const { children, byField } = this.#schema.root
    if (this.#columns !== children.size) {
      this.#columns = children.size
      this.#hashes = new Set(
        [...children.keys(), ...byField.keys()].map(name => Buffer.from(name)).map(name => hashOf(name, 0, name.length)),
      )
    }
    const hash = hashOf(bytes, start + 1, end - 1)
    if (hash >= 0 && !this.#hashes.has(hash) && this.#hints.length === 0) return true
    const field = parsedString(bytes, start, end)
    if (field === null || byField.has(field) || children.has(field.toLowerCase())) return false
    // Escapes have digits too.
    const name = Buffer.from(field)
    return idRankAt(name, 0, name.length) >= this.#rankMin && hintFor(this.#hints, field) === undefined
  }
}

/** Ignores the case of letters. Returns -1 for a text with an escape or beyond ASCII. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0
  for (let at = start; at < end; at++) {
    if (bytes[at] === 0x5c || bytes[at]! >= 0x80) return -1
    hash = (Math.imul(hash, 131) + (bytes[at]! | 0x20)) & 0x3fffffff
  }
  return hash
}
