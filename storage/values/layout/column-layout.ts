/**
 * A column layout is the layout of an Avro or Protobuf schema (what it says about the bytes of a value: names, types and field numbers)
 * mapped onto the columns of one table: a tree without cycles, whose names are those of the columns. Templates contain it as JSON, so its
 * form must not change between releases.
 */
import { precisionMax } from '../decimal-type.ts'
import { avroDeclared, protoDeclared } from '../declared/declared-types.ts'
import { pathLengthMax } from '../schema-growth.ts'
import { hasDefault, isAbsentMode } from './layout.ts'
import type { AvroScalar, EnumType, FieldMode, LayoutFormat, LayoutType, ProtoScalar } from './layout.ts'

export type ColumnType =
  | Exclude<AvroScalar | ProtoScalar, 'timestamp'>
  | GroupType
  | readonly ['array', element: ColumnType]
  | readonly ['map', key: ColumnType, value: ColumnType]
  /** An index into `ColumnLayout.enums`. */
  | readonly ['enum', index: number]
  | readonly ['fixed', size: number]
  | readonly ['decimal', scale: number, size?: number]
  /** A union of null and one other type. */
  | readonly ['nullable', nullBranch: number, type: ColumnType]
  /**
   * A time in two columns: a TIMESTAMP, and beside it the column named `nanos`, with the nanoseconds that a TIMESTAMP cannot hold. If
   * `time` is set, both are fields of a struct, and `time` names the first. The type stands for google.protobuf.Timestamp, or for
   * `epoch-nanos` in Avro.
   */
  | readonly ['timestamp', nanos: string, time?: string]
  /** A BINARY column with the wire bytes. `zero`, in hex, is printed for NULL. Only reading needs `source`, so templates lack it. */
  | readonly ['raw', zero: string, source?: Source]
  /** A part without a column. No template has one. */
  | readonly ['none', source: Source]

export type GroupType =
  | readonly ['record', fields: readonly ColumnField[], more?: Filled]
  | readonly ['union', branches: readonly ColumnField[]]
  /** A union whose branches share one column, which does not tell them apart. No template has one. */
  | readonly ['merged', branches: readonly ColumnField[]]
export type ColumnField = readonly [column: string, type: ColumnType, number?: number, mode?: FieldMode, oneof?: number]

interface Source {
  readonly type: LayoutType
}

/** Columns that get a default, whose bytes are in hex. They are not printed, so templates lack them. */
export interface Filled {
  readonly filled: readonly (readonly [column: string, type: ColumnType, value: string])[]
}

export interface ColumnLayout {
  /** Its fields or branches are the outermost columns. */
  readonly root: GroupType
  readonly enums: readonly EnumType[]
}

/** Templates need a leaf in each record. No table has this column, so it prints no bytes, and the record counts as absent. */
const emptyRecord: GroupType = ['record', [['no field', ['raw', '']]]]

/** Whether a template can tell from the columns where a value of the type is present. It cannot if the type has only filled fields. */
export function hasOwnLeaf(type: ColumnType): boolean {
  if (typeof type === 'string') return type !== 'null'
  if (type[0] === 'record' || type[0] === 'union') return type[1].some(([, field]) => hasOwnLeaf(field))
  return type[0] === 'array' ? hasOwnLeaf(type[1]) : type[0] !== 'nullable' || hasOwnLeaf(type[2])
}

/** The `unprinted` fields of a record go into a second list. Such a field is printed only if an update has replaced its default. */
export function printColumnLayout({ root, enums }: ColumnLayout, unprinted: readonly ColumnField[] = []): string {
  const left = new Set<unknown>(unprinted)
  // Leave out the objects (`Source`, `Filled`): only reading needs them.
  const isKept = (part: unknown): boolean => typeof part !== 'object' || (Array.isArray(part) && !left.has(part))
  const printed = (part: unknown[]): unknown => {
    const fields = part[0] === 'record' && Array.isArray(part[1]) ? (part[1] as ColumnField[]) : null
    if (fields?.length === 0 && part !== (root as unknown)) return emptyRecord
    const absent = fields?.filter(field => left.has(field)).map(field => field.with(3, field[3]!.replace('default', 'absent'))) ?? []
    return absent.length === 0 ? part.filter(isKept) : ['record', fields, absent]
  }
  // Only modes begin like that: neither a column nor a symbol has a space.
  const plain = (part: unknown): unknown => (typeof part === 'string' && hasDefault(part as FieldMode) ? 'optional' : part)
  return JSON.stringify([root, ...enums], (_, part: unknown) => (Array.isArray(part) ? printed(part) : plain(part)))
}

