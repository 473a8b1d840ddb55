/** Puts JSON documents into rows or files, and compares what comes back with the original bytes and with `JSON.parse`. */
import assert from 'node:assert/strict'
import { encodeBatch } from '../../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../../protocol/records/record.ts'
import { GrowingColumns, encodeGrowing } from '../../../../storage/flush/growing-columns.ts'
import { InlineParquet } from '../../../../storage/parquet/inline-parquet.ts'
import { isUnread } from '../../../../storage/values/as-bytes-reasons.ts'
import { FormReader } from '../../../../storage/values/json-forms/form-reader.ts'
import { parseHints } from '../../../../storage/values/json-forms/hints.ts'
import { ValueSchema } from '../../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../../storage/values/typed-columns.ts'
import { ValueWriter } from '../../../../storage/values/value-writer.ts'
import { assertParsedValues } from './parsed-values.ts'

export const fuzzOf = numRuns => ({ numRuns: Number(process.env['FUZZ_RUNS'] ?? numRuns), seed: Number(process.env['FUZZ_SEED'] ?? 1) })

const hints = parseHints('**.ms:epoch-millis,**.ns:epoch-nanos,**.days:epoch-days,**.money:decimal(12,2),**.id:bigint,**.map:map')

/** The reader and the printer without the sampled check, which would hide a wrong proof. */
export class Rows {
  readonly schema = new ValueSchema([], [], { columnsMax: 2000, widens: true })
  readonly columns = new TypedColumns()
  count = 0
  readonly #reader = new FormReader(this.schema, this.columns, { hints, isAuto: true })
  readonly #writer = new ValueWriter(0)

  /** Adds a document, which must come back if it gets a template. Returns null, or why it has none. */
  add(bytes, start = 0, end = bytes.length) {
    const row = this.count++
    const reason = this.#reader.read(bytes, start, start, end, row)
    if (reason !== null) return reason
    this.#writer.used = 0
    assert.ok(this.#writer.print(this.columns, row))
    if (!this.#writer.equals(bytes, start, end)) assert.equal(textOf(this.#writer).toString('latin1'), bytes.toString('latin1', start, end))
    return null
  }

  /** As `add`. The columns must also hold what `JSON.parse` finds. */
  addParsed(document) {
    const own = Buffer.from(document)
    // What follows a document in its batch must not count.
    const reason = this.add(this.count % 2 === 0 ? Buffer.concat([own, Buffer.from('0Z"}]}')]) : own, 0, own.length)
    const text = new TextDecoder().decode(own)
    if (isObject(text)) {
      assert.ok(!isUnread(reason), `${reason}: ${text}`)
      assertParsedValues(this, this.count - 1, text, reason !== 'columns')
      // The reader takes NaN and the infinities, and does not check the escapes within JSON that it keeps as text.
    } else if (!/\\|NaN|Infinity/.test(text)) assert.equal(reason, 'malformed', text)
    return reason
  }
}

function isObject(text) {
  try {
    return JSON.parse(text)?.constructor === Object
  } catch {
    return false
  }
}

export const textOf = ({ bytes, used }, start = 0) => Buffer.from(bytes.buffer, bytes.byteOffset + start, used - start)

/** Returns the values of typed rows, with null for a row without a valid template. */
export function printedRows(rows, count) {
  const writer = new ValueWriter(0)
  return Array.from({ length: count }, (_, row) => {
    writer.used = 0
    return writer.print(rows, row) ? Buffer.from(textOf(writer)) : null
  })
}

const parquet = new InlineParquet()

/** Makes the file of a flush. `table` has the columns that exist, and `config` the formats of the topic. */
export async function fileOf(documents, { compression = 'zstd', rowGroupRows = 100_000, table = [], ...config } = {}) {
  const batches = []
  for (let from = 0; from < documents.length; from += 500) {
    const records = documents.slice(from, from + 500).map(one => ({ timestamp: 1, key: null, value: Buffer.from(one) }))
    batches.push(encodeBatch({ baseOffset: from, records }))
  }
  const encoding = { config: { format: 'auto', columnsMax: 200, ...config }, columns: new GrowingColumns(() => table, 0), lookups: null }
  const made = await encodeGrowing(encoding, values => parquet.encode({ batches, compression, rowGroupRows, values }))
  return { file: Buffer.concat(made.parquet), values: made.values }
}

/** What consumers get, as latin1. */
export async function valuesIn(file, fromOffset = 0) {
  const { batches, done } = await parquet.decode({ file: new Uint8Array(file), fromOffset, maxBytes: 1e9 })
  assert.ok(done)
  return batches.flatMap(batch => recordsOf(batch).map(({ value }) => value && Buffer.from(value).toString('latin1')))
}

export const asLatin1 = documents => documents.map(one => Buffer.from(one).toString('latin1'))

/** Consumers get the documents from their file, and none has failed the sampled check. Returns what the flush reports about its values. */
export async function assertComeBack(documents, options) {
  const { file, values } = await fileOf(documents, options)
  assert.deepEqual(await valuesIn(file), asLatin1(documents))
  assert.equal(values.asBytes.check, undefined)
  return values
}
