/** Runs one step of a derived topic: applies its query to some batches of a source, and encodes the resulting rows as batches. */
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { deserialize } from 'node:v8'
import type { DuckDBConnection } from '@duckdb/node-api'
import type { SchemaRef } from '../../../../storage/values/schema/schema-ids.ts'
import type { ValueField } from '../../../../storage/values/value-fields.ts'
import { noNotes } from '../../derive/calls.ts'
import type { Failure, DerivationStep, StepResult } from '../../derive/calls.ts'
import { literal } from '../../sql-text.ts'
import { documentsOf, readDocument } from './documents.ts'
import type { DocumentFailure } from './documents.ts'
import { FieldCopier } from './field-copier.ts'
import { FieldTexts } from './field-texts.ts'
import { groupsOf, relationWith } from './readings.ts'
import type { Readings } from './readings.ts'
import { over, relationOf } from './relations.ts'
import { RowBatches } from './row-batches.ts'
import { RowsByRecord } from './rows.ts'
import { runRows } from './run-rows.ts'
import { StepMemory } from './step-memory.ts'
import { StepRecords } from './step-records.ts'
import { nextFile, typeRecords } from './typed-records.ts'
import type { Typing } from './typed-records.ts'
import { exactNumbers, widened } from './wider-numbers.ts'

type Fault = Omit<Failure, 'partition' | 'offset'>

/** The result of the query for a step. Records are identified by their row numbers in the step. */
interface Outcome {
  readonly rows: RowsByRecord
  readonly faults: Map<number, Fault>
  /** The records before this row number are done. */
  end: number
}

/** Rows that are run with the same types. */
interface Variant {
  readonly fields: readonly ValueField[]
  readonly rows: number[]
  /** The SQL with which columns of these rows are read so that their numbers stay exact, if it is already known. */
  readonly readings?: Readings
}

/** A step with many failures ends early after this time, so that other topics get their turn. */
const SEARCH_MS = 500
const [TRIAL_MS, EXPLAINED_MAX] = [10_000, 100]
/** Limit on the output batches of a step. It is above the limit of `Rows`, which does not count tombstones and headers. */
const OUTPUT_BYTES_MAX = 32 * 1024 * 1024
const nothing: StepResult = {
  wanted: [],
  records: 0,
  next: null,
  stoppedBy: null,
  failures: [],
  failuresInARow: 0,
  batches: [],
  notes: noNotes,
}

export async function evaluate(connection: DuckDBConnection, step: DerivationStep): Promise<StepResult> {
  const output = openSync(step.output, 'w')
  try {
    return await StepMemory.lend(memory => evaluateInto(output, connection, step, memory))
  } finally {
    closeSync(output)
  }
}

async function evaluateInto(output: number, connection: DuckDBConnection, step: DerivationStep, memory: StepMemory): Promise<StepResult> {
  const records = new StepRecords(memory.read(step.input), step.parts, step.recordsMax)
  const options = deserialize(Buffer.from(step.options, 'base64')) as Typing['options']
  const shape = step.plan.sources[step.source]!
  const outcome = await outcomeOf(connection, step, options, records)
  if ('wanted' in outcome) return { ...nothing, wanted: outcome.wanted }
  const documents =
    (shape.copies ?? shape.stars ?? shape.bare) === undefined
      ? null
      : await documentsOf(connection, records, outcome.rows.counts, shape.copies ?? [], options)
  if (documents !== null && documents.wanted.length > 0) return { ...nothing, wanted: documents.wanted }
  const copier = new FieldCopier(step.plan, shape)
  const batches = new RowBatches(step, copier, memory, batch => writeFileSync(output, batch))
  const failures: Failure[] = []
  let result: StepResult = { ...nothing, failures }
  let [done, inARow] = [0, step.failuresBefore]
  records.forEach((record, row, partition) => {
    const isBeyond = row >= outcome.end || batches.bytes > OUTPUT_BYTES_MAX
    const hasRows = !isBeyond && outcome.rows.counts[row]! > 0
    if (batches.deletes(record)) outcome.faults.delete(row)
    // A record that yields no row is read only so that the copier can report its field names (`notes`). One such record per step is enough.
    const isCopied = hasRows && shape.copies !== undefined
    const isRead =
      documents !== null &&
      !isBeyond &&
      record.valueStart >= 0 &&
      ((hasRows && shape.stars !== undefined) || isCopied || row === records.count - 1)
    const unread = isRead ? readDocument(documents, record.bytes, row, copier, hasRows) : undefined
    if (unread !== undefined && isCopied) outcome.faults.set(row, unreadFault(unread, step.explains))
    const kind = isBeyond || outcome.faults.has(row) ? null : batches.add(record, partition, outcome.rows, row)
    const fault = isBeyond ? undefined : kind === null ? outcome.faults.get(row) : { kind }
    const failure = fault && { partition, offset: record.offset, ...fault }
    if (isBeyond || (failure !== undefined && inARow >= step.failuresMax)) {
      result = { ...result, next: { partition, offset: record.offset }, stoppedBy: failure ?? null }
      return false
    }
    inARow = failure === undefined ? 0 : inARow + 1
    if (failure !== undefined) failures.push(failure)
    done++
    return true
  })
  return { ...result, records: done, failuresInARow: inARow, notes: copier.notes, batches: batches.finish() }
}

