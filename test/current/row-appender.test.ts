/** The rows that `RowAppender` lays out are those that DuckDB reads. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RowAppender } from '../../src/sql/child/changes/row-appender.ts'
import { duckdb } from '../../src/sql/child/duckdb.ts'

const texts = [null, '', 'k', 'twelve bytes', 'thirteen byte', 'aé', '\0']

for (const count of [0, 1, 2048, 5000])
  test(`${count} rows of each type arrive, and equal texts compare as equal`, async t => {
    const instance = await duckdb.DuckDBInstance.create()
    t.after(() => instance.closeSync())
    const connection = await instance.connect()
    const select = async (sql: string) => (await connection.runAndReadAll(sql)).getRows()
    const rows = Array.from({ length: count }, (_, n) => [n - 1, n / 3, texts[n % texts.length] as string | null] as const)
    const appender = await RowAppender.create(connection, 'rows', { i: 'INTEGER', d: 'DOUBLE', v: 'VARCHAR', b: 'BLOB' })
    for (const [whole, fraction, text] of rows) {
      appender.number(whole)
      appender.number(fraction)
      appender.text(text)
      appender.text(text)
    }
    appender.close()
    assert.deepEqual(
      await select('SELECT i, d, v, lower(hex(b)) FROM rows ORDER BY rowid'),
      rows.map(row => [...row, row[2] && Buffer.from(row[2], 'latin1').toString('hex')]),
    )
    assert.deepEqual(await select(`SELECT count(*)::INTEGER FROM rows WHERE v = 'k'`), [[rows.filter(row => row[2] === 'k').length]])
  })
