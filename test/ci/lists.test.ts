/** Each slow test, suite, fault and mode belongs to a stage of CI, or has a reason in `notInCi`. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { full, notInCi } from '../../.ci/full.ts'
import { keptSeeds } from '../../.ci/search.ts'
import { root } from '../../.ci/stage.ts'
import { postponed, usual } from '../../.ci/usual.ts'
import { bayouFaults, ingressFaults, processFaults } from '../failover/faults.ts'
import { cases, isAppendVariant } from '../living/cases.ts'
import { scenes } from '../reference/scenes.ts'
import { isSystematic, modes } from '../simulation/runs.ts'
import { dataFolder } from '../support/outside-data.ts'

const read = (file: string): string => readFileSync(join(root, file), 'utf8')
const matching = (...patterns: string[]): string[] => globSync(patterns, { cwd: root, exclude: ['**/node_modules/**'] })
const stages = [...usual, ...full].flatMap(suite => suite.stages)
const commands = stages.flatMap(({ command }) => command.split('\n'))
const callsOf = (program: string): string[] => commands.filter(command => command.includes(program))
const wordsOf = (lines: readonly string[]): string[] => lines.flatMap(line => line.split(/\s+/))
const patternsOf = (program: string): RegExp[] => callsOf(program).map(command => new RegExp(/--only '(.*)'/.exec(command)![1]!))

function assertCovered(names: readonly string[], isInStage: (name: string) => boolean): void {
  assert.ok(names.length > 0)
  const wrong = names.filter(name => isInStage(name) === name in notInCi)
  assert.deepEqual(wrong, [], `in .ci/full.ts, each of these needs either a stage or a reason: ${wrong.join(', ')}`)
}

test('files that npm test leaves out or skips', () => {
  const words = wordsOf(commands)
  const named = new Set([...words, ...wordsOf(words.filter(word => word.endsWith('.sh')).map(read))])
  const programs = matching(
    'test/**/*.slow.ts',
    'test/**/{main,run,all}.ts',
    'test/conformance/{*-version,*-versions,secured-{clients,java}}.ts',
  ).filter(file => !(/\/(run|all)\.ts$/.test(file) && /^export /m.test(read(file))))
  const needingTools = matching('test/!(ci)/**/*.test.ts').filter(file => /\b(noDeltaReaders|noHelm|unless\()/.test(read(file)))
  assertCovered([...programs, ...needingTools, ...matching('examples/*/run.sh')], file => named.has(file))
})

test('each run has each slow file once, except for the postponed ones', () => {
  const once = usual.flatMap(suite => suite.stages).filter(stage => !keptSeeds.includes(stage))
  const run = wordsOf(once.map(({ command }) => command)).filter(word => word.endsWith('.slow.ts'))
  assert.deepEqual([...run, ...postponed].sort(), matching('test/**/*.slow.ts').sort())
})

test('no test of the log, the cluster, groups or transactions is postponed', () => {
  const core = /\b(log|lane|journal|partition|engine|model|simulation|broker|cluster|front|peers|groups|transactions)\b/
  assert.deepEqual(
    postponed.filter(file => core.test(file)),
    [],
  )
})

test('each name means one stage or one suite', () => {
  const names = [...new Set([...usual, ...full].map(({ name }) => name)), ...stages.map(({ name }) => name)]
  assert.equal(new Set(names).size, names.length)
})

test('of the quick tests, only that of kafkajs starts a broker in a child process', () => {
  const spawning = matching('test/!(ci)/**/*.test.ts', 'test/*.test.ts').filter(file =>
    /\b(start(Test|Secured|Guarded)Broker|useBroker)\(/.test(read(file)),
  )
  assert.deepEqual(spawning, ['test/broker/kafkajs.test.ts'], 'use startEmbeddedBroker or TestCluster, or name the file *.slow.ts')
})

test('the files that stages and reasons name exist', () => {
  const files = wordsOf([...commands, ...Object.keys(notInCi)]).filter(word => /^[\w./-]+\.(ts|sh)$/.test(word))
  assert.deepEqual(
    files.filter(file => !existsSync(join(root, file))),
    [],
  )
})

test('the stages that read data from outside of the repository say so', () => {
  for (const stage of stages) {
    const programs = wordsOf([stage.command]).filter(word => /^[\w./-]+\.(ts|sh)$/.test(word))
    const name = /(?:dataFolder\('|BAYOU_TEST_DATA.*?\}\/)(\w+)/.exec(programs.map(read).join())?.[1]
    assert.equal(stage.data, name && dataFolder(name), stage.name)
  }
})

test('suites of clients, with their slow tests', () => {
  for (const call of callsOf('test/conformance/run.ts')) assert.match(call, /--with-slow/)
  const named = wordsOf(callsOf('test/conformance/run.ts'))
  assertCovered(
    matching('test/conformance/*.allow').map(file => basename(file, '.allow')),
    suite => named.includes(suite),
  )
})

test('faults', () => {
  const patterns = patternsOf('test/failover/main.ts')
  assertCovered(
    [...processFaults, ...bayouFaults, ...ingressFaults].map(({ name }) => name),
    name => patterns.some(pattern => pattern.test(name)),
  )
})

test('scenes of the reference deployment, beside the last release', () => {
  const patterns = patternsOf('test/reference/main.ts --compare')
  assertCovered(
    scenes.map(({ name }) => name),
    name => patterns.some(pattern => pattern.test(name)),
  )
})

test('jobs of other Delta programs', () => {
  const patterns = patternsOf('test/living/main.ts')
  const usual = cases.filter(({ operation }) => !isAppendVariant(operation))
  assertCovered(
    usual.map(({ kind, writer, operation }) => `${kind.name} ${writer} ${operation}`),
    name => patterns.some(pattern => pattern.test(name)),
  )
})

test('modes of the suites with real processes', () => {
  for (const program of ['test/failover/main.ts', 'test/living/main.ts', 'test/living/catalog/main.ts']) {
    const flags = Array.from(read(program).matchAll(/([\w-]+)'?: \{ type: 'boolean'/g), ([, flag]) => `${program} --${flag}`)
    assertCovered(flags, name => wordsOf(callsOf(program)).includes(name.split(' ')[1]!))
  }
})

test('modes of the simulation', () => {
  const calls = callsOf('test/simulation/main.ts')
  const hasAllSystematic = calls.some(call => !call.includes('--mode'))
  assertCovered(modes, mode => (hasAllSystematic && isSystematic(mode as never)) || wordsOf(calls).includes(mode))
})

test('scenarios of robustness', () => {
  const program = 'test/robustness/slow/main.ts'
  const parts = callsOf(program).flatMap(call => Array.from(call.matchAll(/'(.*?)'/g), ([, part]) => part!))
  const names = execFileSync(process.execPath, [program, '--list'], { cwd: root, encoding: 'utf8' }).trim().split('\n')
  assertCovered(names, name => parts.some(part => name.includes(part)))
  assert.deepEqual(
    parts.filter(part => !names.some(name => name.includes(part))),
    [],
  )
})

test('no test draws its seed from the clock', () => {
  const unseeded = /from 'fast-check'|\bseed\b.*(Date\.now|Math\.random|randomInt)\(/
  assert.deepEqual(
    matching('test/!(ci)/**/*.ts', 'test/*.ts').filter(file => unseeded.test(read(file))),
    ['test/support/fast-check.ts'],
    'import test/support/fast-check.ts or test/support/seeds.ts',
  )
})
