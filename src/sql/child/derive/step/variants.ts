/**
 * Computes the rows of the records of a step. They are first run together with the types of the query. Those that need other types form
 * further *variants*, each with a file and a run of its own. Which types a record gets depends only on its own values.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import { hintFor } from '../../../../../storage/values/json-forms/hints.ts'
import { valueLimits } from '../../../../../storage/values/layout/wire-input.ts'
import type { SchemaRef } from '../../../../../storage/values/schema/schema-ids.ts'
import type { DerivationStep, Failure } from '../../../derive/calls.ts'
import type { FieldPath, SourceShape } from '../../../derive/plan.ts'
import type { Column } from '../../../fields/columns.ts'
import { literal } from '../../../sql-text.ts'
import { parsesJson } from './documents.ts'
import type { DocumentFailure, Documents, Typing } from './documents.ts'
import { FieldTexts } from './field-texts.ts'
import { rowFilterOf } from '../filters.ts'
import type { RowFilter } from '../filters.ts'
import { changesFor, neededOf, withChanges } from './other-types.ts'
import type { Change, Misfit } from './other-types.ts'
import { groupsOf, relationWith } from '../readings.ts'
import type { Readings } from '../readings.ts'
import { columnsOf, over, relationOf } from '../relations.ts'
import { RowsByRecord } from './rows.ts'
import { runRows } from './run-rows.ts'
import { singleScalarsIn, unspelledIn } from '../typed-fields.ts'
import type { StepRecords } from './step-records.ts'
import { nextFile, typeRecords } from './typed-records.ts'
import type { TypedRecords } from './typed-records.ts'
import { exactNumbers } from './wider-numbers.ts'
import type { Query } from './wider-numbers.ts'

type Fault = Omit<Failure, 'partition' | 'offset'>

/** The result of the query for a step. Records are identified by their row numbers in the step. */
export interface Outcome {
  readonly rows: RowsByRecord
  readonly faults: Map<number, Fault>
  /** The records before this row number are done. */
  end: number
}

interface Variant extends Pick<Typing, 'rows' | 'wholeBytesMax'> {
  readonly changes: readonly Change[]
  /** The SQL with which columns of these rows are read so that their numbers stay exact, if it is already known. */
  readonly readings?: Readings
}

/** A variant whose file is written. Its records are numbered as in the file. */
interface Typed extends Variant, TypedRecords {
  /** The records that have failed, or have gone to another variant. */
  readonly skipped: Set<number>
  readonly filter: RowFilter
}

/** A step with many failures or variants ends early after this time, so that other topics get their turn. */
const SEARCH_MS = 500
/** So many variants always run. Otherwise a large step with a few odd records would discard nearly all its work, and so would the next. */
const VARIANTS_MIN = 16
const [TRIAL_MS, EXPLAINED_MAX] = [10_000, 100]
/**
 * Cutting a message down to the named fields costs more than it saves if it has few others. So a message within these sizes is cut only if
 * it does not fit as it is.
 */
const [WHOLE_BYTES_MAX, WHOLE_BYTES_PER_COLUMN] = [256, 48]

export class Variants {
  readonly outcome: Outcome
  readonly #connection: DuckDBConnection
  readonly #step: DerivationStep
  readonly #options: Typing['options']
  readonly #records: StepRecords
  readonly #documents: Documents
  readonly #query: Query
  /** Makes a statement read the source of the step from a relation, and no rows of the other sources. */
  readonly #over: (relation: string, statement: string) => string
  readonly #waiting: Variant[] = []
  #texts: FieldTexts | undefined

  constructor(connection: DuckDBConnection, step: DerivationStep, options: Typing['options'], records: StepRecords, documents: Documents) {
    const { plan, source } = step
    const empty = plan.sources.map((shape, index) => (index === source || plan.onlyCopies ? '' : relationWith(shape, null)))
    this.outcome = { rows: new RowsByRecord(records.count), faults: new Map(), end: records.count }
    this.#connection = connection
    this.#step = step
    this.#options = options
    this.#records = records
    this.#documents = documents
    this.#over = (relation, statement) => over(empty.with(source, relation), statement)
    this.#query = { shape: plan.sources[source]!, over: relation => this.#over(relation, plan.statement) }
  }

