/** The runner of CI, with small commands as its stages. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { countsOf, reportOf } from '../../.ci/report.ts'
import { runSuites } from '../../.ci/runner.ts'
import { stage } from '../../.ci/stage.ts'

const suite = (mode, ...stages) => ({ name: mode, mode, stages, isAsNewcomer: true })
const skip = process.platform !== 'linux' && 'CI needs Linux'

async function run(...suites) {
  const logs = mkdtempSync(join(tmpdir(), 'bayou-ci-test-'))
  try {
    return await runSuites(suites, { logs, variables: { LOGS: logs }, print: () => undefined })
  } finally {
    rmSync(logs, { recursive: true })
  }
}

test('a failure stops no other stage, and a stage without its data is named', { skip }, async () => {
  const outcomes = await run(
    suite('alone', stage('test/broken', 'echo because; false; echo unreached')),
    suite('shared', { ...stage('lacking', 'false'), data: 'no/such/folder' }, { ...stage('supplied', 'true'), data: 'test' }),
  )
  assert.equal(countsOf(outcomes), '1 passed, 1 failed, 1 skipped')
  const report = reportOf(outcomes)
  assert.match(report, /why test\/broken failed\nbecause\n\n/)
  assert.match(report, /\d+ s +\d+ s +failed +alone +test\/broken/)
  assert.match(report, /^not run: lacking needs the data in no\/such\/folder$/m)
})

test('the stages of a queued suite run beside each other, and those of a shared one in turn', { skip }, async () => {
  const meet = (own, other) =>
    stage(own, `touch "$LOGS/${own}.began"`, `until [[ -e "$LOGS/${other}.began" ]]; do ((SECONDS < 100)); sleep 0.02; done`)
  const outcomes = await run(
    suite('shared', stage('first', 'sleep 0.2; touch "$LOGS/first.ended"'), stage('second', 'test -e "$LOGS/first.ended"')),
    suite('queued', meet('a', 'b'), meet('b', 'a')),
  )
  assert.equal(countsOf(outcomes), '4 passed, 0 failed', reportOf(outcomes))
})

test('the report has the CPU time of child processes, the costliest stage last', { skip }, async () => {
  const spin = `${process.execPath} -e 'while (process.cpuUsage().user < 300_000);'`
  const outcomes = await run(suite('alone', stage('busy', spin), stage('idle', 'sleep 0.3')))
  assert.ok(outcomes[0].cpuSeconds >= 0.29, String(outcomes[0].cpuSeconds))
  assert.match(reportOf(outcomes), /idle\n.*busy$/)
})
