/**
 * Reads the fields of Protobuf messages into typed columns, and prints them again: tags, presence and repetition (protobuf.dev, "Encoding"
 * and "Field Presence"). A `Part` reads and prints one value, and its *leaves* are the primitive columns that hold it.
 */
import { guideOf, setNulls, skipEntries, withEntries } from '../layout/codec.ts'
import type { Part, Site } from '../layout/codec.ts'
import { absentValueOf, hasDefault } from '../layout/layout.ts'
import type { FieldMode } from '../layout/layout.ts'
import { required } from '../layout/leaf-cursor.ts'
import type { LeafCursor } from '../layout/leaf-cursor.ts'
import { malformed } from '../layout/wire-input.ts'
import type { WireInput } from '../layout/wire-input.ts'
import { closeHead, openHead, putVarint } from '../layout/wire-output.ts'
import { enter, wire } from './proto-skip.ts'

export interface FieldOptions {
  readonly number: number
  readonly mode: FieldMode
  readonly oneof?: number | undefined
  /** The wire type and the part for one value, which in a repeated field is one element. */
  readonly wire: number
  readonly value: Part & { readonly isScalar?: boolean }
  /** The length of the path of the column. */
  readonly depth: number
  /** The repetition level of further elements; 0 if the field is not repeated. */
  readonly repetition?: number
}

export class Field {
  readonly number: number
  /** The tag of a single (not packed) value, as a signed 32-bit integer. */
  readonly tag: number
  readonly mode: FieldMode
  /** -1 outside a oneof. */
  readonly oneof: number
  readonly isRepeated: boolean
  readonly isPackable: boolean
  readonly leaves: readonly LeafCursor[]
  /**
   * The producer's choice: whether an implicit field is written although it is zero, whether one with another default is written at all,
   * or whether a repeated one is packed. `choice` is used for printing, and `observed` is what the last message with this choice did.
   */
  choice: boolean
  observed: boolean
  /** The sequence number (`message` in `read`) of the last message in which this field had a value. */
  lastMessage = 0
  /** The field's position among the fields of its message, in each of the field orders of `proto-codec.ts`. */
  readonly ranks: number[] = []
  /** Whether no row has the field, so that a printer can leave it out. */
  readonly isAbsent: boolean
  readonly #moved: readonly LeafCursor[]
  readonly #site: Site
  readonly #read: Part['read']
  readonly #print: Part['print']
  readonly #guide: LeafCursor | null
  readonly #depth: number
  readonly #repetition: number
  readonly #absentValue: Pick<WireInput, 'bytes' | 'view'> | null
  readonly #hasDefault: boolean
  readonly #isImplicit: boolean
  readonly #isRequired: boolean

