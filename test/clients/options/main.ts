/**
 * Compares Bayou with Apache Kafka for tuned clients. Needs Maven, a JDK and Python.
 *
 *   node test/clients/options/main.ts [--seed N] [--only REGEXP] [--scene REGEXP] [--brokers 1|3] [--at-once N] [--last-release] [--verbose]
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Fetch } from '../../../protocol/messages/01-fetch.ts'
import { Heartbeat } from '../../../protocol/messages/12-heartbeat.ts'
import { lastRelease, programOf } from '../../releases/releases.ts'
import { eventually } from '../../support/broker.ts'
import { startApplication } from './applications.ts'
import type { Application } from './applications.ts'
import { createTopics, startBayou, startKafka, untilServed } from './brokers.ts'
import type { Bayou, Side } from './brokers.ts'
import { callsOf, casesOf } from './cases.ts'
import type { Case } from './cases.ts'
import { options } from './options.ts'
import type { Library } from './options.ts'
import { watched } from './tap.ts'
import type { Exchange } from './tap.ts'
import { measure, slowness, wrongRecords } from './verdict.ts'
import type { Measures, Run } from './verdict.ts'

/** A case is slow only if it is so in this many rounds. Later rounds have fewer cases at once. */
const ROUNDS = 3
/** If a consumer's minimum exceeds its limits, Kafka lets each fetch of a backlog wait: two minutes in all with the default of kafkajs. */
const TIMEOUT_MS = 300_000
const { values: flags } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    scene: { type: 'string', default: '' },
    brokers: { type: 'string' },
    'at-once': { type: 'string', default: '4' },
    'last-release': { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
})
const cases = (Object.keys(options) as Library[])
  .flatMap(library => casesOf(library, Number(flags.seed)))
  .filter(({ name, scene }) => new RegExp(flags.only).test(name) && new RegExp(flags.scene).test(scene))
  .filter(({ brokers }) => brokers === Number(flags.brokers ?? brokers))
if (cases.length === 0) throw new Error('no case is selected')
// Child processes end with this one only if it exits.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
const folder = await mkdtemp(join(tmpdir(), 'bayou-options-'))
const applications = new Map<Library, Application>()
const faults: string[] = []
let leadersMax = 0

/** Writes the backlog of a case, if it has one. Returns a function that runs the rest. */
async function begin(one: Case, side: Side, label: string, file: string, count: number): Promise<() => Promise<Run>> {
  const topics = Array.from({ length: one.layout[0] }, (_, i) => `${label}-${i}`)
  const partitions = one.layout[1]
  const exchanges = { producer: [] as Exchange[], consumer: [] as Exchange[] }
  const run = (role: 'producer' | 'consumer') => {
    const name = `${label}-${side.name}-${role}`
    watched.set(name, exchanges[role])
    const job = { address: side.address, name, settings: one[role], topics, partitions, file, count, timeoutMs: TIMEOUT_MS }
    return applications.get(one.library)!.run({ ...job, role: role === 'producer' ? 'produce' : 'consume' })
  }
  await createTopics(side, topics, partitions)
  await untilServed(side, topics, 0)
  const backlog = one.scene === 'end' ? null : await run('producer')
  const served = (): Promise<number> => untilServed(side, topics, backlog === null ? 0 : count)
  await served()
  return async () => {
    leadersMax = Math.max(await served(), leadersMax)
    const trickle = async () => {
      // A front cannot know when the first heartbeat of kafkajs is due, and keeps its fetches short until then (ADR 16).
      const steady = one.library === 'kafkajs' ? Heartbeat : Fetch
      await eventually(`the first ${steady.name}`, () => exchanges.consumer.some(({ apiKey }) => apiKey === steady.key))
      return await run('producer')
    }
    const [consumed, produced] = await Promise.all([run('consumer'), backlog ?? trickle()])
    const fromMs = Math.max(consumed.startedMs, produced.startedMs)
    if (flags.verbose) {
      const told = ({ apiKey, port, sentMs, answeredMs = NaN, fetch }: Exchange): string =>
        `  ${Math.round(sentMs - produced.startedMs)} ms: API ${apiKey} at ${port} took ${answeredMs - sentMs} ms ${fetch?.bytes ?? ''}`
      for (const [role, all] of Object.entries(exchanges)) console.log([`${label} ${side.name} ${role}`, ...all.map(told)].join('\n'))
    }
    return {
      producer: measure(one.scene, exchanges.producer, [], produced.startedMs, produced.endedMs),
      consumer: measure(one.scene, exchanges.consumer, exchanges.producer, fromMs, consumed.endedMs),
      received: consumed.received!,
    }
  }
}

