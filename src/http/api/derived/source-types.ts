/**
 * Finds the fields of a source whose SQL types no table has. In a table, a time without a zone counts as UTC, so `AT TIME ZONE` would shift
 * it the wrong way. The query of a derived source knows these types, and so does an Avro schema.
 */
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { jsonOrUndefined } from '../../../../storage/json/json-or-undefined.ts'
import type { SchemaSource } from '../../../../storage/schemas/schema-lookup.ts'
import type { Broker } from '../../../api/common/services.ts'
import type { QuerySource } from '../../../sql/derive/calls.ts'
import { planOf } from '../../../sql/derive/plan.ts'
import { passesMessages, rowFieldsOf } from './row-fields.ts'

type Types = NonNullable<QuerySource['types']>
type JsonObject = Record<string, unknown>

/** A recursive record has no columns, and a few records that refer to each other can have very many paths. */
const PATHS_MAX = 20_000

/** `schemaIds` are those of the source's messages, the newest first. Rejects if the registry does not answer. */
export async function sourceTypesOf(
  topic: TopicRecord,
  schemaIds: readonly number[],
  broker: Pick<Broker, 'schemas' | 'journal'>,
): Promise<Types> {
  const types = new Map<string, Types[number]>()
  for (const schema of await Promise.all(schemaIds.map(id => broker.schemas.byId(id))))
    for (const entry of schema?.type === 'AVRO' ? timesOfAvro(schema) : [])
      if (!types.has(entry[0].join('\0'))) types.set(entry[0].join('\0'), entry)
  return [...types.values(), ...typesOfRows(topic, broker)].filter(([, type]) => /^(TIME|TIMESTAMP|INTERVAL)$/.test(type))
}

function typesOfRows({ derivation }: TopicRecord, broker: Pick<Broker, 'journal'>): Types {
  const plan = derivation && planOf(derivation)
  if (plan === undefined) return []
  if (!passesMessages(plan))
    return (rowFieldsOf(plan) ?? []).map(({ path, type }) => [path, type.replace(/^TIMESTAMP_[MN]?S$/, 'TIMESTAMP')])
  // Whole messages have a type only if all their sources agree.
  const all = derivation!.sources
    .map(({ id }) => broker.journal.state.topics.get(id))
    .map(source => (source ? typesOfRows(source, broker) : []))
  return all[0]!.filter(entry => all.every(types => types.some(other => JSON.stringify(other) === JSON.stringify(entry))))
}

/** Returns the fields with the logical types `timestamp-*` and `local-timestamp-*`. */
export function timesOfAvro({ text, dependencies }: SchemaSource): Types {
  const [records, times]: [Map<unknown, JsonObject>, Types[number][]] = [new Map(), []]
  let paths = 0
  const visit = (type: unknown, path: readonly string[], around: readonly unknown[]): void => {
    if (Array.isArray(type)) return type.forEach(branch => visit(branch, path, around))
    const one = (typeof type === 'string' ? records.get(type.split('.').at(-1)) : type) as JsonObject | null | undefined
    if (typeof one !== 'object' || one === null || around.includes(one) || paths++ > PATHS_MAX) return
    const [, isLocal] = /^(local-)?timestamp-/.exec(String(one['logicalType'])) ?? ['', null]
    if (isLocal !== null) times.push([path, isLocal === undefined ? 'TIMESTAMPTZ' : 'TIMESTAMP'])
    if (!Array.isArray(one['fields'])) return visit(one['items'] ?? one['type'], path, around)
    records.set(String(one['name']).split('.').at(-1), one)
    for (const field of one['fields'] as JsonObject[]) visit(field['type'], [...path, String(field['name'])], [...around, one])
  }
  for (const schema of [...dependencies, { text }]) {
    times.length = 0
    visit(jsonOrUndefined(schema.text), [], [])
  }
  return times
}
