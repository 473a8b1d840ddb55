/**
 * Applications with kafkajs, Java, librdkafka and franz-go run through the faults of faults.ts, against three broker processes on MinIO.
 * Needs Python, Go, a JDK and Maven, and brings the libraries itself.
 *
 *   node test/failover/main.ts [--fault-seconds 60] [--only 'SIGSTOP|rolling'] [--clients 'java|franz'] [--rounds 1] [--keep]
 *                              [--balancer [--parcels] | --upgrade | --kafka] [--zones] [--defaults] [--ingress]
 *
 * With --defaults, the applications change no timeout and no number of retries. That suits all faults in which nothing hangs.
 * With --balancer, they reach the brokers only through HAProxy, with `one.address`.
 * With --parcels, the brokers are in three zones, between which Produce requests go through the store.
 * With --zones, brokers and clients are in three zones, with the profile `low-cost` and a lane store.
 * With --ingress, the store is behind Traefik, and the brokers' caches are so small that flushes read from the store.
 * With --upgrade, each broker is of the last release until its first restart.
 * With --kafka, they run against Apache Kafka, and their errors are only printed.
 * After a failure, or with --keep, the folder with the store and all logs is kept.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { startMinio } from '../../scripts/minio.ts'
import type { RunningMinio } from '../../scripts/minio.ts'
import { Application } from './application.ts'
import { bayouBrokers, kafkaBrokers, lowAddress, storeIn, zoneOf } from './brokers.ts'
import { Cluster } from './cluster.ts'
import { Copies } from './copies.ts'
import { bayouFaults, ingressFaults, processFaults } from './faults.ts'
import type { Fault, Mute, Symptom } from './faults.ts'
import { Ingress } from './ingress.ts'
import { audit, clients } from './programs.ts'
import { until } from './until.ts'

const SHOWN_MAX = 20

const { values: options } = parseArgs({
  options: {
    'fault-seconds': { type: 'string', default: '60' },
    only: { type: 'string', default: '' },
    clients: { type: 'string', default: '' },
    rounds: { type: 'string', default: '1' },
    balancer: { type: 'boolean', default: false },
    parcels: { type: 'boolean', default: false },
    zones: { type: 'boolean', default: false },
    defaults: { type: 'boolean', default: false },
    ingress: { type: 'boolean', default: false },
    upgrade: { type: 'boolean', default: false },
    kafka: { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false },
  },
})
if ([options.balancer, options.upgrade, options.kafka].filter(Boolean).length > 1)
  throw new Error('--balancer, --upgrade or --kafka: choose one')
const ownFaults = options.ingress ? [...ingressFaults, ...bayouFaults] : bayouFaults
const chosenFaults = matching(options.kafka ? processFaults : [...processFaults, ...ownFaults], options.only)
const chosenClients = matching(clients, options.clients)

if (options.defaults) process.env['CLIENT_DEFAULTS'] = '1'
// The handlers of `exit` end the child processes.
process.setMaxListeners(20)
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => process.exit(1))
const commands = await Promise.all(chosenClients.map(({ build }) => build()))
const folder = mkdtempSync(join(tmpdir(), 'bayou-failover-'))
console.log(`in ${folder}; each fault shows the longest time between two commits`)
const minio = options.kafka ? null : await startMinio({ dir: join(folder, 'minio') })
const ingress = minio !== null && options.ingress ? new Ingress(await lowAddress(), minio.endpoint, folder) : null
await ingress?.setRoute(true)
const oneAddress = options.balancer ? await lowAddress() : null
const cluster = await Cluster.start(
  await (minio === null
    ? kafkaBrokers(folder)
    : bayouBrokers(minio, folder, {
        oneAddress,
        ingress,
        isUpgrade: options.upgrade,
        hasParcels: options.parcels,
        hasZones: options.zones,
      })),
)
const histories = chosenClients.map(({ name, workload }) => workload?.(name) ?? new Copies(name))
const topics = histories.flatMap(history => history.topics)
const split = histories.map(({ outputs }) => outputs[1]!)
await cluster.create(topics.filter(topic => !split.includes(topic)))
await cluster.create(split, true)
for (const topic of histories.flatMap(({ outputs }) => outputs)) await cluster.assign(topic)
if (options.upgrade) await cluster.spreadCoordinators()
const applications = histories.map((one, i) => {
  const zone = options.zones ? zoneOf(i % cluster.brokers.length) : ''
  return new Application(one, commands[i]!, oneAddress ?? cluster.bootstrap, zone, join(folder, `${one.name}.log`))
})
const progress = (mute?: Mute): Promise<unknown> =>
  Promise.all(
    applications.filter((_, i) => mute === undefined || chosenClients[i]!.waitsFor?.includes(mute) !== true).map(one => one.progress()),
  )
let passed = 0
let failed = 0

try {
  await inject({ name: 'start', symptoms: ['first-join'], run: () => (minio === null || options.upgrade ? Promise.resolve() : spread()) })
  for (let round = 0; round < Number(options.rounds); round++) for (const fault of chosenFaults) await inject(fault)
  if (minio !== null) await check(minio)
} catch (error) {
  report('the run has ended early', [String(error)])
}
console.log(`${cluster.fenced} brokers were fenced; ${passed} passed, ${failed} failed`)
if (failed === 0 && !options.keep) process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
process.exit(failed === 0 ? 0 : 1)

function matching<T extends { readonly name: string }>(all: readonly T[], pattern: string): T[] {
  const found = all.filter(({ name }) => new RegExp(pattern).test(name))
  if (found.length === 0) throw new Error(`${pattern} matches none of: ${all.map(({ name }) => name).join(', ')}`)
  return found
}

async function inject({ name, symptoms, run }: Fault): Promise<void> {
  try {
    if (symptoms.some(symptom => symptom !== 'hand-over' && symptom !== 'first-join')) await endanger()
    for (const one of applications) one.takeAckGapMs()
    await run({ cluster, ingress, faultMs: Number(options['fault-seconds']) * 1000, progress, step })
    await cluster.whole()
    await progress()
  } catch (cause) {
    throw new Error(`${name}: ${String(cause)}`, { cause })
  }
  for (const history of histories) history.isInDanger &&= false
  const gaps = applications.map(one => `${one.history.name} ${(one.takeGapMs() / 1000).toFixed(1)} s`)
  report(`${name.padEnd(38)}${gaps.join(', ')}`, [], symptoms)
}

function step(name: string): void {
  const waits = applications.map(one => `${one.history.name} ${Math.round(one.takeAckGapMs())} ms`)
  console.log(`     ${name}; longest time between two acknowledgements: ${waits.join(', ')}`)
}

/** Resolves when the records that were sent with acks=0 before are stored, so that only later ones are excused. */
async function endanger(): Promise<void> {
  const concerned = applications.filter(({ history }) => history.isInDanger !== undefined)
  for (const { history } of concerned) history.isInDanger = true
  await Promise.all(concerned.map(application => application.progress()))
}

