/** Struct, Value and ListValue of google/protobuf/struct.proto as JSON text, with the members in the order of the message. */
import { oneSpelling } from '../declared/conversions.ts'
import type { Conversion } from '../declared/conversions.ts'
import { treeOf } from '../json-forms/json-tree.ts'
import type { JsonValue } from '../json-forms/json-tree.ts'
import { kind, letterT, parsedString, skipSpace, skipStrictValue } from '../json/json-syntax.ts'
import type { WireInput } from '../layout/wire-input.ts'
import { closeHead, openHead, putVarint } from '../layout/wire-output.ts'
import type { PrintedBytes } from '../printed-bytes.ts'
import { enter, readLength, readTag, skipValue, wire } from './proto-skip.ts'

type JsonMessage = 'struct' | 'value' | 'list'

/** The fields of Value. Struct and ListValue have `items`, and an entry of a Struct `key` and `member`. */
const tags = {
  null: 8 | wire.varint,
  number: 16 | wire.fixed64,
  string: 24 | wire.length,
  boolean: 32 | wire.varint,
  struct: 40 | wire.length,
  list: 48 | wire.length,
  items: 8 | wire.length,
  key: 8 | wire.length,
  member: 16 | wire.length,
} as const
/** Maximum nesting of objects and arrays. Deeper JSON could not be printed back. */
const nestingMax = 100
/**
 * The items (`valueLimits`) that a value or a name costs, and the characters of a string that cost one more. Printing parses the text into a
 * tree, so these give it about the budget of a JSON message.
 */
const [itemsPerValue, charactersPerItem] = [2, 8]

const double = new Float64Array(1)
const doubleBytes = new Uint8Array(double.buffer)

export function jsonConversion(message: JsonMessage): Conversion {
  return {
    zero: new Uint8Array(0),
    read(input, column, entry) {
      const text = readers[message](input, 0)
      input.at = input.end
      if (text === null) return null
      const bytes = Buffer.from(text)
      column.setBytes(entry, bytes, 0, bytes.length)
      return oneSpelling
    },
    printer: () => (out, leaf, entry) => {
      const bytes = Buffer.from(leaf.bytes.buffer, leaf.bytes.byteOffset + leaf.starts[entry]!, leaf.ends[entry]! - leaf.starts[entry]!)
      const start = skipSpace(bytes, 0, bytes.length)
      // Other programs can write any text.
      if (skipStrictValue(bytes, start, bytes.length) < 0) return
      const value = treeOf(bytes, start, bytes.length)
      if (message === 'value') putValue(out, bytes, value)
      else if (value.kind === (message === 'struct' ? kind.object : kind.array)) putItems(out, bytes, value)
    },
  }
}

/** Each reader reads to the end of the input and returns JSON text. It returns null for NaN, infinities, and too deep a nesting. */
const readers: Readonly<Record<JsonMessage, (input: WireInput, nesting: number) => string | null>> = {
  struct(input, nesting) {
    if (nesting >= nestingMax) return null
    const members = new Map<string, string | null>()
    eachField(input, tag => {
      if (tag !== tags.items) return false
      input.spend(2 * itemsPerValue)
      const entry: [string, string | null] = ['""', 'null']
      inside(input, () =>
        eachField(input, inner => {
          if (inner === tags.key) entry[0] = readString(input)
          else if (inner === tags.member) entry[1] = inside(input, () => readers.value(input, nesting + 1))
          return inner === tags.key || inner === tags.member
        }),
      )
      members.set(...entry)
      return true
    })
    if (members.values().some(text => text === null)) return null
    return `{${Array.from(members, ([name, text]) => `${name}:${text}`).join()}}`
  },
  list(input, nesting) {
    if (nesting >= nestingMax) return null
    const elements: (string | null)[] = []
    eachField(input, tag => {
      if (tag !== tags.items) return false
      input.spend(itemsPerValue)
      elements.push(inside(input, () => readers.value(input, nesting + 1)))
      return true
    })
    return elements.includes(null) ? null : `[${elements.join()}]`
  },
  value(input, nesting) {
    let text: string | null = 'null'
    eachField(input, tag => {
      if (tag === tags.null || tag === tags.boolean) {
        const isSet = (input.varint() | input.high) !== 0
        text = tag === tags.null ? 'null' : String(isSet)
      } else if (tag === tags.number) {
        doubleBytes.set(input.bytes.subarray(input.take(8), input.at))
        text = !Number.isFinite(double[0]) ? null : Object.is(double[0], -0) ? '-0' : String(double[0])
      } else if (tag === tags.string) text = readString(input)
      else if (tag === tags.struct || tag === tags.list)
        text = inside(input, () => readers[tag === tags.list ? 'list' : 'struct'](input, nesting))
      else return false
      return true
    })
    return text
  },
}

/** Calls `read` for each field's tag. `read` returns false for a field that it does not know, which is then skipped. */
function eachField(input: WireInput, read: (tag: number) => boolean): void {
  while (input.at < input.end) {
    const tag = readTag(input)
    if (!read(tag)) skipValue(input, tag)
  }
}

/** Reads the content of a length-delimited value. */
function inside<T>(input: WireInput, read: () => T): T {
  const { end } = input
  const after = enter(input, wire.length)
  const result = read()
  input.at = after
  input.end = end
  return result
}

/** Returns a string as JSON. */
function readString(input: WireInput): string {
  const start = input.take(readLength(input))
  const text = JSON.stringify(Buffer.from(input.bytes.buffer, input.bytes.byteOffset + start, input.at - start).toString())
  input.spend(Math.floor(text.length / charactersPerItem))
  return text
}

function putValue(out: PrintedBytes, bytes: Buffer, value: JsonValue): void {
  if (value.kind === kind.object || value.kind === kind.array)
    return putSized(out, value.kind === kind.object ? tags.struct : tags.list, () => putItems(out, bytes, value))
  if (value.kind === kind.string) return putText(out, tags.string, parsedString(bytes, value.start, value.end) ?? '')
  putVarint(out, value.kind === kind.number ? tags.number : value.kind === kind.null ? tags.null : tags.boolean, 0)
  if (value.kind !== kind.number) return putVarint(out, Number(bytes[value.start] === letterT), 0)
  double[0] = Number(bytes.toString('latin1', value.start, value.end))
  out.append(doubleBytes, 0, 8)
}

function putItems(out: PrintedBytes, bytes: Buffer, { kind: found, items }: JsonValue): void {
  for (const { name, value } of items) {
    putSized(out, tags.items, () => {
      if (found === kind.array) return putValue(out, bytes, value)
      putText(out, tags.key, name)
      putSized(out, tags.member, () => putValue(out, bytes, value))
    })
  }
}

function putText(out: PrintedBytes, tag: number, text: string): void {
  const bytes = Buffer.from(text)
  putSized(out, tag, () => out.append(bytes, 0, bytes.length))
}

function putSized(out: PrintedBytes, tag: number, put: () => void): void {
  putVarint(out, tag, 0)
  const body = openHead(out)
  put()
  closeHead(out, body, out.used - body)
}
