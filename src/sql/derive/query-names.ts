/**
 * Renames the fields of a writer's schema to the names that a derived topic's query uses (ADR 146). Types, symbols and the set of
 * fields stay those of the writer.
 */
import { isNamedAlike } from '../../../storage/values/auto/resolution.ts'
import { allMessages, resolved } from '../../../storage/values/layout/layout.ts'
import type { Layout, LayoutField, LayoutType, RecordType } from '../../../storage/values/layout/layout.ts'
import { wireOf } from '../../../storage/values/protobuf/proto-skip.ts'

/** A type of the writer, and its version in the schema that the query knows. */
type Pair = readonly [written: LayoutType, known: LayoutType]

/** Returns the top-level types that both schemas have. There are none if they describe different events. */
export function commonRoots(writer: Layout, known: Layout): Pair[] {
  if (writer.format !== known.format) return []
  if (writer.format === 'avro') {
    const [from, to] = [writer.root, known.root]
    return typeof from !== 'number' || typeof to !== 'number' || areVersions(writer, from, known, to) ? [[from, to]] : []
  }
  const simple = (name: string): string => name.slice(name.lastIndexOf('.') + 1)
  const messages = allMessages(known.messages ?? [])
  const [byName, bySimpleName] = [Map.groupBy(messages, ({ name }) => name), Map.groupBy(messages, ({ name }) => simple(name))]
  return allMessages(writer.messages ?? []).flatMap(({ name, type }) => {
    const other = (byName.get(name) ?? bySimpleName.get(simple(name)))?.[0]!.type ?? null
    return type === null || other === null ? [] : [[type, other] as const]
  })
}

/** Returns a reader's layout that differs from `writer` only in the names of renamed fields. */
export function withQueryNames(writer: Layout, known: Layout): Layout {
  const [types, pairs, done] = [[...writer.types], commonRoots(writer, known), new Set<LayoutType>()]
  const aliases: Record<string, readonly string[]> = {}
  for (const pair of pairs) {
    const [written, others] = [recordsIn(pair[0], writer), recordsIn(pair[1], known)]
    for (const from of written.filter(index => !done.has(index))) {
      const to = written.length === 1 && others.length === 1 ? others[0] : others.find(other => areVersions(writer, from, known, other))
      if (to === undefined) continue
      done.add(from)
      const fields = fieldsOf(writer, from)
      const matches = (writer.format === 'avro' ? matchedByName : matchedByNumber)(writer, from, known, to)
      const taken = new Set(matches.map(match => match?.[0]))
      const renamed = fields.map(([name, type, ...wire], at): LayoutField => {
        const match = matches[at]
        if (match === undefined) return [taken.has(name) ? `${name} ${wire[0]}` : name, type, ...wire]
        pairs.push([type, match[1]])
        if (match[0] !== name) aliases[`${from} ${match[0]}`] = [name]
        return [match[0], type, ...wire]
      })
      types[from] = ['record', renamed]
    }
  }
  return { ...writer, types, aliases }
}

/** Returns the known field for each field of an Avro record. The aliases of both schemas count. */
function matchedByName(writer: Layout, from: number, known: Layout, to: number): (LayoutField | undefined)[] {
  const names = new Set(fieldsOf(writer, from).map(([name]) => name))
  const byName = new Map(fieldsOf(known, to).map(field => [field[0], field]))
  const gone = new Set(byName.keys().filter(name => !names.has(name)))
  const byAlias = new Map([...gone].flatMap(name => (known.aliases?.[`${to} ${name}`] ?? []).map(alias => [alias, name] as const)))
  return Array.from(names, name => {
    if (byName.has(name)) return byName.get(name)
    const earlier = [...(writer.aliases?.[`${from} ${name}`] ?? []), byAlias.get(name) ?? ''].find(alias => gone.delete(alias))
    return byName.get(earlier ?? '')
  })
}

/** Returns the known field for each field of a Protobuf message. A number with another name and another wire type is a new field. */
function matchedByNumber(writer: Layout, from: number, known: Layout, to: number): (LayoutField | undefined)[] {
  const byNumber = new Map(fieldsOf(known, to).map(field => [field[2], field]))
  return fieldsOf(writer, from).map(([name, type, number]) => {
    const field = byNumber.get(number)
    return field !== undefined && (field[0] === name || wireTypeOf(field[1], known) === wireTypeOf(type, writer)) ? field : undefined
  })
}

function wireTypeOf(reference: LayoutType, layout: Layout): number {
  const type = resolved(reference, layout)
  return typeof type === 'string' ? wireOf(type) : type[0] === 'array' ? wireTypeOf(type[1], layout) : wireOf(type[0])
}

/** Returns the indexes of the records that a type is, or has in its lists, maps and unions. */
function recordsIn(type: LayoutType, layout: Layout): number[] {
  if (typeof type === 'string') return []
  if (typeof type === 'number') return layout.types[type]![0] === 'record' ? [type] : []
  if (type[0] === 'union') return type[1].flatMap(([, branch]) => recordsIn(branch, layout))
  return type[0] === 'array' ? recordsIn(type[1], layout) : type[0] === 'map' ? recordsIn(type[2], layout) : []
}

function fieldsOf({ types }: Layout, record: number): readonly LayoutField[] {
  return (types[record] as RecordType)[1]
}

function areVersions(writer: Layout, from: number, known: Layout, to: number): boolean {
  return isNamedAlike(writer, from, known, to) || isNamedAlike(known, to, writer, from)
}
