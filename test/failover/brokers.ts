/** The brokers of a run: Bayou, or Apache Kafka for comparison. Their files go to `folder`. */
import { randomInt } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runToEnd } from '../../bench/peers/processes.ts'
import { freePort } from '../../scripts/minio.ts'
import type { RunningMinio } from '../../scripts/minio.ts'
import { newestKafkaClassPath } from '../conformance/newest-kafka.ts'
import { lastRelease, programOf } from '../releases/releases.ts'
import { startBalancer } from './balancer.ts'
import type { Backend } from './balancer.ts'
import type { Ingress } from './ingress.ts'
import { StoreLink } from './store-link.ts'
import { SupervisedBroker } from './supervised-broker.ts'

const IDS = [0, 1, 2]
const program = join(import.meta.dirname, '../../bin/bayou.js')
/** So that faults meet flushes and checkpoints, and a busy machine has time for a stop. All other settings are the defaults. */
const settings = ['--table-flush-interval-ms', '5000', '--lane-checkpoint-interval-ms', '5000', '--shutdown-timeout-ms', '90000']
/** The faults expect a silent broker to be replaced within ten seconds. */
const lowCost = ['--profile', 'low-cost', '--broker-heartbeat-interval-ms', '2000', '--broker-session-timeout-ms', '9000']
let nextPort = randomInt(20_000, 32_000)

/** The URL of the store of the brokers. */
export function storeIn(minio: RunningMinio): string {
  return `s3://${minio.bucket}/failover`
}

export function zoneOf(id: number): string {
  return `zone-${id}`
}

export interface BayouOptions {
  /** A balancer is started there, which leads to a second listener of each broker. */
  readonly oneAddress: string | null
  /** If there is one, they reach the store through it. */
  readonly ingress: Ingress | null
  /** Whether each runs the last release until its first restart. */
  readonly isUpgrade: boolean
  /** Whether each is in a zone of its own, and hands even the smallest Produce request over in a parcel. */
  readonly hasParcels: boolean
  /** The same, with the profile `low-cost` and a lane store. */
  readonly hasZones: boolean
}

/** Each has its own link to the store. They are not started yet, and the last one is a spare. */
export async function bayouBrokers(
  minio: RunningMinio,
  folder: string,
  { oneAddress, ingress, isUpgrade, hasParcels, hasZones }: BayouOptions,
): Promise<SupervisedBroker[]> {
  const backends: Backend[] = []
  const brokers = [...IDS, IDS.length].map(async id => {
    const link = new StoreLink()
    const env = { ...minio.env, AWS_ENDPOINT_URL: await link.listen((ingress ?? minio).endpoint) }
    const [address, outer, http] = [await lowAddress(), await lowAddress(), await lowAddress()]
    backends[id] = { address: outer, httpPort: Number(http.split(':')[1]) }
    const listeners = oneAddress === null ? ['--listen', address] : behindBalancer(address, outer, oneAddress)
    const own = ['--node-id', String(id), ...listeners, '--http', http, '--log-format', 'json']
    if (hasParcels || hasZones) own.push('--broker-rack', zoneOf(id))
    if (hasZones) own.push(...lowCost, '--lane-store', `${storeIn(minio)}-lanes`)
    if (hasParcels || hasZones) own.push('--parcel-min-bytes', '0')
    if (ingress !== null) own.push('--cache-bytes', '0')
    if (hasParcels) own.push('--parcel-interval-ms', '20')
    const args = ['serve', '--store', storeIn(minio), ...own, ...settings]
    const command = [process.execPath, program, ...args]
    const firstCommand = isUpgrade ? [process.execPath, programOf(lastRelease), ...args] : undefined
    return new SupervisedBroker({ id, address, link, command, firstCommand, env, folder, readyText: '"msg":"ready"', stopCode: 0 })
  })
  const all = await Promise.all(brokers)
  if (oneAddress !== null) await startBalancer(oneAddress, backends, folder)
  return all
}

/** As the chart sets a broker up with `external.address`. */
function behindBalancer(inner: string, outer: string, oneAddress: string): string[] {
  return [
    ['--listeners', `INNER://${inner},OUTER://${outer}`],
    ['--listener-security-protocol-map', 'INNER:PLAINTEXT,OUTER:PLAINTEXT'],
    ['--inter-broker-listener-name', 'INNER'],
    ['--one-address', oneAddress],
  ].flat()
}

/** Each is a controller too. They are not started yet. */
export async function kafkaBrokers(folder: string): Promise<SupervisedBroker[]> {
  const jvm = ['-Xmx400m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Dorg.slf4j.simpleLogger.logFile=System.out']
  jvm.push('-cp', await newestKafkaClassPath())
  const controllers = await Promise.all(IDS.map(lowAddress))
  const brokers = IDS.map(async id => {
    const address = await lowAddress()
    const file = join(folder, `kafka-${id}.properties`)
    const properties = [
      'process.roles=broker,controller',
      `node.id=${id}`,
      `controller.quorum.voters=${controllers.map((controller, i) => `${i}@${controller}`).join()}`,
      `listeners=PLAINTEXT://${address},CONTROLLER://${controllers[id]}`,
      'controller.listener.names=CONTROLLER',
      `log.dirs=${join(folder, `kafka-${id}`)}`,
      'log.cleaner.dedupe.buffer.size=4000000',
      'min.insync.replicas=2',
      'offsets.topic.num.partitions=2',
      'transaction.state.log.num.partitions=2',
      'leader.imbalance.check.interval.seconds=5',
    ]
    writeFileSync(file, properties.join('\n'))
    await runToEnd('java', [...jvm, 'kafka.tools.StorageTool', 'format', '-t', 'failover', '-c', file], { timeoutMs: 180_000 })
    const command = ['java', ...jvm, 'kafka.Kafka', file]
    return new SupervisedBroker({ id, address, link: null, command, env: {}, folder, readyText: 'Kafka Server started', stopCode: 143 })
  })
  return await Promise.all(brokers)
}

/** With a free port below those that the system hands out, so that no other socket gets it while its broker is down. */
export function lowAddress(): Promise<string> {
  return freePort(nextPort++).then(port => `127.0.0.1:${port}`, lowAddress)
}
