/**
 * The *trace* of a JSON document says how it was written: it has a token for each value, and one for the end of each object, list or map.
 * Filling the columns writes it, and the choice of the row's template reads nothing else. `kernels/assembly/read/trace.ts` writes the same.
 */

/** The words of a token. */
export const tokenField = {
  /** The id of the text before the value or its key, such as a comma. In a `close` token, that of the closing text. */
  lead: 0,
  /** The id of a member's key. */
  key: 1,
  mark: 2,
  /** For a `literal` or `empty` value, the id of its text. For a scalar, the bits of spellings that are proven to print it, if any. */
  detail: 3,
  /** The positions of the value. An `open` token has only the start, and a `close` token only the end. */
  start: 4,
  end: 5,
  /** Where a scalar is in its column, and the nanoseconds that the column lacks. */
  entry: 6,
  nanos: 7,
} as const
export const tokenWords = 8

/** `literal` is null, or a value without scalars that has no column. `empty` is an object, list or map with a column and without items. */
export const tokenMark = { scalar: 0, open: 1, close: 2, literal: 3, empty: 4 } as const

export class Trace {
  /** The tokens are `words[first, end)`, and their positions refer to `bytes`. */
  words: Int32Array = new Int32Array(0)
  first = 0
  end = 0
  bytes: Buffer = Buffer.alloc(0)
  #own = new Int32Array(64 * tokenWords)

  clear(bytes: Buffer): void {
    this.words = this.#own
    this.first = this.end = 0
    this.bytes = bytes
  }

  /** Appends a token for the value at `start`, and returns its index. */
  add(lead: number, key: number, start: number): number {
    const token = this.end
    if (token === this.#own.length) {
      this.words = new Int32Array(token * 2)
      this.words.set(this.#own)
      this.#own = this.words as Int32Array<ArrayBuffer>
    }
    this.end += tokenWords
    this.words[token + tokenField.lead] = lead
    this.words[token + tokenField.key] = key
    this.words[token + tokenField.start] = start
    return token
  }

  /** Says what the value of a token is, and returns `end`. */
  set(token: number, mark: number, detail: number, end: number): number {
    this.words[token + tokenField.mark] = mark
    this.words[token + tokenField.detail] = detail
    return (this.words[token + tokenField.end] = end)
  }

  /** A hash of the order of the members, and of which of them are null. */
  get outline(): number {
    const { words, end } = this
    let hash = 0
    for (let at = this.first; at < end; at += tokenWords)
      hash = (Math.imul(hash, 1_000_003) + words[at + tokenField.key]! * 8 + words[at + tokenField.mark]!) & 0x3fffffff
    return hash
  }
}
