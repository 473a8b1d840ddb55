/**
 * Collects which columns the rows in a database's changes have: the *form* of each row. That changes rarely, so only a few messages are
 * parsed. Rows are first grouped by their *sign*, a hash of what decides which fields a message has, which needs no parsing.
 */
import { messageOrUndefined } from '../../json/message-json.ts'
import { idEnd, refAt } from '../../values/schema/schema-ids.ts'
import type { SchemaRef } from '../../values/schema/schema-ids.ts'
import { ValueWriter } from '../../values/value-writer.ts'
import { fieldsOf, scalarAt } from './change-events.ts'
import { connectKindOf } from './column-kinds.ts'
import { unknownConnector } from './connectors.ts'
import { membersOf } from './declared-scales.ts'
import { FormSigns, schemaIdsIn } from './form-signs.ts'
import { PARTITION, WIDTH, compare, tableOf } from './moments.ts'
import type { Moment } from './moments.ts'
import { lengthAt } from '../../parquet/row-view.ts'
import type { RowView } from '../../parquet/row-view.ts'
import { TABLES_MAX } from './source-tables.ts'

export interface RowFields {
  /** In column order. */
  readonly names: readonly string[]
  /** The fields that have a default or cannot be null, as far as a schema says so. */
  readonly filled: readonly string[]
  /** The type of each column in the database, without widths and units, in the order of `names`. Only if a schema states the types. */
  readonly kinds?: readonly string[] | undefined
}

/** The fields of a row, or the schema that has them. */
export type RowForm = RowFields | SchemaRef

export interface SeenRow {
  readonly form: RowForm
  readonly moment: Moment
  /**
   * The columns with a value in `before`; a new column got that value from the ALTER TABLE. Only set for the first change of a form without
   * a schema.
   */
  readonly held?: readonly string[] | undefined
}

const FORMS_MAX = 100
/** Limit on distinct signs (`FormSigns`) per table. Documents with optional fields can have any number of them. */
const SIGNS_MAX = 16
const OPEN = '{'.charCodeAt(0)
const printed = new ValueWriter()
const utf8 = new TextDecoder()

/** Changes of one table in one partition of a view, with the same sign. */
interface Run {
  readonly rows: number[]
  readonly moments: number[]
}

export class RowForms {
  /** By the table, and by the form as JSON. */
  readonly #forms = new Map<number, Map<string, { first: SeenRow; last: SeenRow }>>()
  /** The changes that are not examined yet, by table and sign. */
  readonly #runs = new Map<number, Map<number, Run>>()
  #view: RowView | undefined
  #signs: FormSigns | undefined
  #partition = -1

