/** Plays scenes in the reference deployment (docs/internals/TESTING.md). It needs Linux and root. */
import { createHash } from 'node:crypto'
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { folderOf, lastRelease } from '../releases/releases.ts'
import { root } from '../support/source-scan.ts'
import { differencesOf, isRegression } from './comparison.ts'
import type { Difference } from './comparison.ts'
import type { Order, Result } from './play.ts'
import { judge, reportOf } from './report.ts'
import { runInSandbox } from './sandbox.ts'
import { SavedRuns } from './saved-runs.ts'
import { scenes } from './scenes.ts'
import type { Scene } from './scenes.ts'
import { prepareTools, sandboxVariables } from './tools.ts'

const USAGE = `node test/reference/main.ts
  --only PATTERN       the scenes whose names match
  --compare            fail if a scene is worse than on the last release, whose results are saved
  --targets            fail if a target for pauses or errors is missed; needs an idle machine
  --jobs N             deployments at a time (1)
  --fault-seconds N    when a fault ends although clients still wait (48)
  --set NAME=VALUE     a further value of the chart, as for helm
  --keep               keep the logs of a run that passes

Scenes:
${scenes.map(({ name, about }) => `  ${name.padEnd(23)}${about}`).join('\n')}`

/**
 * A scene that is worse than on the last release is played this often on both, to tell a regression from noise. Whether a fault hits a
 * client of kafkajs depends on the pod that the Service gave it. Such a figure fails by chance in at most one of 4 ** ROUNDS runs.
 */
const ROUNDS = 5

function exit(message: string, code = 2): never {
  console.log(message)
  process.exit(code)
}

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '.' },
    compare: { type: 'boolean' },
    targets: { type: 'boolean' },
    jobs: { type: 'string', default: '1' },
    'fault-seconds': { type: 'string', default: '48' },
    set: { type: 'string', multiple: true, default: [] },
    keep: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
if (values.help) exit(USAGE, 0)
const options = { ...values, jobs: Number(values.jobs), faultSeconds: Number(values['fault-seconds']) }
const chosen = scenes.filter(({ name }) => new RegExp(options.only).test(name))
if (chosen.length === 0) exit(`no scene matches ${options.only}: --help lists them`)
if (![options.jobs, options.faultSeconds].every(n => Number.isInteger(n) && n > 0))
  exit('--jobs and --fault-seconds take positive integers')
if (process.platform !== 'linux' || process.getuid!() !== 0) exit('the reference deployment needs Linux and root, for its namespaces')

const folder = mkdtempSync(join(tmpdir(), 'bayou-reference-'))
console.log(`logs: ${folder}`)
const tools = await prepareTools(folder)
const versionOf = (name: string, checkout: string) => ({ name, checkout, results: new Map<string, Result>() })
const current = versionOf('current', root)
const last = options.compare ? versionOf(lastRelease.commit, folderOf(lastRelease)) : null
const differences = new Map<Scene, Difference[]>()
const setup = createHash('sha256').update(JSON.stringify([lastRelease.commit, options.jobs, options.faultSeconds, options.set]))
for (const file of globSync('test/{reference,support}/**/*.*', { cwd: root }).sort()) setup.update(readFileSync(join(root, file)))
const saved = new SavedRuns(join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache', 'bayou'), 'scenes', setup.digest('hex')))

async function play(order: Order): Promise<Result> {
  const env = { ...sandboxVariables(tools), FAULT_SECONDS: String(options.faultSeconds) }
  mkdirSync(order.logs)
  const logFile = join(order.logs, 'scene.log')
  const code = await runInSandbox([join(import.meta.dirname, 'play.ts'), JSON.stringify(order)], env, logFile)
  if (code === 0) return JSON.parse(readFileSync(join(order.logs, 'result.json'), 'utf8')) as Result
  const violations = [`the scene did not finish:\n${readFileSync(logFile, 'utf8').slice(-2000)}`]
  return { isAsPlanned: false, figures: {}, measures: {}, errors: [], alerts: [], violations }
}

async function playOn({ name, checkout, results }: typeof current, scene: string, round: number): Promise<Result> {
  const beganMs = performance.now()
  const result = await play({ scene, checkout, tools, values: options.set, logs: join(folder, `${scene}.${name}.${round}`) })
  results.set(scene, result)
  console.log(`${scene}, ${name}: ${result.violations.length} violations, ${Math.round((performance.now() - beganMs) / 1000)} s`)
  return result
}

async function playRounds(scene: Scene): Promise<void> {
  if (last === null) return void (await playOn(current, scene.name, 1))
  const [ours, theirs]: [Result[], Result[]] = [[], []]
  const earlier = saved.find(scene.name)
  if (earlier !== null) {
    last.results.set(scene.name, earlier)
    ours.push(await playOn(current, scene.name, 1))
    differences.set(scene, differencesOf(scene.name, ours, [earlier]))
    if (!differences.get(scene)!.some(isRegression) || ours[0]!.violations.length > 0) return
  }
  for (let round = 1; ; round++) {
    theirs.push(await saved.play(scene.name, () => playOn(last, scene.name, round)))
    if (ours.length < round) ours.push(await playOn(current, scene.name, round))
    differences.set(scene, differencesOf(scene.name, ours, theirs))
    const regressions = differences.get(scene)!.filter(isRegression)
    // A violation gets no second try.
    if (regressions.length === 0 || round === ROUNDS || ours.at(-1)!.violations.length > 0) return
    for (const { text } of regressions) console.log(`${scene.name}: flaky: played again (${text})`)
  }
}

async function playAll(some: readonly Scene[], jobs: number): Promise<void> {
  const queue = some.values()
  const workers = Array.from({ length: jobs }, async () => {
    for (const scene of queue) await playRounds(scene)
  })
  await Promise.all(workers)
}

for (const [jobs, some] of Map.groupBy(chosen, ({ isAlone }) => (isAlone === true ? 1 : options.jobs))) await playAll(some, jobs)
for (const scene of chosen) console.log(`\n${reportOf(scene, last === null ? [current] : [current, last], differences.get(scene) ?? [])}`)

const failed = chosen.filter(scene => current.results.get(scene.name)!.violations.length > 0 || differences.get(scene)?.some(isRegression))
const missed = chosen.filter(scene => scene.targets.some(target => !judge(scene, target, current).isMet))
const namesOf = (some: readonly Scene[]): string => some.map(({ name }) => name).join(', ') || 'none'
console.log(`\nfailed: ${namesOf(failed)}\ntargets missed${options.targets ? '' : ' (not judged)'}: ${namesOf(missed)}`)
if (failed.length > 0 || (options.targets && missed.length > 0)) process.exitCode = 1
else if (!options.keep) rmSync(folder, { recursive: true })
