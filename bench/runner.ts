/**
 * Runs the subjects of each case in turns, so that figures that are compared were measured one right after the other. A failure is
 * reported, and the next case runs.
 */
import { spawnSync } from 'node:child_process'
import type { Case, CaseContext } from './cases/case.ts'
import type { Result } from './results.ts'
import { subjectNames } from './results.ts'
import type { Numbers } from './stats.ts'
import { round, spreads } from './stats.ts'
import type { BenchStore, StoreLimit, StoreName } from './stores.ts'
import { measureLimit, openBenchStore } from './stores.ts'
import type { BrokerSubject, StartBroker, Subject, Target } from './target.ts'
import { figure, oneLine } from './tables.ts'

/** The subjects and tools that are available. */
export interface Equipment {
  readonly program: string
  /** Functions that start brokers, by subject. A subject without one is not available. */
  readonly starters: Readonly<Partial<Record<BrokerSubject, StartBroker>>>
  readonly queue: boolean
  readonly classPath: string | null
  readonly python: string | null
}

export interface RunOptions {
  readonly quick: boolean
  readonly repeats: number
  readonly seconds: number | null
  readonly gigabytes: number | null
  readonly profileDir: string | null
}

/** Runs cases on one store. Calls `keep` after each result, so that an interrupted run keeps its results. */
export async function runStore(
  name: StoreName,
  chosen: readonly Case[],
  equipment: Equipment,
  options: RunOptions,
  keep: (result: Result) => Promise<void>,
): Promise<StoreLimit> {
  const store = await openBenchStore(name)
  try {
    const limit = await measureLimit(store, options.quick ? 2 : 4)
    console.log(
      `\nstore ${name}: raw conditional PUT of 4 KiB p50 ${round(limit.putMs.p50)} ms, p99 ${round(limit.putMs.p99)} ms; 8 MiB × 4 at once ${round(limit.putMegabytesPerSecond)} MB/s\n`,
    )
    console.log('| case | subject | result | peak memory, MB | CPU s (main) | PUTs | written per byte |\n|---|---|---|--:|--:|--:|--:|')
    for (const one of chosen) {
      const subjects = one.subjects.filter(subject => isThere(subject, one, store, equipment))
      for (const result of await measureInTurns(one, subjects, { store, limit }, equipment, options)) {
        print(result)
        await keep(result)
      }
    }
    return limit
  } finally {
    await store.close()
  }
}

function isThere(subject: Subject, one: Case, store: BenchStore, { starters, queue, classPath, python }: Equipment): boolean {
  const needs = [one.needs].flat()
  if (needs.includes('kafka-tools') && classPath === null) return false
  if (needs.includes('python') && python === null) return false
  // Not behind the latency proxy: the reader requests one version after the other, so its figures would only show the proxy's delays.
  if (subject === 'delta-queue') return queue && (store.name === 'dir' || store.name === 'minio' || store.name === 'minio-memory')
  return starters[subject] !== undefined && (subject !== 'nisshi' || store.name !== 'dir')
}

interface Place {
  readonly store: BenchStore
  readonly limit: StoreLimit
}

/** Runs each subject once in each repeat. A subject that has failed is left out of the next ones. */
async function measureInTurns(
  one: Case,
  subjects: readonly Subject[],
  place: Place,
  equipment: Equipment,
  options: RunOptions,
): Promise<Result[]> {
  const runs = subjects.map(subject => ({ subject, repeats: [] as Numbers[], failure: null as string | null }))
  for (let i = 0; i < options.repeats; i++) {
    for (const run of runs.filter(({ failure }) => failure === null)) {
      try {
        run.repeats.push(await runOnce(one, run.subject, place, equipment, options))
      } catch (error) {
        run.failure = error instanceof Error ? error.message : String(error)
      }
    }
  }
  const { name, theme, about, columns } = one
  return runs.map(({ subject, repeats, failure }) => ({
    store: place.store.name,
    subject,
    name,
    theme,
    about,
    columns,
    repeats,
    spreads: spreads(repeats),
    ...(failure !== null && { error: failure }),
  }))
}

/** Runs a case once. Ends brokers that it left running when it failed. */
async function runOnce(one: Case, subject: Subject, place: Place, equipment: Equipment, options: RunOptions): Promise<Numbers> {
  const running = new Set<Target>()
  const context: CaseContext = {
    subject,
    ...place,
    program: equipment.program,
    quick: options.quick,
    seconds: options.seconds,
    gigabytes: options.gigabytes,
    kafkaTools: () => needed(equipment.classPath, "Apache Kafka's tools"),
    python: () => needed(equipment.python, 'a Python with delta-rs'),
    async start(targetOptions) {
      const start = subject === 'delta-queue' ? undefined : equipment.starters[subject]
      if (start === undefined) throw new Error(`${subjectNames[subject]} is no broker that could be started`)
      const target = await start(place.store, { ...(options.profileDir !== null && { profileDir: options.profileDir }), ...targetOptions })
      const forget = (how: () => Promise<void>) => async (): Promise<void> => {
        running.delete(tracked)
        await how()
      }
      const tracked: Target = { ...target, stop: forget(target.stop), kill: forget(target.kill) }
      running.add(tracked)
      return tracked
    },
  }
  // Otherwise the kernel writes the gigabytes of the last run to the disk during this one.
  spawnSync('sync')
  try {
    return await one.run(context)
  } finally {
    for (const target of running) await target.kill().catch((error: unknown) => console.error(String(error)))
  }
}

function needed(value: string | null, what: string): string {
  if (value === null) throw new Error(`${what} is not there`)
  return value
}

function print(result: Result): void {
  const { spreads: of } = result
  console.log(
    `| ${result.name} | ${subjectNames[result.subject]} | ${oneLine(result)} | ${figure(of['rssPeakMb'])} | ${round(of['cpuSeconds']?.median)} (${round(of['mainSeconds']?.median)}) | ` +
      `${round(of['puts']?.median)} | ${round(of['bytesWrittenPerByte']?.median)} |`,
  )
}
