/**
 * With `delta.isolationLevel=WriteSerializable`, jobs of delta-rs 1.8 commit although Bayou has flushed since they began. Bayou keeps that
 * property, and Spark still reads the table.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { httpClient } from '../../src/contract/http-client.ts'
import { flushed } from '../readers/support.ts'
import { patiently, startTestBroker } from '../support/broker.ts'
import { applied } from './checker.ts'
import type { Job, Row } from './checker.ts'
import { Programs, nameOf } from './programs.ts'

const folder = mkdtempSync(join(tmpdir(), 'bayou-living-'))
const programs = new Programs(folder)
const start = () => startTestBroker({ store: join(folder, 'store'), args: ['--table-flush-interval-ms', '100'] })
let broker = await start()
const topic = 'clicks'
const api = () => httpClient({ url: broker.http })
await api().call('POST /topics', { name: topic, configs: { 'bayou.value.format': 'bytes' } })

let expected: readonly Row[] = []
let sent = 0
async function flush(): Promise<void> {
  const rows = [0, 1, 2].map(() => ({ id: `id${sent}`, note: `{"n":${sent++}}` }))
  await api().call('POST /topics/:topic/records', { topic, records: rows.map(({ id, note }) => ({ key: id, value: note })) })
  await flushed(broker, topic)
  expected = [...expected, ...rows]
}

await flush()
const table = { path: (await flushed(broker, topic)).table.location, id: 'key', note: 'value', isBinary: true }
const sorted = (rows: readonly Row[]): string[] => rows.map(({ id, note }) => `${id} ${note}`).sort()
async function overtaken(job: Job): Promise<void> {
  await programs.run('delta-rs', table, job, flush)
  expected = applied(expected, job)
}
async function assertRows(): Promise<void> {
  for (const reader of ['delta-rs', 'DuckDB', 'Spark'] as const)
    assert.deepEqual(sorted(await programs.read(reader, table, null)), sorted(expected), reader)
  await patiently('consumers get the rows of the table', async () => {
    const { records } = await api().call('GET /topics/:topic/records', { topic, from: 'earliest', limit: 1000 })
    return sorted(records.map(({ key, value }) => ({ id: key, note: value }))).join() === sorted(expected).join()
  })
}

await assert.rejects(overtaken({ name: 'DELETE', rows: [expected[0]!] }), /concurrent/i)
await programs.setProperties(table, { 'delta.isolationLevel': 'WriteSerializable' })
await overtaken({ name: 'DELETE', rows: [expected[0]!] })
await overtaken({ name: 'UPDATE', rows: [{ id: 'id4', note: '{}' }] })
await overtaken({ name: 'MERGE', rows: [{ id: 'id7', note: '{}' }] })
await assertRows()

// A restart, merges, a checkpoint and new columns leave the property.
await broker.stop()
broker = await start()
while (sent < 400) await flush()
await assertRows()
await api().call('PATCH /topics/:topic/configs', { topic, configs: { 'bayou.key.format': 'auto', 'bayou.value.format': 'auto' } })
await flush()
await patiently('the new column', async () => (await programs.sql(`DESCRIBE ${nameOf(table)}`)).some(([name]) => name === 'n'))
assert.deepEqual(await programs.sql(`SHOW TBLPROPERTIES ${nameOf(table)} ('delta.isolationLevel')`), [
  ['delta.isolationLevel', 'WriteSerializable'],
])
console.log(`ok: ${sent} records, after ${process.uptime().toFixed(0)} s`)
await broker.kill()
rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
process.exit(0)
