/**
 * Finds Debezium's deletes and truncates among rows: in typed columns, and in JSON that is stored whole.
 *
 * Source: Debezium, "Data change events" of the connectors for PostgreSQL and MySQL.
 */
import { levelAt } from '../values/leaf-column.ts'
import type { LeafValues } from '../values/leaf-column.ts'
import { idEnd } from '../values/schema/schema-ids.ts'
import { lengthAt } from './row-view.ts'
import type { RowView } from './row-view.ts'

/** The struct that has the fields of an envelope: none, or `payload` if Kafka Connect's JSON includes its schema. */
export type EnvelopePath = readonly [] | readonly ['payload']

export type Removal = 'delete' | 'truncate'

/** What is known of a field: `group` is an object or a struct. */
export type FieldKind = 'string' | 'group' | 'null' | 'other'

export const envelopePaths: readonly EnvelopePath[] = [[], ['payload']]

const envelopeFields: ReadonlySet<string> = new Set(['op', 'before', 'after', 'source', 'transaction', 'ts_ms', 'ts_us', 'ts_ns'])
const removals: ReadonlyMap<unknown, Removal> = new Map([
  ['d', 'delete'],
  ['t', 'truncate'],
])
const OP_NAME = Buffer.from('"op"')
const REMOVING_OP = /^\s*:\s*"[dt]"/
/** Bytes after the name in which its value is looked for. */
const OP_BYTES_MAX = 32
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

export class ChangeEvents {
  readonly #view: RowView
  readonly #columns: readonly { readonly op: LeafValues; readonly after: readonly LeafValues[] }[]
  readonly #values: Buffer
  /** Of the next `"op"` in `#values`, so that all values together are searched once. */
  #nameAt = -1

  /** `envelopes`: where the table has the columns of envelopes. */
  constructor(view: RowView, envelopes: readonly EnvelopePath[]) {
    const { value, typed, rows } = view
    const below = (path: readonly string[]): LeafValues[] =>
      (typed?.leaves ?? []).filter(leaf => leaf.repeats === null && path.every((name, at) => leaf.path[at] === name))
    this.#view = view
    this.#columns = envelopes.flatMap(path => {
      const op = below([...path, 'op']).find(({ type }) => type === 'string')
      return op === undefined ? [] : [{ op, after: below([...path, 'after']) }]
    })
    this.#values = value === null ? Buffer.alloc(0) : Buffer.from(value.bytes.buffer, value.bytes.byteOffset, value.offsets[rows])
  }

  /** Rows must ascend from call to call. */
  removalAt(row: number): Removal | undefined {
    const { value, typed } = this.#view
    for (const { op, after } of this.#columns) {
      const at = typed!.from + row
      if (levelAt(op, at) < op.path.length || op.ends[at]! - op.starts[at]! !== 1) continue
      const removal = removals.get(String.fromCharCode(op.bytes[op.starts[at]!]!))
      return removal === undefined || after.some(leaf => levelAt(leaf, at) >= op.path.length) ? undefined : removal
    }
    if (lengthAt(value, row) <= 0) return undefined
    const [start, end] = [value!.offsets[row]!, value!.offsets[row + 1]!]
    if (!this.#mayRemove(start, end)) return undefined
    return removalIn(this.#values.subarray(Math.max(start, idEnd(this.#values, start, end)), end))
  }

  #mayRemove(start: number, end: number): boolean {
    const values = this.#values
    for (let from = start; ; from = this.#nameAt + OP_NAME.length) {
      if (this.#nameAt < from) {
        const found = values.indexOf(OP_NAME, from)
        this.#nameAt = found < 0 ? values.length : found
      }
      const rest = this.#nameAt + OP_NAME.length
      if (rest >= end) return false
      if (REMOVING_OP.test(values.toString('latin1', rest, Math.min(end, rest + OP_BYTES_MAX)))) return true
    }
  }
}

function removalIn(json: Uint8Array): Removal | undefined {
  let message: unknown
  try {
    message = JSON.parse(utf8.decode(json))
  } catch {
    // Any other message is an ordinary value.
    return undefined
  }
  for (const path of envelopePaths) {
    const fields = fieldsOf(path.length === 0 ? message : fieldsOf(message)[path[0]])
    const kinds = new Map(Object.entries(fields).map(([name, value]) => [name, kindOf(value)]))
    if (isEnvelope(kinds, kindOf(fieldsOf(fields['source'])['connector'])))
      return kindOf(fields['after']) === 'null' ? removals.get(fields['op']) : undefined
  }
  return undefined
}

function kindOf(value: unknown): FieldKind {
  if (value === null || value === undefined) return 'null'
  return typeof value === 'string' ? 'string' : typeof value === 'object' && !Array.isArray(value) ? 'group' : 'other'
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return kindOf(value) === 'group' ? (value as Record<string, unknown>) : {}
}
