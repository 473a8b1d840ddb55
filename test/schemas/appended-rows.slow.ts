/** Rows that delta-rs and DuckDB append to topics with schemas reach the deserializers of confluent-kafka for Python. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { apiAt } from '../admin/support.ts'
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

test(
  "an update of a row stored as bytes reaches consumers although its program's checkpoint hides it",
  { skip: noDeltaReaders },
  async t => {
    const store = await mkdtemp(join(tmpdir(), 'bayou-test-'))
    let broker = await startTestBroker({ store })
    t.after(async () => {
      await broker.kill()
      await removeStore(store)
    })
    const value = String.raw`{"email":"ada@example.org","name":"O\u0027\u004eeil"}`
    const deletion = `t.delete("name = 'Bob'")`
    const twice = `${deletion}; t.delete("name = 'Cy'")`
    const restored = `${twice}; t.restore(t.version() - 1)`
    const laterJobs = { updated: 'pass', rewritten: deletion, twice, restored, again: `${restored}; t.delete("name = 'Cy'")` }
    const sent = [value, '{"name":"Bob"}', '{"name":"Cy"}'].map(one => ({ value: one }))
    for (const topic of Object.keys(laterJobs)) {
      await apiAt(broker.http).call('POST /topics', { name: topic, configs: { 'bayou.value.format': 'auto' } })
      await apiAt(broker.http).call('POST /topics/:topic/records', { topic, records: sent })
    }
    await apiAt(broker.http).call('POST /sql', { sql: 'SELECT count(*) FROM updated, rewritten, twice, restored, again' })
    await broker.stop()
    for (const [topic, later] of Object.entries(laterJobs)) {
      const job = `import deltalake, sys; t = deltalake.DeltaTable(sys.argv[1]); t.update({'email': "'hidden'"}); ${later}; t.create_checkpoint()`
      await promisify(execFile)(process.env['BAYOU_PYTHON']!, ['-B', '-c', job, join(store, 'topics', topic)])
    }
    broker = await startTestBroker({ store })
    for (const topic of Object.keys(laterJobs)) {
      const { records } = await apiAt(broker.http).call('GET /topics/:topic/records', { topic, from: 'earliest' })
      assert.equal(records[0]!.value, `{"email":"hidden","name":"O'Neil"}`, topic)
    }
  },
)
