/**
 * Says which fields, branches and named types of two schemas are versions of each other, for tables and derived topics alike. The
 * writer has written a value, and the reader reads it. The schema of a query (`Layout.queried`) may be the older one, so it is also matched
 * by the writer's aliases, and by promotions in reverse.
 *
 * Source: Avro specification 1.12, "Schema Resolution" and "Aliases".
 */
import { avroBaseOf } from '../layout/avro-base.ts'
import { allMessages, resolved } from '../layout/layout.ts'
import type { DeclaredMessage, InlineType, Layout, LayoutField, LayoutType, RecordType } from '../layout/layout.ts'

/** The reader's field or branch for each of the writer's that has one. The best matches come first. */
type Matches = Map<LayoutField, LayoutField>

/** Returns the name of the reader's field or branch for one of the writer's. `free` has those without a match so far, by name. */
type Rule = (own: LayoutField, free: ReadonlyMap<string, LayoutField>) => string | undefined

/** The types to which Avro promotes a type. */
const promotions: Readonly<Record<string, readonly string[]>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
}

const byName: Rule = ([name]) => name

function matchedBy(rules: readonly Rule[], written: readonly LayoutField[], read: readonly LayoutField[]): Matches {
  const matches: Matches = new Map()
  const free = new Map(read.map(field => [field[0], field]))
  for (const rule of rules) {
    for (const own of written) {
      const match = matches.has(own) ? undefined : free.get(rule(own, free) ?? '')
      if (match === undefined) continue
      matches.set(own, match)
      free.delete(match[0])
    }
  }
  return matches
}

/** `written` and `read` are the indexes of two records. */
export function matchFields(writer: Layout, written: number, reader: Layout, read: number): Matches {
  const [[, own], [, fields]] = [writer.types[written] as RecordType, reader.types[read] as RecordType]
  const names = new Set(own.map(([name]) => name))
  const renamed = new Map<string, string>()
  for (const [name] of fields.filter(field => !names.has(field[0]))) {
    const alias = reader.aliases?.[`${read} ${name}`]?.find(other => names.has(other) && !renamed.has(other))
    if (alias !== undefined) renamed.set(alias, name)
  }
  const byAlias: Rule = ([name]) => renamed.get(name)
  const byOwnAlias: Rule = ([name], free) => writer.aliases?.[`${written} ${name}`]?.find(alias => free.has(alias))
  if (reader.queried === 'newer') return matchedBy([byName, byOwnAlias, byAlias], own, fields)
  // An alias renames an older writer's field, so it takes precedence over a reader's field that now has the old name.
  return matchedBy(reader.queried === undefined ? [byAlias, byName] : [byAlias, byName, byOwnAlias], own, fields)
}

/** With `merges`, several plain numbers, or a text and bytes, can have the same match, and promotions also count in reverse. */
export function matchBranches(
  writer: Layout,
  written: readonly LayoutField[],
  reader: Layout,
  read: readonly LayoutField[],
  merges: boolean,
): Matches {
  const by =
    (isMatch: (from: LayoutType, to: LayoutType) => boolean): Rule =>
    ([, from], free) =>
      free.values().find(([, to]) => isMatch(from, to))?.[0]
  const byTypes = (isMatch: (from: number, to: number) => boolean): Rule =>
    by((from, to) => typeof from === 'number' && typeof to === 'number' && isMatch(from, to))
  const isPromoted = (from: LayoutType, to: LayoutType): boolean => promotions[baseOf(from, writer)]?.includes(baseOf(to, reader)) === true
  const rules = [
    byName,
    byTypes((from, to) => writer.named?.[from]?.name === reader.named?.[to]?.name),
    byTypes((from, to) => areVersions(writer, from, reader, to)),
    by((from, to) => typeof from !== 'number' && baseOf(from, writer) === baseOf(to, reader)),
    by(isPromoted),
    by((from, to) => merges && promotions[baseOf(to, reader)]?.includes(baseOf(from, writer)) === true),
  ]
  const matches = matchedBy(rules, written, read)
  if (!merges) return matches
  // In a struct, a newer writer's number keeps a field of its own if that of another branch might round it.
  const keepsExact = reader.queried === 'newer' && read.length > 1
  const isRounded = (from: LayoutType, to: LayoutType): boolean => keepsExact && (from === 'long' || to === 'float')
  // Its bytes keep their own branch too, because they need not be a text.
  const mayShare = ([, type]: LayoutField): boolean => type === baseOf(type, writer) && !(reader.queried === 'newer' && type === 'bytes')
  const isDecimal = (type: LayoutType): boolean => kindOf(resolved(type, reader)) === 'decimal'
  for (const own of written.filter(branch => !matches.has(branch) && mayShare(branch))) {
    const shared = read.find(([, to]) => isPromoted(own[1], to) && !isRounded(own[1], to) && !isDecimal(to))
    if (shared !== undefined) matches.set(own, shared)
  }
  return matches
}

/**
 * Returns the reader's Protobuf message for each of the writer's that has its name. Both are indexes. The packages may differ only if the
 * writer has all the reader's top-level messages, because unrelated messages often have the same simple name.
 */
export function matchMessages(writer: Layout, reader: Layout): Map<LayoutType, number> {
  const [own, known] = [byNameInPackage(writer), byNameInPackage(reader)]
  const isSameFile = (reader.messages ?? []).every(({ name }) => own.has(simpleName(name)))
  const pairs = [...own].flatMap(([key, { name, type }]) => {
    const other = known.get(key)
    return type === null || other?.type == null || (other.name !== name && !isSameFile) ? [] : [[type, other.type] as const]
  })
  return new Map(pairs)
}

function byNameInPackage({ messages = [] }: Layout): Map<string, DeclaredMessage> {
  const start = (messages[0]?.name.lastIndexOf('.') ?? -1) + 1
  return new Map(allMessages(messages).map(message => [message.name.slice(start), message]))
}

function baseOf(type: LayoutType, layout: Layout): string {
  return typeof type === 'number' ? 'named' : kindOf(avroBaseOf(resolved(type, layout)))
}

/** Whether a named type of the reader is a version of one of the writer. Namespaces do not count. */
export function areVersions(writer: Layout, written: number, reader: Layout, read: number): boolean {
  return isNewerName(writer, written, reader, read) || (reader.queried !== undefined && isNewerName(reader, read, writer, written))
}

/** Whether a type of `newer` has the name of a type of `older`, or has it as an alias. */
function isNewerName(older: Layout, before: number, newer: Layout, after: number): boolean {
  const [from, to] = [older.named?.[before], newer.named?.[after]]
  return from !== undefined && to !== undefined && [to.name, ...(to.aliases ?? [])].some(name => simpleName(name) === simpleName(from.name))
}

/** Returns the branches of a union. Any other type counts as a union with a single branch. */
export function branchesOf(reference: LayoutType, layout: Layout): readonly LayoutField[] {
  const type = resolved(reference, layout)
  if (typeof type !== 'string' && type[0] === 'union') return type[1]
  const name = typeof reference === 'number' ? layout.named?.[reference]?.name : undefined
  return [[name === undefined ? kindOf(avroBaseOf(type)) : simpleName(name), reference]]
}

export function hasValue([, type]: LayoutField): boolean {
  return type !== 'null'
}

export function kindOf(type: InlineType): string {
  return typeof type === 'string' ? type : type[0]
}

export function simpleName(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1)
}