  constructor(site: Site, { number, mode, oneof = -1, wire: type, value, depth, repetition = 0 }: FieldOptions) {
    this.number = number
    this.tag = (number << 3) | type
    this.mode = mode
    this.oneof = oneof
    this.isRepeated = repetition > 0
    this.isPackable = this.isRepeated && type !== wire.length && type !== wire.group
    this.leaves = value.leaves
    this.#hasDefault = hasDefault(mode)
    const bytes = this.isRepeated ? null : absentValueOf(mode)
    this.#absentValue = bytes && { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) }
    this.choice = this.observed = (mode === 'packed' && this.isPackable) || this.#hasDefault
    this.#site = site
    this.#read = value.read
    this.#print = value.print
    this.#guide = value.leaves.length === 0 ? null : guideOf(value.leaves)
    this.#depth = depth
    this.#repetition = repetition
    this.#isImplicit = mode === 'implicit' && !this.isRepeated
    this.#isRequired = mode === 'required'
    // Only a message may be present although its columns are NULL.
    if ((this.#isRequired || this.isRepeated) && value.isScalar === true) required(value)
    this.#moved = withEntries(value.leaves)
    this.isAbsent = this.#moved.length === 0 && !this.#isImplicit && !this.#isRequired
  }

  /** Reads a value after its tag. `message` is the sequence number of the current message of this type. */
  read(row: number, repetition: number, message: number): void {
    const { input } = this.#site
    const start = input.at
    this.#readValue(row, repetition, message)
    if (this.isPackable) this.#observe(false)
    else if (this.#hasDefault || (this.#isImplicit && input.bytes[start] === 0 && isZero(input.bytes, start, input.at))) this.#observe(true)
  }

  readPacked(row: number, repetition: number, message: number): void {
    const { input } = this.#site
    const { end } = input
    enter(input, wire.length)
    if (input.at === input.end || this.lastMessage === message) input.doubt()
    while (input.at < input.end) this.#readValue(row, repetition, message)
    input.end = end
    this.#observe(true)
  }

  /** Fills the leaves for a message that lacks the field. */
  readAbsent(row: number, repetition: number): void {
    if (this.#isRequired) throw malformed
    const value = this.#absentValue
    if (value === null) return setNulls(this.leaves, row, repetition, this.isRepeated ? this.#depth : this.#depth - 1)
    const { input } = this.#site
    if (this.#hasDefault) input.spend(value.bytes.length >> 4)
    input.readFrom(value, this.#read, row, repetition)
    this.#observe(false)
  }

  print(): void {
    if (this.isRepeated) return this.#printRepeated()
    if (!this.#isImplicit && !this.#isRequired && this.#guide!.level() < this.#depth) return skipEntries(this.#moved)
    const { out } = this.#site
    const before = out.used
    putVarint(out, this.tag, 0)
    const start = out.used
    this.#print()
    if (this.choice || this.#absentValue === null) return
    if (this.#isImplicit ? isZero(out.bytes, start, out.used) : isSame(this.#absentValue.bytes, out.bytes, start, out.used))
      out.used = before
    // The template of this style has the field only among the `unprinted` ones.
    else if (this.#hasDefault) throw malformed
  }

  #readValue(row: number, repetition: number, message: number): void {
    if (this.isRepeated) this.#site.input.spend(this.leaves.length)
    this.#read(row, this.lastMessage === message ? this.#repetition : repetition)
    this.lastMessage = message
  }

  #observe(choice: boolean): void {
    this.observed = choice
    if (choice !== this.choice) this.#site.input.doubt()
  }

  #printRepeated(): void {
    const guide = this.#guide!
    if (guide.level() <= this.#depth) return skipEntries(this.#moved)
    const site = this.#site
    const { out } = site
    const isPacked = this.choice
    if (isPacked) putVarint(out, (this.number << 3) | wire.length, 0)
    const body = isPacked ? openHead(out) : 0
    do {
      site.spend(this.leaves.length)
      if (!isPacked) putVarint(out, this.tag, 0)
      this.#print()
    } while (guide.continues(this.#repetition))
    if (isPacked) closeHead(out, body, out.used - body)
  }
}

/** In every wire type, the zero is the one value whose bytes are all 0. */
export function isZero(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] !== 0) return false
  return true
}

function isSame(value: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start !== value.length) return false
  for (let at = 0; at < value.length; at++) if (bytes[start + at] !== value[at]) return false
  return true
}

/** Frames a part that reads to the end of its input: with a length prefix, or as the group with the number `group`. */
export function framed(site: Site, { leaves, read, print }: Part, group: number | null): Part {
  const { input } = site
  const tag = group === null ? wire.length : group * 8 + wire.group
  return {
    leaves,
    read: (row, repetition) => {
      const { end } = input
      const after = enter(input, tag)
      read(row, repetition)
      input.at = after
      input.end = end
    },
    print: () => {
      const { out } = site
      const body = group === null ? openHead(out) : 0
      print()
      if (group === null) closeHead(out, body, out.used - body)
      else putVarint(out, (group << 3) | wire.groupEnd, 0)
    },
  }
}
