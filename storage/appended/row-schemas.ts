/** The schemas with which appended rows become messages: the latest versions of the subjects of their topic. */
import type { AddFile } from '../delta/actions.ts'
import { StoreError } from '../objects/object-store.ts'
import type { MessageSchema } from '../parquet/foreign/messages/row-messages.ts'
import type { SchemaLayouts, SizedSchema } from '../schemas/schema-layouts.ts'
import { messageLayout } from '../values/layout/layout.ts'
import type { DeclaredMessage, Layout } from '../values/layout/layout.ts'
import { hasSchemas } from '../values/value-formats.ts'
import type { AppendedShard } from './types.ts'

/** A key or value without a schema is encoded as JSON. */
export interface RowSchemas {
  readonly value: MessageSchema | null
  readonly key: MessageSchema | null
  /** Tags for the add actions of the files with these rows. */
  readonly tags: Readonly<Record<string, string>>
}

type Layouts = Pick<SchemaLayouts, 'byRef' | 'latest'>

/** Tags of an add action: the ids of the schemas, so that the file can be written again with the same bytes. */
const idTags = { value: 'bayou.valueSchema', key: 'bayou.keySchema' } as const

/**
 * Returns the schemas for the keys and values of a topic's appended rows. If `written` is given, returns those with which that file was
 * written. Throws StoreError if the registry does not answer.
 */
export async function rowSchemasOf({ name, config }: AppendedShard, layouts: Layouts, written?: AddFile): Promise<RowSchemas> {
  const { format, keyFormat, subject, message } = config.values ?? {}
  const tags: Record<string, string> = {}
  const find = async (part: keyof typeof idTags, named?: string, wanted?: string): Promise<MessageSchema | null> => {
    const stated = written?.tags?.[idTags[part]]
    if (written !== undefined && stated === undefined) return null
    const asked = named ?? `${name}-${part}`
    const found = await (stated === undefined ? layouts.latest(asked) : layouts.byRef(Number(stated)))
    if (found.schema === 'registry') throw new StoreError('unavailable', `the schema registry does not answer for ${asked}`)
    const id = stated === undefined ? found.id : Number(stated)
    const isAuto = (part === 'key' ? keyFormat : format) === 'auto'
    const known = isAuto && typeof found.schema !== 'string' ? (found.schema.declared ?? found.schema) : found.schema
    const schema = id === undefined ? null : messageSchemaOf(known, named === undefined ? id : null, wanted)
    // With `auto`, a topic needs no subject.
    if (found.schema === 'unknown-schema' && isAuto) return null
    if (schema === null) return { schema: 'none', prefix: new Uint8Array(0) }
    tags[idTags[part]] = String(id)
    return schema
  }
  const [value, key] = await Promise.all([
    hasSchemas(format) ? find('value', subject, message) : null,
    hasSchemas(keyFormat) ? find('key') : null,
  ])
  return { value, key, tags }
}

/** `id`: the schema id for the prefix of each message; null if messages have no prefix. */
function messageSchemaOf(schema: SizedSchema['schema'], id: number | null, message?: string): MessageSchema | null {
  if (typeof schema === 'string' && schema !== 'json') return null
  const layout = schema === 'json' ? schema : messageLayout(schema, message ?? [])
  if (layout === null) return null
  if (id === null) return { schema: layout, prefix: new Uint8Array(0) }
  const indexes = layout === 'json' || layout.messages === undefined ? [] : indexBytesOf(layout)
  return { schema: layout, prefix: Uint8Array.of(0, id >>> 24, id >>> 16, id >>> 8, id, ...indexes) }
}

/** The message indexes of Confluent's wire format: their number and each of them as zigzag varints, or only 0 for the first message. */
function indexBytesOf({ messages, root }: Layout): number[] {
  const indexes = indexesOf(messages!, root as number)!
  return (indexes.join() === '0' ? [0] : [indexes.length, ...indexes]).flatMap(number => varintOf(number * 2))
}

function indexesOf(messages: readonly DeclaredMessage[], type: number): number[] | null {
  for (const [index, message] of messages.entries()) {
    const inner = message.type === type ? [] : indexesOf(message.nested, type)
    if (inner !== null) return [index, ...inner]
  }
  return null
}

function varintOf(number: number): number[] {
  return number < 0x80 ? [number] : [(number & 0x7f) | 0x80, ...varintOf(number >>> 7)]
}
