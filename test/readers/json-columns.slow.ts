/** Generated documents, flushed and merged in random cuts: pyarrow, DuckDB and Polars find the documents' values in every column. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { valueFieldsOf } from '../../storage/delta/value-columns.ts'
import { ownerOf } from '../../storage/values/value-fields.ts'
import type { ValueField } from '../../storage/values/value-fields.ts'
import { sectionedTable } from '../storage/values/sectioned-table.ts'
import { JsonTable } from '../storage/values/support.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { writeTable } from './table-folder.ts'
import { fc } from '../support/fast-check.ts'

const runs = Number(process.env['FUZZ_RUNS'] ?? 20)
const seed = Number(process.env['FUZZ_SEED'] ?? 1)

type Document = Readonly<Record<string, unknown>>

/** Each name has one type. Every field can be missing or null, except `id`: an object of nulls, like an empty list, has no column yet. */
function objects(depth: number): fc.Arbitrary<Document> {
  const inner = depth === 0 ? {} : { o: objects(depth - 1), O: objects(0) }
  const optional = {
    s: fc.constantFrom('', 'x', 'é"'),
    S: fc.boolean(),
    'a b': fc.integer().map(n => n + 0.5),
    a_b: fc.integer(),
    list: fc.array(fc.nat(9), { minLength: 1, maxLength: 2 }),
    ...inner,
  }
  const fields = Object.entries<fc.Arbitrary<unknown>>(optional).map(([name, value]) => fc.tuple(fc.constant(name), fc.option(value)))
  return fc
    .tuple(fc.nat(), ...fields)
    .chain(([id, ...all]) => fc.shuffledSubarray(all).map(some => Object.fromEntries([...some, ['id', id]]) as Document))
}

/** Flushes, each with the rows of its row groups, and with the number of newest files that are merged after it. */
const histories = fc.array(
  fc.record({ documents: fc.array(objects(2), { minLength: 1, maxLength: 5 }), rows: fc.constantFrom(1, 2, 100), merged: fc.nat(3) }),
  { minLength: 1, maxLength: 5 },
)

function expected({ type }: ValueField, value: unknown): unknown {
  if (value === undefined || value === null) return null
  if (typeof type === 'string' || Array.isArray(value)) return value
  assertHasColumns(type, value as Document)
  return Object.fromEntries(type.map(field => [field.name, expected(field, (value as Document)[ownerOf(field)!])]))
}

function assertHasColumns(fields: readonly ValueField[], document: Document): void {
  for (const [name, value] of Object.entries(document)) assert.ok(value === null || fields.some(field => ownerOf(field) === name), name)
}

test(`three readers agree with the documents in ${runs} tables with seed ${seed}`, { skip: noDeltaReaders }, async t => {
  const root = await mkdtemp(join(tmpdir(), 'bayou-json-columns-'))
  t.after(() => rm(root, { recursive: true }))
  const tables: { folder: string; columns: Record<string, unknown[]> }[] = []
  for (const history of await fc.sample(histories, { numRuns: runs, seed })) {
    const table = new JsonTable()
    for (const { documents, rows, merged } of history) {
      await table.flush(
        documents.map(document => JSON.stringify(document)),
        rows,
      )
      if (merged > 0) await table.merge(Math.max(0, table.files.length - merged), table.files.length, rows * 4)
    }
    const all = history.flatMap(({ documents }) => documents)
    assert.deepEqual(
      (await table.consumed()).map(String),
      all.map(document => JSON.stringify(document)),
    )
    const fields = valueFieldsOf(table.metadata)
    const rows = all.map(document => expected({ name: '', type: fields }, document) as Document)
    const folder = join(root, String(tables.length))
    await writeTable(table, folder)
    tables.push({ folder, columns: Object.fromEntries(fields.map(({ name }) => [name, rows.map(row => row[name])])) })
  }
  await assertReadersFind(tables)
})

test('three readers agree with the documents in a row group of several sections', { skip: noDeltaReaders }, async t => {
  const folder = await mkdtemp(join(tmpdir(), 'bayou-json-columns-'))
  t.after(() => rm(folder, { recursive: true }))
  const { table, documents } = await sectionedTable()
  await writeTable(table, folder)
  const columns = Object.fromEntries(Object.keys(documents[0]).map(name => [name, documents.map(document => document[name])]))
  await assertReadersFind([{ folder, columns }])
})

async function assertReadersFind(tables: readonly { folder: string; columns: Record<string, unknown[]> }[]): Promise<void> {
  const script = fileURLToPath(new URL('read_columns.py', import.meta.url))
  const folders = tables.map(({ folder }) => folder)
  const { stdout } = await promisify(execFile)(process.env['BAYOU_PYTHON']!, [script, ...folders], { maxBuffer: 1 << 28 })
  const found = JSON.parse(stdout) as unknown[]
  for (const [i, { columns }] of tables.entries()) assert.deepEqual(found[i], { pyarrow: columns, DuckDB: columns, Polars: columns })
}
