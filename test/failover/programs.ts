/** Installs and builds the programs of the suite. */
import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { classPath } from '../conformance/java-client.ts'
import type { Audit } from './checkers.ts'
import type { Symptom } from './faults.ts'

const here = import.meta.dirname
const cache = join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache/bayou'), 'failover')
const CONFLUENT_KAFKA = 'confluent-kafka==2.16.1'

export interface Client {
  readonly name: string
  /** Returns the command of its application (history.ts), which takes the brokers and the name as further arguments. */
  readonly build: () => Promise<string[]>
  /** Errors that this client leaves to the application, whatever its settings (docs/CLUSTER.md, "Real processes"). */
  readonly unhandled?: Partial<Record<Symptom, RegExp>>
  /** It does not look for another coordinator while the old one accepts connections and gives no response. */
  readonly keepsMuteCoordinator?: true
}

/** Only its transactions fail, as they do with Apache Kafka. */
const kafkajsErrors = {
  crash: /^copier .*(Connection error|Closed connection|[Nn]ot connected|not the correct coordinator|concurrent operation)/,
  silence: /^copier .*(timed out|Timeout while acquiring lock|[Nn]ot connected|not the correct coordinator|concurrent operation)/,
}

export const clients: readonly Client[] = [
  {
    name: 'kafkajs',
    build: async () => [process.execPath, join(here, 'clients/with-kafkajs.ts')],
    unhandled: kafkajsErrors,
    keepsMuteCoordinator: true,
  },
  { name: 'java', build: java },
  { name: 'librdkafka', build: () => python('clients/with_librdkafka.py') },
  { name: 'franz-go', build: go, keepsMuteCoordinator: true },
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
  const interpreter = await run([join(here, '../support/delta-python.sh')])
  const packages = join(cache, CONFLUENT_KAFKA)
  if (!existsSync(join(packages, 'installed'))) {
    await run([interpreter, '-m', 'pip', 'install', '--quiet', '--upgrade', '--target', packages, CONFLUENT_KAFKA])
    writeFileSync(join(packages, 'installed'), '')
  }
  return ['env', `PYTHONPATH=${packages}`, interpreter, join(here, script)]
}

async function run([command, ...args]: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { env: { ...process.env, ...env }, timeout: 600_000, maxBuffer: 256 * 1024 * 1024 }
  return (await promisify(execFile)(command!, args, options)).stdout.trim()
}
