/**
 * A layout is what an Avro or Protobuf schema says about the bytes of a value: names, types, field numbers and symbols. It is plain JSON
 * data, so it can be sent to a thread, and its size is linear in that of the schema. `storage/schemas/formats/layouts.ts` makes it.
 */
import type { AvroDeclared, ProtoDeclared } from '../declared/declared-types.ts'

export type LayoutFormat = 'avro' | 'protobuf'

/** Both formats have these. Only schema resolution makes `utf8`: bytes that are a text if they are valid UTF-8, and else a lost value. */
export type SharedScalar = 'boolean' | 'float' | 'double' | 'string' | 'bytes' | 'utf8'
/** `millis` and `micros` are timestamps. `rest` is all further bytes, without a length. */
export type AvroScalar = SharedScalar | 'null' | 'int' | 'long' | 'date' | 'millis' | 'micros' | 'rest' | AvroDeclared
/** `timestamp` is google.protobuf.Timestamp. */
export type ProtoScalar = SharedScalar | `${'int' | 'uint' | 'sint' | 'fixed' | 'sfixed'}${32 | 64}` | 'timestamp' | ProtoDeclared

/** A record of Avro or a message of Protobuf, with its fields in the order of the schema. */
export type RecordType = readonly ['record', fields: readonly LayoutField[]]
/** In Avro, the number of a symbol is its index. Schema resolution sets `written` if the values have a wider type than an enum's int32. */
export type EnumType = readonly ['enum', symbols: readonly string[], numbers?: readonly number[], written?: 'int64' | 'uint32' | 'uint64']

export type InlineType =
  | AvroScalar
  | ProtoScalar
  | RecordType
  | EnumType
  | readonly ['array', element: LayoutType]
  | readonly ['map', key: LayoutType, value: LayoutType]
  | readonly ['union', branches: readonly LayoutField[], merged?: Merged]
  | readonly ['fixed', size: number]
  /** With `size` it is stored as `fixed`, otherwise as `bytes`. In Protobuf it is confluent.type.Decimal. */
  | readonly ['decimal', scale: number, size?: number]

/** Set by schema resolution on a union whose branches share one column, instead of having a field each. The numbers are indexes of branches. */
export interface Merged {
  /** The branch that gives the column its type. */
  readonly main: number
  /** The branches that the reader has no type for. */
  readonly unresolved: readonly number[]
}

/** A number is an index into `Layout.types`. */
export type LayoutType = InlineType | number

/**
 * When a Protobuf field is written.
 * - `implicit`: unless it has the zero of its type, which its column has if it is absent
 * - `optional`: if it is set; each element of a repeated field has its own tag
 * - `required`: always
 * - `packed`: all elements behind one tag
 * - `group`: as `optional`, between a start and an end tag
 * - `default <hex>`: if it is set; otherwise its column has the value with these bytes. A declared default of zero is `implicit`
 * - `absent <hex>`: in a template, a `default` field that the message lacked. It is written if another program has changed its column
 */
export type FieldMode = 'implicit' | 'optional' | 'required' | 'packed' | 'group' | `default ${string}` | `absent ${string}`

export function hasDefault(mode: FieldMode | undefined): mode is `default ${string}` {
  return mode?.startsWith('default ') === true
}

export function isAbsentMode(mode: unknown): mode is `absent ${string}` {
  return typeof mode === 'string' && /^absent ([0-9a-f]{2})+$/.test(mode)
}

/** The bytes of the zero of any type. */
const zeros = new Uint8Array(8)

/** Returns the bytes that stand for a single field in a message that lacks it, or null if it has no value there. */
export function absentValueOf(mode: FieldMode | undefined): Uint8Array | null {
  if (hasDefault(mode) || isAbsentMode(mode)) return Buffer.from(mode.slice(mode.indexOf(' ') + 1), 'hex')
  return mode === 'implicit' ? zeros : null
}

/** A field or a branch of a union. Avro has only the first two parts. */
export type LayoutField = readonly [name: string, type: LayoutType, number?: number, mode?: FieldMode, oneof?: number]

export interface Layout {
  readonly format: LayoutFormat
  /** The type of a value. For Protobuf it is the first message of the file, until `messageLayout` selects another. */
  readonly root: LayoutType
  /** Records and enums. They can refer to each other in cycles. */
  readonly types: readonly (RecordType | EnumType)[]
  /** The declared defaults of Avro's fields as JSON, except null, by `<index in types> <name of the field>`. */
  readonly defaults?: Readonly<Record<string, string>>
  /** The aliases of Avro's fields, by the same keys. */
  readonly aliases?: Readonly<Record<string, readonly string[]>>
  /** The fields whose timestamps have no zone, by the same keys. A value that is no record is `-1 value`. */
  readonly local?: readonly string[]
  /** The Protobuf fields with a declared default, by the same keys. */
  readonly defaulted?: readonly string[]
  /** The declarations of Avro's `types`. */
  readonly named?: readonly NamedType[]
  /** The top-level messages of a Protobuf file. */
  readonly messages?: readonly DeclaredMessage[]
  /**
   * The same schema with all types that it declares (`declared/declared-types.ts`), for the format `auto`. Absent if that makes no
   * difference.
   */
  readonly declared?: Layout
  /** By the index of a record: the fields of a newer schema that its values lack, with their defaults (`auto/resolution.ts`). */
  readonly filled?: Readonly<Record<number, readonly FilledField[]>>
  /** The indexes of the records that have only fields of a newer schema, because the writer's are empty. */
  readonly empty?: readonly number[]
  /** In a layout that is resolved against the schema of a query: the indexes of the records that have a version in that schema. */
  readonly matched?: readonly number[]
  /** In the same layout: the repeated Protobuf fields of which the query expects one value, by the keys of `defaults`. */
  readonly singled?: readonly string[]
  /** Set on the schema of a derived topic's query, and on the layouts resolved against it: how the writer's schema relates to that one. */
  readonly queried?: 'older' | 'newer'
}

