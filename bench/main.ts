/**
 * `npm run bench -- [run] [flags]` measures; `report FILE…` and `key-figures FILE…` write documents from the JSON files of runs.
 *
 * A run first measures the limit of the store, then each case on a fresh broker, for Bayou and its peers in turns. It prints a
 * table on stdout; the JSON file has all figures.
 */
import { spawnSync } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { cpus, loadavg, release, totalmem } from 'node:os'
import { dirname } from 'node:path'
import { parseArgs } from 'node:util'
import { packageVersion } from '../src/config/package-version.ts'
import { cases, chooseCases } from './cases/all.ts'
import { untilIdle } from './idle.ts'
import { buildLoad } from './load.ts'
import { deltaPython } from './peers/delta-queue.ts'
import { kafkaClassPath } from './peers/kafka-jars.ts'
import { kafkaStarter } from './peers/kafka.ts'
import { nisshiStarter } from './peers/nisshi.ts'
import { otherBrokerOf, otherStarter } from './peers/other.ts'
import { writeKeyFigures, writeReport } from './report.ts'
import { subjectNames } from './results.ts'
import type { Report, Result } from './results.ts'
import { runStore } from './runner.ts'
import type { Equipment } from './runner.ts'
import type { StoreLimit, StoreName } from './stores.ts'
import { storeNames } from './stores.ts'
import { startBayou } from './target.ts'
import type { Subject } from './target.ts'

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    store: { type: 'string' },
    case: { type: 'string' },
    peers: { type: 'string', default: '' },
    'peer-address': { type: 'string' },
    'peer-pid': { type: 'string' },
    quick: { type: 'boolean', default: false },
    now: { type: 'boolean', default: false },
    repeat: { type: 'string' },
    seconds: { type: 'string' },
    gigabytes: { type: 'string' },
    json: { type: 'string' },
    profile: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})

const tell = (line: string): void => console.error(line)
const peerNames: readonly Subject[] = ['kafka', 'nisshi', 'delta-queue']

async function main(): Promise<void> {
  if (options.help) return usage()
  const [command = 'run', ...files] = positionals
  if (command === 'report') return await writeReport(files)
  if (command === 'key-figures') return await writeKeyFigures(files)
  if (command !== 'run') throw new Error(`${command}: run, report or key-figures`)
  await run()
}

async function run(): Promise<void> {
  const stores = chooseStores()
  const chosen = chooseCases(options.case ?? null)
  const equipment = await equip(new Set(chosen.flatMap(({ needs }) => needs ?? [])))
  if (!options.quick && !options.now) await untilIdle()
  const startedAt = performance.now()
  const machine = {
    cpu: cpus()[0]?.model ?? '',
    cores: cpus().length,
    memoryGb: Math.round(totalmem() / 1e9),
    kernel: release(),
    loadAverage: loadavg(),
  }
  const limits: Partial<Record<StoreName, StoreLimit>> = {}
  const results: Result[] = []
  const commit = spawnSync('git', ['describe', '--always', '--dirty'], { cwd: import.meta.dirname, encoding: 'utf8' })
  const report = {
    startedAt: new Date().toISOString(),
    version: packageVersion(),
    ...(commit.status === 0 && { commit: commit.stdout.trim() }),
    quick: options.quick,
    machine,
    node: process.version,
    limits,
    results,
  }
  const save = async (): Promise<void> => {
    if (options.json !== undefined) await writeJson(options.json, { ...report, seconds: (performance.now() - startedAt) / 1000 })
  }
  console.log(
    `${machine.cores} cores (${machine.cpu}), ${machine.memoryGb} GB, load ${machine.loadAverage.map(n => n.toFixed(1)).join(' ')}, Node ${report.node}`,
  )
  const runOptions = {
    quick: options.quick,
    repeats: Number(options.repeat ?? (options.quick ? 1 : 3)),
    seconds: options.seconds === undefined ? null : Number(options.seconds),
    gigabytes: options.gigabytes === undefined ? null : Number(options.gigabytes),
    profileDir: options.profile ?? null,
  }
  for (const name of stores) {
    // Without --store, a case runs on the stores for which the published tables show it.
    const here = options.store === undefined ? chosen.filter(one => one.stores.includes(name)) : chosen
    if (here.length === 0) continue
    limits[name] = await runStore(name, here, equipment, runOptions, async result => {
      results.push(result)
      await save()
    })
    await save()
  }
  const failed = results.filter(({ error, subject }) => error !== undefined && (subject === 'bayou' || subject === 'other'))
  for (const { name, store, subject, error } of failed) tell(`${name} on ${store}, ${subjectNames[subject]}: ${error ?? ''}`)
  if (failed.length > 0) process.exitCode = 1
}

