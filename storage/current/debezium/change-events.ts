/**
 * Reads Debezium's events, as envelopes or flattened, from rows: from typed columns, and from JSON that is stored as bytes.
 *
 * Source: Debezium, "Data change events" of its connectors, and "New record state extraction".
 */
import { parseMessage } from '../../json/message-json.ts'
import { levelAt } from '../../values/leaf-column.ts'
import type { LeafValues } from '../../values/leaf-column.ts'
import { firstEntry, listStep } from '../../values/repeats.ts'
import { hasBytes, idEnd } from '../../values/schema/schema-ids.ts'
import { isInKeyStruct, isInSchemaStruct } from '../../values/value-fields.ts'
import { ValueWriter } from '../../values/value-writer.ts'
import { lengthAt } from '../../parquet/row-view.ts'
import type { RowView } from '../../parquet/row-view.ts'
import { PLACEHOLDER, connectors } from './connectors.ts'
import type { Source } from './connectors.ts'
import { originOf } from './origins.ts'
import type { Origin } from './origins.ts'

/** The struct that has the fields of an envelope: none, or `payload` if Kafka Connect's JSON includes its schema. */
export type EnvelopePath = readonly [] | readonly ['payload']

export interface ChangeEvent extends Origin {
  /** `read` is a row of a snapshot. */
  readonly kind: 'read' | 'write' | 'delete' | 'truncate'
  /** Whether it is a row of a snapshot of the whole table. */
  readonly isOfSnapshot: boolean
  readonly isInsert: boolean
  /** An update without its row, as MongoDB sends it with `capture.mode=change_streams`. */
  readonly lacksRow: boolean
  /** Whether it is an update without the row as it was before, or a flattened change that may be one. */
  readonly lacksBefore: boolean
}

/** What is known of a field: `group` is an object or a struct. */
export type FieldKind = 'string' | 'group' | 'null' | 'other'

export const envelopePaths: readonly EnvelopePath[] = [[], ['payload']]

export const envelopeFields: ReadonlySet<string> = new Set(['op', 'before', 'after', 'source', 'transaction', 'ts_ms', 'ts_us', 'ts_ns'])
const borderFields: ReadonlySet<string> = new Set(['status', 'id', 'event_count', 'data_collections'])
/** By a field of `source`, its names in a flattened change. `__ts_ms` is the time of the connector. */
const flatNames = new Map<string, readonly [string, string]>()
const kinds: ReadonlyMap<unknown, ChangeEvent['kind']> = new Map([
  ['r', 'read'],
  ['c', 'write'],
  ['u', 'write'],
  ['d', 'delete'],
  ['t', 'truncate'],
])
const placeholders = Array.from(new Set(connectors.values().flatMap(connector => connector.placeholders)), text => Buffer.from(text))
/**
 * The values that count as placeholders, which a connector sends for a large value that an UPDATE has left unchanged. A value that merely
 * contains one is ordinary. A STRING column stores a list as JSON text, so the text of a list of one placeholder
 * counts too.
 */
const wholePlaceholders = placeholders.flatMap(text => [text, Buffer.from(JSON.stringify([text.toString()]))])
/** JSON without one of these is no event, and is not parsed. */
const marks = [Buffer.from('"op"'), Buffer.from('"__deleted"')]
/** JSON without one of these is not parsed by `isNoChange`. */
const otherMarks = ['"ts_ms"', '"event_count"', '"connector"'].map(mark => Buffer.from(mark))
const none: readonly string[] = []
const NULL_PAYLOAD = Buffer.from(',"payload":null}')
const printed = new ValueWriter()
const utf8 = new TextDecoder()

/**
 * Whether these are the fields of an envelope, and not a user's own of the same names. `connector`: the kind of `source.connector`. JSON has
 * no column for a field that was always null, so `before` or `after` may be missing.
 */
