/** The runner of CI, with small commands as its stages. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { everything } from '../../.ci/plan.ts'
import { countsOf, reportOf } from '../../.ci/report.ts'
import { runSteps } from '../../.ci/runner.ts'
import type { Outcome } from '../../.ci/runner.ts'
import { inParts, stage } from '../../.ci/stages.ts'
import type { Mode, Stage, Suite } from '../../.ci/stages.ts'

const suite = (mode: Mode, ...always: Stage[]): Suite => ({ name: mode, mode, always, isAsNewcomer: true })
const noLinux = process.platform !== 'linux' && 'CI needs Linux'
// Linux lets other users change the priority of a session only ten times a second.
const noSessions = !(existsSync('/proc/self/autogroup') && process.getuid?.() === 0) && 'needs root and autogroups'

async function run(...suites: Suite[]): Promise<Outcome[]> {
  const logs = mkdtempSync(join(tmpdir(), 'bayou-ci-test-'))
  try {
    return await runSteps(everything(suites), { logs, variables: { TURN: '3', LOGS: logs }, print: () => undefined })
  } finally {
    rmSync(logs, { recursive: true })
  }
}

test('a failure stops no other stage, and a stage without its data is named', { skip: noLinux }, async () => {
  const outcomes = await run(
    suite('alone', inParts('broken', 7, ['true', 'echo because; false; echo unreached'])),
    suite('shared', { ...stage('lacking', 1, 'false'), data: 'no/such/folder' }, { ...stage('supplied', 1, 'true'), data: 'test' }),
  )
  assert.equal(countsOf(outcomes), '1 passed, 1 failed, 1 skipped')
  const report = reportOf(outcomes)
  assert.match(report, /why broken failed\nbecause\n\n/)
  assert.match(report, /broken +7 s +\d+ s +\d+ s +failed/)
  assert.match(report, /^not run: lacking needs the data in no\/such\/folder$/m)
})

test('the background gets a full share of the cores when the foreground has ended', { skip: noSessions }, async () => {
  const waitFor = (text: string, file: string): string => `until grep '${text}' ${file}; do ((SECONDS < 100)); sleep 0.05; done`
  const own = '/proc/self/autogroup'
  const outcomes = await run(
    suite('background', stage('begun', 1, waitFor('nice 19', own), waitFor('nice 0', own)), stage('left', 1, `grep 'nice 0' ${own}`)),
    suite('foreground', stage('front', 1, waitFor('nice 19', '"$LOGS/begun"'))),
  )
  assert.equal(countsOf(outcomes), '3 passed, 0 failed', reportOf(outcomes))
})
