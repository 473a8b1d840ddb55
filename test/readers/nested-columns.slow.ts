/** Generated lists, maps and decimals: other readers find them in our files, and we find them in the files of other writers. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { footerOf } from '../../storage/parquet/format/footer.ts'
import { typedSchemaOf } from '../../storage/parquet/format/typed-schema.ts'
import { histories, rowsIn, rowsOf, tableOf, withoutNulls } from '../storage/values/nested-table.ts'
import { JsonTable } from '../storage/values/support.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { writeTable } from './table-folder.ts'
import { fc } from '../support/fast-check.ts'

const numRuns = Number(process.env['FUZZ_RUNS'] ?? 8)
const seed = Number(process.env['FUZZ_SEED'] ?? 1)

test(`readers and writers agree on ${numRuns} tables with seed ${seed}`, { skip: noDeltaReaders }, async t => {
  const root = await mkdtemp(join(tmpdir(), 'bayou-nested-columns-'))
  t.after(() => rm(root, { recursive: true }))
  const all = await fc.sample(histories, { numRuns, seed })
  const folders = all.map((_, i) => join(root, String(i)))
  for (const [i, history] of all.entries()) await writeTable(await tableOf(history), folders[i]!)
  const script = fileURLToPath(new URL('nested_columns.py', import.meta.url))
  const { stdout } = await promisify(execFile)(process.env['BAYOU_PYTHON']!, [script, ...folders], { maxBuffer: 1 << 28 })
  const found = withoutNulls(JSON.parse(stdout)) as unknown[]
  for (const [i, history] of all.entries()) {
    const rows = rowsOf(history)
    assert.deepEqual(found[i], { pyarrow: rows, DuckDB: rows, Polars: rows })
    for (const writer of ['pyarrow', 'integers', 'brotli', 'DuckDB', 'delta-rs']) {
      const table = new JsonTable()
      table.files.push(await readFile(join(folders[i]!, 'rewritten', writer)))
      assert.deepEqual(typedSchemaOf(footerOf(table.files[0]!)).unsupported, [], writer)
      await table.merge()
      assert.deepEqual(rowsIn(table.files[0]!), rows, writer)
    }
  }
})