/** Returns null if the text is not a valid layout of the format. Other programs can write anything into templates. */
export function parsedColumnLayout(format: LayoutFormat, text: string): ColumnLayout | null {
  let parsed: unknown
  try {
    parsed = JSON.parse(text, format === 'protobuf' && text.includes('"absent ') ? withAbsentFields : undefined)
  } catch {
    return null
  }
  if (!Array.isArray(parsed)) return null
  const [root, ...enums] = parsed as unknown[]
  if (!Array.isArray(root) || !enums.every(isEnum)) return null
  const isRoot = root[0] === 'record' || (root[0] === 'union' && format === 'avro')
  const check = new Check(format, enums.length)
  return isRoot && check.fields(root[1], root[0] === 'union', 0) ? { root: root as unknown as GroupType, enums } : null
}

function withAbsentFields(_name: string, part: unknown): unknown {
  const hasLists = Array.isArray(part) && part[0] === 'record' && Array.isArray(part[1]) && Array.isArray(part[2])
  return hasLists ? ['record', part.slice(1, 3).flat()] : part
}

const shared = 'boolean float double string bytes'
const scalars: Readonly<Record<LayoutFormat, readonly unknown[]>> = {
  avro: [...`${shared} int long date millis micros rest`.split(' '), ...Object.keys(avroDeclared)],
  protobuf: [
    ...`${shared} int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64`.split(' '),
    ...Object.keys(protoDeclared),
  ],
}
const modes: readonly unknown[] = ['implicit', 'optional', 'required', 'packed', 'group'] satisfies FieldMode[]
const intMax = 2 ** 31 - 1

class Check {
  readonly #format: LayoutFormat
  readonly #enums: number

  constructor(format: LayoutFormat, enums: number) {
    this.#format = format
    this.#enums = enums
  }

  fields(fields: unknown, isUnion: boolean, depth: number): boolean {
    if (!Array.isArray(fields) || !fields.every(field => Array.isArray(field) && typeof field[0] === 'string')) return false
    const typed = (fields as unknown[][]).filter(field => !isUnion || field[1] !== 'null')
    // Require a leaf in every part, so that the work for a row is proportional to its leaves.
    if (fields.length - typed.length > 1 || (typed.length === 0 && (isUnion || depth > 0))) return false
    return typed.every(([, type, number, mode, oneof = 0]) => {
      const isMode = modes.includes(mode) || isAbsentMode(mode)
      if (this.#format === 'protobuf' && !(isIn(number, 1, 2 ** 29 - 1) && isMode && isIn(oneof, 0, intMax))) return false
      return this.#type(type, depth + 1, true)
    })
  }

  #type(type: unknown, depth: number, isField = false): boolean {
    if (!Array.isArray(type)) return scalars[this.#format].includes(type)
    if (depth > 2 * pathLengthMax) return false
    const [kind, first, second] = type as unknown[]
    const isAvro = this.#format === 'avro'
    switch (kind) {
      case 'record':
        return this.fields(first, false, depth)
      case 'union':
        return isAvro && this.fields(first, true, depth)
      case 'nullable':
        return isAvro && isIn(first, 0, 1) && this.#type(second, depth + 1)
      case 'array':
        return (isAvro || isField) && this.#type(first, depth + 1)
      case 'map':
        return (isAvro || isField) && scalars[this.#format].includes(first) && this.#type(second, depth + 1)
      case 'enum':
        return isIn(first, 0, this.#enums - 1)
      case 'fixed':
        return isAvro && isIn(first, 0, intMax)
      case 'decimal':
        return isIn(first, 0, precisionMax) && (second === undefined || (isAvro && isIn(second, 1, 32)))
      case 'timestamp':
        return typeof first === 'string' && (isField || isAvro ? second === undefined : typeof second === 'string')
      case 'raw':
        return typeof first === 'string' && isHex(first)
      default:
        return false
    }
  }
}

export function isHex(text: string): boolean {
  return text.length % 2 === 0 && /^[0-9a-f]*$/.test(text)
}

function isEnum(type: unknown): type is EnumType {
  if (!Array.isArray(type) || type[0] !== 'enum') return false
  const [, symbols, numbers] = type as unknown[]
  if (!Array.isArray(symbols) || !symbols.every(symbol => typeof symbol === 'string')) return false
  if (numbers === undefined) return true
  return Array.isArray(numbers) && numbers.length === symbols.length && numbers.every(number => isIn(number, -intMax - 1, intMax))
}

function isIn(value: unknown, min: number, max: number): boolean {
  return Number.isInteger(value) && (value as number) >= min && (value as number) <= max
}
