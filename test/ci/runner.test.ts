/** The runner of CI, with small commands as its stages. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { runSuites } from '../../.ci/runner.ts'
import { gate, stage } from '../../.ci/stage.ts'
import { countsOf, summaryOf } from '../../.ci/summary.ts'

const suite = (mode, ...stages) => ({ name: mode, mode, stages, isAsNewcomer: true })
const skip = process.platform !== 'linux' && 'CI needs Linux'

const run = (...suites) => runWith({}, suites)

async function runWith(options, suites) {
  const logs = mkdtempSync(join(tmpdir(), 'bayou-ci-test-'))
  try {
    return await runSuites(suites, { logs, variables: { LOGS: logs }, print: () => undefined, ...options })
  } finally {
    rmSync(logs, { recursive: true })
  }
}

test('a failure stops no other stage', { skip }, async () => {
  const outcomes = await run(suite('alone', stage('test/broken', 'echo because; false; echo unreached'), stage('next', 'true')))
  assert.equal(countsOf(outcomes), '1 passed, 1 failed')
  const summary = summaryOf(outcomes)
  assert.match(summary, /why test\/broken failed\nbecause\n\n/)
  assert.match(summary, /\d+ s +\d+ s +failed +alone +test\/broken/)
})

test('a stage without its data fails, or is named as not run if that was asked for', { skip }, async () => {
  const suites = [suite('shared', { ...stage('lacking', 'true'), data: '/no/such' }, { ...stage('supplied', 'true'), data: tmpdir() })]
  const [usual, without] = [await runWith({}, suites), await runWith({ isWithoutData: true }, suites)]
  assert.deepEqual([usual, without].map(countsOf), ['1 passed, 1 failed', '1 passed, 0 failed, 1 skipped'])
  assert.match(summaryOf(usual), /why lacking failed\n\/no\/such is missing: set BAYOU_TEST_DATA/)
  assert.match(summaryOf(without), /^not run: lacking needs the data in \/no\/such$/m)
})

test('the stages of a queued suite run beside each other, and those of a shared one in turn', { skip }, async () => {
  const meet = (own, other) =>
    stage(own, `touch "$LOGS/${own}.began"`, `until [[ -e "$LOGS/${other}.began" ]]; do ((SECONDS < 100)); sleep 0.02; done`)
  const outcomes = await run(
    suite('shared', stage('first', 'sleep 0.2; touch "$LOGS/first.ended"'), stage('second', 'test -e "$LOGS/first.ended"')),
    suite('queued', meet('a', 'b'), meet('b', 'a')),
  )
  assert.equal(countsOf(outcomes), '4 passed, 0 failed', summaryOf(outcomes))
})

test('the summary has the CPU time of child processes, the costliest stage last', { skip }, async () => {
  const spin = `${process.execPath} -e 'while (process.cpuUsage().user < 300_000);'`
  const outcomes = await run(suite('alone', stage('busy', spin), stage('idle', 'sleep 0.3')))
  assert.ok(outcomes[0].cpuSeconds >= 0.29, String(outcomes[0].cpuSeconds))
  assert.match(summaryOf(outcomes), /idle\n.*busy$/)
})

test('no stage starts after a gate has failed, or when the time is over', { skip }, async () => {
  const slow = suite('queued', stage('slow', 'true'))
  assert.equal(countsOf(await run(slow, suite('first', gate('lint', 'true')))), '2 passed, 0 failed')
  const gated = await run(slow, suite('first', gate('lint', 'false')))
  assert.equal(countsOf(gated), '0 passed, 1 failed, 1 skipped')
  assert.match(summaryOf(gated), /^1 stages were not started/m)
  const ended = []
  const options = { isOver: () => ended.length > 0, onEnd: ({ stage, result }) => ended.push(`${stage.name} ${result}`) }
  await runWith(options, [slow, suite('alone', stage('early', 'true'))])
  assert.deepEqual(ended, ['early passed', 'slow left'])
})
