/** The faults. Each begins with a whole cluster, and undoes what it has done. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from './cluster.ts'
import type { LinkState } from './store-link.ts'
import type { SupervisedBroker } from './supervised-broker.ts'
import { until } from './until.ts'

export interface Stage {
  readonly cluster: Cluster
  /** The least duration of a pause or an outage. */
  readonly faultMs: number
  /** Resolves when new records have gone through all roles of all applications whose clients can go on. */
  readonly progress: (isCoordinatorMute?: boolean) => Promise<unknown>
}

export interface Fault {
  readonly name: string
  readonly run: (stage: Stage) => Promise<void>
}

/** A little more than `broker.session.timeout.ms`. */
const VERDICT_MS = 10_000

export const faults: readonly Fault[] = [
  ...ofOne('kill -9 and restart', async (_, broker) => {
    await broker.end('SIGKILL')
    broker.start()
  }),
  ...ofOne('kill -9 without restart', (stage, broker) => absence(stage, broker, 'SIGKILL')),
  ...ofOne('SIGTERM', (stage, broker) => absence(stage, broker, 'SIGTERM')),
  { name: 'rolling restart', run: rollingRestart },
  ...ofOne('SIGSTOP', (stage, broker) => replacement(stage, broker, isMute => broker.signal(isMute ? 'SIGSTOP' : 'SIGCONT'))),
  { name: 'the store resets: all', run: stage => outage(stage, 'resets') },
  { name: 'the store hangs: all', run: stage => outage(stage, 'hangs') },
  { name: 'the store hangs: coordinator', run: async stage => cutOff(stage, await stage.cluster.coordinator(), 'hangs') },
  { name: 'the store resets: other', run: async stage => cutOff(stage, await stage.cluster.other(), 'resets') },
]

function ofOne(name: string, run: (stage: Stage, broker: SupervisedBroker) => Promise<void>): Fault[] {
  return (['coordinator', 'other'] as const).map(who => ({
    name: `${name}: ${who}`,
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
  }
}

/** The applications must go on while the broker is mute, and it must exit afterwards. */
async function replacement(
  { cluster, faultMs, progress }: Stage,
  broker: SupervisedBroker,
  setMute: (isMute: boolean) => void,
): Promise<void> {
  const { fenced } = broker
  const isCoordinator = broker === (await cluster.coordinator())
  setMute(true)
  await Promise.all([sleep(faultMs), progress(isCoordinator)])
  setMute(false)
  await until(`broker ${broker.id} notices that it was fenced`, () => broker.fenced > fenced)
}

async function cutOff(stage: Stage, broker: SupervisedBroker, state: LinkState): Promise<void> {
  await replacement(stage, broker, isMute => broker.link.set(isMute ? state : 'works'))
}

async function outage({ cluster, faultMs, progress }: Stage, state: LinkState): Promise<void> {
  const { fenced } = cluster
  for (const { link } of cluster.brokers) link.set(state)
  await sleep(faultMs)
  for (const { link } of cluster.brokers) link.set('works')
  await Promise.all([sleep(VERDICT_MS), progress()])
  await cluster.whole()
  assert.equal(cluster.fenced, fenced, 'a broker was fenced although the store was away for all')
}