export function isEnvelope(fields: ReadonlyMap<string, FieldKind>, connector: FieldKind | undefined): boolean {
  if (fields.get('op') !== 'string') return false
  if (connector === 'string') return true
  const states = ['before', 'after'].flatMap(name => fields.get(name) ?? [])
  return (
    states.length > 0 && states.every(kind => kind === 'group' || kind === 'null') && fields.keys().every(name => envelopeFields.has(name))
  )
}

/** Returns a field of the event in a row. For a struct, the result only tells that it is not null. */
type Fields = (name: string) => unknown

export class ChangeEvents {
  readonly #view: RowView
  readonly #columns: readonly EventColumns[]
  readonly #values: Buffer
  /** The position of the next occurrence of each of `marks` in `#values`, so that all values together are searched only once. */
  readonly #markAt = marks.map(() => -1)
  /** The leaves in which some row may have a placeholder. */
  #suspects: readonly LeafValues[] | undefined

  /** `envelopes`: where the table has the columns of envelopes. */
  constructor(view: RowView, envelopes: readonly EnvelopePath[]) {
    const { value, typed, rows } = view
    this.#view = view
    this.#columns = (typed === null ? [] : envelopePaths).flatMap(path => {
      const below = (typed?.leaves ?? []).filter(leaf => leaf.repeats === null && path.every((name, at) => leaf.path[at] === name))
      const columns = new EventColumns(
        below,
        path,
        envelopes.some(({ length }) => length === path.length),
      )
      return columns.isEnvelope || columns.has('__deleted') ? [columns] : []
    })
    this.#values = value === null ? Buffer.alloc(0) : Buffer.from(value.bytes.buffer, value.bytes.byteOffset, value.offsets[rows])
  }

  /** Rows must ascend from call to call. */
  at(row: number): ChangeEvent | undefined {
    const event = this.inColumnsAt(row)
    if (event !== undefined || !this.#hasMark(row)) return event
    for (const fields of this.#documentsAt(row)) {
      const field: Fields = name => fields[name]
      const found = isEnvelopeDocument(fields) ? envelopeEvent(field, name => fieldsOf(fields['source'])[name]) : flatEvent(field)
      if (found !== undefined) return found
    }
    return undefined
  }

  inColumnsAt(row: number): ChangeEvent | undefined {
    for (const columns of this.#columns) {
      columns.entry = this.#view.typed!.from + row
      const event = (columns.isEnvelope ? envelopeEvent(columns.field, columns.source) : undefined) ?? flatEvent(columns.field)
      if (event !== undefined) return event
    }
    return undefined
  }

  /**
   * Whether the event is an update without its row. Returns false if the event was read from typed columns while the message is also stored
   * as bytes: the columns may then lack a row that the message has.
   */
  lacksRowAt(row: number, { lacksRow }: ChangeEvent): boolean {
    return lacksRow && (lengthAt(this.#view.value, row) <= 0 || this.inColumnsAt(row) === undefined)
  }

  /** For a record of a database's topic that has no event: whether it is a change of a schema, a heartbeat, or the like. */
  isNoChange(row: number): boolean {
    const { typed, value } = this.#view
    for (const columns of this.#columns) {
      columns.entry = typed!.from + row
      if (columns.isEnvelope && isOtherMessage(columns.field, columns.source, () => columns.filled())) return true
    }
    const bytes = lengthAt(value, row) > 0 ? this.#values.subarray(value!.offsets[row], value!.offsets[row + 1]) : null
    if (bytes === null || !otherMarks.some(mark => bytes.includes(mark))) return false
    return this.#documentsAt(row).some(fields =>
      isOtherMessage(
        name => fields[name],
        name => fieldsOf(fields['source'])[name],
        () => Object.keys(fields),
      ),
    )
  }

  /** Whether the value is null inside Kafka Connect's JSON, which is what a flattened delete is by default. */
  hasNullPayload(row: number): boolean {
    const { typed, value } = this.#view
    const endsSo = (bytes: Uint8Array, start: number, end: number): boolean =>
      hasBytes(bytes, Math.max(start, end - NULL_PAYLOAD.length), end, NULL_PAYLOAD)
    if (lengthAt(value, row) >= 0) return endsSo(value!.bytes, value!.offsets[row]!, value!.offsets[row + 1]!)
    const hasField = (leaf: LeafValues): boolean =>
      leaf.repeats === null &&
      levelAt(leaf, typed!.from + row) === leaf.path.length &&
      leaf.path[0] !== 'schema' &&
      !isInKeyStruct(leaf.path)
    if (typed === null || typed.leaves.some(hasField)) return false
    printed.used = 0
    return printed.print(typed, row) && endsSo(printed.bytes, 0, printed.used)
  }

  /** The columns of the database for which a row has Debezium's placeholder. */
  leftOutAt(row: number): readonly string[] {
    const { value } = this.#view
    const found = this.#placeholdersAt(row)
    if (found.length > 0) return found.map(({ path }) => columnOf(path)!)
    if (lengthAt(value, row) <= 0 || !includesPlaceholder(this.#values.subarray(value!.offsets[row], value!.offsets[row + 1]))) return none
    const documents = this.#documentsAt(row)
    const envelope = documents.find(isEnvelopeDocument)
    const columns = envelope === undefined ? documents.findLast(fields => Object.keys(fields).length > 0) : fieldsOf(envelope['after'])
    return Object.keys(columns ?? {}).filter(name => includesPlaceholder(Buffer.from(JSON.stringify(columns![name]))))
  }

  /** The top-level columns whose whole value is the placeholder. */
  leftOutColumnsAt(row: number): readonly string[] {
    const found = this.#placeholdersAt(row)
    return found.length === 0 ? none : found.flatMap(({ path }) => (isWholeColumn(path) ? path[0]! : []))
  }

  #placeholdersAt(row: number): readonly LeafValues[] {
    const { typed } = this.#view
    this.#suspects ??= (typed?.leaves ?? []).filter(leaf => columnOf(leaf.path) !== undefined && mayHavePlaceholder(leaf))
    return this.#suspects.length === 0 ? this.#suspects : this.#suspects.filter(leaf => hasPlaceholder(leaf, typed!.from + row))
  }

  #hasMark(row: number): boolean {
    const [values, { value }] = [this.#values, this.#view]
    if (lengthAt(value, row) <= 0) return false
    const [start, end] = [value!.offsets[row]!, value!.offsets[row + 1]!]
    for (let mark = 0; mark < marks.length; mark++) {
      if (this.#markAt[mark]! < start) {
        const found = values.indexOf(marks[mark]!, start)
        this.#markAt[mark] = found < 0 ? values.length : found
      }
      if (this.#markAt[mark]! < end) return true
    }
    return false
  }

  /** The objects at `envelopePaths` in `value`. */
  #documentsAt(row: number): Readonly<Record<string, unknown>>[] {
    const { offsets } = this.#view.value!
    const [start, end] = [offsets[row]!, offsets[row + 1]!]
    try {
      const message = fieldsOf(parseMessage(utf8.decode(this.#values.subarray(Math.max(start, idEnd(this.#values, start, end)), end))))
      return [message, fieldsOf(message['payload'])]
    } catch {
      // Any other message is an ordinary value.
      return []
    }
  }
}

/** The fields of the events in typed columns, at one entry. */
class EventColumns {
  entry = 0
  readonly isEnvelope: boolean
  readonly #depth: number
  /** By the name of a top-level field. */
  readonly #leaves: ReadonlyMap<string, readonly LeafValues[]>
  readonly #fields = new Map<string, Scalars>()
  readonly #source = new Map<string, Scalars>()

  constructor(leaves: readonly LeafValues[], { length: depth }: EnvelopePath, isEnvelope: boolean) {
    this.isEnvelope = isEnvelope
    this.#depth = depth
    this.#leaves = Map.groupBy(leaves, ({ path }) => path[depth] ?? '')
    for (const leaf of leaves) {
      if (leaf.path.length === depth + 1) this.#fields.set(leaf.path[depth]!, new Scalars(leaf))
      if (leaf.path.length === depth + 2 && leaf.path[depth] === 'source') this.#source.set(leaf.path[depth + 1]!, new Scalars(leaf))
    }
  }

  readonly field: Fields = name =>
    name === 'after' || name === 'before' ? this.#isFilled(name) || undefined : this.#fields.get(name)?.at(this.entry)

  readonly source: Source = name => this.#source.get(name)?.at(this.entry)

  has(name: string): boolean {
    return this.#fields.has(name)
  }

  /** The fields of the message that are not null. */
  filled(): string[] {
    const isOfMessage = (name: string): boolean =>
      !this.#leaves.get(name)!.some(({ path }) => isInKeyStruct(path) || isInSchemaStruct(path))
    return [...this.#leaves.keys()].filter(name => this.#isFilled(name) && isOfMessage(name))
  }

  #isFilled(name: string): boolean {
    return this.#leaves.get(name)?.some(leaf => levelAt(leaf, this.entry) > this.#depth) ?? false
  }
}

/** A cached `scalarAt`. Most fields of `source` have the same text in each row, which is decoded once. */
class Scalars {
  readonly #leaf: LeafValues
  #start = 0
  #length = -1
  #text: unknown

  constructor(leaf: LeafValues) {
    this.#leaf = leaf
  }

  at(entry: number): unknown {
    const leaf = this.#leaf
    if (leaf.type !== 'string' || levelAt(leaf, entry) < leaf.path.length) return scalarAt(leaf, entry)
    const [{ bytes }, start] = [leaf, leaf.starts[entry]!]
    const length = leaf.ends[entry]! - start
    let isSame = length === this.#length
    for (let at = length - 1; isSame && at >= 0; at--) isSame = bytes[start + at] === bytes[this.#start + at]
    if (isSame) return this.#text
    this.#start = start
    this.#length = length
    return (this.#text = scalarAt(leaf, entry))
  }
}

function envelopeEvent(fields: Fields, source: Source): ChangeEvent | undefined {
  const op = fields('op')
  const kind = kinds.get(op)
  if (kind === undefined) return undefined
  const removes = kind === 'delete' || kind === 'truncate'
  const hasRow = (fields('after') ?? null) !== null
  const { connector, table, position, log, sourceMs } = originOf(source, kind === 'read')
  return {
    kind: removes && hasRow ? 'write' : kind,
    connector,
    table,
    position,
    log,
    sourceMs,
    isOfSnapshot: kind === 'read' && isFullSnapshot(source('snapshot')),
    isInsert: op === 'c',
    lacksRow: kind === 'write' && !hasRow,
    lacksBefore: op === 'u' && (fields('before') ?? null) === null,
  }
}

/** The transformation `ExtractNewRecordState` marks deletes with `__deleted`, and has the other fields if `add.fields` names them. */
function flatEvent(fields: Fields): ChangeEvent | undefined {
  const deleted = String(fields('__deleted'))
  if (deleted !== 'true' && deleted !== 'false') return undefined
  const op = fields('__op')
  const kind = deleted === 'true' ? 'delete' : op === 'c' || op === 'u' ? 'write' : 'read'
  const source: Source = name => {
    if (!flatNames.has(name)) flatNames.set(name, [`__source_${name}`, name === 'ts_ms' ? '' : `__${name}`])
    const [long, short] = flatNames.get(name)!
    return fields(long) ?? fields(short)
  }
  const { connector, table, position, log, sourceMs } = originOf(source, kind === 'read')
  const [isInsert, lacksBefore] = [op === 'c', op !== 'c' && op !== 'r']
  return { kind, connector, table, position, log, sourceMs, isOfSnapshot: false, isInsert, lacksRow: false, lacksBefore }
}

/** Whether this is a message with a `source` but no operation on a row, the beginning or end of a transaction, or a heartbeat. */
function isOtherMessage(fields: Fields, source: Source, names: () => readonly string[]): boolean {
  const connector = source('connector')
  // Debezium's only values of `op` are the keys of `kinds`, and `m` for a message in the database's log. Another producer may have its own
  // names for changes of rows.
  if (typeof connector === 'string')
    return (fields('after') ?? null) === null || (connectors.has(connector) && typeof fields('op') === 'string' && !kinds.has(fields('op')))
  const isBorder = fields('status') === 'BEGIN' || fields('status') === 'END'
  if (!isBorder && (fields('ts_ms') ?? null) === null) return false
  return names().every(name => name === 'ts_ms' || (isBorder && borderFields.has(name)))
}

/** An incremental snapshot runs beside the stream, and often has only some rows. */
function isFullSnapshot(snapshot: unknown): boolean {
  return typeof snapshot === 'string' && snapshot !== 'incremental' && snapshot !== 'false'
}

/** Returns a leaf's value, times in milliseconds. Returns undefined for null, and for types that the fields of events do not have. */
export function scalarAt(leaf: LeafValues | undefined, entry: number): string | number | boolean | undefined {
  if (leaf === undefined || levelAt(leaf, entry) < leaf.path.length) return undefined
  const { type, words, bytes, starts, ends } = leaf
  if (type === 'string') {
    const [start, end] = [starts[entry]!, ends[entry]!]
    return end - start === 1 ? String.fromCharCode(bytes[start]!) : utf8.decode(bytes.subarray(start, end))
  }
  if (type === 'boolean') return words[entry] !== 0
  if (type === 'integer' || type === 'date') return words[entry]
  if (type !== 'long' && type !== 'timestamp') return undefined
  return (words[entry * 2 + 1]! * 2 ** 32 + (words[entry * 2]! >>> 0)) / (type === 'long' ? 1 : 1000)
}

/** The column of the database that a leaf belongs to. */
function columnOf(path: readonly string[]): string | undefined {
  // A flattened row may have columns with the names of an envelope.
  if (isWholeColumn(path)) return path[0]
  const [first, second] = path[0] === 'payload' && path.length > 1 ? path.slice(1) : path
  return first === 'before' || isInKeyStruct(path) ? undefined : first === 'after' ? (second ?? first) : first
}

function isWholeColumn(path: readonly string[]): boolean {
  return path.length === 1 || (path.length === 3 && path[1] === listStep)
}

function mayHavePlaceholder({ type, repeats, bytes }: LeafValues): boolean {
  return type === 'string' || type === 'binary' ? includesPlaceholder(bytes) : repeats !== null
}

/** In a list, the placeholder is the first element. In a list of numbers, each of its bytes is one element. */
function hasPlaceholder(leaf: LeafValues, row: number): boolean {
  const first = firstEntry(leaf.repeats, row)
  if (levelAt(leaf, first) < leaf.path.length) return false
  if (leaf.type === 'string' || leaf.type === 'binary') {
    const [start, end] = [leaf.starts[first]!, leaf.ends[first]!]
    return wholePlaceholders.some(text => text.length === end - start && text.compare(leaf.bytes, start, end) === 0)
  }
  return (
    firstEntry(leaf.repeats, row + 1) - first === PLACEHOLDER.length && PLACEHOLDER.every((byte, at) => scalarAt(leaf, first + at) === byte)
  )
}

function includesPlaceholder({ buffer, byteOffset, length }: Uint8Array): boolean {
  return length >= PLACEHOLDER.length && placeholders.some(text => Buffer.from(buffer, byteOffset, length).includes(text))
}

function isEnvelopeDocument(fields: Readonly<Record<string, unknown>>): boolean {
  const found = new Map(Object.entries(fields).map(([name, value]) => [name, kindOf(value)]))
  return isEnvelope(found, kindOf(fieldsOf(fields['source'])['connector']))
}

function kindOf(value: unknown): FieldKind {
  if (value === null || value === undefined) return 'null'
  return typeof value === 'string' ? 'string' : typeof value === 'object' && !Array.isArray(value) ? 'group' : 'other'
}

export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return kindOf(value) === 'group' ? (value as Record<string, unknown>) : {}
}
