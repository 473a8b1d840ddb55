/** Runs the stages. `.ci/run` has the arguments. A failure does not stop later stages. The last line is `N passed, N failed`. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { lastRelease } from '../test/releases/releases.ts'
import { called } from './choice.ts'
import { full } from './full.ts'
import { changedSince, quickSuites } from './quick.ts'
import { countsOf, reportOf } from './report.ts'
import { runSuites } from './runner.ts'
import { root } from './stage.ts'
import type { Suite } from './stage.ts'
import { install, usual } from './usual.ts'

/** Tests take their first seed from these. */
const SEED_VARIABLES = ['FUZZ_SEED', 'DELTA_SEED', 'SPARK_SEED']

const { values: options, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    all: { type: 'boolean' },
    list: { type: 'boolean' },
    quick: { type: 'boolean' },
    seed: { type: 'string', default: '0' },
    since: { type: 'string', default: 'main' },
    'without-data': { type: 'boolean' },
  },
})
if (!/^\d{1,6}$/.test(options.seed)) refuse(`--seed needs a whole number below 1,000,000: ${options.seed}`)
if (options.quick && (options.all || names.length > 0)) refuse('--quick takes neither --all nor names')

const suites = chosenSuites()
if (options.list) for (const { name, stages } of suites) for (const stage of stages) console.log(`${name.padEnd(13)}${stage.name}`)
else await run()

function chosenSuites(): readonly Suite[] {
  if (options.quick) {
    const hasBase = spawnSync('git', ['cat-file', '-e', `${options.since}^{commit}`], { cwd: root }).status === 0
    if (!hasBase) refuse(`this clone has no ${options.since}: name another branch or commit with --since`)
    return quickSuites(changedSince(root, options.since))
  }
  const both = [...usual, ...full]
  if (names.length === 0) return options.all ? both : usual
  const unknown = names.filter(name => called(both, [name]).length === 0)
  if (unknown.length > 0) refuse(`no stage or suite is called ${unknown.join(' or ')}; --all --list prints their names`)
  return called(both, [install.name, ...names])
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

async function run(): Promise<void> {
  const logs = mkdtempSync(join(tmpdir(), 'bayou-ci-'))
  const seed = String(Number(options.seed))
  const variables: Record<string, string> = { FRESH_SEED: seed, TEST_RELEASE: lastRelease.commit }
  if (seed !== '0') for (const name of SEED_VARIABLES) variables[name] = seed
  console.log(`The output of each stage is in ${logs}.`)
  const outcomes = await runSuites(suites, { logs, variables, isWithoutData: options['without-data'], print: console.log })
  console.log(reportOf(outcomes))
  console.log(`\nThe run took ${Math.round(process.uptime() / 60)} min, with the seed ${seed}.\n${countsOf(outcomes)}`)
  process.exitCode = outcomes.some(({ result }) => result === 'failed') ? 1 : 0
}
