/** The report of a release. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { called } from '../../.ci/choice.ts'
import { beforeRelease } from '../../.ci/full.ts'
import { ReleaseReport, cleanCommitOf } from '../../.ci/release-report.ts'

/** `lint` is of the usual list, and `chaos` of the full one. */
const suites = called(beforeRelease, ['install', 'lint', 'chaos'])

function cloneFor(t) {
  const cwd = mkdtempSync(join(tmpdir(), 'bayou-report-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  const git = args => execFileSync('git', ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...args.split(' ')], { cwd })
  const commit = () => (git('add --all'), git('commit --quiet --no-gpg-sign --message some'), cleanCommitOf(cwd))
  writeFileSync(join(cwd, 'package.json'), '{"version":"1.2.3"}')
  git('init --quiet')
  const report = new ReleaseReport(cwd)
  const add = (stage, result, seed = 0) => report.add({ stage, commit: cleanCommitOf(cwd), seed, result })
  return { cwd, first: commit(), commit, add, lacking: () => [...report.lacking(suites).values()] }
}

test('a pass erases no failure, and the last result of a stage counts', t => {
  const { cwd, first, add, lacking } = cloneFor(t)
  assert.deepEqual(lacking(), ['not run: lint', 'not run: chaos'])
  add('lint', 'passed')
  add('chaos', 'passed')
  add('chaos', 'failed', 5)
  assert.deepEqual(lacking(), [`failed: chaos (on ${first})`])
  add('chaos', 'passed')
  assert.deepEqual(lacking(), [])
  const lines = ['stage commit seed result note', 'lint C 0 passed', 'chaos C 0 passed', 'chaos C 5 failed', 'chaos C 0 passed', '']
  assert.equal(readFileSync(join(cwd, '.ci/reports/1.2.3.tsv'), 'utf8'), lines.join('\n').replaceAll(' ', '\t').replaceAll('C', first))
})

test('a fix needs the usual list again, and a commit of the report does not', t => {
  const { cwd, first, commit, add, lacking } = cloneFor(t)
  add('lint', 'passed')
  add('chaos', 'passed')
  commit()
  assert.deepEqual(lacking(), [])
  writeFileSync(join(cwd, 'fix.ts'), '')
  assert.equal(cleanCommitOf(cwd), undefined)
  commit()
  assert.deepEqual(lacking(), [`not run on this code: lint (passed on ${first})`])
  add('lint', 'passed')
  assert.deepEqual(lacking(), [])
})

test('a line may have a note, and a damaged one is refused', t => {
  const { cwd, add, lacking } = cloneFor(t)
  add('lint', 'passed')
  const append = line => appendFileSync(join(cwd, '.ci/reports/1.2.3.tsv'), `${line}\n`)
  append('chaos\tabc\t0\tfailed\tThe disk was full.')
  assert.deepEqual(lacking(), ['failed: chaos (on abc)'])
  append('<<<<<<< HEAD')
  assert.throws(lacking, /1\.2\.3\.tsv has a line that is no result: <<<<<<< HEAD/)
})