  /** Fills `outcome`, unless it returns schemas that the options lack. */
  async run(): Promise<readonly SchemaRef[]> {
    const [{ plan, explains }, { shape }, records, { outcome }] = [this.#step, this.#query, this.#records, this]
    if (plan.onlyCopies) {
      outcome.rows.counts.fill(1)
      return []
    }
    const isParsed = parsesJson(plan)
    if (shape.texts !== undefined) {
      this.#texts = new FieldTexts(shape, records, this.#documents, isParsed)
      if (this.#documents.wanted.length > 0) return this.#documents.wanted
      for (const [row, failure] of this.#texts.failed)
        if (typeof failure === 'string') outcome.faults.set(row, unreadFault(failure, explains))
    }
    const all = Array.from({ length: records.count }, (_, row) => row)
    const rows = outcome.faults.size === 0 ? all : all.filter(row => !outcome.faults.has(row))
    const wholeBytes = Math.min(WHOLE_BYTES_MAX, WHOLE_BYTES_PER_COLUMN * columnsOf(shape.fields).length)
    this.#waiting.push({ changes: [], rows, wholeBytesMax: isParsed || needsPicker(shape) ? 0 : wholeBytes })
    const untilMs = performance.now() + (explains ? TRIAL_MS : SEARCH_MS)
    for (const [at, variant] of this.#waiting.entries()) {
      const first = variant.rows[0] ?? Infinity
      if (at >= VARIANTS_MIN && first > 0 && performance.now() > untilMs) outcome.end = Math.min(outcome.end, first)
      const wanted = first < outcome.end ? await this.#runOne(variant, untilMs) : []
      if (wanted.length > 0) return wanted
    }
    return []
  }

  async #runOne(variant: Variant, untilMs: number): Promise<readonly SchemaRef[]> {
    const [connection, { plan, explains }, { outcome }, { changes, rows }] = [this.#connection, this.#step, this, variant]
    const [shape, file] = [{ ...this.#query.shape, fields: withChanges(this.#query, changes) }, nextFile()]
    const options = withoutHints(this.#options, changes)
    const [records, documents] = [this.#records, this.#documents]
    const found = await typeRecords(connection, { ...variant, records, documents, shape, options, file, plan })
    if (found.wanted.length > 0) return found.wanted
    this.#texts?.writeBeside(file, rows)
    const filter = rowFilterOf(connection, shape, statement => this.#over(relationWith(shape, literal(file)), statement))
    const typed: Typed = { ...variant, ...found, skipped: new Set(), filter }
    await this.#sortOut(typed)
    const rule =
      variant.readings === undefined && typed.skipped.size < rows.length ? await exactNumbers(connection, this.#query, shape.fields) : null
    const groups = rule === null ? [] : await groupsOf(connection, rule, relationOf(shape, literal(file)), typed.skipped)
    // Each group has rows whose numbers are read in the same way. The largest group that does not fail is run over this file.
    const main = groups.find(({ misfit }) => misfit === undefined)
    for (const { rows: others, readings, misfit } of groups.filter(group => group !== main)) {
      if (misfit === undefined) this.#pass(typed, others, { changes, readings })
      else await this.#retry(typed, others, [[misfit, null, true]])
    }
    if (typed.skipped.size === rows.length) return []
    const run = await runRows(connection, {
      plan,
      over: this.#over,
      relation: relationWith(shape, '$1', variant.readings ?? main?.readings, found.stored),
      file,
      count: rows.length,
      skipped: [...typed.skipped],
      untilMs,
      explained: explains ? EXPLAINED_MAX : 0,
    })
    outcome.rows.add(run.rows, rows)
    for (const [at, detail] of run.errors)
      outcome.faults.set(
        rows[at]!,
        detail === null ? { kind: 'size' } : { kind: 'expression', ...(explains && detail !== '' && { detail }) },
      )
    outcome.end = Math.min(outcome.end, rows[run.end] ?? Infinity)
    return []
  }

  /** Takes the records out of a variant that cannot be read, or do not fit its types. */
  async #sortOut(typed: Typed): Promise<void> {
    const { rows, changes, unread, misfits, skipped, wholeBytesMax = 0 } = typed
    const ascending = (some: Iterable<number>): number[] => [...new Set(some)].filter(at => !skipped.has(at)).sort((a, b) => a - b)
    if (wholeBytesMax > 0) this.#pass(typed, ascending([...unread.keys(), ...misfits.keys()]), { changes })
    for (const at of ascending(unread.keys())) {
      skipped.add(at)
      this.outcome.faults.set(rows[at]!, unreadFault(unread.get(at)!, this.#step.explains))
    }
    for (const [at, row] of this.#texts?.failed.size ? rows.entries() : []) {
      const failure = this.#texts!.failed.get(row)
      if (typeof failure === 'object' && !skipped.has(at))
        await this.#fail(typed, [at], failure[0]!.path, [...(misfits.get(at)?.keys() ?? [])], failure)
    }
    const kindOf = (at: number): string => JSON.stringify(Array.from(misfits.get(at)!, pair => pair.map(column => column?.names)))
    for (const alike of Map.groupBy(ascending(misfits.keys()), kindOf).values())
      await this.#retry(typed, alike, await neededOf(this.#connection, this.#query, [...misfits.get(alike[0]!)!]))
  }

  async #retry(typed: Typed, some: readonly number[], misfits: readonly Misfit[]): Promise<void> {
    if (misfits.length === 0) return
    const [changes, columns] = [await changesFor(this.#connection, this.#query, typed.changes, misfits), misfits.map(([column]) => column)]
    if (Array.isArray(changes)) this.#pass(typed, some, { changes })
    else await this.#fail(typed, some, changes.names, columns)
  }

  #pass({ rows, skipped }: Typed, some: readonly number[], next: Omit<Variant, 'rows'>): void {
    for (const at of some) skipped.add(at)
    this.#waiting.push({ ...next, rows: some.map(at => rows[at]!) })
  }

  /** `columns` and `texts` are those that lack a value of the records. */
  async #fail(
    { rows, changes, skipped, filter }: Typed,
    some: readonly number[],
    path: readonly string[],
    columns: readonly Column[],
    texts: readonly FieldPath[] = [],
  ): Promise<void> {
    for (const at of some) skipped.add(at)
    for (const at of await filter(some, [...columns, ...changes.map(({ column }) => column)], texts))
      this.outcome.faults.set(rows[at]!, { kind: 'type', field: path.join('.') })
  }
}

/** A field that is read as text loses its hint. */
function withoutHints(options: Typing['options'], changes: readonly Change[]): Typing['options'] {
  const texts = changes.flatMap(({ column, type }) => (type === 'string' ? { path: column.fields.join('.'), type } : []))
  const { jsonHints = [] } = options
  return { ...options, jsonHints: [...texts.filter(({ path }) => hintFor(jsonHints, path) !== undefined), ...jsonHints] }
}

export function unreadFault(reason: DocumentFailure, explains: boolean): Fault {
  if (typeof reason !== 'string') return { kind: 'type', field: reason[0]!.path.join('.') }
  const kind = reason === 'unknown-schema' || reason === 'registry' ? 'schema' : 'unreadable'
  return { kind, ...(explains && { detail: unreadTexts[reason] ?? 'The value is neither a JSON object nor valid for its schema.' }) }
}

const unreadTexts: Readonly<Record<string, string>> = {
  'unknown-schema': 'The registry has no schema with its id.',
  'bad-schema': 'Its schema cannot be used.',
  limit: `It is nested more than ${valueLimits.depth} levels deep, or has too many items.`,
  size: 'Its JSON, in which absent fields are null, is too large. The limit is a sixteenth of sql.memory.bytes, from 16 to 64 MiB.',
}

/** Whether the encoder would take other names for those of the fields than the query does. */
function needsPicker({ fields, anyCase }: SourceShape): boolean {
  const shared = new Set(anyCase)
  return unspelledIn(fields).size > 0 || (anyCase !== undefined && singleScalarsIn(fields).some(path => !shared.has(path)))
}
