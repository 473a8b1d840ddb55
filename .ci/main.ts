/** Runs the stages, and records their results. `.ci/run` has the arguments. The last line is `N passed, N failed`. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { lastRelease } from '../test/releases/releases.ts'
import { called, only } from './choice.ts'
import { beforeRelease, full } from './full.ts'
import { Tree } from './keys.ts'
import { changedSince, quickSuites } from './quick.ts'
import { RunRecord } from './record.ts'
import { countsOf, reportOf } from './report.ts'
import { runSuites } from './runner.ts'
import type { Outcome } from './runner.ts'
import { root } from './stage.ts'
import type { Stage, Suite } from './stage.ts'
import { flaky, hasPassed, statusOf } from './status.ts'
import { install, recordedStages, usual } from './usual.ts'

const { values: options, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    all: { type: 'boolean' },
    cause: { type: 'string' },
    list: { type: 'boolean' },
    minutes: { type: 'string' },
    quick: { type: 'boolean' },
    resume: { type: 'boolean' },
    seed: { type: 'string', default: '0' },
    since: { type: 'string', default: 'main' },
    status: { type: 'boolean' },
    'without-data': { type: 'boolean' },
  },
})
if (!/^\d{1,6}$/.test(options.seed)) refuse(`--seed needs a whole number below 1,000,000: ${options.seed}`)
if (!(Number(options.minutes ?? 1) > 0)) refuse(`--minutes needs a positive number: ${options.minutes}`)
if (options.quick && (options.all || options.resume || names.length > 0)) refuse('--quick cannot be combined with --all, --resume or names')

const seed = Number(options.seed)
const suites = chosenSuites()
const recorded = recordedStages(suites)
const record = new RunRecord(root)
const tree = new Tree(root)

if (options.list) for (const { name, stages } of suites) for (const stage of stages) console.log(`${name.padEnd(13)}${stage.name}`)
else if (options.cause !== undefined) nameCause(options.cause)
else if (options.status) printStatus()
else await run()

function chosenSuites(): readonly Suite[] {
  if (options.quick) {
    const hasBase = spawnSync('git', ['cat-file', '-e', `${options.since}^{commit}`], { cwd: root }).status === 0
    if (!hasBase) refuse(`this clone has no ${options.since}: name another branch or commit with --since`)
    return quickSuites(changedSince(root, options.since))
  }
  const both = [...usual, ...full]
  if (names.length === 0) return options.all ? beforeRelease : usual
  const unknown = names.filter(name => called(both, [name]).length === 0)
  if (unknown.length > 0) refuse(`no stage or suite is called ${unknown.join(' or ')}; --all --list prints their names`)
  return called(both, [install.name, ...names])
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

function nameCause(cause: string): void {
  const [stage, ...others] = recorded
  if (stage === undefined || others.length > 0 || cause.trim() === '') refuse('--cause needs a text, and the name of one stage')
  if (record.entries().get(stage.name)?.flakyOn === undefined) refuse(`${stage.name} is not recorded as flaky`)
  record.nameCause(stage.name, cause)
}

function printStatus(): void {
  const lines = statusOf(record.entries(), recorded, stage => tree.keyOf(stage, seed))
  console.log(lines.length > 0 ? lines.join('\n') : `All ${recorded.length} stages have passed on the code of ${tree.commit}.`)
  process.exitCode = lines.length > 0 ? 1 : 0
}

async function run(): Promise<void> {
  const logs = mkdtempSync(join(tmpdir(), 'bayou-ci-'))
  const isRecording = options.all === true || options.resume === true
  if (isRecording) record.keepOnly(new Set(recordedStages([...usual, ...full]).map(({ name }) => name)))
  const keys = new Map(isRecording ? recorded.map(stage => [stage, tree.keyOf(stage, seed)]) : [])
  const earlier = options.resume ? record.entries() : undefined
  const isProved = (stage: Stage): boolean => hasPassed(earlier?.get(stage.name), keys.get(stage))
  const onEnd = ({ stage, result, seconds, cpuSeconds, log }: Outcome): void => {
    const key = keys.get(stage)
    if (key === undefined || log === undefined || (result !== 'passed' && result !== 'failed')) return
    if (new Tree(root).keyOf(stage, seed) !== key) return console.log(`${stage.name} is not recorded: files have changed during the run`)
    const at = new Date().toISOString().replace(/\.\d+/, '')
    const costs = { seconds: Math.round(seconds), cpuSeconds: Math.round(cpuSeconds), load: Number(loadavg()[0]!.toFixed(1)) }
    record.add({ stage: stage.name, result, key, commit: tree.commit, seed, at, ...costs })
  }
  if (options.resume) console.log(`${recorded.filter(isProved).length} of ${recorded.length} stages have already passed on this code.`)
  console.log(`The output of each stage is in ${logs}.`)
  const outcomes = await runSuites(options.resume ? only(suites, stage => !isProved(stage)) : suites, {
    logs,
    variables: { FRESH_SEED: String(seed), FUZZ_SEED: String(seed + 1), TEST_RELEASE: lastRelease.commit },
    isWithoutData: options['without-data'],
    isOver: () => process.uptime() > 60 * Number(options.minutes ?? Infinity),
    print: console.log,
    onEnd,
  })
  console.log([reportOf(outcomes), ...(isRecording ? flaky(record.entries(), recorded) : [])].join('\n'))
  console.log(`\nThe run took ${Math.round(process.uptime() / 60)} min, with the seed ${seed}.\n${countsOf(outcomes)}`)
  process.exitCode = outcomes.some(({ result }) => result === 'failed' || result === 'left') ? 1 : 0
}
