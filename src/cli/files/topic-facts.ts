/** What a topic expects of the records of a file. Nothing is known of a topic that is new, or that the user may only write to. */
import { messageOrUndefined } from '../../../storage/json/message-json.ts'
import { parseTime } from '../../../storage/values/json-forms/time-reader.ts'
import { columnName } from '../../../storage/values/value-fields.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Api } from '../../contract/routes.ts'
import type { Table } from '../../contract/tables.ts'
import type { TopicDetail } from '../../contract/topics.ts'
import { usageError } from '../failure.ts'
import type { ColumnType } from './csv-readings.ts'

const RECENT_RECORDS = 1000
/** The default of `message.timestamp.after.max.ms`. */
const AHEAD_MS = 3_600_000

/** What a JSON value looks like. */
export type ValueKind = ColumnType | 'object'

/** By the names of Delta's types. All others hold text. */
const COLUMN_KINDS: readonly (readonly [RegExp, ValueKind])[] = [
  [/^(integer|long|float|double|decimal)$/, 'number'],
  [/^(date|timestamp)/, 'date'],
  [/^boolean$/, 'boolean'],
  [/^(struct|map)$/, 'object'],
]

/** The fields that have one type in the newest records. */
export async function recentTypes(api: Api, detail: TopicDetail | null): Promise<Map<string, ColumnType>> {
  const types = new Map<string, ColumnType | null>()
  for (const object of await recentObjects(api, detail)) {
    for (const [name, member] of Object.entries(object)) {
      if (member === null) continue
      const [type, before = type] = [typeOf(member), types.get(name)]
      const areStrings = [type, before].every(one => one === 'text' || one === 'date')
      types.set(name, type === before ? type : areStrings ? 'text' : null)
    }
  }
  return new Map([...types].filter((entry): entry is [string, ColumnType] => entry[1] !== null))
}

/**
 * The kinds of values that a topic has in the fields of a file: those of its newest records, or else that of the field's column. Both maps
 * are by the paths that type hints use.
 */
export async function presentKinds(
  api: Api,
  detail: TopicDetail | null,
  types: ReadonlyMap<string, string>,
): Promise<Map<string, Set<ValueKind>>> {
  const kinds = new Map<string, Set<ValueKind>>()
  const note = (path: string, value: unknown): void => {
    if (!types.has(path)) return
    for (const element of [value].flat(Infinity).filter(one => one !== null)) {
      const kind = typeOf(element) ?? 'object'
      kinds.getOrInsert(path, new Set()).add(kind)
      if (kind === 'object')
        for (const [name, member] of Object.entries(element as object)) note(`${path}.${types.get(path) === 'map' ? '*' : name}`, member)
    }
  }
  for (const object of await recentObjects(api, detail)) for (const [name, member] of Object.entries(object)) note(name, member)
  for (const found of kinds.values()) if (found.has('text')) found.delete('date')
  const others = [...types.keys()].filter(path => !kinds.has(path))
  if (others.length === 0 || detail?.operations.includes('READ') !== true || detail.records === 0) return kinds
  const columns = await columnsOf(api, detail.name)
  for (const path of others) {
    const type = columnTypeAt(path, columns)
    if (type !== undefined) kinds.set(path, new Set([COLUMN_KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? 'text']))
  }
  return kinds
}

/** Only the HTTP port lists the columns, and loading a file does not need that port. */
async function columnsOf(api: Api, topic: string): Promise<Table['columns']> {
  try {
    return (await api.call('GET /topics/:topic/table', { topic })).columns
  } catch (error) {
    if (error instanceof ApiError) return []
    throw error
  }
}

/** Returns the name of the type inside any lists. The API lists each member of a struct, but those inside a list only in its type. */
function columnTypeAt(path: string, columns: Table['columns']): string | undefined {
  const names = path.split('.').map((name, at) => columnName(name, at === 0).toLowerCase())
  const wanted = `${names.join('.')}.`
  for (const { name, type } of columns) {
    const own = `${name.toLowerCase()}.`
    if (own === wanted) return /^(?:array<)*(\w+)/.exec(type)![1]
    if (own.startsWith(wanted)) return 'struct'
    if (wanted.startsWith(own)) return new RegExp(`[<,]${RegExp.escape(names.at(-1)!)}:(?:array<)*(\\w+)`, 'i').exec(type)?.[1]
  }
  return undefined
}

async function recentObjects(api: Api, detail: TopicDetail | null): Promise<object[]> {
  if (detail?.operations.includes('READ') !== true) return []
  const { records } = await api.call('GET /topics/:topic/records', { topic: detail.name, from: 'latest', limit: RECENT_RECORDS })
  return records.map(({ value }) => (typeof value === 'string' && value.startsWith('{') ? messageOrUndefined(value) : undefined) ?? {})
}

function typeOf(value: unknown): ColumnType | null {
  if (typeof value === 'string') return parseTime(value, { seconds: 0, nanos: 0 }) === null ? 'text' : 'date'
  return typeof value === 'number' ? 'number' : typeof value === 'boolean' ? 'boolean' : null
}

/** How far a timestamp may be in the future. Throws ApiError if the topic would replace it. */
export async function aheadMsOf(api: Api, detail: TopicDetail | null): Promise<number> {
  if (detail === null) return AHEAD_MS
  if (!detail.operations.includes('DESCRIBE_CONFIGS')) return Infinity
  const { configs } = await api.call('GET /topics/:topic/configs', { topic: detail.name })
  const config = (wanted: string): string | null | undefined => configs.find(({ name }) => name === wanted)?.value
  if (config('message.timestamp.type') === 'LogAppendTime')
    throw usageError(`--timestamp-column has no effect, because ${detail.name} has message.timestamp.type=LogAppendTime`)
  return Number(config('message.timestamp.after.max.ms') ?? AHEAD_MS)
}
