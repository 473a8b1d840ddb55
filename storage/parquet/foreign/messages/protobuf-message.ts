/**
 * Writes the columns of a row as Protobuf, with its fields in the order of their numbers. NULL leaves a field out, and does not fit a required one.
 *
 * Source: protobuf.dev, "Encoding".
 */
import { isProtoDeclared } from '../../../values/declared/declared-types.ts'
import { resolved } from '../../../values/layout/layout.ts'
import type { EnumType, InlineType, Layout, LayoutField, LayoutType, RecordType } from '../../../values/layout/layout.ts'
import {
  MisfitError,
  booleanOf,
  bytesOf,
  elementsOf,
  entriesOf,
  floatOf,
  inField,
  integerOf,
  memberOf,
  present,
  textOf,
  timeOf,
  typeNameOf,
} from './cells.ts'
import type { Cell } from './cells.ts'
import { declaredProtobuf } from './declared-cells.ts'
import type { MessageBytes } from './message-bytes.ts'

const wire = { varint: 0, fixed64: 1, sized: 2, startGroup: 3, endGroup: 4, fixed32: 5 } as const
const MICROS_OF_SECOND = 1_000_000n

export class ProtobufMessages {
  readonly #layout: Layout
  readonly #out: MessageBytes
  readonly #sorted = new Map<RecordType, readonly LayoutField[]>()

  constructor(layout: Layout, out: MessageBytes) {
    this.#layout = layout
    this.#out = out
  }

  /** `row`: the struct of the columns. Throws MisfitError. */
  write(row: Cell): void {
    const type = resolved(this.#layout.root, this.#layout)
    if (typeof type === 'string' || type[0] !== 'record') throw new MisfitError('the schema has no message')
    this.#message(type, row, 0)
  }

  #message(record: RecordType, struct: Cell | null, depth: number): void {
    // A binary column holds the encoded bytes of a message for which no struct column was created.
    if (struct !== null && typeNameOf(struct) === 'binary') return this.#out.put(bytesOf(struct))
    const oneofs = new Set<number>()
    for (const field of this.#sorted.getOrInsertComputed(record, () => this.#fieldsOf(record))) {
      const [name, , , mode, oneof] = field
      const cell = memberOf(struct, name)
      if (cell === null && mode !== 'required') continue
      if (oneof !== undefined && oneofs.size === oneofs.add(oneof).size) throw new MisfitError('several fields of a oneof have a value')
      inField(name, () => this.#field(field, cell, field[1] === 'timestamp' ? memberOf(struct, `${name} nanos`) : null, depth + 1))
    }
  }

  /** A field whose declared default is zero has the mode `implicit`, but its readers can tell a zero from none. */
  #fieldsOf(record: RecordType): LayoutField[] {
    const { types, defaulted = [] } = this.#layout
    const index = types.indexOf(record)
    return record[1]
      .map((field): LayoutField => {
        const [name, type, number, mode] = field
        return mode === 'implicit' && defaulted.includes(`${index} ${name}`) ? [name, type, number!, 'optional'] : field
      })
      .toSorted((a, b) => a[2]! - b[2]!)
  }

