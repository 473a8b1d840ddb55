/** Files that share a process behave as if each had its own, and no failure is lost. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

/** Runs files with these bodies. Returns the exit code, the report, and the suites and tests that failed. */
function run(bodies: Record<string, string>, slowSeconds = 10) {
  const cwd = mkdtempSync(join(tmpdir(), 'bayou-runner-'))
  const imports = "import assert from 'node:assert'\nimport { after, before, mock, test } from 'node:test'\n"
  for (const [name, body] of Object.entries(bodies)) writeFileSync(join(cwd, `${name}.mjs`), imports + body)
  const files = JSON.stringify(Object.keys(bodies).map(name => `${name}.mjs`))
  const runner = JSON.stringify(import.meta.resolve('./shared-process.ts'))
  writeFileSync(join(cwd, 'entry.mjs'), `import { runInTurn } from ${runner}\nrunInTurn('folder', ${files}, ${slowSeconds})`)
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const args = [
    '--test',
    `--import=${import.meta.resolve('../support/whole-report.ts')}`,
    '--test-force-exit',
    '--test-reporter=tap',
    'entry.mjs',
  ]
  const { status, stdout } = spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8' })
  rmSync(cwd, { recursive: true })
  return { status, stdout, failed: Array.from(stdout.matchAll(/not ok \d+ - (.*)/g), ([, name]) => name) }
}

test('hooks, variables and mocks end with their file', () => {
  const { status, stdout } = run({
    first: `globalThis.seen = []
      await new Promise(done => setTimeout(done, 1))
      process.env.LEFT = 'behind'
      mock.method(Math, 'random', () => 2)
      before(() => seen.push('before'))
      after(() => seen.push('after'))
      test('one', () => seen.push('test'))`,
    second: `assert.deepEqual(seen, ['before', 'test', 'after'])
      test('two', () => assert.deepEqual([seen.length, process.env.LEFT, Math.random() < 1], [3, undefined, true]))`,
  })
  assert.equal(status, 0, stdout)
  assert.match(stdout, /ok 1 - one\n[^]*ok 1 - two\n/)
})

test('a failed test, hook or import fails the run, and later files still run', () => {
  const { status, stdout, failed } = run({
    test: "test('wrong', () => assert.fail())",
    hook: "after(() => assert.fail())\ntest('right', () => {})",
    import: "throw new Error('no such thing')",
    last: "test('reached', () => {})",
  })
  assert.deepEqual([status, failed], [1, ['wrong', 'test.mjs', 'hook.mjs', 'import.mjs', 'folder']])
  assert.match(stdout, / ok 1 - reached/)
})

test('an error that comes after the end of its file fails the run', () => {
  const { status, stdout } = run({
    early: "test('leaves a task', () => void new Promise(done => (globalThis.go = done)).then(() => assert.fail('late')))",
    later: "test('lets it run', () => new Promise(done => setTimeout(done, 1, go())))",
  })
  assert.equal(status, 1, stdout)
})

test('a file is reported as slow for its CPU time, and not for waiting, but it passes', () => {
  const { status, stdout, failed } = run(
    {
      busy: "test('spins', () => { for (const from = process.cpuUsage(); process.cpuUsage(from).user < 400_000; ) JSON.stringify(process.versions) })",
      idle: "test('waits', () => new Promise(done => setTimeout(done, 400)))",
    },
    0.3,
  )
  assert.deepEqual([status, failed], [0, []])
  assert.match(stdout, /busy.mjs took [\d.]+ s of CPU time, which is slow/)
  assert.doesNotMatch(stdout, /idle.mjs took .* slow/)
})
