/** Runs the lines that `bayou table` prints against the trial MinIO. */
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { findMinio, startMinio } from '../../scripts/minio.ts'
import { start } from '../../src/start/embedded.ts'
import { run, scratch } from '../package/support.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'
import { output } from './support.ts'

const skip = noDeltaReaders || unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only')
const python = process.env['BAYOU_PYTHON']!
const cwd = scratch(after)

/** Returns the folder of the extension that DuckDB would download for `credential_chain`. */
async function awsExtension(): Promise<string> {
  const version = (await run(python, ['-c', 'import duckdb; print(duckdb.__version__)'])).stdout.trim()
  const folder = join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache', 'bayou'), `duckdb-aws-${version}`)
  if (!existsSync(folder)) await run(python, ['-m', 'pip', 'install', '--no-deps', '--target', folder, `duckdb-extension-aws==${version}`])
  return folder
}

test('DuckDB and Polars read a table on MinIO with the printed line and the keys', { skip, timeout: 180_000 }, async t => {
  const minio = await startMinio({ dir: join(cwd, 'minio') })
  t.after(() => minio.stop())
  Object.assign(process.env, minio.env, { AWS_EC2_METADATA_DISABLED: 'true' })
  await using broker = await start({ store: 's3://bayou/data' })
  const target = { BAYOU_URL: broker.url! }
  await output(target, `produce orders --bootstrap-server ${broker.address}`, { input: 'first' })
  let printed = ''
  while (!/^Rows +1$/m.test((printed = await output(target, 'table orders')))) await sleep(100, null, { signal: t.signal })
  const lineOf = (name: string): string => new RegExp(`^${name}  +(.*)`, 'm').exec(printed)![1]!
  // Checked first, because a reader without the endpoint would connect to AWS.
  for (const name of ['DuckDB', 'Polars', 'Spark', 'Spark stream']) assert.ok(lineOf(name).includes(new URL(minio.endpoint).host), name)

  const { AWS_ENDPOINT_URL: _, ...keys } = minio.env
  const env = { ...keys, AWS_EC2_METADATA_DISABLED: 'true', HOME: cwd, PYTHONPATH: await awsExtension() }
  // Twice, as for two tables in one session.
  writeFileSync(join(cwd, 'read.sql'), lineOf('DuckDB').repeat(2))
  for (const args of [
    [join(root, 'test', 'guides', 'run_sql.py'), 'read.sql'],
    ['-c', `import polars as pl; print(${lineOf('Polars')}.collect().rows())`],
  ])
    assert.match((await run(python, args, { cwd, env })).stdout, /b'first'/)
})
