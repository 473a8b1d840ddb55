/** The faults. Each begins with a whole cluster, and undoes what it has done. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from './cluster.ts'
import type { Ingress } from './ingress.ts'
import type { LinkState } from './store-link.ts'
import type { SupervisedBroker } from './supervised-broker.ts'
import { until } from './until.ts'
import { draw } from '../support/seeds.ts'

/** A broker that accepts connections and returns no response. */
export type Mute = 'coordinator' | 'other'

export interface Stage {
  readonly cluster: Cluster
  readonly ingress: Ingress | null
  /** The least duration of a pause or an outage. */
  readonly faultMs: number
  /** Resolves when new records have gone through all roles of all applications whose clients can go on. */
  readonly progress: (mute?: Mute) => Promise<unknown>
  /** Prints the longest wait of each application's producer since the last step, or since the fault began. */
  readonly step: (name: string) => void
}

/**
 * What clients meet: brokers that hand their work over, also during the first join of a group, connections that break, requests without a
 * response, a fenced broker, or a crashed one that stays listed because no other can replace it.
 */
export type Symptom = 'hand-over' | 'first-join' | 'crash' | 'silence' | 'fence' | 'dead-listed'

export interface Fault {
  readonly name: string
  readonly symptoms: readonly Symptom[]
  readonly run: (stage: Stage) => Promise<void>
}

/** A little more than `broker.session.timeout.ms`. */
const VERDICT_MS = 10_000

export const processFaults: readonly Fault[] = [
  ...ofOne('kill -9 and restart', ['crash'], async (_, broker) => {
    await broker.end('SIGKILL')
    broker.start()
  }),
  ...ofOne('kill -9 without restart', ['crash'], (stage, broker) => absence(stage, broker, 'SIGKILL')),
  ...ofOne('SIGTERM', ['hand-over'], (stage, broker) => absence(stage, broker, 'SIGTERM')),
  { name: 'rolling restart', symptoms: ['hand-over'], run: rollingRestart },
  // A broker that was fenced closes its connections.
  ...ofOne('SIGSTOP', ['silence', 'crash', 'fence'], pause),
]

/** These do not run with Apache Kafka. */
export const bayouFaults: readonly Fault[] = [
  { name: 'moves', symptoms: ['hand-over'], run: moves },
  { name: 'splits and joins', symptoms: ['hand-over'], run: reshardings },
  { name: 'scaling up and down', symptoms: ['hand-over'], run: scaling },
  { name: 'the store resets: all', symptoms: ['silence'], run: stage => outage(stage, 'resets') },
  { name: 'the store hangs: all', symptoms: ['silence'], run: stage => outage(stage, 'hangs') },
  { name: 'the store hangs: coordinator', symptoms: ['silence', 'crash', 'fence'], run: stage => cutOff(stage, 'coordinator', 'hangs') },
  { name: 'the store resets: other', symptoms: ['silence', 'crash', 'fence'], run: stage => cutOff(stage, 'other', 'resets') },
]

/** These need `--ingress`. */
export const ingressFaults: readonly Fault[] = [
  { name: 'no route to the store', symptoms: ['silence'], run: stage => withoutRoute(stage, null) },
  {
    name: 'no route in a failover',
    symptoms: ['silence', 'crash', 'fence', 'dead-listed'],
    run: async stage => withoutRoute(stage, await stage.cluster.coordinator()),
  },
]

function ofOne(name: string, symptoms: readonly Symptom[], run: (stage: Stage, broker: SupervisedBroker) => Promise<void>): Fault[] {
  return (['coordinator', 'other'] as const).map(who => ({
    name: `${name}: ${who}`,
    symptoms,
    run: async stage => run(stage, await stage.cluster[who]()),
  }))
}

/** The broker comes back only after the applications have gone on without it. */
async function absence({ progress }: Stage, broker: SupervisedBroker, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
  await broker.end(signal)
  await progress()
  broker.start()
}

/** As Kubernetes does it: the next one stops as soon as the last one is ready. */
async function rollingRestart({ cluster }: Stage): Promise<void> {
  for (const broker of cluster.brokers) {
    await broker.end('SIGTERM')
    broker.start()
    await until(`broker ${broker.id} is ready`, () => broker.isReady)
    // Its replicas must catch up first.
    if (cluster.isKafka) await cluster.whole()
  }
}

/** Each topic goes to the broker that has just led another, which is what makes kafkajs skip records. */
async function moves({ cluster, progress }: Stage): Promise<void> {
  for (const steps of [1, 2, 0]) {
    await cluster.rotate(steps)
    await progress()
  }
}

/** Each topic is split and joined once, under its idempotent or transactional load. */
async function reshardings({ cluster, progress, step }: Stage): Promise<void> {
  for (const isUndoing of [false, true]) {
    await cluster.reshard(isUndoing)
    await progress()
    step(isUndoing ? 'joins, and splits of NAME-b' : 'splits, and joins of NAME-b')
  }
  await cluster.rotate(0)
}

/** The fourth broker stops while it leads topics. */
async function scaling({ cluster, progress }: Stage): Promise<void> {
  const spare = cluster.spare!
  spare.start()
  await until('the fourth broker is ready', () => spare.isReady)
  await cluster.rotate(1, spare.id + 1)
  await progress()
  await spare.end('SIGTERM')
  await cluster.rotate(0)
}

/** The applications must go on while the broker is mute, and it must join again afterwards. */
async function pause({ cluster, faultMs, progress }: Stage, broker: SupervisedBroker): Promise<void> {
  const { fenced } = broker
  const isCoordinator = (await cluster.coordinators()).includes(broker)
  broker.signal('SIGSTOP')
  await Promise.all([sleep(faultMs), progress(isCoordinator ? 'coordinator' : 'other')])
  broker.signal('SIGCONT')
  if (!cluster.isKafka) await until(`broker ${broker.id} notices that it was fenced`, () => broker.fenced > fenced)
}

/** All applications must go on before the broker has the store again. */
async function cutOff({ cluster, progress }: Stage, who: 'coordinator' | 'other', state: LinkState): Promise<void> {
  const broker = await cluster[who]()
  const { fenced } = broker
  broker.link!.set(state)
  await progress()
  broker.link!.set('works')
  await until(`broker ${broker.id} notices that it was fenced`, () => broker.fenced > fenced)
}

/** The route goes twice, so that requests meet both its end and its return. `victim` dies as it goes for the first time. */
async function withoutRoute({ ingress, faultMs, progress }: Stage, victim: SupervisedBroker | null): Promise<void> {
  await Promise.all([victim?.end('SIGKILL'), ingress!.setRoute(false)])
  await sleep(faultMs / 2)
  await ingress!.setRoute(true)
  await sleep(draw() * 2000)
  await ingress!.setRoute(false)
  await sleep(faultMs / 2)
  await ingress!.setRoute(true)
  await progress()
  victim?.start()
}

async function outage({ cluster, faultMs, progress }: Stage, state: LinkState): Promise<void> {
  const { fenced } = cluster
  for (const { link } of cluster.brokers) link!.set(state)
  await sleep(faultMs)
  for (const { link } of cluster.brokers) link!.set('works')
  await Promise.all([sleep(VERDICT_MS), progress()])
  await cluster.whole()
  assert.equal(cluster.fenced, fenced, 'a broker was fenced although the store was away for all')
}
