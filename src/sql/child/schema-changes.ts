/**
 * Compares the schemas of a topic's rows with the newest ones, as a consumer resolves them. Users wrote the schemas, so this runs in the
 * SQL child process, not in the broker.
 */
import { parseAvro, simpleNameOf } from '../../../storage/schemas/formats/avro/avro-types.ts'
import type { AvroType } from '../../../storage/schemas/formats/avro/avro-graph.ts'
import { layoutOf } from '../../../storage/schemas/formats/layouts.ts'
import { Refusal } from '../../../storage/schemas/refusal.ts'
import type { SchemaSource } from '../../../storage/schemas/schema-lookup.ts'
import { parsedColumnLayout } from '../../../storage/values/layout/column-layout.ts'
import type { ColumnType } from '../../../storage/values/layout/column-layout.ts'
import { messageLayout, resolved } from '../../../storage/values/layout/layout.ts'
import type { DeclaredMessage, Layout, LayoutType } from '../../../storage/values/layout/layout.ts'
import type { SchemaChange, SchemaHistory, WrittenRows } from '../fields/schema-change.ts'

/** What Avro and Protobuf both say about a type, with lists, maps and nullability stripped. Types may be recursive. */
interface Part {
  readonly fields?: () => readonly Field[]
  /** The logical type that defines the unit of a number or of bytes, such as a time unit or the scale of a decimal. */
  readonly unit?: string
  readonly symbols?: ReadonlyMap<number, string>
}

interface Field {
  readonly name: string
  /** What identifies the field: its name and aliases in Avro, its number in Protobuf. */
  readonly ids: readonly (string | number)[]
  /** Whether a consumer reads null if the writer's schema lacks the field. */
  readonly isOptional: boolean
  /** Whether Protobuf declares a default. */
  readonly isDefaulted?: boolean
  readonly part: Part
}

/** A record of Avro or a message of Protobuf. */
interface Root {
  /** Its name, and then its aliases. */
  readonly names: readonly string[]
  readonly part: Part
}

/** A type can be used many times, so a small schema can have very many fields. Tables have columns for few of them. */
const FIELDS_MAX = 5000
const DEPTH_MAX = 16

export function schemaChangesOf({ schemas, written, owners }: SchemaHistory): SchemaChange[] {
  const parsed = schemas.map(rootsOf)
  const changes = new Map<string, SchemaChange>()
  const types = new Map<Root, string>()
  for (const group of written) {
    const writer = writerOf(group, parsed, owners)
    if (writer === undefined) continue
    const newer = parsed.slice(group.schema).flatMap(({ all }) => all)
    const reader = newer.findLast(({ names }) => names.includes(writer.names[0]!)) ?? writer
    const fields = (writer.part.fields?.() ?? []).map(({ name }) => name)
    types.set(reader, fields.toSorted().join())
    for (const change of compare(reader.part, writer.part, [], [], { left: FIELDS_MAX })) {
      const key = JSON.stringify(change)
      changes.set(key, { ...change, prefixes: [...(changes.get(key)?.prefixes ?? []), group.prefix] })
    }
  }
  const alike = [...Map.groupBy(types, ([, fields]) => fields).values()].filter(same => same.length > 1)
  const lookAlikes = alike.flat().map(([{ names }]): SchemaChange => ({ kind: 'type', path: [], name: names[0]!, prefixes: [] }))
  return [...changes.values(), ...lookAlikes]
}

type Found = SchemaChange extends infer Change ? (Change extends SchemaChange ? Omit<Change, 'prefixes'> : never) : never

/** `path` has the names of the reader, and `written` those of the writer. */
function* compare(reader: Part, writer: Part, path: string[], written: string[], budget: { left: number }): Generator<Found> {
  if (writer.unit !== undefined) yield { kind: 'unit', path: written, name: writer.unit }
  for (const [number, name] of writer.symbols ?? []) {
    const now = reader.symbols?.get(number) ?? name
    if (now !== name) yield { kind: 'symbol', path: written, name: `${name}, now ${now}` }
  }
  if (reader.fields === undefined || writer.fields === undefined || path.length >= DEPTH_MAX || budget.left <= 0) return
  const theirs = new Map(writer.fields().map(field => [field.ids[0], field]))
  const ours = reader.fields()
  budget.left -= ours.length
  for (const { name, ids, isOptional, isDefaulted, part } of ours) {
    const other = ids.map(id => theirs.get(id)).find(field => field !== undefined)
    if (other === undefined) {
      if (!isOptional) yield { kind: 'missing', path: [...path, name] }
      continue
    }
    // The writer of a row without a schema id is known only by its template, which states no defaults.
    if (other.isDefaulted ?? isDefaulted) yield { kind: 'default', path: [...written, other.name] }
    if (other.name !== name) yield { kind: 'renamed', path: [...path, name], written: [...written, other.name] }
    yield* compare(part, other.part, [...path, name], [...written, other.name], budget)
  }
}

