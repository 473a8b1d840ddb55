/** Numbers the texts of JSON documents that are no values of columns: punctuation with its white space, keys, and literals such as `null`. */
import type { Key, Member } from './slot.ts'

/** The id of a single ASCII character is its code. These follow, as in `kernels/assembly/read/trace.ts`. */
export const textId = { null: 128, noMembers: 129, noElements: 130, nothing: 131 } as const
const firstTexts = [...Array.from({ length: 128 }, (_, code) => String.fromCharCode(code)), 'null', '{}', '[]', '']

/** Beyond these limits, documents with a new text are stored as bytes. */
const countMax = 32_768
const lengthMax = 2 * 1024 * 1024

export class TraceTexts {
  readonly #texts = [...firstTexts]
  /** The texts that have several characters. */
  readonly ids = new Map<string, number>(Object.values(textId).map(id => [firstTexts[id]!, id]))
  readonly #keys: Key[] = []
  /** The length of all texts and keys. */
  length = 0

  get count(): number {
    return this.ids.size + this.#keys.length
  }

  text(id: number): string {
    return this.#texts[id]!
  }

  key(id: number): Key {
    return this.#keys[id - 1]!
  }

  /** Returns 0 if there are too many texts. The bytes must be valid UTF-8. */
  idOf(bytes: Buffer, start: number, end: number): number {
    if (end - start === 1) return bytes[start]!
    const text = bytes.toString('utf8', start, end)
    if (!this.ids.has(text) && this.#hasSpace(text)) this.ids.set(text, this.#texts.push(text) - 1)
    return this.ids.get(text) ?? 0
  }

  /** Returns null if there are too many texts. A member always gets its first key. */
  keyOf(member: Member, text: string): Key | null {
    if (!member.keys.has(text) && (this.#hasSpace(text) || member.keys.size === 0)) {
      const key = { id: this.#keys.length + 1, member, text, bytes: Buffer.from(text), next: null }
      this.#keys.push(key)
      member.keys.set(text, key)
    }
    return member.keys.get(text) ?? null
  }

  #hasSpace(text: string): boolean {
    if (this.count >= countMax || this.length + text.length > lengthMax) return false
    this.length += text.length
    return true
  }
}
