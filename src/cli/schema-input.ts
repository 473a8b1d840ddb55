/** The input of `bayou produce` for a topic that has schemas: it is encoded with them, or else gets a warning. */
import { isUtf8 } from 'node:buffer'
import { ApiError } from '../http/api/contract/api-error.ts'
import type { Api } from '../http/api/contract/routes.ts'
import { ENCODED_TEXTS_MAX } from '../http/api/contract/schemas.ts'
import { isUnencoded } from '../http/api/contract/topic-schemas.ts'
import type { TopicSchema, TopicSchemas } from '../http/api/contract/topic-schemas.ts'
import type { Entry } from './record-lines.ts'

type Side = 'key' | 'value'
export type Entries = AsyncIterable<readonly Entry[]>

const sides: readonly Side[] = ['key', 'value']
/** A request stays within the limits of the HTTP API even if JSON escapes every byte. */
const REQUEST_BYTES = 1_000_000
const INSPECTED_BYTES = 100

/** Warns once for keys and once for values. */
export class SchemaCheck {
  readonly #topic: string
  readonly #unwarned: Record<Side, TopicSchema | null>
  readonly #warn: (text: string) => void

  constructor(topic: string, { key, value }: TopicSchemas, warn: (text: string) => void) {
    this.#topic = topic
    this.#unwarned = { key, value }
    this.#warn = warn
  }

  /** Call it before the entries are sent. `shared` are the headers of all records. */
  add(entries: readonly Pick<Entry, Side | 'headers'>[], shared: readonly { key: string }[]): void {
    for (const side of sides) {
      const schema = this.#unwarned[side]
      if (schema === null) continue
      const isFound = entries.some(
        ({ [side]: content, headers = [] }) =>
          content !== null && isUnencoded(schema, side, content.toString('latin1', 0, INSPECTED_BYTES), [...headers, ...shared]),
      )
      if (!isFound) continue
      this.#unwarned[side] = null
      this.#warn(
        `the ${side}s of ${this.#topic} use ${schema.title}, but the input is sent unencoded, so consumers that expect the schema will fail to deserialize it. ` +
          'Pass --encode to encode JSON with the schema, or --no-encode to suppress this warning',
      )
    }
  }
}

/** Returns the schemas for `--encode`, with the Protobuf message that the user has named. Throws ApiError if there are none. */
export function requiredSchemas(topic: string, { key, value, failure }: TopicSchemas, message: string | undefined): TopicSchemas {
  if (failure !== null) throw failure
  if (key === null && value === null)
    throw new ApiError(
      404,
      'NO_SUCH_SUBJECT',
      `no schema was found for the topic ${topic}`,
      `Register one under the subject ${topic}-value.`,
    )
  return { key, value: value && { ...value, encoding: { ...value.encoding, message: message ?? value.encoding.message } }, failure }
}

/** Throws ApiError at an entry that does not fit, after it has yielded those before. `unit` is what `Entry.line` counts. */
export function encoded(input: Entries, api: Api, schemas: TopicSchemas, unit: string): Entries {
  return sides.reduce((entries, side) => (schemas[side] === null ? entries : encodedSide(entries, api, side, schemas[side], unit)), input)
}

async function* encodedSide(input: Entries, api: Api, side: Side, { title, encoding }: TopicSchema, unit: string): Entries {
  for await (const entries of input) {
    for (let at = 0; at < entries.length;) {
      const texts = firstTexts(entries.slice(at, at + ENCODED_TEXTS_MAX), side)
      const { values, error } =
        texts.length > 0
          ? await api.call('POST /schemas/:schema/encodings', { ...encoding, texts })
          : { values: [], error: entries[at]![side] === null ? null : 'it is not UTF-8' }
      const done: Entry[] = []
      for (let used = 0; at < entries.length && (used < values.length || entries[at]![side] === null); at++) {
        const entry = entries[at]!
        const content = entry[side] === null ? null : Buffer.from(values[used++]!.base64, 'base64')
        const changed = { ...entry, [side]: content }
        done.push({ ...changed, bytes: Buffer.byteLength(changed.key ?? '') + (changed.value?.length ?? 0) })
      }
      yield done
      if (error === null) continue
      const message = `the ${side} of ${unit} ${entries[at]!.line} does not match ${title}: ${error}`
      throw new ApiError(400, 'INVALID_RECORD', message, `Only the ${unit}s before it were sent.`)
    }
  }
}

/** Returns the texts for one request. They end before bytes that are not UTF-8. */
function firstTexts(entries: readonly Entry[], side: Side): string[] {
  const texts: string[] = []
  let bytes = 0
  for (const { [side]: content } of entries) {
    if (content === null) continue
    bytes += Buffer.byteLength(content)
    if ((bytes > REQUEST_BYTES && texts.length > 0) || (typeof content !== 'string' && !isUtf8(content))) break
    texts.push(content.toString())
  }
  return texts
}
