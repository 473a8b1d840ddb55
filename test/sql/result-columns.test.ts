/** The garbage collector must find no prepared statement, since it would wait for a connection that waits for JavaScript. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { root } from '../support/source-scan.ts'

test('a collection within a function of SQL ends, after a statement was bound', () => {
  const script = `
    import { duckdb } from './src/sql/child/duckdb.ts'
    import { resultColumnsOf } from './src/sql/child/result-columns.ts'
    const connection = await (await duckdb.DuckDBInstance.create(':memory:', { threads: '1' })).connect()
    const mainFunction = (_, input, output) => (gc(), output.setItem(0, 1), output.flush())
    connection.registerScalarFunction(duckdb.DuckDBScalarFunction.create({ name: 'collect', returnType: duckdb.INTEGER, mainFunction }))
    const columns = await resultColumnsOf(connection, 'SELECT 1 AS n')
    console.log(JSON.stringify([columns, (await connection.runAndReadAll('SELECT collect()')).getRows()]))`
  const options = { cwd: root, encoding: 'utf8', timeout: 100_000, killSignal: 'SIGKILL' } as const
  const printed = execFileSync(process.execPath, ['--expose-gc', '--input-type=module', '-e', script], options)
  assert.deepEqual(JSON.parse(printed), [[{ name: 'n', type: 'INTEGER' }], [[1]]])
})