export interface NamedType {
  /** The full name, with the namespace. */
  readonly name: string
  readonly aliases?: readonly string[]
  /** An enum's default symbol, which replaces symbols that it lacks. */
  readonly fallback?: string
}

/** `value`: the bytes of its default, in hex. */
export type FilledField = readonly [name: string, type: LayoutType, value: string]

export interface DeclaredMessage {
  /** The full name, with the package. */
  readonly name: string
  /** Null for the entry of a map. */
  readonly type: number | null
  readonly nested: readonly DeclaredMessage[]
}

export function resolved(type: LayoutType, { types }: Pick<Layout, 'types'>): InlineType {
  return typeof type === 'number' ? types[type]! : type
}

/** A record or a union, which becomes an object in JSON and a struct in a table. */
export type Group = Extract<InlineType, readonly ['record' | 'union', ...unknown[]]>

export function isGroup(type: InlineType): type is Group {
  return type[0] === 'record' || type[0] === 'union'
}

export function mergedIn(type: InlineType): Merged | undefined {
  return isGroup(type) && type[0] === 'union' ? type[2] : undefined
}

/** For a union of null and one other type, returns the index of the null branch; otherwise -1. */
export function nullBranchOf(type: InlineType): number {
  const isPair = isGroup(type) && type[0] === 'union' && type[1].length === 2 && type[2] === undefined
  return isPair ? type[1].findIndex(branch => branch[1] === 'null') : -1
}

export function withoutNull(reference: LayoutType, layout: Layout): InlineType {
  const type = resolved(reference, layout)
  const branch = nullBranchOf(type)
  const main = branch < 0 ? mergedIn(type)?.main : 1 - branch
  return main === undefined ? type : resolved((type as Group)[1][main]![1], layout)
}

/** The type inside all lists and maps. */
export function innermostOf(reference: LayoutType, layout: Layout): InlineType {
  const type = withoutNull(reference, layout)
  if (typeof type === 'string') return type
  return type[0] === 'array' ? innermostOf(type[1], layout) : type[0] === 'map' ? innermostOf(type[2], layout) : type
}

/** The group whose fields are the top-level ones. A value that is not a record is the only field, `value`. */
export function rootGroupOf(layout: Layout): Group {
  const type = resolved(layout.root, layout)
  const isRecord = (inner: InlineType): boolean => inner[0] === 'record'
  const hasFields = isRecord(type) || (isGroup(type) && type[1].some(branch => isRecord(resolved(branch[1], layout))))
  return hasFields ? (type as Group) : ['record', [['value', layout.root]]]
}

/** The fields of a newer schema that the values of a record lack, with their defaults. */
export function filledIn(group: Group, { filled, types }: Layout): NonNullable<Layout['filled']>[number] {
  return filled?.[types.indexOf(group as RecordType)] ?? []
}

/**
 * The layout of a message of a Protobuf file, by the message indexes of Confluent's wire format or by its name, with or without the package.
 * Returns null if the file has no such message. The layout of an Avro schema is returned as it is.
 */
export function messageLayout(layout: Layout, which: readonly number[] | string): Layout | null {
  const { messages } = layout
  if (messages === undefined) return layout
  const root = typeof which === 'string' ? named(messages, which) : indexed(messages, which.length === 0 ? [0] : which)
  return root === null ? null : { ...layout, root }
}

function indexed(messages: readonly DeclaredMessage[], [index, ...rest]: readonly number[]): number | null {
  // Serializers that work from the text of a file do not count the entries of maps.
  const message = messages[index!]?.type === null ? messages.filter(({ type }) => type !== null)[index!] : messages[index!]
  if (message === undefined) return null
  return rest.length === 0 ? message.type : indexed(message.nested, rest)
}

/** Returns the messages and all messages nested in them. */
export function allMessages(messages: readonly DeclaredMessage[]): DeclaredMessage[] {
  const all = [...messages]
  for (const message of all) for (const nested of message.nested) all.push(nested)
  return all
}

function named(messages: readonly DeclaredMessage[], name: string): number | null {
  const all = allMessages(messages)
  return (all.find(message => message.name === name) ?? all.find(message => message.name.endsWith(`.${name}`)))?.type ?? null
}