async function spread(): Promise<void> {
  await progress()
  if (options.zones) await packedUnlessSaturated()
  else await until('several brokers coordinate', async () => (await cluster.coordinators()).length > 1)
  await progress()
}

/** With `low-cost`, the cluster is packed. On a busy machine, the applications can saturate its leader, which spreads it (ADR 15). */
async function packedUnlessSaturated(): Promise<void> {
  const wasSaturated = (): boolean => cluster.brokers.some(broker => broker.wasSaturated)
  await until('one broker coordinates', async () => wasSaturated() || (await cluster.coordinators()).length === 1)
  if (wasSaturated()) console.log(`     a broker was saturated; ${(await cluster.coordinators()).length} brokers coordinate`)
}

async function check(store: RunningMinio): Promise<void> {
  await spread()
  await Promise.all(applications.map(application => application.finish()))
  const audits = await audit(cluster.bootstrap, storeIn(store), topics, store.env)
  for (const history of histories) {
    const versions = history.topics.flatMap(topic => audits[topic]!.counts).length
    report(`${history.name}: ${history.summary}, ${versions} versions of tables`, history.violations(audits))
  }
}

/** Prints the outcome of a step, with the errors that brokers and applications have had since the last one. */
function report(title: string, found: readonly string[], symptoms: readonly Symptom[] = []): void {
  const brokers = [...cluster.brokers, cluster.spare ?? []].flat()
  const problems = [...found, ...brokers.flatMap(({ id, problems }) => problems.splice(0).map(text => `broker ${id}: ${text}`))]
  const known: string[] = []
  for (const [i, { name, unhandled }] of chosenClients.entries()) {
    for (const error of new Set(histories[i]!.errors.splice(0))) {
      if (options.kafka || symptoms.some(symptom => unhandled?.[symptom]?.test(error) === true)) known.push(`known: ${name} ${error}`)
      else problems.push(`${name} ${error}`)
    }
  }
  if (problems.length === 0) passed++
  else failed++
  console.log(`${problems.length === 0 ? 'ok  ' : 'FAIL'} ${new Date().toISOString().slice(11, 19)} ${title}`)
  for (const line of [...problems, ...known].slice(0, SHOWN_MAX)) console.log(`       ${line}`)
}
