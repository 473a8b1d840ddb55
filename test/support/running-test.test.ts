/** Without a hook on promises, node:test still knows which test is running. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

const program = `
  import assert from 'node:assert/strict'
  import { executionAsyncId } from 'node:async_hooks'
  import { after, describe, test } from 'node:test'
  import { setTimeout as sleep } from 'node:timers/promises'
  let hasEnded = false
  test('promises are not followed', () => sleep(1).then(() => assert.equal(executionAsyncId(), 0)))
  test('adds a hook', () => sleep(1).then(() => after(() => (hasEnded = true))))
  test('the hook has run', () => assert.ok(hasEnded))
  describe('suite', () => sleep(1).then(() => void test('inner', () => {})))
  test('throws', () => sleep(1).then(() => (setTimeout(assert.fail), sleep(60_000))))
  test('rejects', () => sleep(1).then(() => (Promise.reject(new Error()), sleep(60_000))))`

test('hooks, tests and uncaught errors that come after an await belong to their test', t => {
  const cwd = mkdtempSync(join(tmpdir(), 'bayou-runner-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  writeFileSync(join(cwd, 'entry.mjs'), program)
  const args = ['--test', `--import=${import.meta.resolve('./whole-report.ts')}`, '--test-force-exit', '--test-reporter=tap', 'entry.mjs']
  const { status, stdout } = spawnSync(process.execPath, args, {
    cwd,
    env: { ...process.env, NODE_TEST_CONTEXT: undefined },
    encoding: 'utf8',
  })
  assert.deepEqual([status, Array.from(stdout.matchAll(/not ok \d+ - (.*)/g), ([, name]) => name)], [1, ['throws', 'rejects']], stdout)
  assert.match(stdout, /^ {4}ok 1 - inner$/m)
})
