/** Cuts JSON messages down to the fields that a statement needs, so that only these are parsed or typed. */
import type { DuckDBConnection } from '@duckdb/node-api'
import { foundNumber } from '../../../storage/values/json/json-numbers.ts'
import { closingQuote } from '../../../storage/values/json/json-strings.ts'
import * as json from '../../../storage/values/json/json-syntax.ts'
import { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { columnName } from '../../../storage/values/value-fields.ts'
import { pickedMembers } from '../calls.ts'
import { bindings, duckdb } from './duckdb.ts'
import type { Vector } from './duckdb.ts'
import { withLastValues } from './last-values.ts'
import { ChunkStrings } from './string-column.ts'

/** The wanted members of an object, by the hash of their name. Null stands for the whole value. A collision only picks more. */
type Wanted = Map<number, Wanted | null>

const { backslash, braceClose, braceOpen, bracketClose, bracketOpen, colon, comma, quote, skipSpace } = json
const nullBytes = Buffer.from('null')
/** All spellings that share a column have one hash. */
const spellingOf = (name: string): string => columnName(name, false).toLowerCase()
const asciiSpellings = Uint8Array.from({ length: 128 }, (_, code) => spellingOf(String.fromCharCode(code)).charCodeAt(0))

export class MemberPicker {
  readonly #wanted: Wanted = new Map()
  readonly #out = new PrintedBytes(4096, Infinity)
  readonly #number = foundNumber()

  /** `paths` have the names of fields. Lists need no step. */
  constructor(paths: readonly (readonly string[])[]) {
    for (const path of paths.toSorted((a, b) => b.length - a.length)) {
      const hashes = path.map(hashOf)
      const parent = hashes.slice(0, -1).reduce((wanted, hash) => wanted.getOrInsert(hash, new Map())!, this.#wanted)
      parent.set(hashes.at(-1)!, null)
    }
  }

  /** Returns null unless the message is a JSON object. The result is valid until the next call. */
  pick(bytes: Uint8Array, start: number, end: number): Uint8Array | null {
    const open = json.skipPrelude(bytes, start, end)
    this.#out.used = 0
    const close = open < end && bytes[open] === braceOpen ? this.#value(bytes, open, end, this.#wanted, 0) : -1
    return close >= 0 && skipSpace(bytes, close, end) === end ? this.#out.bytes.subarray(0, this.#out.used) : null
  }

  /** Prints what is wanted of a value. Returns its end, or -1 if it is no JSON. */
  #value(bytes: Uint8Array, start: number, end: number, wanted: Wanted | null, nesting: number): number {
    const out = this.#out
    const first = bytes[start]!
    if (wanted === null || (first !== braceOpen && first !== bracketOpen) || nesting === json.nestingMax) {
      const to = json.skipValue(bytes, start, end, this.#number, nesting)
      if (wanted !== null) out.append(nullBytes, 0, nullBytes.length)
      else if (to >= 0) out.append(bytes, start, to)
      return to
    }
    const last = first === braceOpen ? braceClose : bracketClose
    out.byte(first)
    const empty = out.used
    let at = skipSpace(bytes, start + 1, end)
    for (let hasItem = bytes[at] !== last; hasItem;) {
      const nameStart = at
      let inner: Wanted | null | undefined = wanted
      if (first === braceOpen) {
        const nameEnd = at < end && bytes[at] === quote ? closingQuote(bytes, at, end) + 1 : 0
        at = skipSpace(bytes, nameEnd, end)
        if (nameEnd === 0 || at >= end || bytes[at] !== colon) return -1
        at = skipSpace(bytes, at + 1, end)
        inner = wanted.get(hashIn(bytes, nameStart, nameEnd))
      }
      if (inner !== undefined) {
        if (out.used > empty) out.byte(comma)
        out.append(bytes, nameStart, at)
      }
      at = inner === undefined ? json.skipValue(bytes, at, end, this.#number, nesting + 1) : this.#value(bytes, at, end, inner, nesting + 1)
      if (at < 0) return -1
      at = skipSpace(bytes, at, end)
      hasItem = at < end && bytes[at] === comma
      if (hasItem) at = skipSpace(bytes, at + 1, end)
    }
    out.byte(last)
    return at < end && bytes[at] === last ? at + 1 : -1
  }
}

function hashOf(name: string): number {
  return spellingOf(name)
    .split('')
    .reduce((hash, unit) => nextHash(hash, unit.charCodeAt(0)), 0)
}

/** The same for a name in JSON, whose range includes its quotes. */
function hashIn(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0
  for (let at = start + 1; at < end - 1; at++) {
    const byte = bytes[at]!
    if (byte >= 0x80 || byte === backslash) return hashOf(json.parsedString(Buffer.from(bytes.subarray(start, end)), 0, end - start) ?? '')
    hash = nextHash(hash, asciiSpellings[byte]!)
  }
  return hash
}

function nextHash(hash: number, unit: number): number {
  return (Math.imul(hash, 0x01000193) + unit) & 0x3fffffff
}

/** Defines the SQL function `pickedMembers`, which `calls.ts` describes. */
export function definePickedMembers(connection: DuckDBConnection): void {
  const pickers = new Map<string, MemberPicker>()
  connection.registerScalarFunction(
    duckdb.DuckDBScalarFunction.create({
      name: pickedMembers,
      parameterTypes: [duckdb.BLOB, duckdb.VARCHAR],
      returnType: duckdb.VARCHAR,
      mainFunction(_, input, output) {
        const [messages, paths] = [new ChunkStrings(input, 0), input.getColumnVector(1).getItem(0) as string]
        const picker = pickers.getOrInsertComputed(paths, () => new MemberPicker(JSON.parse(paths) as string[][]))
        // The package would keep each value until `flush`, but the picker reuses its buffer.
        const { vector } = output as unknown as { vector: Vector }
        let picked = null as Uint8Array | null
        const pick = (bytes: Uint8Array, start: number, end: number): void => void (picked = picker.pick(bytes, start, end))
        for (let row = 0, count = input.rowCount; row < count; row++, picked = null) {
          messages.show(row, pick)
          if (picked === null) output.setItem(row, null)
          else {
            const text = json.isText(picked, 0, picked.length) ? picked : json.wellFormed(picked)
            bindings.vector_assign_string_element_len(vector, row, withLastValues(text, 0, text.length) ?? text)
          }
        }
        output.flush()
      },
    }),
  )
}
