import assert from 'node:assert/strict'
import { test } from 'node:test'
import { noProc, runnerWith } from './processes.ts'

const MiB = 1024 * 1024

test('a query that is within its own limit ends when the container is full, and a small one still runs', { skip: noProc }, async t => {
  const { select } = runnerWith({ 'sql.memory.bytes': 2048 * MiB })
  t.mock.method(process, 'constrainedMemory', () => (process.memoryUsage.rss() + 200 * MiB) / 0.9)
  const large = "SELECT length(repeat(repeat('x', 1000), 400000 + range)) FROM range(3)"
  await assert.rejects(select(large), { kind: 'busy', message: /than is free in the container/ })
  assert.deepEqual((await select('SELECT 1')).rows, [[1]])
})