  #field([, type, number, mode]: LayoutField, cell: Cell | null, nanos: Cell | null, depth: number): void {
    const out = this.#out
    const tagged = (inner: LayoutType, value: Cell | null): void => this.#tagged(number!, inner, value, depth, mode === 'group', nanos)
    if (typeof type === 'object' && type[0] === 'map') {
      for (const [key, value] of entriesOf(cell!)) {
        this.#tag(number!, wire.sized)
        out.sized(() => {
          this.#tagged(1, type[1], key, depth)
          this.#tagged(2, type[2], value, depth)
        })
      }
    } else if (typeof type === 'object' && type[0] === 'array') {
      const elements = elementsOf(cell!)
      if (mode !== 'packed') for (const element of elements) tagged(type[1], element)
      else if (elements.length > 0) {
        this.#tag(number!, wire.sized)
        out.sized(() => elements.forEach(element => this.#value(resolved(type[1], this.#layout), element, depth)))
      }
    } else {
      const start = out.used
      this.#tag(number!, 0)
      const tagBytes = out.used - start
      out.used = start
      tagged(type, cell)
      if (mode === 'implicit' && out.bytes.subarray(start + tagBytes, out.used).every(byte => byte === 0)) out.used = start
    }
  }

  #tagged(number: number, reference: LayoutType, cell: Cell | null, depth: number, isGroup = false, nanos: Cell | null = null): void {
    const type = resolved(reference, this.#layout)
    const wireType = isGroup ? wire.startGroup : wireTypeOf(type)
    this.#tag(number, wireType)
    if (wireType === wire.sized) this.#out.sized(() => this.#value(type, cell, depth, nanos))
    else this.#value(type, cell, depth)
    if (isGroup) this.#tag(number, wire.endGroup)
  }

  /** Writes a value without its tag and length. */
  #value(type: InlineType, given: Cell | null, depth: number, nanos: Cell | null = null): void {
    const [out, cell] = [this.#out, present(given)]
    out.count(depth)
    if (isProtoDeclared(type) || (typeof type !== 'string' && type[0] === 'decimal')) return out.put(declaredProtobuf(type, cell))
    if (typeof type !== 'string') {
      if (type[0] === 'record') this.#message(type, cell, depth)
      else out.varint(numberOf(type as EnumType, cell))
      return
    }
    const wireType = wireTypeOf(type)
    const length = wireType === wire.fixed32 ? 4 : 8
    if (type === 'string') out.put(Buffer.from(textOf(cell)))
    else if (type === 'bytes') out.put(bytesOf(cell))
    else if (type === 'timestamp') this.#timestamp(cell, nanos)
    else if (type === 'boolean') out.varint(Number(booleanOf(cell)))
    else if (type === 'float' || type === 'double') out.float(floatOf(cell), length)
    else {
      const integer = integerOf(cell, type.endsWith('32') ? 32 : 64, !/^(uint|fixed)/.test(type))
      if (wireType !== wire.varint) out.integer(integer, length)
      else if (type.startsWith('sint')) out.zigzag(integer)
      else out.varint(integer)
    }
  }

  /**
   * Writes a Timestamp message. `rest` has the nanoseconds beyond the microseconds in `cell`. In lists and maps, `cell` is a struct with
   * both.
   */
  #timestamp(cell: Cell, rest: Cell | null): void {
    if (cell.type.kind === 'struct') {
      const time = memberOf(cell, 'time')
      return time === null ? undefined : this.#timestamp(time, memberOf(cell, 'time nanos'))
    }
    const seconds = timeOf(cell, MICROS_OF_SECOND)
    const micros = typeNameOf(cell).startsWith('timestamp') ? timeOf(cell, 1n) - seconds * MICROS_OF_SECOND : 0n
    const nanos = micros * 1000n + (rest === null ? 0n : integerOf(rest, 32))
    for (const [number, value] of [seconds, nanos].entries()) {
      if (value === 0n) continue
      this.#tag(number + 1, wire.varint)
      this.#out.varint(value)
    }
  }

  #tag(number: number, wireType: number): void {
    this.#out.varint(number * 8 + wireType)
  }
}

function wireTypeOf(type: InlineType): number {
  if (typeof type !== 'string') return type[0] === 'enum' ? wire.varint : wire.sized
  if (type === 'string' || type === 'bytes' || type === 'timestamp' || isProtoDeclared(type)) return wire.sized
  if (type === 'float' || type.endsWith('fixed32')) return wire.fixed32
  return type === 'double' || type.endsWith('fixed64') ? wire.fixed64 : wire.varint
}

/** Returns the number of an enum value. A number without a symbol is stored in its column as digits. */
function numberOf([, symbols, numbers = []]: EnumType, cell: Cell): bigint | number {
  if (typeof cell.value !== 'string') return integerOf(cell, 32)
  const index = symbols.indexOf(cell.value)
  if (index >= 0) return numbers[index] ?? index
  if (String(Number(cell.value) | 0) !== cell.value) throw new MisfitError('the enum has no such symbol')
  return Number(cell.value)
}
