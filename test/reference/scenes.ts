/** The faults. Each scene gets a new deployment, in which all clients are at work. */
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../failover/until.ts'
import { packingSettings } from '../support/packing.ts'
import type { Deployment } from './deployment.ts'
import { lagScene } from './lag-scene.ts'
import type { Heal, Host } from './network.ts'
import { PlainWriter } from './plain-writer.ts'
import type { Pod } from './pod.ts'
import { storeScenes } from './store-scenes.ts'
import { inOrder, noErrors, noErrorsInSilence, pauseAtMost, pauseInSilence, pausesNear, spreadsSoon } from './targets.ts'
import type { Target } from './targets.ts'
import { holdsWithin, nextBeat, note } from './time.ts'
import { LEDGERS, bulk, group, guarded, numbered, producers, wide } from './workloads.ts'
import type { Client } from './workloads.ts'

export interface Measures {
  readonly storePauseSeconds?: number
  /** Absent if the cluster stayed packed. */
  readonly spreadSeconds?: number
}

export interface Cast {
  /** The broker that leads the most topics, with the internal ones. */
  readonly leader: Pod
  /** Of the other brokers, the one with the most connections of kafkajs. */
  readonly other: Pod
}

export interface Scene {
  readonly name: string
  readonly about: string
  /** Its targets count only if one broker leads all topics at its start. Otherwise each broker must lead some. */
  readonly isPacked?: boolean
  /** For helm's `--set`. */
  readonly values?: readonly string[]
  /** Instead of the usual clients of workloads.ts. */
  readonly usual?: readonly Client[]
  /** Besides the usual ones. */
  readonly clients?: readonly Client[]
  /** Its pauses are so short that the start of another deployment would distort them. */
  readonly isAlone?: boolean
  /**
   * Kinds of producers without idempotence whose leader changes during a backlog. librdkafka then sends newer batches to the new
   * leader while older ones are still queued for the former one (docs/CLUSTERS.md). So their order is only a target.
   */
  readonly unordered?: readonly string[]
  readonly targets: readonly Target[]
  /** Makes the fault and ends it. */
  play(deployment: Deployment, cast: Cast): Promise<Measures | void>
}

const STARVED_CORES = 0.15
const UPLINK_BYTES_PER_SECOND = 1_000_000
const BULK = numbered('bulk', 6)
const valuesOf = (settings: object): string[] =>
  Object.entries(settings).map(([name, value]) => `config.${name.replaceAll('.', '\\.')}=${value}`)
const packed = { isPacked: true, values: valuesOf(packingSettings) }
const spread = { values: valuesOf({ profile: 'balanced', 'auto.leader.rebalance.enable': false }) }

/** Lets a fault last for at least this long, and then until all clients go on in spite of it, or `--fault-seconds` are over. */
export async function endure({ applications }: Deployment, seconds: number, ...heals: Heal[]): Promise<void> {
  await sleep(seconds * 1000)
  await applications.catchUp(Number(process.env['FAULT_SECONDS']) - seconds)
  for (const heal of heals) heal()
}

function kills(suffix: string, cores: number | null): Scene[] {
  const play: Scene['play'] = async (deployment, { leader }) => {
    const heals = cores === null ? [] : deployment.brokers.pods.filter(pod => pod !== leader).map(pod => pod.limitCpu(cores))
    await leader.kill()
    await endure(deployment, 2, ...heals)
  }
  const about = `kill -9 of a leader, with 48 topics and 15 groups${cores === null ? '' : `; the others have ${cores} cores each`}`
  const common = { about, clients: wide, isAlone: cores === null, play }
  const targets = pausesNear(`kill-spread${suffix}`)
  // Starved, a packed cluster can miss these targets (ADR 15).
  return [
    { ...common, ...spread, name: `kill-spread${suffix}`, targets: [] },
    { ...common, ...packed, name: `kill-packed${suffix}`, targets: cores === null ? targets : targets.slice(0, 1) },
  ]
}

function saturation(resource: string, limit: (pod: Pod) => Heal, load: Client): Scene {
  const unordered = ['librdkafka bulk', 'librdkafka plain']
  return {
    ...packed,
    name: `saturated-${resource}`,
    about: `a packed leader gets more than its ${resource} can take`,
    unordered,
    targets: [spreadsSoon, ...unordered.map(inOrder)],
    async play({ brokers, applications }) {
      await brokers.createTopics(load.topics)
      const heals = brokers.pods.map(limit)
      await applications.start([load])
      const beganMs = performance.now()
      // A broker that is fenced closes its connections. The scene goes on, so that the records are still checked.
      const unknown = (error: unknown): Pod[] => (note(`the leaders are unknown: ${String(error)}`), [])
      const isSpread = await holdsWithin(40, async () => (await brokers.leadersOf(load.topics).catch(unknown)).length > 1)
      for (const heal of heals) heal()
      applications.calm()
      return isSpread ? { spreadSeconds: (performance.now() - beganMs) / 1000 } : {}
    },
  }
}

function storeFault(name: string, about: string, fault: (deployment: Deployment) => Promise<void>): Scene {
  return {
    name,
    about,
    targets: [],
    async play(deployment) {
      const writer = new PlainWriter(deployment.store)
      await fault(deployment)
      await deployment.store.whole()
      const storePauseSeconds = writer.stop()
      await deployment.brokers.whole()
      // MinIO can keep the journal locked for two minutes (docs/MINIO.md), also if all clients go on. `readTables` changes settings.
      await until('MinIO has unlocked the journal', () => deployment.brokers.writeJournal(LEDGERS[0]!))
      note('the journal takes changes')
      return { storePauseSeconds }
    },
  }
}

