/** The reference deployment (docs/internals/TESTING.md). It runs in a sandbox, and ends with that. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Applications } from './applications.ts'
import { Brokers } from './brokers.ts'
import { Network } from './network.ts'
import { endOf } from './processes.ts'
import { Prometheus } from './prometheus.ts'
import type { Sandbox } from './sandbox.ts'
import { Store } from './store.ts'
import { note } from './time.ts'
import type { Tools } from './tools.ts'

export interface Deployment {
  readonly tools: Tools
  readonly network: Network
  readonly store: Store
  readonly brokers: Brokers
  readonly prometheus: Prometheus
  readonly applications: Applications
}

/** Installs the chart and the broker of a checkout. No client runs yet. */
export async function deploy(sandbox: Sandbox, tools: Tools, checkout: string, values: readonly string[]): Promise<Deployment> {
  const network = new Network(sandbox)
  note('MinIO starts')
  const store = await Store.start(network, tools.minio)
  note('the brokers start')
  const brokers = await Brokers.install(network, store, checkout, values)
  const prometheus = new Prometheus(await network.addHost('prometheus'), brokers)
  return { tools, network, store, brokers, prometheus, applications: new Applications(network, tools, brokers.bootstrap) }
}

/** Returns the ids that delta-rs finds in the tables, after it has waited for the acknowledged ones. Stop the applications first. */
export async function readTables({ tools, network, store, brokers, applications }: Deployment): Promise<string[]> {
  const host = await network.addHost('delta-rs')
  const command = [tools.python, join(import.meta.dirname, 'clients/read_tables.py'), brokers.bootstrap, store.url]
  const reader = host.run(command, { env: store.variables, isPiped: true })
  const transactional = [...applications.history.clients.values()].filter(({ role }) => role === 'transactional').map(({ name }) => name)
  reader.stdin!.end(JSON.stringify({ acknowledged: applications.acknowledged, transactional }))
  const output = await text(reader.stdout!)
  assert.equal(await endOf(reader), 0, `delta-rs has failed: see ${host.logFile}`)
  return JSON.parse(output) as string[]
}
