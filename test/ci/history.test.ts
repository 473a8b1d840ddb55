/** What a plan takes from a real repository. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { changesSince, positionOf } from '../../.ci/history.ts'

test('the commits of a turn share their base, and a shallow clone has a plan too', t => {
  const cwd = mkdtempSync(join(tmpdir(), 'bayou-history-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  const git = (args: string, input = ''): unknown => execFileSync('git', args.split(' '), { cwd, input, stdio: 'pipe' })
  const commit = (n: number): string =>
    `commit refs/heads/main\ncommitter <test@example.com> ${n} +0000\ndata 0\nM 644 inline ${n}\ndata 4\na\nb\n\n`
  git('init --initial-branch main')
  git('fast-import', Array.from({ length: 201 }, (_, n) => commit(n)).join(''))
  const at = (n: number): number[] => {
    git(`checkout --force main~${200 - n}`)
    const { turn, commitsLeft, base } = positionOf(cwd)
    return [turn, commitsLeft, changesSince(cwd, base).size]
  }
  assert.deepEqual(at(3), [0, 46, 3])
  assert.deepEqual(at(150), [3, 49, 100])
  assert.deepEqual(at(199), [3, 0, 149])
  assert.deepEqual(at(200), [4, 49, 100])

  git('clone --no-local --depth 1 --branch main . shallow')
  const shallow = join(cwd, 'shallow')
  for (const [name, text] of Object.entries({ 1: 'c\n', 2: '\0', 'new é': '' })) writeFileSync(join(shallow, name), text)
  assert.deepEqual(Object.fromEntries(changesSince(shallow, positionOf(shallow).base)), { 1: 3, 2: 1, 'new é': 1 })
})
