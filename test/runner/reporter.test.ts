/** The end of the output of `npm test`. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

function outputOf(t, tests: string) {
  const cwd = mkdtempSync(join(tmpdir(), 'bayou-reporter-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  writeFileSync(join(cwd, 'a.test.ts'), `import { test } from 'node:test'\nconst fail = () => { throw new Error('boom') }\n${tests}`)
  const args = [join(import.meta.dirname, 'npm-test.ts'), 'a.test.ts']
  return spawnSync(process.execPath, args, { cwd, env: { ...process.env, NODE_TEST_CONTEXT: undefined }, encoding: 'utf8' })
}

const healthy = "test('good'); test('lacking', { skip: true }); test('known', { todo: 'why' }, fail)"

test('a known fault is one line, and no failing test', t => {
  const { stdout, status } = outputOf(t, healthy)
  assert.equal(status, 0)
  // The folder counts as a test too.
  assert.doesNotMatch(stdout, /failing tests|boom|✖/)
  assert.match(stdout, /\ntodo \(a known fault\): \S+a\.test\.ts: known\n2 passed, 0 failed, 1 skipped\n$/)
})

test('a failure keeps its stack, and is counted', t => {
  const { stdout, status } = outputOf(t, `${healthy}; test('bad', fail)`)
  assert.equal(status, 1)
  assert.match(stdout, /failing tests:\n\ntest at \S+a\.test\.ts.*\n✖ bad.*\n +Error: boom[^]*\n1 passed, 2 failed, 1 skipped\n$/)
})