/** Prepares the software that was asked for. What is missing is reported and left out. */
async function equip(needs: ReadonlySet<string>): Promise<Equipment> {
  const peers = options.peers.split(',').filter(name => name !== '')
  const unknown = peers.filter(name => !(peerNames as readonly string[]).includes(name))
  if (unknown.length > 0) throw new Error(`--peers ${unknown.join(',')}: ${peerNames.join(', ')}`)
  const other = await otherBrokerOf(options['peer-address'], options['peer-pid'])
  const program = await buildLoad(tell)
  const kafka = peers.includes('kafka')
  const classPath = kafka || needs.has('kafka-tools') ? await orSkip('Apache Kafka and its tools', () => kafkaClassPath(tell)) : null
  const queue = peers.includes('delta-queue')
  const python = queue || needs.has('python') ? await orSkip('delta-rs as a queue and as a reader', deltaPython) : null
  const nisshi = peers.includes('nisshi') ? await orSkip('Nisshi', async () => nisshiBinary()) : null
  return {
    program,
    classPath,
    python,
    queue: queue && python !== null,
    starters: {
      bayou: startBayou,
      ...(kafka && classPath !== null && { kafka: kafkaStarter(classPath) }),
      ...(nisshi !== null && { nisshi: nisshiStarter(nisshi) }),
      ...(other !== null && { other: otherStarter(other) }),
    },
  }
}

function nisshiBinary(): string {
  const binary = process.env['NISSHI_BIN']
  if (binary === undefined || binary === '') throw new Error('NISSHI_BIN names no binary')
  return binary
}

async function orSkip<T>(what: string, make: () => Promise<T>): Promise<T | null> {
  try {
    return await make()
  } catch (error) {
    tell(`left out, ${what}: ${error instanceof Error ? error.message : String(error)}`)
    return null
  }
}

function chooseStores(): readonly StoreName[] {
  const wanted = options.store === undefined ? storeNames : options.store === 'both' ? ['dir', 'minio'] : options.store.split(',')
  const unknown = wanted.filter(name => !(storeNames as readonly string[]).includes(name))
  if (unknown.length > 0) throw new Error(`--store ${unknown.join(',')}: ${storeNames.join(', ')}, or both for dir and minio`)
  return wanted as StoreName[]
}

async function writeJson(file: string, report: Report): Promise<void> {
  await mkdir(dirname(file), { recursive: true })
  await writeFile(file, `${JSON.stringify(report, null, 2)}\n`)
}

function usage(): void {
  console.log(`npm run bench -- [flags]
  --quick          short cases, one repeat: no figures to quote
  --now            does not wait for an idle machine; nor does --quick
  --case REGEX     cases whose name begins so
  --store NAMES    ${storeNames.join(', ')} or both (dir and minio); default: each case where the published tables have it
  --peers NAMES    ${peerNames.join(', ')}, beside Bayou; NISSHI_BIN names the binary of Nisshi
  --peer-address HOST:PORT
                   any running broker, beside Bayou, in the cases with a *; topics bayou-bench-… are created there and deleted
  --peer-pid PID   its process on this machine, for its CPU time and memory
  --repeat N       default 3
  --seconds S      how long a case loads the broker
  --gigabytes N    the size of the table, in cases that build a large one
  --json FILE      everything, for the report
  --profile DIR    CPU profiles of Bayou
npm run bench -- report FILE…         writes bench/results/report.md: every figure in the JSON files of runs
npm run bench -- key-figures FILE…    writes the results and plots of docs/PERFORMANCE.md
`)
  for (const { name, subjects, about, onRequest } of cases)
    console.log(
      `${name.padEnd(22)} ${subjects.includes('other') ? '*' : ' '} ${about}${onRequest === true ? ' (only when asked for)' : ''}`,
    )
}

// process.exit runs the exit handlers, which end brokers and stores and remove their folders. These are synchronous, so a second signal
// cannot interrupt them.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(1))

try {
  await main()
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error))
  process.exitCode = 1
}