async function outcomeOf(
  connection: DuckDBConnection,
  { plan, source, explains }: DerivationStep,
  options: Typing['options'],
  records: StepRecords,
): Promise<Outcome | { readonly wanted: readonly SchemaRef[] }> {
  const outcome: Outcome = { rows: new RowsByRecord(records.count), faults: new Map(), end: records.count }
  if (plan.onlyCopies) {
    outcome.rows.counts.fill(1)
    return outcome
  }
  const empty = plan.sources.map((shape, index) => (index === source ? '' : relationWith(shape, null)))
  const overSource = (relation: string, statement: string): string => over(empty.with(source, relation), statement)
  const query = { shape: plan.sources[source]!, over: (relation: string): string => overSource(relation, plan.statement) }
  let texts: FieldTexts | undefined
  if (query.shape.texts !== undefined) {
    const paths = query.shape.texts.filter(text => text !== null)
    const documents = await documentsOf(connection, records, new Int32Array(records.count).fill(1), paths, options)
    if (documents.wanted.length > 0) return { wanted: documents.wanted }
    texts = new FieldTexts(query.shape.texts, records, documents)
    for (const [row, failure] of texts.failed) outcome.faults.set(row, unreadFault(failure, explains))
  }
  const untilMs = performance.now() + (explains ? TRIAL_MS : SEARCH_MS)
  const all = Array.from({ length: records.count }, (_, row) => row)
  const variants: Variant[] = [
    { fields: query.shape.fields, rows: outcome.faults.size === 0 ? all : all.filter(row => !outcome.faults.has(row)) },
  ]
  for (const { fields, rows, readings: known } of variants) {
    if (!(rows[0]! < outcome.end)) continue
    if (rows[0]! > 0 && performance.now() > untilMs) {
      outcome.end = rows[0]!
      continue
    }
    const [shape, file] = [{ ...plan.sources[source]!, fields }, nextFile()]
    const { wanted, unread, misfits, stored } = await typeRecords(connection, { records, rows, shape, options, file })
    if (wanted.length > 0) return { wanted }
    for (const [at, reason] of unread) outcome.faults.set(rows[at]!, unreadFault(reason, explains))
    for (const alike of Map.groupBy(
      [...misfits].sort(([a], [b]) => a - b),
      ([, columns]) => Array.from(columns, ({ names }) => names.join('\0')).join('\n'),
    ).values()) {
      const columns = [...alike[0]![1]]
      const wider = widened(fields, columns)
      if (wider !== null) variants.push({ fields: wider, rows: alike.map(([at]) => rows[at]!) })
      const field = (columns.find(column => widened(fields, [column]) === null) ?? columns[0]!).names.join('.')
      if (wider === null) for (const [at] of alike) outcome.faults.set(rows[at]!, { kind: 'type', field })
    }
    const skipped = new Set([...unread.keys(), ...misfits.keys()])
    const rules = known === undefined && skipped.size < rows.length ? await exactNumbers(connection, query, fields) : []
    const groups = rules.length === 0 ? [] : await groupsOf(connection, rules, relationOf(shape, literal(file)), skipped)
    // Each group has rows whose numbers are read in the same way. The largest group that does not fail is run over this file. Each other
    // one becomes a variant with a file of its own, or fails.
    const main = groups.find(({ misfit }) => misfit === undefined)
    for (const { rows: others, readings, misfit } of groups.filter(group => group !== main)) {
      for (const at of others) skipped.add(at)
      if (misfit === undefined) variants.push({ fields, rows: others.map(at => rows[at]!), readings })
      else for (const at of others) outcome.faults.set(rows[at]!, { kind: 'type', field: misfit.names.join('.') })
    }
    if (skipped.size === rows.length) continue
    texts?.writeBeside(file, rows)
    const run = await runRows(connection, {
      plan,
      over: overSource,
      relation: relationWith(shape, '$1', known ?? main?.readings, stored),
      file,
      count: rows.length,
      skipped: [...skipped],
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
  }
  return outcome
}

function unreadFault(reason: DocumentFailure, explains: boolean): Fault {
  if (typeof reason !== 'string') return { kind: 'type', ...reason }
  const kind = reason === 'unknown-schema' || reason === 'registry' ? 'schema' : 'unreadable'
  return { kind, ...(explains && { detail: unreadTexts[reason] ?? 'It is no JSON object, and no value of its schema.' }) }
}

const unreadTexts: Readonly<Record<string, string>> = {
  'unknown-schema': 'The registry has no schema with its id.',
  'bad-schema': 'Its schema cannot be used.',
  limit: 'It is nested too deeply, or has too many items.',
}
