/** Plays scenes in the reference deployment (docs/internals/TESTING.md). It needs Linux and root. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { Command } from 'commander'
import { folderOf, lastRelease } from '../releases/releases.ts'
import { root } from '../support/source-scan.ts'
import type { Order, Result } from './play.ts'
import { judge, reportOf } from './report.ts'
import { runInSandbox } from './sandbox.ts'
import { scenes } from './scenes.ts'
import type { Scene } from './scenes.ts'
import { prepareTools } from './tools.ts'

const command = new Command('test/reference/main.ts')
  .option('--only <pattern>', 'the scenes whose names match', '.')
  .option('--compare', 'also play them with the last release and its chart')
  .option('--targets', 'fail if a target for pauses or errors is missed; needs an idle machine')
  .option('--jobs <count>', 'deployments at a time', Number, 1)
  .option('--fault-seconds <seconds>', 'when a fault ends although clients still wait', Number, 48)
  .option('--set <values...>', 'further values of the chart, as for helm', [])
  .option('--keep', 'keep the logs of a run that passes')
  .addHelpText('after', `\nScenes:\n${scenes.map(({ name, about }) => `  ${name.padEnd(21)}${about}`).join('\n')}`)
  .parse()
const options = command.opts<{
  only: string
  compare?: true
  targets?: true
  jobs: number
  faultSeconds: number
  set: string[]
  keep?: true
}>()
const chosen = scenes.filter(({ name }) => new RegExp(options.only).test(name))
if (chosen.length === 0) command.error(`no scene matches ${options.only}: --help lists them`)
if (![options.jobs, options.faultSeconds].every(n => Number.isInteger(n) && n > 0))
  command.error('--jobs and --fault-seconds take positive integers')
if (process.platform !== 'linux' || process.getuid!() !== 0)
  command.error('the reference deployment needs Linux and root, for its namespaces')

const folder = mkdtempSync(join(tmpdir(), 'bayou-reference-'))
console.log(`logs: ${folder}`)
const tools = await prepareTools(folder)
const versionOf = (name: string, checkout: string) => ({ name, checkout, results: new Map<string, Result>() })
const current = versionOf('current', root)
const versions = options.compare ? [current, versionOf(lastRelease.commit, folderOf(lastRelease))] : [current]

async function play(order: Order): Promise<Result> {
  const env = {
    PATH: `${dirname(process.execPath)}:${process.env['PATH']}`,
    NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(root, 'node_modules/.cache/test'),
    BAYOU_TEST_HELM: tools.helm,
    FAULT_SECONDS: String(options.faultSeconds),
    AWS_EC2_METADATA_DISABLED: 'true',
  }
  mkdirSync(order.logs)
  const logFile = join(order.logs, 'scene.log')
  const code = await runInSandbox([join(import.meta.dirname, 'play.ts'), JSON.stringify(order)], env, logFile)
  if (code === 0) return JSON.parse(readFileSync(join(order.logs, 'result.json'), 'utf8')) as Result
  const violations = [`the scene did not finish:\n${readFileSync(logFile, 'utf8').slice(-2000)}`]
  return { isAsPlanned: false, figures: {}, measures: {}, errors: [], alerts: [], violations }
}

async function playAll(some: readonly Scene[], jobs: number): Promise<void> {
  const queue = some.flatMap(scene => versions.map(version => ({ scene: scene.name, ...version }))).values()
  const workers = Array.from({ length: jobs }, async () => {
    for (const { scene, name, checkout, results } of queue) {
      const beganMs = performance.now()
      const result = await play({ scene, checkout, tools, values: options.set, logs: join(folder, `${scene}.${name}`) })
      results.set(scene, result)
      console.log(`${scene}, ${name}: ${result.violations.length} violations, ${Math.round((performance.now() - beganMs) / 1000)} s`)
    }
  })
  await Promise.all(workers)
}

for (const [jobs, some] of Map.groupBy(chosen, ({ isAlone }) => (isAlone === true ? 1 : options.jobs))) await playAll(some, jobs)
for (const scene of chosen) console.log(`\n${reportOf(scene, versions)}`)

const failed = chosen.filter(({ name }) => current.results.get(name)!.violations.length > 0)
const missed = chosen.filter(scene => scene.targets.some(target => !judge(scene, target, current).isMet))
const namesOf = (some: readonly Scene[]): string => some.map(({ name }) => name).join(', ') || 'none'
console.log(`\nfailed: ${namesOf(failed)}\ntargets missed${options.targets ? '' : ' (not judged)'}: ${namesOf(missed)}`)
if (failed.length > 0 || (options.targets && missed.length > 0)) process.exitCode = 1
else if (!options.keep) rmSync(folder, { recursive: true })
