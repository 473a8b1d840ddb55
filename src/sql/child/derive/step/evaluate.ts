/** Runs one step of a derived topic: applies its query to some batches of a source, and encodes the resulting rows as batches. */
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { deserialize } from 'node:v8'
import type { DuckDBConnection } from '@duckdb/node-api'
import { ValueTooLongError } from '../../../../../storage/values/printed-bytes.ts'
import { wantedMax } from '../../../../../storage/values/schema/schema-dispatch.ts'
import { noNotes } from '../../../derive/calls.ts'
import type { Failure, DerivationStep, StepResult } from '../../../derive/calls.ts'
import type { StepOptions } from '../../../derive/evaluator.ts'
import { SqlError } from '../../../errors.ts'
import { Documents } from './documents.ts'
import { FieldCopier } from '../json/field-copier.ts'
import { NewMembers } from '../json/new-members.ts'
import { RowBatches } from './row-batches.ts'
import { StepMemory } from './step-memory.ts'
import { StepRecords } from './step-records.ts'
import { Variants, unreadFault } from './variants.ts'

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
  } catch (error) {
    throw error instanceof ValueTooLongError ? new SqlError('memory', 'the query reads more than 64 MiB of JSON') : error
  } finally {
    closeSync(output)
  }
}

async function evaluateInto(output: number, connection: DuckDBConnection, step: DerivationStep, memory: StepMemory): Promise<StepResult> {
  const records = new StepRecords(memory.read(step.input), step.parts, step.recordsMax)
  const { known, documentBytesMax, ...options } = deserialize(Buffer.from(step.options, 'base64')) as StepOptions
  const shape = step.plan.sources[step.source]!
  const documents = new Documents(records, step.plan, shape, options, memory.documents, documentBytesMax)
  const variants = new Variants(connection, step, options, records, documents)
  const [wanted, { outcome }] = [await variants.run(), variants]
  if (wanted.length > 0) return { ...nothing, wanted }
  const copier = new FieldCopier(step.plan, shape, known)
  const yields = (row: number): boolean => outcome.rows.counts[row]! > 0
  const read = (shape.copies ?? shape.stars) && documents.readerOf(copier, shape.copies ?? [], row => !!shape.copies && yields(row))
  // A condition on a part of the record may be why a record has no rows.
  const isChecked = (row: number): boolean => shape.bare !== undefined || (shape.wholes !== undefined && yields(row))
  const members = new NewMembers(shape)
  const check = documents.readerOf(members, [], isChecked)
  const batches = new RowBatches(step, copier, memory, batch => writeFileSync(output, batch))
  const failures: Failure[] = []
  let result: StepResult = { ...nothing, failures }
  const examples: [partition: number, offset: number][] = []
  // Arbitrary bytes can look like as many ids as there are records. After so many unknown ones, only a copy is worth further lookups.
  let needsSchemas = [...options.schemas!.byRef.values()].filter(schema => schema === 'unknown-schema').length < wantedMax
  let [done, inARow, namesNoted] = [0, step.failuresBefore, 0]
  records.forEach((record, row, partition) => {
    const isBeyond = row >= outcome.end || batches.bytes > OUTPUT_BYTES_MAX
    if (batches.deletes(record)) outcome.faults.delete(row)
    if (!isBeyond && record.valueStart >= 0) {
      if (isChecked(row) && check(record, row, yields(row)) === undefined && members.fault) outcome.faults.set(row, members.fault)
      const unread = read && yields(row) ? read(record, row, true) : undefined
      if (unread !== undefined && shape.copies !== undefined) {
        outcome.faults.set(row, unreadFault(unread, step.explains))
        needsSchemas = true
      }
    }
    const kind = isBeyond || outcome.faults.has(row) ? null : batches.add(record, partition, outcome.rows, row)
    const fault = isBeyond ? undefined : kind === null ? outcome.faults.get(row) : { kind }
    const failure = fault && { partition, offset: record.offset, ...fault }
    const isSkipped = failure && step.skipped?.some(one => one.partition === partition && one.offset === record.offset)
    if (isBeyond || (failure !== undefined && inARow >= step.failuresMax && isSkipped !== true)) {
      result = { ...result, next: { partition, offset: record.offset }, stoppedBy: failure ?? null }
      return false
    }
    inARow = failure === undefined ? 0 : inARow + 1
    if (failure !== undefined) failures.push(failure)
    // A failed record has no rows, so the outdated row of its key is deleted.
    if (failure !== undefined && step.plan.rules !== undefined) batches.add(record, partition, outcome.rows, row, 0)
    if (copier.noteTaker.fields.size > namesNoted) examples.push([partition, record.offset])
    namesNoted = copier.noteTaker.fields.size
    done++
    return true
  })
  if (needsSchemas && documents.wanted.length > 0) return { ...nothing, wanted: documents.wanted }
  return { ...result, records: done, failuresInARow: inARow, notes: { ...copier.noteTaker.notes, examples }, batches: batches.finish() }
}
