/** Validates and skips Protobuf messages without filling columns (protobuf.dev, "Encoding"). */
import { isProtoDeclared } from '../declared/declared-types.ts'
import { resolved } from '../layout/layout.ts'
import type { InlineType, Layout, LayoutField, LayoutType, RecordType } from '../layout/layout.ts'
import { malformed, overLimit, valueLimits } from '../layout/wire-input.ts'
import type { WireInput } from '../layout/wire-input.ts'

export const wire = { varint: 0, fixed64: 1, length: 2, group: 3, groupEnd: 4, fixed32: 5 } as const

/**
 * Returns the wire type of a value that is not a group. `kind` is the name of a scalar type. Other types are arrays in a layout, and their
 * `kind` is the first element, such as `enum`.
 */
export function wireOf(kind: string): number {
  if (kind === 'double' || kind.endsWith('fixed64')) return wire.fixed64
  if (kind === 'float' || kind.endsWith('fixed32')) return wire.fixed32
  return kind === 'boolean' || kind === 'enum' || kind.includes('int') ? wire.varint : wire.length
}

/** Returns the number of a field times 8, plus its wire type. */
export function readTag(input: WireInput): number {
  const tag = input.varint() >>> 0
  if (input.high !== 0 || tag < 8) throw malformed
  return tag
}

export function readLength(input: WireInput): number {
  const length = input.varint()
  if (input.high !== 0 || length < 0 || length > input.end - input.at) throw malformed
  return length
}

/** Skips the value after a tag. Returns where its content ends, which in a group is before the end tag. */
export function skipValue(input: WireInput, tag: number, depth = 0): number {
  const type = tag & 7
  if (type === wire.varint) input.varint()
  else if (type === wire.length) input.take(readLength(input))
  else if (type === wire.fixed64 || type === wire.fixed32) input.take(type === wire.fixed64 ? 8 : 4)
  else if (type !== wire.group) throw malformed
  else {
    if (depth >= valueLimits.depth) throw overLimit
    for (;;) {
      const { at } = input
      const inner = readTag(input)
      if (inner === tag + 1) return at
      input.spend(1)
      skipValue(input, inner, depth + 1)
    }
  }
  return input.at
}

/** What is needed to parse a field on the wire. */
export interface WireField {
  readonly wire: number
  /** The field's type; for a repeated field, that of one element. */
  readonly type: InlineType
  readonly isRepeated: boolean
  readonly isMap: boolean
  readonly isRequired: boolean
  readonly oneof: number | undefined
}

interface WireFields {
  readonly byNumber: ReadonlyMap<number, WireField>
  readonly required: number
}

const timestamp: RecordType = [
  'record',
  [
    ['seconds', 'int64', 1, 'implicit'],
    ['nanos', 'int32', 2, 'implicit'],
  ],
]
/**
 * A message without known fields. It stands for the well-known messages that become one column, such as Duration or Decimal: the code that
 * converts them parses their fields itself.
 */
const anyMessage: RecordType = ['record', []]
const known = new WeakMap<RecordType, WireFields>()

export function fieldsOf(layout: Layout, message: RecordType): WireFields {
  let fields = known.get(message)
  if (fields === undefined) {
    const byNumber = new Map(message[1].map(field => [field[2]!, wireField(layout, field)]))
    fields = { byNumber, required: message[1].filter(field => field[3] === 'required').length }
    known.set(message, fields)
  }
  return fields
}

function wireField(layout: Layout, [, reference, , mode, oneof]: LayoutField): WireField {
  const outer = resolved(reference, layout)
  let type = outer
  if (typeof outer !== 'string' && outer[0] === 'array') type = resolved(outer[1], layout)
  if (typeof outer !== 'string' && outer[0] === 'map') {
    const key: LayoutField = ['key', outer[1], 1, 'implicit']
    const value = resolved(outer[2], layout)
    // An absent value is read as an empty message, which is invalid if its type has required fields.
    const isRequired = value[0] === 'record' && (value as RecordType)[1].some(field => field[3] === 'required')
    type = ['record', [key, ['value', value, 2, isRequired ? 'required' : 'implicit']]]
  }
  return {
    wire: mode === 'group' ? wire.group : wireOf(typeof type === 'string' ? type : type[0]),
    type: type === 'timestamp' ? timestamp : isProtoDeclared(type) || type[0] === 'decimal' ? anyMessage : type,
    isRepeated: type !== outer,
    isMap: outer[0] === 'map',
    isRequired: mode === 'required',
    oneof,
  }
}

/** Moves to the end of the input, which is a message of this type. A field with another wire type counts as unknown, as in the libraries. */
export function skipMessage(input: WireInput, layout: Layout, message: LayoutType, depth = 0): void {
  if (depth >= valueLimits.depth) throw overLimit
  const { byNumber, required } = fieldsOf(layout, resolved(message, layout) as RecordType)
  const present = required === 0 ? null : new Set<WireField>()
  const { end } = input
  while (input.at < end) {
    const tag = readTag(input)
    const field = byNumber.get(tag >>> 3)
    const type = tag & 7
    if (field?.wire === type && field.isRequired) present!.add(field)
    if (field?.wire === type && field.type === 'string') input.takeText(readLength(input))
    else if (field?.wire === type && field.type[0] === 'record') {
      const after = enter(input, tag)
      skipMessage(input, layout, field.type, depth + 1)
      input.at = after
    } else if (field?.isRepeated === true && type === wire.length && field.wire !== type && field.wire !== wire.group) {
      enter(input, tag)
      while (input.at < input.end) skipValue(input, field.wire)
    } else skipValue(input, tag)
    input.end = end
  }
  if (present !== null && present.size < required) throw malformed
}

/** Narrows the input to the content of a group or of a length-delimited value. Returns the position after the value. */
export function enter(input: WireInput, tag: number): number {
  if ((tag & 7) === wire.length) return (input.end = readLength(input) + input.at)
  const start = input.at
  const end = skipValue(input, tag)
  const after = input.at
  input.at = start
  input.end = end
  return after
}
