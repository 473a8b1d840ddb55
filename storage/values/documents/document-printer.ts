/**
 * Prints Avro or Protobuf values as JSON *documents* with the fields of their table, but with recursive parts decoded too (ADR 24). The
 * subclass of a format walks its records and lists. Scalars are read by the same parts that fill the columns of a table.
 */
import { braceClose, braceOpen, comma, isText } from '../json/json-syntax.ts'
import { knownText } from '../known-text.ts'
import type { KnownText } from '../known-text.ts'
import { Site } from '../layout/codec.ts'
import type { Part } from '../layout/codec.ts'
import { isGroup, rootGroupOf, withoutNull } from '../layout/layout.ts'
import type { EnumType, Group, InlineType, Layout, LayoutField, LayoutType } from '../layout/layout.ts'
import { leafTypeOf } from '../layout/leaf-types.ts'
import type { LeafKind } from '../layout/leaf-types.ts'
import { faultOf, malformed, overLimit, valueLimits } from '../layout/wire-input.ts'
import type { Fault, WireInput } from '../layout/wire-input.ts'
import { LeafColumn } from '../leaf-column.ts'
import type { LeafType } from '../leaf-column.ts'
import { ValueTooLongError } from '../printed-bytes.ts'
import type { PrintedBytes } from '../printed-bytes.ts'
import type { ColumnPath } from '../value-fields.ts'
import { joinedType } from '../wider-types.ts'
import { fieldsIn, groupAt } from './groups.ts'
import { printLeaf, printText } from './leaf-json.ts'

/** Reads a value from the input, and prints it. `depth` counts the levels around it as a flush does: Protobuf's lists and Avro's unions are none. */
export type Print = (depth: number) => void

/** A member of an object. */
export interface Member {
  readonly name: string
  /** Its name as JSON, with the comma in front and the colon. */
  readonly head: KnownText
  /** Absent if only the reader has it. */
  readonly field: LayoutField | undefined
  readonly isWanted: boolean
  readonly read: Read
}

/** Returns what is wanted of the member with a name: all of it, nothing, or some of its members. */
export type Selection = (name: string) => boolean | Selection

/** How a value is read: the type that the reader has for it, and which of its members are wanted, if not all. */
export interface Read {
  readonly type?: LayoutType | undefined
  readonly selection?: Selection | undefined
}

export interface PrinterOptions {
  /** The writer's layout, resolved against `reader`. */
  readonly layout: Layout
  /** Its fields come first, and the values get its types where these are wider, as in a table. */
  readonly reader: Layout
  readonly out: PrintedBytes
  /** A field that is not wanted is printed only as `true` or `null`. Below the top level it may be left out. */
  readonly selection: Selection
  /** Absent fields take no bytes in a value, so a document may have only so many bytes, and `BYTES_PER_BYTE` more for each of its value. */
  readonly bytesMax: number
}

const BYTES_PER_BYTE = 8

export const [nullText, trueText] = [knownText('null'), knownText('true')]
/** Ends the path in `lost` of a field whose value has a type that the reader lacks. It is printed as an object with that type's name. */
export const unresolvedName = '?'
export const [bracketOpen, bracketClose] = [0x5b, 0x5d]

/** Whether the value at a path in `lost` is printed under the name of its type, so that the JSON around it lacks nothing. */
export function isUnresolved(lost: string): boolean {
  return lost.endsWith(`.${unresolvedName}`)
}

/** For each type, a column that holds one value between reading and printing. Its path is the name of the type. */
const scratch = new Map<string, LeafColumn>()

function scratchColumn(_: LeafType, path: ColumnPath): LeafColumn {
  const type = path[0] as LeafType
  return scratch.get(type) ?? scratch.set(type, new LeafColumn(type, path)).get(type)!
}

export abstract class DocumentPrinter {
  /** The dotted paths of the fields in the last value that their types cannot hold exactly. They are null unless `isUnresolved`. */
  readonly lost: string[] = []
  /** Whether the last value has failed because its document exceeds `bytesMax`. */
  isTooLarge = false
  /** Whether an unresolved value is printed as it is, without the name of its type, so that a JSON path leads into it. */
  isBare = false
  protected readonly layout: Layout
  protected readonly site: Site
  protected readonly input: WireInput
  protected readonly out: PrintedBytes
  readonly #options: PrinterOptions
  readonly #groups = new Map<Group, Map<InlineType | undefined, Print>>()
  #root: Print | undefined
  #usedMax = 0

  constructor(options: PrinterOptions) {
    this.#options = options
    this.layout = options.layout
    this.out = options.out
    this.site = new Site(this.layout, { enums: this.layout.types as EnumType[] }, scratchColumn)
    this.input = this.site.input
  }