  /** Call for each change that has a row. */
  note(view: RowView, row: number, moment: Moment): void {
    if (view.typed === null) return
    if (moment[PARTITION] !== this.#partition) this.#endRuns()
    this.#view = view
    this.#partition = moment[PARTITION]!
    let runs = this.#runs.get(tableOf(moment))
    if (runs === undefined) this.#runs.set(tableOf(moment), (runs = new Map()))
    let sign = (this.#signs ??= new FormSigns(view.typed)).at(row)
    if (runs.size >= SIGNS_MAX && !runs.has(sign)) sign = 0
    let run = runs.get(sign)
    if (run === undefined) runs.set(sign, (run = { rows: [], moments: [] }))
    run.rows.push(row)
    for (let at = 0; at < WIDTH; at++) run.moments.push(moment[at]!)
  }

  /** To be called while the view of the last `note` is still valid. */
  endView(): void {
    this.#endRuns()
    this.#signs = undefined
  }

  /** The first and the last change of each form of each table. */
  seen(): SeenRow[] {
    return [...this.#forms.values()]
      .flatMap(forms => [...forms.values()])
      .flatMap(({ first, last }) => [first, { form: last.form, moment: last.moment }])
  }

  #endRuns(): void {
    for (const run of this.#runs.values().flatMap(runs => runs.values())) {
      const last = run.rows.length - 1
      this.#search(run, 0, this.#formAt(run, 0), last, this.#formAt(run, last))
    }
    this.#runs.clear()
  }

  /** Binary search that records the changes on both sides of each boundary between two forms. */
  #search(run: Run, from: number, fromForm: string | null, to: number, toForm: string | null): void {
    if (fromForm === toForm || to - from < 2) return
    const middle = (from + to) >> 1
    const form = this.#formAt(run, middle)
    this.#search(run, from, fromForm, middle, form)
    this.#search(run, middle, form, to, toForm)
  }

  #formAt({ rows, moments }: Run, at: number): string | null {
    const moment = moments.slice(at * WIDTH, (at + 1) * WIDTH)
    const table = tableOf(moment)
    if (!this.#forms.has(table) && this.#forms.size < TABLES_MAX) this.#forms.set(table, new Map())
    const forms = this.#forms.get(table)
    if (forms === undefined || forms.size >= FORMS_MAX) return null
    const found = formAt(this.#view!, rows[at]!)
    if (found === null) return null
    const [text, seen] = [JSON.stringify(found.form), { ...found, moment }]
    const known = forms.get(text) ?? { first: seen, last: seen }
    forms.set(text, known)
    if (compare(seen.moment, known.first.moment) < 0) known.first = seen
    if (compare(seen.moment, known.last.moment) > 0) known.last = seen
    return text
  }
}

/** Parses the message of a row if it is JSON. This is slow, so use it for few rows. */
export function jsonAt(view: RowView, row: number): Readonly<Record<string, unknown>> | undefined {
  return print(view, row) ? printedJson() : undefined
}

/** Like `jsonAt`, but without Kafka Connect's schema wrapper. */
export function payloadAt(view: RowView, row: number): Readonly<Record<string, unknown>> | undefined {
  const message = jsonAt(view, row)
  return message && payloadOf(message)
}

/** Puts the message into `printed`. Returns false if the row has none. */
function print({ value, typed }: RowView, row: number): boolean {
  printed.used = 0
  if (lengthAt(value, row) <= 0) return typed !== null && printed.print(typed, row)
  printed.append(value!.bytes, value!.offsets[row]!, value!.offsets[row + 1]!)
  return true
}

function printedJson(): Readonly<Record<string, unknown>> | undefined {
  const { bytes, used } = printed
  const body = Math.max(0, idEnd(bytes, 0, used))
  // A binary message can begin with a brace.
  const message = bytes[body] === OPEN ? messageOrUndefined(utf8.decode(bytes.subarray(body, used))) : undefined
  return message === undefined ? undefined : fieldsOf(message)
}

function payloadOf(message: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return 'schema' in message && 'payload' in message ? fieldsOf(message['payload']) : message
}

function formAt(view: RowView, row: number): Omit<SeenRow, 'moment'> | null {
  const { typed } = view
  if (typed === null || !print(view, row)) return null
  const message = printedJson()
  if (message !== undefined) return fieldsIn(message)
  const { bytes, used } = printed
  // The schema id column also covers ids that were sent in a header.
  const form =
    (scalarAt(schemaIdsIn(typed), typed.from + row) as number | undefined) ?? (idEnd(bytes, 0, used) > 0 ? refAt(bytes, 0) : null)
  return form === null ? null : { form }
}

/** Debezium's JSON lists every column, even if it is NULL. Envelopes from other producers may not, so they are ignored. */
function fieldsIn(message: Readonly<Record<string, unknown>>): Omit<SeenRow, 'moment'> | null {
  const change = payloadOf(message)
  const isEnvelope = typeof change['op'] === 'string' && ('after' in change || 'source' in change)
  if (isEnvelope && typeof fieldsOf(change['source'])['connector'] !== 'string') return null
  const names = Object.keys(isEnvelope ? fieldsOf(change['after']) : change)
  if (names.length === 0 || (!isEnvelope && isDocument(names))) return null
  const declared = declaredIn(message, isEnvelope)
  if (declared.length === 0) return { form: { names, filled: [] }, held: isEnvelope ? heldIn(fieldsOf(change['before'])) : undefined }
  const filled = declared.filter(field => field['optional'] === false || (field['default'] ?? null) !== null)
  const byName = new Map(declared.map(field => [field['field'], connectKindOf(field)]))
  const kinds = names.every(name => byName.has(name)) ? names.map(name => byName.get(name)!) : undefined
  return { form: { names, filled: filled.map(({ field }) => String(field)), kinds } }
}

/** Returns the columns with a value. Oracle's connector sends the placeholder for every unchanged large object, even a NULL one. */
function heldIn(row: Readonly<Record<string, unknown>>): string[] {
  return Object.keys(row).filter(name => row[name] !== null && !unknownConnector.placeholders.some(text => text === row[name]))
}

/** The fields of the row in the schema of Kafka Connect's JSON. */
export function declaredIn(
  message: Readonly<Record<string, unknown>> | undefined,
  isEnvelope: boolean,
): Readonly<Record<string, unknown>>[] {
  const members = membersOf(message?.['schema'])
  return isEnvelope ? membersOf(members.find(({ field }) => field === 'after')) : members
}

/** Whether these are the fields of a flattened MongoDB document. The next document may have different fields. */
export function isDocument(fields: readonly string[]): boolean {
  return fields.includes('_id')
}
