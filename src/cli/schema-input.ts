/** The input of `bayou produce` for a topic that has schemas: it is encoded with them, or else gets a warning. */
import { isUtf8 } from 'node:buffer'
import { ApiError } from '../contract/api-error.ts'
import type { Api } from '../contract/routes.ts'
import { isUnencoded } from '../contract/topic-schemas.ts'
import type { TopicSchema, TopicSchemas } from '../contract/topic-schemas.ts'
import { withOwnImportsResolved } from '../runtime/own-imports.ts'
import type { Entry } from './record-lines.ts'

type Side = 'key' | 'value'
export type Entries = AsyncIterable<readonly Entry[]>
/** Each throws ApiError. `unit` is what `Entry.line` counts. */
type Encoders = Readonly<Record<Side, (entry: Entry, unit: string) => Entry['value']>>

const sides: readonly Side[] = ['key', 'value']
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

/** For `--encode`. `message` is the Protobuf message that the user has named. Throws ApiError if the topic has no schema. */
export async function encodersOf(api: Api, topic: string, schemas: TopicSchemas, message: string | undefined): Promise<Encoders> {
  const { key, value, failure } = schemas
  if (failure !== null) throw failure
  if (key === null && value === null)
    throw new ApiError(
      404,
      'NO_SUCH_SUBJECT',
      `no schema was found for the topic ${topic}`,
      `Register one under the subject ${topic}-value.`,
    )
  const { encoderOf } = await withOwnImportsResolved(() => import('../display/encode-values.ts'))
  const ofSide = async (side: Side, named?: string): Promise<Encoders[Side]> => {
    if (schemas[side] === null) return ({ [side]: content }) => (typeof content === 'string' ? Buffer.from(content) : content)
    const { title, encoding } = schemas[side]
    const schema = await api.call('GET /schemas/:schema/source', { schema: encoding.schema })
    const encode = encoderOf(schema, { ...encoding, message: named ?? encoding.message })
    return ({ [side]: content, line }, unit) => {
      const result =
        content === null ? null : typeof content === 'string' || isUtf8(content) ? encode(content.toString()) : 'it is not UTF-8'
      if (typeof result !== 'string') return result
      const problem = `the ${side} of ${unit} ${line} does not match ${title}: ${result}`
      throw new ApiError(400, 'INVALID_RECORD', problem, `Only the ${unit}s before it were sent.`)
    }
  }
  return { key: await ofSide('key'), value: await ofSide('value', message) }
}

/** Throws ApiError at an entry that does not fit, after it has yielded those before. */
export async function* encoded(input: Entries, encoders: Encoders, unit: string): Entries {
  for await (const entries of input) {
    const done: Entry[] = []
    try {
      for (const entry of entries) {
        const [key, value] = [encoders.key(entry, unit), encoders.value(entry, unit)]
        done.push({ ...entry, key, value, bytes: (key?.length ?? 0) + (value?.length ?? 0) })
      }
    } finally {
      yield done
    }
  }
}
