/** Inspects the newest message of a topic for the doctor: whether it is a Debezium change event, and what its schema says. */
import { parseMessage } from '../../../../storage/json/message-json.ts'
import { fieldsOf } from '../../../../storage/current/debezium/change-events.ts'
import { textOf } from '../../../../storage/current/debezium/connectors.ts'
import { lookUp } from '../../../../storage/schemas/schema-lookup.ts'
import type { SchemaLookup } from '../../../../storage/schemas/schema-lookup.ts'
import { idEnd, refAt } from '../../../../storage/values/schema/schema-ids.ts'
import type { ChangeSigns } from '../../../doctor/debezium.ts'
import type { Message } from '../../../calls/message-sample.ts'

type Members = Readonly<Record<string, unknown>>

type SourceTable = Omit<ChangeSigns, 'lacksKeys'>

/** Larger messages are not parsed. */
const VALUE_BYTES_MAX = 1024 * 1024
/** Finds the connector's name in an Avro schema, in the namespace of the record `source`. */
const CONNECTOR_SCHEMA = /"io\.debezium\.connector\.(\w+)/
/** The array element types for which the PostgreSQL connector has a placeholder that marks an omitted large value. */
const elementsWithPlaceholder: ReadonlySet<unknown> = new Set(['string', 'bytes', 'int32', 'int64', 'int', 'long'])
const LARGE_STRUCT = /^io\.debezium\.data\.(?:SparseDoubleVector|SparseVector|geometry\.Geo(?:metry|graphy))$/
const utf8 = new TextDecoder()

/** `messages` has the newest first. Returns null if the newest is no Debezium change event. Rejects if the registry does not answer. */
export async function changeSignsOf(messages: readonly Message[], schemas: SchemaLookup): Promise<ChangeSigns | null> {
  const [newest] = messages
  const source = newest === undefined || newest.value.length > VALUE_BYTES_MAX ? null : await sourceOf(newest.value, schemas)
  // A truncate event has no key either, so one message without a key proves little.
  return source && { ...source, lacksKeys: messages.length > 1 && messages.every(({ hasKey }) => !hasKey) }
}

async function sourceOf(value: Uint8Array, schemas: SchemaLookup): Promise<SourceTable | null> {
  if (idEnd(value, 0, value.length) < 0) return ofJson(parsed(utf8.decode(value)))
  const schema = await lookUp(schemas, refAt(value, 0))
  const connector = schema?.type === 'AVRO' ? CONNECTOR_SCHEMA.exec(schema.text)?.[1] : undefined
  return connector === undefined ? null : ofAvro(parsed(schema!.text), connector === 'mongo' ? 'mongodb' : connector)
}

function ofJson(message: Members): SourceTable | null {
  const envelope = 'payload' in message ? fieldsOf(message['payload']) : message
  const { connector } = fieldsOf(envelope['source'])
  if (typeof envelope['op'] !== 'string' || typeof connector !== 'string') return null
  const declared = listOf(listOf(fieldsOf(message['schema'])['fields']).find(({ field }) => field === 'after')?.['fields'])
  const hasFullIdentity = envelope['op'] === 'u' && (envelope['before'] ?? null) !== null
  const isFloats = (value: unknown): boolean => Array.isArray(value) && value.some(one => typeof one === 'number' && !Number.isInteger(one))
  const lists =
    declared.length > 0
      ? declared.filter(field => lacksPlaceholder(field, 'name')).map(({ field }) => String(field))
      : Object.entries(fieldsOf(envelope['after'])).flatMap(([name, value]) => (isFloats(value) ? name : []))
  return {
    connector,
    converter: 'JSON',
    lists: hasFullIdentity ? [] : lists,
    defaults: declared.filter(field => field['optional'] === true && (field['default'] ?? null) !== null).map(({ field }) => String(field)),
  }
}

/** Reads the columns from the field `before`, which defines the row's Avro record. `after` only refers to it by name. */
function ofAvro(schema: Members, connector: string): SourceTable | null {
  const before = listOf(schema['fields']).find(({ name }) => name === 'before')
  const fields = listOf(before?.['type']).flatMap(branch => listOf(branch['fields']))
  if (fields.length === 0 && (before === undefined || connector !== 'mongodb')) return null
  const hasDefault = (field: Members): boolean => Array.isArray(field['type']) && (field['default'] ?? null) !== null
  const isList = ({ type }: Members): boolean => listOf([type].flat()).some(branch => lacksPlaceholder(branch, 'connect.name'))
  const [defaults, lists] = [hasDefault, isList].map(test => fields.filter(test).map(({ name }) => String(name)))
  return { connector, converter: 'Avro', defaults: defaults!, lists: lists! }
}

/**
 * Whether `type` can hold large values for which the connector has no placeholder. `type` is in Kafka Connect's JSON or in Avro, and
 * `nameKey` is the member that names a logical type in that notation.
 */
function lacksPlaceholder(type: Members, nameKey: string): boolean {
  if (type['type'] !== 'array') return LARGE_STRUCT.test(textOf(type[nameKey]))
  const branch = [type['items']].flat().find(one => one !== 'null')
  const items = typeof branch === 'string' ? { type: branch } : fieldsOf(branch)
  const isPlain = items[nameKey] === undefined || /\.(?:Json|Uuid|Date)$/.test(textOf(items[nameKey]))
  return !(elementsWithPlaceholder.has(items['type']) && isPlain && items['connect.type'] !== 'int16')
}

function listOf(value: unknown): Members[] {
  return Array.isArray(value) ? value.map(fieldsOf) : []
}

function parsed(text: string): Members {
  try {
    return fieldsOf(parseMessage(text))
  } catch {
    // A message that is not JSON is no change event.
    return {}
  }
}
