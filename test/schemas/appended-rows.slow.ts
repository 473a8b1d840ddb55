/** Rows that delta-rs and DuckDB append to topics with schemas reach the deserializers of confluent-kafka for Python. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { removeStore, startTestBroker } from '../support/broker.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'

test('appended rows are Avro, Protobuf and JSON with the id of their schema', { skip: noDeltaReaders }, async t => {
  // DuckDB inserts on local file systems only.
  const store = await mkdtemp(join(tmpdir(), 'bayou-test-'))
  const broker = await startTestBroker({ store, args: ['--table-flush-interval-ms', '100'] })
  t.after(async () => {
    await broker.kill()
    await removeStore(store)
  })
  const script = join(import.meta.dirname, 'appended_rows.py')
  const { stdout } = await promisify(execFile)(process.env['BAYOU_PYTHON']!, ['-B', script, broker.address, broker.http])
  assert.equal(stdout, 'passed\n')
  assert.match(JSON.stringify(broker.log), /does not fit the schema \(state: the enum has no such symbol/)
})
