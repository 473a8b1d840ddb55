/** Prints the plan and runs it. `.ci/run` has the arguments. A failure does not stop later stages. The last line is `N passed, N failed`. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { changesSince, hasCommit, positionOf } from './history.ts'
import type { Changes } from './history.ts'
import { costOf, everything, planFor, withAllParts } from './plan.ts'
import type { PlanStep } from './plan.ts'
import { quickSuites } from './quick.ts'
import { countsOf, reportOf, rowOf } from './report.ts'
import { runSteps } from './runner.ts'
import { install, root, suites } from './stages.ts'

/** Tests take their first seed from these. */
const SEED_VARIABLES = ['FUZZ_SEED', 'DELTA_SEED', 'SPARK_SEED']

const { values: options, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    all: { type: 'boolean' },
    list: { type: 'boolean' },
    long: { type: 'string' },
    quick: { type: 'boolean' },
    seed: { type: 'string' },
    since: { type: 'string' },
    turn: { type: 'string' },
  },
})
for (const flag of ['turn', 'seed'] as const) {
  if (!/^\d{1,6}$/.test(options[flag] ?? '0')) refuse(`--${flag} needs a whole number below 1,000,000: ${options[flag]}`)
}
const isByName = options.all === true || names.length > 0
if ([isByName, options.quick, options.long !== undefined].filter(Boolean).length > 1)
  refuse('choose one: --quick, --long, or names and --all')
const position = positionOf(root)
const turn = Number(options.turn ?? position.turn)
const seed = Number(options.seed ?? 0)
const minutes = (seconds: number): string => `${Math.round(seconds / 60)} min`
const all = everything(options.quick ? quickSuites([...changesFrom('main').keys()]) : suites)
const steps = chosenSteps()

console.log(`This commit and the next ${position.commitsLeft} have turn ${position.turn}.`)
console.log(`The plan for turn ${turn} takes about ${minutes(costOf(steps))}:`)
for (const step of steps) console.log(`${rowOf(step)}  ${step.reason}`)
if (options.list && !options.all) {
  for (const step of all) if (!steps.some(({ stage }) => stage === step.stage)) console.log(`${rowOf(step)}  -`)
}
console.log(howToRepeat())
if (!options.list) await runPlan()

function chosenSteps(): PlanStep[] {
  if (options.quick) return all
  if (options.long !== undefined) {
    const long = stepsCalled(options.long.split(',').filter(name => name !== ''))
    return all.filter(step => step.reason === 'always' || long.includes(step))
  }
  if (!isByName) return planFor(suites, turn, changesFrom(position.base))
  const asked = names.length > 0 ? stepsCalled([install.name, ...names]) : all
  return options.all ? asked.flatMap(step => withAllParts(step, turn)) : asked
}

function stepsCalled(asked: readonly string[]): PlanStep[] {
  const isCalled = ({ suite, stage }: PlanStep, name: string): boolean => name === stage.name || name === suite.name
  const unknown = asked.filter(name => !all.some(step => isCalled(step, name)))
  if (unknown.length > 0) refuse(`no stage or suite is called ${unknown.join(' or ')}; --list prints their names`)
  return all.filter(step => asked.some(name => isCalled(step, name)))
}

function changesFrom(defaultBase: string): Changes {
  const base = options.since ?? defaultBase
  if (!hasCommit(root, base)) refuse(`this clone has no ${base}: name another branch or commit with --since`)
  return changesSince(root, base)
}

function howToRepeat(): string {
  const flags = [`--turn ${turn}`, ...(seed > 0 ? [`--seed ${seed}`] : [])]
  if (options.quick) flags.push(`--quick --since ${options.since ?? 'main'}`)
  else if (isByName) flags.push(...(options.all ? ['--all'] : []), ...names)
  else flags.push(`--long=${steps.flatMap(({ reason, stage }) => (reason === 'always' ? [] : stage.name)).join()}`)
  return `To repeat this plan: .ci/run ${flags.join(' ')}`
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

async function runPlan(): Promise<void> {
  const logs = mkdtempSync(join(tmpdir(), 'bayou-ci-'))
  const variables: Record<string, string> = { TURN: String(turn), FRESH_SEED: String(seed) }
  if (seed > 0) for (const name of SEED_VARIABLES) variables[name] = String(seed)
  const outcomes = await runSteps(steps, { logs, variables, print: console.log })
  console.log(reportOf(outcomes))
  console.log(`\ncommit ${position.commit} took ${minutes(process.uptime())}; the output of each stage is in ${logs}`)
  console.log(`${howToRepeat()}\n${countsOf(outcomes)}`)
  process.exitCode = outcomes.some(({ result }) => result === 'failed') ? 1 : 0
}