interface Roots {
  readonly all: readonly Root[]
  at(message: WrittenRows['message']): Root | undefined
}

function rootsOf(source: SchemaSource): Roots {
  try {
    return source.type === 'AVRO' ? avroRoots(parseAvro(source).root) : protoRoots(layoutOf(source))
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    // A schema that is refused here cannot have filled the columns of any row.
    return protoRoots(null)
  }
}

/**
 * Returns the writer's type of a group of rows. For a value without a schema id the version is not stored, but its template lists the
 * columns that it filled.
 */
function writerOf({ schema, message, template }: WrittenRows, parsed: readonly Roots[], owners: SchemaHistory['owners']): Root | undefined {
  const root = parsed[schema]!.at(message)
  if (template === undefined || root === undefined) return root
  const layout = parsedColumnLayout(template.format, template.layout)
  return layout === null ? undefined : { names: root.names, part: columnPart(layout.root, new Map(owners)) }
}

function columnPart(type: ColumnType, owners: ReadonlyMap<string, string>): Part {
  if (type[0] === 'array') return columnPart(type[1] as ColumnType, owners)
  if (type[0] === 'map' || type[0] === 'nullable') return columnPart(type[2] as ColumnType, owners)
  if (typeof type === 'string' || (type[0] !== 'record' && type[0] !== 'union')) return {}
  const fields = (): Field[] =>
    type[1].map(([column, inner, number]) => {
      const name = owners.get(column) ?? column
      return { name, ids: [number ?? name], isOptional: true, part: columnPart(inner, owners) }
    })
  return { fields }
}

function avroRoots(type: AvroType): Roots {
  const root = { names: avroNames(type), part: avroPart(type) }
  return { all: [root], at: () => root }
}

/** Avro resolves names without their namespaces. */
function avroNames(type: AvroType): string[] {
  return 'name' in type ? [type.name, ...type.aliases].map(simpleNameOf) : [type.kind]
}

function avroPart(type: AvroType): Part {
  if (type.kind === 'array' || type.kind === 'map') return avroPart(type.element)
  if (type.kind === 'union') {
    const branches = type.branches.filter(({ kind }) => kind !== 'null')
    if (type.branches.length === 2 && branches.length === 1) return avroPart(branches[0]!)
    return { fields: () => branches.map(one => ({ name: avroNames(one)[0]!, ids: avroNames(one), isOptional: true, part: avroPart(one) })) }
  }
  if (type.kind === 'record') {
    const fields = (): Field[] =>
      Array.from(type.fields.values(), ({ name, aliases, type: inner, json }) => ({
        name,
        ids: [name, ...aliases],
        isOptional:
          (json['default'] ?? null) === null && (inner.kind === 'union' ? inner.branches : [inner]).some(one => one.kind === 'null'),
        part: avroPart(inner),
      }))
    return { fields }
  }
  const { logicalType, 'connect.name': declared, scale = 0 } = type.json
  if (logicalType === 'decimal') return { unit: `decimal of scale ${JSON.stringify(scale)}` }
  const unit = logicalType ?? declared
  return typeof unit === 'string' && /time|date|duration/i.test(unit) ? { unit } : {}
}

function protoRoots(layout: Layout | null): Roots {
  const declared = (messages: readonly DeclaredMessage[]): DeclaredMessage[] => messages.flatMap(one => [one, ...declared(one.nested)])
  const roots = new Map<LayoutType | undefined, Root>()
  for (const { name, type } of declared(layout?.messages ?? []))
    if (type !== null) roots.set(type, { names: [name], part: protoPart(type, layout!) })
  // The serializer of kafkajs writes no message indexes.
  return { all: [...roots.values()], at: message => (layout === null ? undefined : roots.get(messageLayout(layout, message)?.root)) }
}

function protoPart(reference: LayoutType, layout: Layout): Part {
  const type = resolved(reference, layout)
  if (typeof type === 'string') return {}
  if (type[0] === 'array' || type[0] === 'map') return protoPart(type[0] === 'array' ? type[1] : type[2], layout)
  // If an enum has several names for one number, the column has the first.
  if (type[0] === 'enum') return { symbols: new Map(type[1].map((name, at) => [type[2]![at]!, name] as const).toReversed()) }
  if (type[0] !== 'record') return {}
  const fields = (): Field[] =>
    type[1].map(([name, inner, number, mode]) => ({
      name,
      ids: [number!],
      isOptional: (mode === 'optional' || mode === 'group') && typeof inner !== 'object',
      isDefaulted: layout.defaulted?.includes(`${reference as number} ${name}`) === true,
      part: protoPart(inner, layout),
    }))
  return { fields }
}
