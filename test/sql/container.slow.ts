import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import fs, { writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { test } from 'node:test'
import { keepWithinContainer, noteResting } from '../../src/runtime/container-room.ts'
import { processUse } from '../../src/runtime/container-use.ts'
import { noProc, runnerWith } from './processes.ts'
import { tempFolder } from './support.ts'

const MiB = 1024 * 1024

/** Beside this process, the thread of the watch and the reserve. */
function leaveFree(t, bytes) {
  const limitBytes = processUse(process.pid) + 128 * MiB + bytes
  const { readFileSync } = fs
  const mocked = t.mock.method(fs, 'readFileSync', (path, ...rest) =>
    path === '/sys/fs/cgroup/memory.max' ? `${limitBytes}` : readFileSync(path, ...rest),
  )
  syncBuiltinESMExports()
  t.after(() => {
    mocked.mock.restore()
    syncBuiltinESMExports()
  })
}

test('a query that is within its own limit ends when the container is full, and a small one still runs', { skip: noProc }, async t => {
  const { select } = runnerWith({ 'sql.memory.bytes': 2048 * MiB })
  leaveFree(t, 200 * MiB)
  const large = "SELECT length(repeat(repeat('x', 1000), 400000 + range)) FROM range(3)"
  await assert.rejects(select(large), { kind: 'busy', message: /than is free in the container/ })
  assert.deepEqual((await select('SELECT 1')).rows, [[1]])
})

test('processes that fit alone count together, and one that rests goes first, while the main thread is held', { skip: noProc }, async t => {
  const program = join(tempFolder(), 'hold.js')
  writeFileSync(program, "process.on('message', bytes => process.send((globalThis.held = Buffer.alloc(bytes, 1)).length))")
  leaveFree(t, 300 * MiB)
  const refused = []
  const [resting, working] = ['resting', 'working'].map(name => {
    const child = fork(program, { execArgv: [] })
    t.after(() => child.kill('SIGKILL'))
    keepWithinContainer(child, reason => refused.push(`${name} ${reason}`))
    return child
  })
  resting.send(170 * MiB)
  await once(resting, 'message')
  noteResting(resting, true)
  working.send(200 * MiB)
  for (const untilMs = Date.now() + 60_000; processUse(resting.pid) > 0 && Date.now() < untilMs;)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  assert.equal(processUse(resting.pid), 0)
  await Promise.all([once(resting, 'close'), once(working, 'message')])
  assert.match(refused.join(), /^resting needs more memory than is free in the container of \d+ MiB$/)
})