/** As `begin`, on both sides at the same time, so that a busy machine slows both. The function returns in what Bayou was slow. */
async function beginBoth(one: Case, sides: readonly Side[], round: number): Promise<() => Promise<string[]>> {
  const label = `${one.name}-round-${round}`
  const [calls, file] = [callsOf(one), join(folder, label)]
  await writeFile(file, JSON.stringify(calls))
  const count = calls.reduce((sum, { rows, isAborted }) => sum + (isAborted ? 0 : rows.length), 0)
  const rests = await Promise.all(sides.map(side => begin(one, side, label, file, count)))
  return async () => {
    const [kafka, bayou] = (await Promise.all(rests.map(rest => rest()))) as [Run, Run]
    await rm(file)
    for (const fault of wrongRecords(one, calls, kafka, bayou)) fail(one, fault)
    const slow = slowness(one, kafka, bayou)
    const pair = (role: 'producer' | 'consumer', ...names: (keyof Measures)[]): string =>
      `${role} ${names.map(name => `${name} ${bayou[role][name]}/${kafka[role][name]}`).join(', ')}`
    const figures = [
      pair('producer', 'ms', 'writeMs', 'requests', 'timeouts'),
      pair('consumer', 'ms', 'writeMs', 'requests', 'waits', 'early'),
    ]
    console.log(`${one.name} (${one.scene}, ${one.brokers}): ${figures.join('; ')}${slow.length > 0 ? `; SLOW: ${slow.join(', ')}` : ''}`)
    return slow
  }
}

function fail(one: Case, fault: string): void {
  faults.push(`${one.name}: ${fault}\n  ${JSON.stringify(one)}`)
  console.log(`FAULT ${faults.at(-1)}`)
}

/** Runs the cases once, and returns those that were slow. */
async function play(all: readonly Case[], kafka: Side, bayou: Bayou, round: number): Promise<Case[]> {
  const slow: Case[] = []
  const each = async (some: readonly Case[], step: (one: Case) => Promise<unknown>): Promise<void> => {
    const queue = some.values()
    const work = async (): Promise<void> => {
      for (const one of queue) await step(one).catch((error: unknown) => fail(one, String(error)))
    }
    await Promise.all(Array.from({ length: Math.ceil(Number(flags['at-once']) / round) }, work))
  }
  const finish = async (one: Case, rest: () => Promise<string[]>): Promise<void> => {
    const found = await rest()
    if (found.length > 0 && round === ROUNDS) fail(one, found.join(', '))
    else if (found.length > 0) slow.push(one)
  }
  const { table = [], others = [] } = Object.groupBy(all, ({ scene }) => (scene === 'table' ? 'table' : 'others'))
  const rests = new Map<Case, () => Promise<string[]>>()
  await each(table, async one => rests.set(one, await beginBoth(one, [kafka, bayou], round)))
  if (rests.size > 0) {
    // Only Bayou restarts, and its first read of a table starts the Parquet threads. Whatever the options are, the case that comes first
    // would be slow in each round. So a copy of it reads before all others, and only its records are judged.
    const warmUp = await beginBoth({ ...table[0]!, name: `${table[0]!.name}-warm-up` }, [kafka, bayou], round)
    await bayou.restart(round === 1)
    await warmUp()
  }
  await each([...rests.keys()], one => finish(one, rests.get(one)!))
  if (rests.size > 0 && (await bayou.tableBytes()) === 0) faults.push('no backlog was read from a table')
  await each(others, async one => await finish(one, await beginBoth(one, [kafka, bayou], round)))
  return slow
}

console.log(`${cases.length} cases of the seed ${flags.seed}. Each figure is Bayou's/Kafka's.`)
for (const library of new Set(cases.map(one => one.library))) applications.set(library, await startApplication(library))
const starting = startKafka()
try {
  for (const [count, own] of Map.groupBy(cases, ({ brokers }) => brokers)) {
    const [kafka, bayou] = await Promise.all([starting, startBayou(count, flags['last-release'] ? programOf(lastRelease) : undefined)])
    try {
      for (let round = 1, left = own; left.length > 0; round++) left = await play(left, kafka, bayou, round)
    } finally {
      await bayou.stop()
    }
  }
} finally {
  for (const application of applications.values()) application.stop()
  await (await starting).stop()
  await rm(folder, { recursive: true, force: true })
}
console.log([`A consumer had up to ${leadersMax} leaders. ${faults.length} faults in ${cases.length} cases.`, ...faults].join('\n'))
process.exit(faults.length === 0 ? 0 : 1)