function busiestStoreHost({ store, brokers }: Deployment): Host {
  const connections = brokers.hosts.map(host => host.sh('ss -Htn')).join('')
  const [host] = store.hosts.slice(0, -1).sort((a, b) => connections.split(`${b.ip}:`).length - connections.split(`${a.ip}:`).length)
  note(`${host!.name} fails`)
  return host!
}

/** The longest come first, so that a run of several at a time ends soon. */
export const scenes: readonly Scene[] = [
  lagScene,
  ...storeScenes,
  {
    name: 'machine-vanishes',
    about: "a broker's machine vanishes without a word",
    clients: guarded,
    targets: [pauseAtMost(40, 'java|librdkafka')],
    async play(deployment, { leader }) {
      const heal = deployment.network.cut([leader.host])
      await leader.powerOff()
      await endure(deployment, 10, heal)
      await leader.start()
    },
  },
  {
    ...packed,
    name: 'standby-freezes',
    about: 'a standby freezes, with 16 more clients of kafkajs',
    clients: numbered('app', 8).flatMap(name => [
      ...producers(1, 'kafkajs', 'plain', ['apps'], name),
      ...group(1, 'kafkajs', ['apps'], name),
    ]),
    targets: [pauseInSilence(40)],
    play: (deployment, { other }) => endure(deployment, 15, other.freeze()),
  },
  {
    name: 'brokers-apart',
    about: 'one broker reaches the store and the clients, but no other broker',
    targets: [noErrors, pauseAtMost(20)],
    play: (deployment, { leader }) => endure(deployment, 30, deployment.network.cut([leader.host], deployment.brokers.hosts)),
  },
  storeFault('minio-vanishes', 'the MinIO host with the most connections of brokers vanishes', deployment =>
    endure(deployment, 10, deployment.network.cut([busiestStoreHost(deployment)])),
  ),
  storeFault('minio-crashes', 'the MinIO server with the most connections of brokers is killed, and stays away', async deployment => {
    const host = busiestStoreHost(deployment)
    await deployment.store.killServer(host)
    await endure(deployment, 10, () => deployment.store.startServer(host))
  }),
  storeFault('minio-restarts', 'two of the four MinIO servers are killed, and start again after 20 s', async deployment => {
    const { store } = deployment
    const two = store.hosts.slice(0, 2)
    await Promise.all(two.map(host => store.killServer(host)))
    await sleep(20_000)
    for (const host of two) store.startServer(host)
    await endure(deployment, 0)
  }),
  saturation('network', ({ host }) => host.limitUplink(UPLINK_BYTES_PER_SECOND), bulk(BULK, 60, 20_000)),
  saturation('cpu', pod => pod.limitCpu(0.1), bulk(BULK, 1000, 1000)),
  ...kills('-starved', STARVED_CORES),
  {
    name: 'store-outage',
    about: 'the store refuses the brokers for 22 s, while a producer without idempotence sends 200 records a second',
    targets: [pauseAtMost(32)],
    async play({ network, brokers, store, applications }) {
      await brokers.createTopics(['ordered'])
      await applications.start([bulk(['ordered'], 200, 1000)])
      await applications.catchUp(60)
      await nextBeat()
      const heal = network.refuse(brokers.hosts, store.hosts)
      await sleep(22_000)
      heal()
    },
  },
  {
    name: 'overload',
    about: 'for 20 s, producers send twice what the uplinks of all brokers carry',
    targets: [noErrors],
    async play({ brokers, applications }) {
      await brokers.createTopics(BULK)
      const heals = brokers.hosts.map(host => host.limitUplink(UPLINK_BYTES_PER_SECOND / 2))
      await applications.start([bulk(BULK, 30, 100_000)])
      await sleep(20_000)
      applications.calm()
      for (const heal of heals) heal()
    },
  },
  {
    name: 'rolling-restart',
    about: 'each pod is drained, stopped and started',
    targets: [noErrors],
    play: ({ brokers }) => brokers.rollOut(),
  },
  {
    name: 'gateway-forgets',
    about: 'a gateway forgets the connections of the brokers to the store',
    targets: [pauseAtMost(4)],
    async play(deployment) {
      deployment.network.forget(deployment.brokers.hosts, deployment.store.hosts)
      await sleep(12_000)
    },
  },
  {
    ...packed,
    name: 'standby-dies',
    about: 'a broker that leads nothing hangs while 18 transactions of kafkajs commit, and is killed 2 s later',
    clients: producers(15, 'kafkajs', 'transactional', LEDGERS, 'payments'),
    targets: [noErrorsInSilence],
    async play(_, { other }) {
      other.freeze()
      await sleep(2000)
      await other.kill()
    },
  },
  {
    name: 'container-restarts',
    about: 'kill -9 of a leader while 18 transactions of kafkajs are open; it starts again at once, as under a kubelet',
    clients: producers(15, 'kafkajs', 'transactional', LEDGERS, 'payments'),
    targets: [noErrors],
    async play(_, { leader }) {
      await sleep(1500)
      await leader.kill()
      await leader.start()
    },
  },
  ...kills('', null),
]
