/** Checks a new query against the topics that are derived from its topic, which still read the fields of the former query (ADR 24). */
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import { columnName, groupKind } from '../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import type { Definition } from '../../sql/derive/calls.ts'
import { passesMessages, planOf } from '../../sql/derive/plan.ts'
import type { Plan, SourceShape } from '../../sql/derive/plan.ts'
import { onTopic } from '../../callers/caller.ts'
import type { CallContext } from '../../calls/call-context.ts'
import { rowFieldsOf } from '../../topics/row-fields.ts'

/** A descendant reads a field which the new query drops, or whose type it changes. */
export interface Conflict {
  readonly reader: TopicRecord
  readonly text: string
}

export interface Impact {
  readonly conflicts: Conflict[]
  /** The new `Plan.formerFields`. */
  readonly formerFields: string[]
}

const FORMER_MAX = 200
const LISTED_MAX = 20

export function impactOf(topic: TopicRecord, definition: Definition, { caller, parts }: CallContext): Impact {
  const [plan, readers] = [planOf(topic.derivation!), readersOf(topic, parts.broker.journal.state)]
  const [before, after] = [kindsOf(plan), kindsOf(definition.plan)]
  const written = after ?? (passesMessages(definition.plan) ? new Set(definition.fields.flatMap(fields => pathsIn(fields))) : null)
  const read = new Set(readers.flatMap(({ shape }) => namedIn(shape)))
  // If the output fields of the former query are unknown, use the fields that its descendants read.
  const former = new Set([...(before?.keys() ?? read), ...(plan.formerFields ?? [])].filter(path => written?.has(path) === false))
  const isDropped = (path: string): boolean => former.has(path) && plan.formerFields?.includes(path) !== true
  const isRetyped = (path: string): boolean =>
    before?.has(path) === true && after?.has(path) === true && before.get(path) !== after.get(path)
  const conflicts = readers.flatMap(({ reader, shape }) => {
    const name = caller.may(onTopic('DESCRIBE', reader.name)) ? reader.name : 'Another derived topic'
    const said = (paths: readonly string[], what: string): Conflict[] =>
      paths.length === 0 ? [] : [{ reader, text: `${name} reads ${paths.slice(0, LISTED_MAX).join(', ')}, ${what}` }]
    if (written === null) return before === null ? [] : said(namedIn(shape), `which the column value of ${topic.name} may lack.`)
    return [
      ...said(namedIn(shape).filter(isDropped), `which the new query of ${topic.name} does not write.`),
      ...said(pathsIn(shape.fields).filter(isRetyped), `to which the new query of ${topic.name} gives another type.`),
    ]
  })
  const formerFields = [...former].sort((a, b) => Number(read.has(b)) - Number(read.has(a))).slice(0, FORMER_MAX)
  return { conflicts, formerFields }
}

/** Returns the ancestors that no longer write a field which the query of this topic reads. */
export function outdatedSourcesOf({ derivation }: TopicRecord, state: JournalState): TopicRecord[] {
  return (derivation?.sources ?? []).flatMap((source, at) => {
    const [writers, found]: [Set<TopicRecord['id']>, TopicRecord[]] = [new Set([source.id]), []]
    for (const id of writers) {
      const writer = state.topics.get(id)
      if (writer?.derivation === undefined) continue
      const plan = planOf(writer.derivation)
      const former = new Set(plan.formerFields)
      if (former.size > 0 && namedIn(planOf(derivation!).sources[at]!).some(path => former.has(path))) found.push(writer)
      if (passesMessages(plan)) for (const next of writer.derivation.sources) writers.add(next.id)
    }
    return found
  })
}

/** Returns the queries that read the messages of a topic, directly or through topics that pass them on whole. */
function readersOf({ id }: TopicRecord, state: JournalState): { readonly reader: TopicRecord; readonly shape: SourceShape }[] {
  const links = state.topics.values().flatMap(topic => topic.derivation?.sources.map((source, at) => ({ source, topic, at })) ?? [])
  const [children, writers] = [Map.groupBy(links, ({ source }) => source.id), new Set([id])]
  const readers: ReturnType<typeof readersOf> = []
  for (const writer of writers)
    for (const { topic, at } of children.get(writer) ?? []) {
      const plan = planOf(topic.derivation!)
      readers.push({ reader: topic, shape: plan.sources[at]! })
      if (passesMessages(plan)) writers.add(topic.id)
    }
  return readers
}

/** Maps the path of each output column of a query to its type. All numbers count as one type, and so do all times. */
function kindsOf(plan: Plan): Map<string, string> | null {
  const entries = rowFieldsOf(plan)?.map(({ path, type, isList }) => {
    const kind = /^(\w+INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL.*)$/.test(type) ? 'number' : type.startsWith('TIMESTAMP') ? 'time' : type
    return [path.map((name, depth) => columnName(name, depth === 0)).join('.'), isList ? `${kind}[]` : kind] as const
  })
  return entries === undefined ? null : new Map(entries)
}

function namedIn({ named, fields, texts = [] }: SourceShape): string[] {
  const asText = texts.flatMap(text => text?.path.map((name, depth) => columnName(name, depth === 0)).join('.') ?? [])
  return [...new Set([...pathsIn(named ?? fields), ...asText])]
}

function pathsIn(type: ValueField['type'], parent = ''): string[] {
  if (typeof type === 'string' || groupKind(type) === 'map') return []
  if (groupKind(type) === 'list') return pathsIn((type[0]!.type as readonly ValueField[]).at(-1)!.type, parent)
  return type.flatMap(field => [parent + field.name, ...pathsIn(field.type, `${parent}${field.name}.`)])
}
