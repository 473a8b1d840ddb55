/** Finds the schemas that the consumers of a topic expect, for `bayou produce` and the console (ADR 22). */
import { ApiError } from './api-error.ts'
import type { Bytes } from './records.ts'
import type { Api } from './routes.ts'
import type { SubjectSummary } from './schemas.ts'
import type { TopicDetail } from './topics.ts'

export const typeNames = { AVRO: 'Avro', JSON: 'JSON Schema', PROTOBUF: 'Protobuf' } as const

export interface TopicSchema {
  /** For people, such as `schema 7 (Avro, orders-value)`. */
  readonly title: string
  /** Null if the registry could not be asked. */
  readonly type: SubjectSummary['type'] | null
  /** The input of `POST /schemas/:schema/encodings`, without the texts. */
  readonly encoding: { readonly schema: string; readonly message: string | null; readonly withId: boolean }
}

export interface TopicSchemas {
  readonly key: TopicSchema | null
  readonly value: TopicSchema | null
  /** Why the registry could not be asked. */
  readonly failure: ApiError | null
}

/** A firewall may silently drop connections to the HTTP port. */
const LOOKUP_MS = 5000
const ID_BYTES = 5

/** `detail` is null if the topic does not exist yet. Without the registry, the id in a recent value still shows that there is a schema. */
export async function topicSchemasOf(api: Api, topic: string, detail: TopicDetail | null): Promise<TopicSchemas> {
  const found = await attempt(signal => fromRegistry(api, topic, detail, signal))
  if (!(found instanceof ApiError)) return { ...found, failure: null }
  const id = await recentId(api, detail)
  return { key: null, value: id === null ? null : schemaOf({ id, type: null }), failure: found }
}

/** Whether the consumers of a schema fail on a key or value that is sent as it is. */
export function isUnencoded(
  { type, encoding }: TopicSchema,
  side: 'key' | 'value',
  text: string,
  headers: readonly { key: string }[],
): boolean {
  // An id begins with the byte 0, and a GUID with 1.
  if (text.charCodeAt(0) <= 1) return false
  const needsPrefix = encoding.withId && !headers.some(({ key }) => key === `__${side}_schema_id`)
  return needsPrefix || (type !== null && type !== 'JSON' && /^\s*\{\s*["}]/.test(text))
}

async function fromRegistry(
  api: Api,
  topic: string,
  detail: TopicDetail | null,
  signal: AbortSignal,
): Promise<Omit<TopicSchemas, 'failure'>> {
  // Where no schemas are in use, this is the only request.
  if ((await api.call('GET /subjects', {}, signal)).subjects.length === 0) return { key: null, value: null }
  const { subject = null, message = null } = detail === null ? {} : await api.call('GET /topics/:topic/subject', { topic }, signal)
  const names = [`${topic}-key`, subject ?? `${topic}-value`]
  const { subjects } = await api.call('POST /subject-summaries', { subjects: names }, signal)
  const [ofKey, ofValue] = names.map(name => subjects.find(one => one.name === name && one.id !== null))
  const key = ofKey === undefined ? null : schemaOf(ofKey)
  if (ofValue !== undefined && subject === null) return { key, value: schemaOf(ofValue, message) }
  // Subjects can be named after record types instead of topics, and the values of `bayou.value.subject` may or may not have ids.
  const id = await recentId(api, detail)
  const used = id === null ? null : await api.call('GET /schemas/:schema/source', { schema: String(id) }, signal).catch(nullIfUnknown)
  const latest = ofValue ?? used
  return { key, value: latest && schemaOf(latest, message, used !== null) }
}

function schemaOf(
  found: { id: number | null; type: TopicSchema['type']; name?: string },
  message: string | null = null,
  withId = true,
): TopicSchema {
  const { id, type, name = 'as in a recent record' } = found
  return {
    title: `schema ${id} (${type === null ? '' : `${typeNames[type]}, `}${name})`,
    type,
    encoding: { schema: String(id), message, withId },
  }
}

/** Returns the schema id in the last values of one partition. Null if they have none, or if the caller cannot read them. */
async function recentId(api: Api, detail: TopicDetail | null): Promise<number | null> {
  const partition = detail?.partitions.find(({ startOffset, endOffset }) => startOffset !== endOffset)?.partition
  if (detail === null || partition === undefined || !detail.operations.includes('READ')) return null
  // A cut that would split a character moves back by up to three bytes.
  const input = { topic: detail.name, partition, from: 'latest', limit: 5, truncate: ID_BYTES + 3 } as const
  const page = await attempt(signal => api.call('GET /topics/:topic/records', input, signal))
  return page instanceof ApiError ? null : (page.records.map(({ value }) => idOf(value)).findLast(id => id > 0) ?? null)
}

/** Returns 0 if the bytes begin with no id. */
function idOf(value: Bytes): number {
  const bytes =
    typeof value === 'string' ? new TextEncoder().encode(value) : Uint8Array.from(atob(value?.base64 ?? ''), one => one.charCodeAt(0))
  return bytes.length >= ID_BYTES && bytes[0] === 0 ? new DataView(bytes.buffer).getInt32(1) : 0
}

function nullIfUnknown(error: unknown): null {
  if (error instanceof ApiError && error.code === 'NO_SUCH_SCHEMA') return null
  throw error
}

/** Returns a refusal or a timeout instead of throwing it, because producing needs neither the registry nor the right to read. */
async function attempt<T>(ask: (signal: AbortSignal) => Promise<T>): Promise<T | ApiError> {
  const signal = AbortSignal.timeout(LOOKUP_MS)
  try {
    return await ask(signal)
  } catch (error) {
    if (signal.aborted) return new ApiError(503, 'REGISTRY_FAILED', 'the schemas of the topic were not found in time')
    if (error instanceof ApiError) return error
    throw error
  }
}
