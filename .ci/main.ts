/** Runs the stages, and records their results. `.ci/run` has the arguments. The last line is `N passed, N failed`. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { lastRelease } from '../test/releases/releases.ts'
import { called, only } from './choice.ts'
import { coveredBy, full } from './full.ts'
import { Tree } from './keys.ts'
import { changedSince, quickSuites } from './quick.ts'
import { RunRecord } from './record.ts'
import { countsOf, reportOf } from './report.ts'
import { runSuites } from './runner.ts'
import type { Outcome } from './runner.ts'
import { root } from './stage.ts'
import type { Stage, Suite } from './stage.ts'
import { lacking, unsteady } from './status.ts'
import { install, usual } from './usual.ts'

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
if (options.quick && (options.all || names.length > 0)) refuse('--quick takes neither --all nor names')

const seed = Number(options.seed)
const suites = chosenSuites()
/** `install` is about the machine, not the code, so no record stands in for it. */
const recorded = suites.flatMap(({ stages }) => stages).filter(stage => stage !== install)
const record = new RunRecord(join(process.env['BAYOU_CACHE']!, 'record.jsonl'))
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
  if (names.length === 0) return options.all ? only(both, ({ name }) => !(name in coveredBy)) : usual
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
  if (record.unsteady(stage.name) === undefined) refuse(`${stage.name} is not unsteady`)
  record.add({ stage: stage.name, cause })
}

function printStatus(): void {
  const lines = [...lacking(record, recorded, stage => tree.keyOf(stage, seed)), ...unsteady(record, recorded)]
  console.log(lines.length > 0 ? lines.join('\n') : `All ${recorded.length} stages have passed on the code of ${tree.commit}.`)
  process.exitCode = lines.length > 0 ? 1 : 0
}

async function run(): Promise<void> {
  const logs = mkdtempSync(join(tmpdir(), 'bayou-ci-'))
  const keys = new Map(recorded.map(stage => [stage, tree.keyOf(stage, seed)]))
  const isProved = (stage: Stage): boolean => keys.has(stage) && record.last(stage.name, keys.get(stage))?.result === 'passed'
  const onEnd = ({ stage, result, seconds, cpuSeconds, log }: Outcome): void => {
    const key = keys.get(stage)
    if (key === undefined || log === undefined || (result !== 'passed' && result !== 'failed')) return
    if (new Tree(root).keyOf(stage, seed) !== key) return console.log(`${stage.name} is not recorded: files have changed during the run`)
    record.add({ stage: stage.name, key, commit: tree.commit, seed, result, seconds, cpuSeconds, load: loadavg()[0]!, log })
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
  console.log([reportOf(outcomes), ...unsteady(record, recorded)].join('\n'))
  console.log(`\nThe run took ${Math.round(process.uptime() / 60)} min, with the seed ${seed}.\n${countsOf(outcomes)}`)
  process.exitCode = outcomes.some(({ result }) => result === 'failed' || result === 'left') ? 1 : 0
}
