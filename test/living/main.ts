/**
 * Real jobs of delta-rs, DuckDB and Spark on the tables of topics and on attached tables, beside producers, consumers and kill -9. Runs each
 * case of cases.ts once, and then random ones until the time is over. Needs Python, a JDK and Maven, and brings the libraries itself.
 *
 *   node test/living/main.ts [--seconds 600] [--only 'json delta-rs'] [--without Spark] [--kills 0.25] [--seed N] [--settle-seconds 120]
 *                            [--all-cases] [--all-readers] [--transactions] [--overtaken] [--overwriting]
 *
 *   --all-cases      also appends with a new column, and frequent appends
 *   --all-readers    every reader checks every version
 *   --transactions   a transaction is open during each job, and is then committed or aborted
 *   --overtaken      each job waits between reading the table and its commit until the broker has committed
 *   --overwriting    as --overtaken, and Spark replaces that commit, with its default log store for S3
 *
 * The seed decides the choice of jobs, not their timing. After a failure the folder with the tables and all logs is kept.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { seededRandom } from '../support/env.ts'
import { cases, isAppendVariant } from './cases.ts'
import type { Case } from './cases.ts'
import { KilledBroker } from './killed-broker.ts'
import { Programs } from './programs.ts'
import { Scene } from './scene.ts'
import { firstSeed } from '../support/seeds.ts'

/** Between the random cases, to leave the processor to tests that run at the same time. */
const PAUSE_MS = 2000

const { values: options } = parseArgs({
  options: {
    seconds: { type: 'string', default: '0' },
    only: { type: 'string', default: '' },
    'all-readers': { type: 'boolean', default: false },
    'all-cases': { type: 'boolean', default: false },
    transactions: { type: 'boolean', default: false },
    overtaken: { type: 'boolean', default: false },
    overwriting: { type: 'boolean', default: false },
    without: { type: 'string' },
    kills: { type: 'string', default: '0.25' },
    seed: { type: 'string', default: String(firstSeed) },
    'settle-seconds': { type: 'string', default: '120' },
  },
})
const titleOf = ({ kind, writer, operation }: Case): string => `${kind.name} ${writer} ${operation}`
const isUsed = (program: string): boolean => options.without === undefined || !program.startsWith(options.without)
const offered = cases.filter(({ operation }) => options['all-cases'] || !isAppendVariant(operation))
const chosen = offered.filter(one => isUsed(one.writer) && new RegExp(options.only).test(titleOf(one)))
if (chosen.length === 0) throw new Error(`--only matches none of: ${offered.map(titleOf).join(', ')}`)

// The handlers of `exit` end the child processes.
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => process.exit(1))
const folder = mkdtempSync(join(tmpdir(), 'bayou-living-'))
const random = seededRandom(Number(options.seed))
const broker = new KilledBroker(folder)
const stage = {
  broker,
  programs: new Programs(folder, options.overwriting ? 'OverwritingLogStore' : 'LinkingLogStore'),
  random,
  allReaders: options['all-readers'],
  hasTransactions: options.transactions,
  isOvertaken: options.overtaken || options.overwriting,
  isOverwriting: options.overwriting,
  killShare: Number(options.kills),
  settleMs: Number(options['settle-seconds']) * 1000,
}
const scenes = new Map<string, Scene>()
let passed = 0
let failed = 0

async function sceneOf({ kind }: Case): Promise<Scene> {
  const known = scenes.get(kind.name)
  if (known !== undefined) return known
  const used = { ...kind, readers: kind.readers.filter(isUsed), streams: kind.streams.filter(isUsed) }
  const scene = new Scene(stage, used, `${kind.name}-${failed}`)
  await scene.create()
  scenes.set(kind.name, scene)
  return scene
}

async function run(one: Case): Promise<void> {
  try {
    const remarks = await (await sceneOf(one)).step(one.writer, one.operation)
    console.log([`ok   ${process.uptime().toFixed(0).padStart(4)} s  ${titleOf(one)}`, ...remarks].join('; '))
    passed++
  } catch (error) {
    console.log(`FAIL ${titleOf(one)}: ${String(error)}`)
    scenes.delete(one.kind.name)
    failed++
  }
}

console.log(`seed ${options.seed}, in ${folder}`)
for (const one of chosen) await run(one)
while (process.uptime() < Number(options.seconds)) {
  await sleep(PAUSE_MS)
  await run(chosen[Math.floor(random() * chosen.length)]!)
}
await broker.kill()
console.log(`${broker.kills} kills; ${passed} passed, ${failed} failed`)
if (failed === 0) process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
process.exit(failed === 0 ? 0 : 1)
