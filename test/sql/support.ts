/** Queries, and tables of other writers, for the tests of SQL. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after } from 'node:test'
import { DuckDBInstance } from '@duckdb/node-api'
import type { Api } from '../../src/contract/routes.ts'

/** For a loaded machine. */
export const patient = { '--sql-timeout-ms': '150000', '--sql-queries-max': '2' }
export const endless = 'SELECT max(hash(range)) FROM range(1000000000000000)'

export function tempFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-test-'))
  after(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

export async function rowsOf(api: Api, sql: string): Promise<unknown[][]> {
  return (await api.call('POST /sql', { sql })).rows
}

const local = { threads: '1', autoinstall_known_extensions: 'false', autoload_known_extensions: 'false' }
export const connection = await (await DuckDBInstance.create(':memory:', local)).connect()

export async function parquetOf(select: string, options = ''): Promise<Buffer> {
  const path = join(tmpdir(), `bayou-test-${crypto.randomUUID()}.parquet`)
  await connection.run(`COPY (${select}) TO '${path}' (FORMAT parquet${options})`)
  const bytes = readFileSync(path)
  rmSync(path)
  return bytes
}

export function commitOf(...actions: readonly object[]): Buffer[] {
  return actions.map(action => Buffer.from(`${JSON.stringify(action)}\n`))
}
