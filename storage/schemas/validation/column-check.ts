/** Checks that the values of a batch fit the columns of a table, by encoding them as a flush would. It runs in a thread. */
import { CODEC_NONE, attributes, codecOf } from '../../../protocol/records/batch.ts'
import { DECOMPRESSED_BYTES_MAX_DEFAULT, freeDecompressed } from '../../../protocol/records/compression.ts'
import { RecordCursor } from '../../../protocol/records/record.ts'
import { isUnread } from '../../values/as-bytes-reasons.ts'
import type { AsBytesReason } from '../../values/as-bytes-reasons.ts'
import { isRepeatedStep } from '../../values/repeats.ts'
import { ValueEncoder } from '../../values/value-encoder.ts'
import { isInSchemaStruct } from '../../values/value-fields.ts'
import type { ColumnCheck, ColumnFindings } from './batch-job.ts'

/** Stops at the first invalid record. Throws if the batch is damaged. */
export function checkColumns({ batch, options }: ColumnCheck): ColumnFindings {
  // The encoder may add columns, because their paths name the fields that have none.
  const encoder = new ValueEncoder({ ...options, isFixed: false })
  const known = encoder.columns.leaves.length
  const record = new RecordCursor()
  record.reset(batch, 0, { maxBytes: DECOMPRESSED_BYTES_MAX_DEFAULT, isBorrowed: true })
  let invalid: ColumnFindings['invalid'] = null
  for (let index = 0; invalid === null && record.next(); index++) {
    if (record.valueStart < 0) continue
    const problem = problemOf(encoder, encoder.take(record, index) ? null : encoder.lastReason, known)
    if (problem !== null) invalid = { index, problem }
  }
  if (codecOf(attributes(batch, 0)) !== CODEC_NONE) freeDecompressed(record.bytes)
  return { invalid, values: { ...encoder.result(), added: [], isFinal: true } }
}

function problemOf(encoder: ValueEncoder, reason: AsBytesReason | null, known: number): string | null {
  if (reason === 'malformed' || reason === 'no-id') return 'the value is no JSON object, and fits no schema'
  if (isUnread(reason) || reason === 'unknown-field') return `the fields of the value cannot be read (${reason})`
  const missed = reason === null ? undefined : encoder.missed.find(miss => miss.reason !== 'ids')
  const misfit = missed?.reason === 'type' || missed?.reason === 'number' ? missed.field : encoder.moved[0]
  if (misfit !== undefined) return `the field ${JSON.stringify(misfit)} does not fit the type of its column`
  const added = encoder.columns.leaves.slice(known).find(({ path }) => !isInSchemaStruct(path))?.path
  const field = missed?.field ?? added?.filter((name, at) => !isRepeatedStep(name) && !isRepeatedStep(added[at - 1] ?? '')).join('.')
  return field === undefined ? null : `the field ${JSON.stringify(field)} has no column`
}
