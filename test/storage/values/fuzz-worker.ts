/** The thread of `fuzz.slow.ts`. It sends a message when all runs have passed. */
import assert from 'node:assert/strict'
import { parentPort, workerData } from 'node:worker_threads'
import { valueFieldsOf } from '../../../storage/delta/value-columns.ts'
import { ValueWriter } from '../../../storage/values/value-writer.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { isDecimal } from '../../../storage/values/decimal-type.ts'
import { listStep } from '../../../storage/values/repeats.ts'
import { ownerOf } from '../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import { JsonTable } from './support.ts'
import { fc } from '../../support/fast-check.ts'

const { target, runs, seed } = workerData as { target: string; runs: number; seed: number }
/** Limits of one run, far above what a healthy one takes. Buffers do not count for the heap of the thread. */
const PROCESSOR_MS_MAX = 10_000
const BUFFER_BYTES_MAX = 512 * 1024 * 1024

const name = fc.constantFrom(
  'a',
  'A',
  'b',
  'a b',
  'a_b',
  'A_2',
  'key',
  'value_key',
  '',
  'é',
  '\\u0061',
  '\\ud800',
  '?',
  '{',
  '\\"',
  'k1',
  'k2',
)
const scalar = fc.constantFrom(
  ...'null true false 0 -0 7 1.0 0.5 0.10 1e5 1e-07 1e999 9007199254740993 18446744073709551616 0.12345678901234567890'.split(' '),
  ...['', 'x', 'é', '\\u00e9', '\\u00E9', '\\/', '\\ud800', '<', '\\u003c', '?', 'x'.repeat(40)].map(text => `"${text}"`),
  '[]',
  '[1, {"a":2}]',
)
const objectOf = (value: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc
    .tuple(fc.array(fc.tuple(name, value), { maxLength: 5 }), fc.constantFrom('', '', ' '))
    .map(([fields, space]) => `{${fields.map(([key, text]) => `"${key}":${space}${text}`).join(`,${space}`)}}`)
const nestedIn = (leaf: fc.Arbitrary<string>) => objectOf(fc.oneof(leaf, leaf, objectOf(fc.oneof(leaf, leaf, objectOf(leaf)))))

const piece = fc.oneof(
  fc
    .constantFrom('', '{', '}', '[', '"', '\\', ',', ':', '0', '.', 'e', '?', '\ufeff', '{"a":', '"a":?,', '"a":{},')
    .map(text => Buffer.from(text)),
  fc.uint8Array({ maxLength: 2 }).map(bytes => Buffer.from(bytes)),
)
const damage = fc.record({ at: fc.nat(), cut: fc.nat(3), piece, times: fc.constantFrom(1, 1, 1, 1, 1, 1, 120, 20_000) })

function damaged(text: fc.Arbitrary<string>): fc.Arbitrary<Buffer> {
  return fc.tuple(text, fc.oneof(fc.constant([]), fc.array(damage, { maxLength: 2 }))).map(([whole, damages]) =>
    damages.reduce((bytes, { at, cut, piece, times }) => {
      const from = at % (bytes.length + 1)
      return Buffer.concat([bytes.subarray(0, from), Buffer.alloc(piece.length * times, piece), bytes.subarray(from + cut)])
    }, Buffer.from(whole)),
  )
}

/** Each value in a column is what `JSON.parse` finds in the field that the column belongs to. */
function assertColumns(table: JsonTable, documents: readonly Buffer[]): void {
  const columns = table.columns()
  const visit = (fields: readonly ValueField[], object: unknown, prefix: string, row: number): void => {
    // The elements of lists have no place by row.
    for (const field of fields.filter(({ name }) => name !== listStep)) {
      const value = (object as Record<string, unknown> | null | undefined)?.[ownerOf(field)!] ?? null
      if (typeof field.type !== 'string') {
        visit(field.type, value, `${prefix}${field.name}.`, row)
        continue
      }
      const found = columns[prefix + field.name]![row]
      if (found === null) assert.ok(value === null || table.missed.length > 0, `${field.name} is missing in silence`)
      else if (typeof value === 'string') assert.equal(found, value.toWellFormed())
      // A DECIMAL has no negative zero.
      else if (isDecimal(field.type)) assert.ok(found === value, field.name)
      else assert.deepEqual(typeof found === 'string' ? JSON.parse(found) : typeof found === 'bigint' ? Number(found) : found, value)
    }
  }
  for (const [row, document] of documents.entries()) {
    const parsed = parsedOrNull(document)
    if (parsed !== null) visit(valueFieldsOf(table.metadata), parsed, '', row)
  }
}

/** Null for a document that is no JSON. */
function parsedOrNull(document: Buffer): unknown {
  try {
    return JSON.parse(document.toString().replace(/^\ufeff/, ''))
  } catch {
    return null
  }
}

const flushes = fc.array(fc.array(damaged(nestedIn(scalar)), { minLength: 1, maxLength: 8 }), { minLength: 1, maxLength: 3 })
const documents = fc.property(flushes, fc.constantFrom(3, 12, 200), fc.constantFrom(2, 100), async (all, columnsMax, rows) => {
  const table = new JsonTable(columnsMax)
  for (const flush of all) await table.flush(flush, rows)
  assert.deepEqual(await table.consumed(), all.flat())
  await table.merge()
  assert.deepEqual(await table.consumed(), all.flat())
  assertColumns(table, all.flat())
})

const marks = fc.constantFrom('?', '?a', '?h', '?f', '?j', 'null')
const templates = fc.property(fc.array(damaged(nestedIn(marks)), { maxLength: 20 }), fc.uint8Array(), (texts, bytes) => {
  const columns = new TypedColumns()
  const long = Buffer.concat([Buffer.alloc(2000, 'x'), bytes])
  const writer = new ValueWriter(1)
  for (const [row, text] of texts.entries()) {
    columns.leaf('string', ['a']).setBytes(row, long, 0, long.length)
    columns.leaf('string', ['b', 'a']).setBytes(row, bytes, 0, bytes.length)
    for (const [i, type] of (['double', 'long', 'timestamp'] as const).entries())
      columns.leaf(type, [['k1', 'k2', 'a_b'][i]!]).setWords(row, row, ((bytes[0] ?? 0) << 24) | ((bytes[1] ?? 0) << 16))
    columns.setTemplate(row, columns.templateId(text))
  }
  for (const [row, text] of texts.entries()) {
    writer.used = 0
    assert.ok(writer.print(columns, row) || writer.printColumns(columns, row))
    assert.ok(writer.used <= Math.min(writer.bytes.length, text.length * 4 + long.length * 12), `${writer.used} bytes`)
  }
  return Promise.resolve()
})

let began = process.threadCpuUsage()
const limits = fc.afterEach(() => {
  const { user, system } = process.threadCpuUsage(began)
  began = process.threadCpuUsage()
  assert.ok((user + system) / 1000 < PROCESSOR_MS_MAX, 'a run took too long')
  assert.ok(process.memoryUsage().arrayBuffers < BUFFER_BYTES_MAX, 'a run took too much memory')
})
await fc.assert<unknown>(target === 'documents' ? documents : templates, { numRuns: runs, seed, endOnFailure: true, plugins: [limits] })
// oxlint-disable-next-line require-post-message-target-origin
parentPort!.postMessage('passed')
