/** The code of a template prints what the loop over its steps prints. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { readTypedRows, typedSchemaOf } from '../../../storage/parquet/format/typed-reader.ts'
import { parseHints } from '../../../storage/values/json-forms/hints.ts'
import { StepCodes } from '../../../storage/values/json/step-code.ts'
import { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { formatOf } from '../../../storage/values/value-formats.ts'
import { debeziumChange, debeziumHints, otlpHints, otlpTraces } from './json-samples.ts'
import { JsonTable } from './support.ts'

const fuzz = { numRuns: Number(process.env['FUZZ_RUNS'] ?? 150), seed: Number(process.env['FUZZ_SEED'] ?? 1) }
/** Shared by all cases, so that a code which is found for other steps would show. */
const codes = new StepCodes(1)

/** Returns the number of rows that a code has printed. `hints`: null for a table without lists. */
async function compare(documents: readonly string[], hints: string | null): Promise<number> {
  const table = new JsonTable()
  if (hints !== null) table.jsonHints = parseHints(hints)
  await table.flush(documents, 1000)
  const [file] = table.files
  const footer = footerOf(file)
  const [group] = footer.rowGroups
  const typed = readTypedRows(footer, group, typedSchemaOf(footer).leaves, ({ start, end }) => file.subarray(start, end), false)
  const { templateOf, templates, leaves } = typed
  const printers = templates.map(template => formatOf(template).printer(template, leaves))
  const hasCode = printers.map(printer => printer.compile(codes))
  let count = 0
  for (let row = 0; row < templateOf.length;) {
    const id = templateOf[row] - 1
    if (id < 0 || !hasCode[id]) {
      row++
      continue
    }
    const [actual, expected] = [new PrintedBytes(0), new PrintedBytes(0)]
    const run = { from: row, first: row, to: group.rows, templateOf, bytesEnough: 2000, ends: new Int32Array(group.rows) }
    for (const next = printers[id].printRun(actual, run); row < next; row++, count++) {
      assert.equal(templateOf[row] - 1, id)
      printers[id].print(expected, row)
      assert.equal(run.ends[row - run.first], expected.used)
    }
    assert.deepEqual(actual.bytes.subarray(0, actual.used), expected.bytes.subarray(0, expected.used))
  }
  return count
}

const scalars = [
  fc.stringMatching(/^[a-z0-9 ]{0,20}$/),
  fc.string({ unit: 'grapheme', maxLength: 12 }),
  fc.string({ maxLength: 400, size: 'max' }),
  fc.maxSafeInteger(),
  fc.integer().map(cents => cents / 100),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.boolean(),
  fc.date({ min: new Date(0), max: new Date(4e12), noInvalidDate: true }),
]
/** Draws an arbitrary of values that have one type. */
const { type } = fc.letrec(tie => ({
  type: fc.oneof({ maxDepth: 4 }, fc.constantFrom(...scalars), tie('list'), tie('object'), tie('optional')),
  list: tie('type').map(item => fc.array(item, { maxLength: 4 })),
  optional: tie('type').chain(value => fc.constantFrom(null, undefined).map(nil => fc.option(value, { nil, freq: 3 }))),
  object: fc
    .dictionary(fc.constantFrom('a', 'id', 'größe', 'a_rather_long_name_of_a_member', '`${x}"'), tie('type'), { maxKeys: 4 })
    .map(members => fc.record(members)),
}))

test('documents of any form', async () => {
  let count = 0
  const documents = fc.tuple(type, type, type).chain(([x, y, z]) => fc.array(fc.record({ x, y, z }), { minLength: 1, maxLength: 12 }))
  await fc.assert(
    fc.asyncProperty(documents, fc.constantFrom(null, ''), fc.constantFrom(0, 2), async (values, hints, spaces) => {
      count += await compare(
        values.map(value => JSON.stringify(value, null, spaces)),
        hints,
      )
    }),
    fuzz,
  )
  assert.ok(count > fuzz.numRuns, `${count} rows`)
})

test('traces and changes of a database', async () => {
  const numbers = Array.from({ length: 40 }, (_, n) => n)
  await compare(numbers.map(otlpTraces), otlpHints)
  assert.equal(await compare(numbers.map(debeziumChange), debeziumHints), 40)
})

test('a consumer gets the same bytes before and after a template has earned its code, also between whole values', async () => {
  const documents = Array.from({ length: 60_000 }, (_, n) =>
    n % 7001 === 7000 ? 'no JSON' : JSON.stringify({ id: n, name: `user ${n % 13}`, tags: ['a', 'b'].slice(n % 3) }),
  )
  const table = new JsonTable()
  table.jsonHints = []
  await table.flush(documents, 100_000)
  assert.deepEqual((await table.consumed()).map(String), documents)
})
