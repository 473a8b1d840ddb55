/**
 * Seeded histories of Avro and Protobuf schemas with the changes that the registry accepts. Derived topics, SQL and delta-rs must have what
 * the format's library reads. FUZZ_SEED and FUZZ_RUNS choose other seeds, and FUZZ_HISTORIES the histories that share a seed's topic.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { freePort } from '../../scripts/minio.ts'
import { removeStore, startTestBroker } from '../support/broker.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'

const [seed, runs] = [process.env['FUZZ_SEED'] ?? '0', process.env['FUZZ_RUNS'] ?? '2']
const histories = Number(process.env['FUZZ_HISTORIES'] ?? 20)

async function play(t: TestContext, seed: string, runs: string): Promise<void> {
  const args = ['--lane-retention-bytes', '0', '--sql-timeout-ms', '150000']
  const options = { store: await mkdtemp(join(tmpdir(), 'bayou-test-')), port: await freePort(), args }
  let broker = await startTestBroker(options)
  t.after(async () => {
    await broker.kill()
    await removeStore(options.store)
  })
  const program = [join(import.meta.dirname, 'play_changes.py'), broker.address, broker.http, options.store, seed, runs, String(histories)]
  const python = spawn(process.env['BAYOU_PYTHON']!, ['-B', ...program], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.after(() => python.kill())
  const exited = once(python, 'close')
  let counts = {}
  for await (const line of createInterface({ input: python.stdout })) {
    if (line === 'kill') {
      await broker.kill()
      broker = await startTestBroker(options)
      python.stdin.write('\n')
    } else counts = JSON.parse(line)
  }
  t.diagnostic(JSON.stringify(counts))
  assert.equal((await exited)[0], 0)
  assert.ok(counts['histories'] === Number(runs) * histories && counts['derived values'] > 0 && counts['table values'] > 0)
}

test(`${Number(runs) * histories} histories of schemas, from seed ${seed}`, { skip: noDeltaReaders }, t => play(t, seed, runs))

test('seed 10, in which a union becomes a plain type and then a wider union', { skip: noDeltaReaders }, t => play(t, '10', '1'))