  /** Appends the JSON of the value `bytes[start, end)`, or returns why it has none. */
  print(bytes: Uint8Array, start: number, end: number): Fault | null {
    const { input, out } = this
    const before = out.used
    if (this.lost.length > 0) this.lost.length = 0
    this.#usedMax = before + this.#options.bytesMax + BYTES_PER_BYTE * (end - start)
    this.isTooLarge = false
    input.open(bytes, start, end)
    try {
      ;(this.#root ??= this.root(rootGroupOf(this.layout)))(0)
      if (input.at !== end) throw malformed
      return null
    } catch (error) {
      this.isTooLarge = error instanceof ValueTooLongError || out.used > this.#usedMax
      out.used = before
      return this.isTooLarge ? 'limit' : faultOf(error)
    }
  }

  /** Returns a printer for the bytes of the record or union at a path of field names, or null if there is none. */
  partAt(path: readonly string[], out: PrintedBytes): DocumentPrinter | null {
    const group = groupAt(this.layout, path)
    if (!group) return null
    const printer = new (this.constructor as new (options: PrinterOptions) => DocumentPrinter)({ ...this.#options, out })
    printer.#root = printer.group(group, { type: groupAt(this.#options.reader, path) ?? undefined })
    printer.isBare = true
    return printer
  }

  /** Makes the printer of the top-level fields. */
  protected root(group: Group): Print {
    const { reader, selection } = this.#options
    return this.object(group, this.#membersOf(group, rootGroupOf(reader), { selection }), true)
  }

  /** Makes the printer of a record or union. */
  protected abstract object(group: Group, members: readonly Member[], isRoot: boolean): Print

  /** As `object`, but once for each pair of types, and only when a value needs it, because types can be recursive. */
  protected group(group: Group, read: Read): Print {
    const [{ selection }, other] = [read, this.#typeOf(read)]
    let print: Print | undefined
    const lazy: Print = depth => (print ??= this.object(group, this.#membersOf(group, other, read), false))(depth)
    if (selection !== undefined) return lazy
    const byReader = this.#groups.get(group) ?? this.#groups.set(group, new Map()).get(group)!
    return byReader.get(other) ?? byReader.set(other, lazy).get(other)!
  }

  /** Returns how the items of a list or a map are read. The names below a map are its keys, so its values are wanted whole. */
  protected itemOf(kind: 'array' | 'map', read: Read): Read {
    const [type, selection] = [this.#typeOf(read), kind === 'map' ? undefined : read.selection]
    return { ...read, type: type?.[0] === kind ? (type.at(-1) as LayoutType) : undefined, selection }
  }

  /** Makes the printer of a scalar from the part that reads it into a column. A second leaf of the part has the nanoseconds of a time. */
  protected scalar(type: LeafKind, read: Read, partOf: (path: ColumnPath) => Part): Print {
    const [own, other] = [leafTypeOf(type), this.#typeOf(read)]
    const wider = other !== undefined && (typeof other === 'string' || other[0] === 'decimal') && joinedType(own, leafTypeOf(other))
    // A newer writer's integer keeps its digits, also where it shares a DOUBLE with another branch of its union.
    const keepsDigits = own === 'long' && this.layout.queried === 'newer'
    const { read: readPart, leaves } = partOf([(!keepsDigits && wider) || own])
    const [column, nanos] = [leaves[0]!.column, leaves[1]?.column]
    const { site, input, out } = this
    // An empty date or text is no time, so null loses nothing.
    const mayBeEmpty = type === 'google-date' || type === 'iso-date' || type === 'iso-timestamp'
    return () => {
      const { at } = input
      column.used = 0
      readPart(0, 0)
      if (site.lost.size === 0) return printLeaf(out, column, 0, nanos?.words[0])
      site.lost.clear()
      if (!mayBeEmpty || input.at > at + 1) this.lost.push('')
      out.text(nullText)
    }
  }

  /** Prints so many bytes of the input as a text. Unless they are valid UTF-8, they are lost. */
  protected checkedText(length: number): void {
    const { input, out } = this
    const start = input.take(length)
    if (isText(input.bytes, start, input.at)) return printText(out, input.bytes, start, input.at)
    this.lost.push('')
    out.text(nullText)
  }

  /** Calls `print` for the value of a member. */
  protected member(name: string, print: Print, depth: number): void {
    const { lost } = this
    const before = lost.length
    print(depth)
    for (let at = before; at < lost.length; at++) lost[at] = lost[at] === '' ? name : `${name}.${lost[at]}`
  }

  /** Begins an object or a list that is a level. */
  protected open(depth: number, bracket: number = braceOpen): void {
    if (depth >= valueLimits.depth || this.out.used > this.#usedMax) throw overLimit
    this.out.byte(bracket)
  }

  /** Ends an object or a list. It drops a comma after the last item. */
  protected close(bracket: number = braceClose): void {
    const { out } = this
    if (out.bytes[out.used - 1] === comma) out.used--
    out.byte(bracket)
  }

  /** Calls `print` with other bytes as the input. */
  protected printFrom(other: Uint8Array, print: Print, depth: number): void {
    const { input } = this
    const { bytes, at, end } = input
    input.bytes = other
    input.at = 0
    input.end = other.length
    print(depth)
    input.bytes = bytes
    input.at = at
    input.end = end
  }

  #typeOf({ type }: Read): InlineType | undefined {
    return type === undefined ? undefined : withoutNull(type, this.#options.reader)
  }

  #membersOf(group: Group, read: InlineType | undefined, { selection = () => true }: Read): Member[] {
    const known = new Map(
      read !== undefined && isGroup(read) ? fieldsIn(read, this.#options.reader).map(field => [field[0], field[1]]) : [],
    )
    const written = new Map(fieldsIn(group, this.layout).map(field => [field[0], field]))
    return Array.from(new Set([...known.keys(), ...written.keys()]), (name, at) => {
      const [head, wanted] = [knownText(`${at === 0 ? '' : ','}${JSON.stringify(name)}:`), selection(name)]
      const below = { type: known.get(name), selection: typeof wanted === 'boolean' ? undefined : wanted }
      return { name, head, field: written.get(name), isWanted: wanted !== false, read: below }
    })
  }
}
