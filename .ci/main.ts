/** Runs the stages. `.ci/run` has the arguments. The last line is `N passed, N failed`. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { releases } from '../test/releases/releases.ts'
import { called, only } from './choice.ts'
import { beforeRelease, full } from './full.ts'
import { changedSince, quickSuites } from './quick.ts'
import { ReleaseReport, cleanCommitOf } from './release-report.ts'
import { runSuites } from './runner.ts'
import type { Outcome } from './runner.ts'
import { root } from './stage.ts'
import type { Suite } from './stage.ts'
import { countsOf, summaryOf } from './summary.ts'
import { install, usual } from './usual.ts'

const { values: options, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    all: { type: 'boolean' },
    list: { type: 'boolean' },
    minutes: { type: 'string' },
    quick: { type: 'boolean' },
    report: { type: 'boolean' },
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
const report = new ReleaseReport(root)

if (options.list) for (const { name, stages } of suites) for (const stage of stages) console.log(`${name.padEnd(13)}${stage.name}`)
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

function printStatus(): void {
  const lacking = [...report.lacking(suites).values()]
  console.log(lacking.length > 0 ? lacking.join('\n') : `${report.file} lacks none of these stages.`)
  process.exitCode = lacking.length > 0 ? 1 : 0
}

/** Returns what adds an outcome to the report. Once a release candidate has one, it also gets the failures of runs without `--report`. */
function reporter(): (outcome: Outcome) => void {
  const isAsked = options.report === true || options.resume === true
  const isReleased = releases.some(({ name }) => name === report.version)
  if (isAsked && isReleased) refuse(`${report.version} is released, so its report is closed: raise the version first`)
  const commit = isAsked || (report.exists && !isReleased) ? cleanCommitOf(root) : undefined
  if (isAsked && commit === undefined) refuse('a report names the commit of each result: commit your changes first')
  return ({ stage, result, log }) => {
    if (commit === undefined || stage === install || log === undefined) return
    if (result === 'failed' || (result === 'passed' && isAsked)) report.add({ stage: stage.name, commit, seed, result })
  }
}

async function run(): Promise<void> {
  const onEnd = reporter()
  const lacking = options.resume ? report.lacking(suites) : undefined
  const logs = mkdtempSync(join(tmpdir(), 'bayou-ci-'))
  console.log(`The output of each stage is in ${logs}.`)
  const outcomes = await runSuites(lacking ? only(suites, stage => stage === install || lacking.has(stage)) : suites, {
    logs,
    variables: { FRESH_SEED: String(seed), FUZZ_SEED: String(seed + 1) },
    isWithoutData: options['without-data'],
    isOver: () => process.uptime() > 60 * Number(options.minutes ?? Infinity),
    print: console.log,
    onEnd,
  })
  console.log(summaryOf(outcomes))
  console.log(`\nThe run took ${Math.round(process.uptime() / 60)} min, with the seed ${seed}.\n${countsOf(outcomes)}`)
  process.exitCode = outcomes.some(({ result }) => result === 'failed' || result === 'left') ? 1 : 0
}
