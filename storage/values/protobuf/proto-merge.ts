/**
 * Protobuf allows a field to occur again: the last value counts, messages are merged, a member of a oneof replaces the others, and an
 * entry of a map replaces an earlier one with its key. That is rare, so such a message is first rewritten to one in which it does not happen.
 */
import type { Layout, RecordType } from '../layout/layout.ts'
import type { WireInput } from '../layout/wire-input.ts'
import { closeHead, openHead, putVarint } from '../layout/wire-output.ts'
import { PrintedBytes } from '../printed-bytes.ts'
import { pathLengthMax } from '../schema-growth.ts'
import { enter, fieldsOf, readTag, skipValue, wire } from './proto-skip.ts'

/**
 * An occurrence of a field. For a message, `ranges` has the contents of all its occurrences. Any other value has one range, which includes
 * its length prefix.
 */
interface Occurrence {
  readonly tag: number
  readonly message: RecordType | null
  readonly ranges: [start: number, end: number][]
  /** Whether a field that is not repeated has occurred before. */
  readonly isAgain?: true
}

/** Is called with the names that lead to a field of `Layout.singled` that has several values. */
type Lose = (path: readonly string[]) => void

/** Returns the message in the input with each field once. */
export function mergedMessage(input: WireInput, layout: Layout, message: RecordType, lose: Lose): Uint8Array {
  const out = new PrintedBytes(input.end - input.at)
  merge(input, layout, { tag: 0, message, ranges: [[input.at, input.end]] }, out, 0, lose)
  return out.bytes.subarray(0, out.used)
}

function merge(input: WireInput, layout: Layout, outer: Occurrence, out: PrintedBytes, depth: number, lose: Lose): void {
  // Copy anything deeper unchanged: it goes into BINARY columns.
  if (outer.message === null || depth > pathLengthMax) {
    for (const [start, end] of outer.ranges) out.append(input.bytes, start, end)
    return
  }
  const { singled = [] } = layout
  // The entry of a map is not among the types, and adds no name to a path.
  const index = singled.length === 0 ? -1 : layout.types.indexOf(outer.message)
  for (const occurrence of occurrencesOf(input, layout, outer)) {
    const { tag, message, isAgain = false } = occurrence
    const name = index < 0 ? undefined : outer.message[1].find(field => field[2] === tag >>> 3)?.[0]
    if (isAgain && singled.includes(`${index} ${name}`)) lose([name!])
    putVarint(out, tag | 0, 0)
    const body = message !== null && (tag & 7) === wire.length ? openHead(out) : 0
    merge(input, layout, occurrence, out, depth + 1, name === undefined ? lose : path => lose([name, ...path]))
    if (body > 0) closeHead(out, body, out.used - body)
    else if (message !== null) putVarint(out, (tag + 1) | 0, 0)
  }
}

function occurrencesOf(input: WireInput, layout: Layout, { message, ranges }: Occurrence): Occurrence[] {
  const { byNumber } = fieldsOf(layout, message!)
  const repeated: Occurrence[] = []
  /** The fields that are not repeated, by field number, or for a oneof by the bitwise complement of its index. Also the entries of maps. */
  const single = new Map<number | string, Occurrence>()
  for (const [start, end] of ranges) {
    for (input.at = start, input.end = end; input.at < end; input.end = end) {
      // Each occurrence allocates objects, unlike an entry of a column, so it counts as several items.
      input.spend(16)
      const tag = readTag(input)
      const field = byNumber.get(tag >>> 3)
      const isKnown = field?.wire === (tag & 7)
      const inner = isKnown && field.type[0] === 'record' ? (field.type as RecordType) : null
      const range = rangeOf(input, tag, inner !== null)
      const key = field?.oneof === undefined ? tag >>> 3 : ~field.oneof
      if (isKnown && field.isMap) single.set(`${key} ${keyIn(input, layout, inner!, range)}`, { tag, message: inner, ranges: [range] })
      else if (!isKnown || field.isRepeated) repeated.push({ tag, message: inner, ranges: [range] })
      else if (single.get(key)?.tag !== tag) single.set(key, { tag, message: inner, ranges: [range] })
      else {
        const ranges = inner === null ? [] : single.get(key)!.ranges
        ranges.push(range)
        single.set(key, { tag, message: inner, ranges, isAgain: true })
      }
    }
  }
  return [...single.values(), ...repeated]
}

/** Returns the bytes of the key in the entry of a map, as a text. It is empty for the key zero, which may be absent. */
function keyIn(input: WireInput, layout: Layout, entry: RecordType, [start, end]: [number, number]): string {
  const [{ at: after, bytes }, keyTag] = [input, 8 | fieldsOf(layout, entry).byNumber.get(1)!.wire]
  let key = bytes.subarray(0, 0)
  for (input.at = start, input.end = end; input.at < end;) {
    const tag = readTag(input)
    const range = rangeOf(input, tag, false)
    if (tag === keyTag) key = bytes.subarray(...range)
  }
  input.at = after
  return key.some(byte => byte !== 0) ? Buffer.from(key).toString('latin1') : ''
}

function rangeOf(input: WireInput, tag: number, isMessage: boolean): [number, number] {
  if (!isMessage) {
    const start = input.at
    skipValue(input, tag)
    return [start, input.at]
  }
  const after = enter(input, tag)
  const range: [number, number] = [input.at, input.end]
  input.at = after
  return range
}
