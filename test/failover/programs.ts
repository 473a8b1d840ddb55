/** Installs and builds the programs of the suite. */
import { execFile } from 'node:child_process'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { classPath } from '../conformance/java-client.ts'
import { LATE } from './application.ts'
import { Calls } from './calls.ts'
import type { Audit } from './checkers.ts'
import type { Mute, Symptom } from './faults.ts'
import type { Workload } from './workload.ts'

const here = import.meta.dirname
const cache = join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache/bayou'), 'failover')

export interface Client {
  readonly name: string
  /** Returns the command of its application (history.ts), which takes the brokers, the name and the zone as further arguments. */
  readonly build: () => Promise<string[]>
  /** Errors that this client leaves to the application, whatever its settings. */
  readonly unhandled?: Partial<Record<Symptom, RegExp>>
  /** It may stand still for as long as one of these brokers accepts connections and returns no response. */
  readonly waitsFor?: readonly Mute[]
  /** If its application is not that of history.ts. */
  readonly workload?: (name: string) => Workload
}

/** kafkajs sends FindCoordinator once to each node, and behind a balancer there is only one. */
const UNANSWERED = 'Failed to find group coordinator'
/** kafkajs reports these only for a broker to which it has a socket. No error code of the protocol is among them. */
const BROKEN = `Connection error|Closed connection|[Nn]ot connected|${UNANSWERED}`
const SILENT = 'timed out|Timeout while acquiring lock|[Nn]ot connected'
/** After a lost response kafkajs numbers concurrent calls anew, also those that were stored. A transaction is refused if it reuses numbers (docs/CLUSTERS.md). */
const RENUMBERED = '^(idempotent|transactional) .*out of order sequence|^transactional .*in an invalid state'
/** A consumer restarts if its front crashes in the moment before a heartbeat (ADR 16). */
const HEARTBEAT_WAS_DUE = '^restarted .*No broker available'
/** A front that is fenced refuses the requests that it holds. */
const REFUSED = /not the correct coordinator|not the leader/
/** After 25 s without the store, a front gives a request up, and a coordinator the write of a commit. */
const GIVEN_UP = `(timed out|not the correct coordinator|coordinator is not available|concurrent operation).* ${LATE}$`
/** As in Kafka, a member is stored only when its group is stable, so the next coordinator does not know it. franz-go reports that, and joins again. */
const JOINS_AGAIN = /unable to join group session: UNKNOWN_MEMBER_ID/
/** franz-go gives a transaction up if it picks a broker that refuses connections twice in a row (docs/CLIENTS.md). */
const PICKS_THE_DEAD = /^copier .*unable to dial: .*connection refused/
/** librdkafka fails a transaction whose offsets wait for a broker that then leaves the metadata (docs/CLIENTS.md). */
const LOSES_COORDINATOR = /^copier .*_DESTROY_BROKER.*Failed to commit offsets to transaction/

export const clients: readonly Client[] = [
  {
    name: 'kafkajs',
    build: async () => [process.execPath, join(here, 'clients/with-kafkajs.ts')],
    unhandled: {
      crash: new RegExp(`^copier .*(${BROKEN}|${GIVEN_UP})`),
      silence: new RegExp(`^copier .*(${SILENT}|${GIVEN_UP})`),
      fence: REFUSED,
    },
    waitsFor: ['coordinator'],
  },
  {
    name: 'kafkajs-defaults',
    build: async () => [process.execPath, join(here, 'clients/with-kafkajs-defaults.ts')],
    unhandled: {
      crash: new RegExp(`${BROKEN}|${GIVEN_UP}|${RENUMBERED}|${HEARTBEAT_WAS_DUE}`),
      silence: new RegExp(`${SILENT}|${GIVEN_UP}|${RENUMBERED}|^restarted`),
      fence: REFUSED,
    },
    waitsFor: ['coordinator', 'other'],
    workload: name => new Calls(name),
  },
  { name: 'java', build: java },
  { name: 'librdkafka', build: () => python('clients/with_librdkafka.py'), unhandled: { fence: LOSES_COORDINATOR } },
  { name: 'franz-go', build: go, unhandled: { 'first-join': JOINS_AGAIN, 'dead-listed': PICKS_THE_DEAD }, waitsFor: ['coordinator'] },
]

/** Reads topics and their tables. `env` has the endpoint and the credentials of the store. */
export async function audit(brokers: string, store: string, topics: readonly string[], env: NodeJS.ProcessEnv) {
  return JSON.parse(await run([...(await python('audit.py')), brokers, store, ...topics], env)) as Record<string, Audit>
}

async function java(): Promise<string[]> {
  const jars = classPath(await run([join(here, '../../scripts/fetch-kafka-clients.sh')]))
  await run(['javac', '-d', cache, '-cp', jars, join(here, 'clients/WithJava.java')])
  return ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx256m', '-cp', `${jars}:${cache}`, 'WithJava']
}

async function go(): Promise<string[]> {
  const program = join(cache, 'franz-go')
  await run(['go', 'build', '-C', join(here, '../clients/go'), '-buildvcs=false', '-o', program, './failover'])
  return [program]
}

async function python(script: string): Promise<string[]> {
  return [await run([join(here, '../support/delta-python.sh')]), join(here, script)]
}

async function run([command, ...args]: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { env: { ...process.env, ...env }, timeout: 600_000, maxBuffer: 256 * 1024 * 1024 }
  return (await promisify(execFile)(command!, args, options)).stdout.trim()
}
