/** Many groups on several brokers: how evenly their work is divided, and whom the death of a broker holds up. */
import { eventually } from '../../test/support/broker.ts'
import { cpuSecondsOf } from '../process-usage.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { bayouAlone } from './case.ts'
import { load, secondsOf, sleep } from './parts.ts'

const BROKERS = 5
const GROUPS = 10_000
/** One for each partition of `__consumer_offsets`. */
const CLIENTS = 50
const INTERVAL_SECONDS = 3
const JOIN_SECONDS = 10
const IDLE_SECONDS = 4
/** The session timeout of brokers, the take-over, and one more request of each group. */
const AFTER_KILL_SECONDS = 9 + 3 + INTERVAL_SECONDS
const METADATA_READ = /^bayou_store_operations_total\{cause="metadata",operation="(get|head|list)/

export const coordinatorsCase: Case = {
  name: `cluster-groups-${GROUPS}`,
  theme: 'Several brokers',
  about: `${GROUPS.toLocaleString('en-US')} groups on ${BROKERS} brokers with the default balance, each with a heartbeat or a commit every ${INTERVAL_SECONDS} s; CPU time counts above that of the idle broker; then kill -9 of the busiest`,
  subjects: bayouAlone,
  stores: ['minio'],
  columns: [
    { key: 'busiestCpuPercent', title: 'CPU time of the busiest broker', unit: '%', better: 'lower' },
    { key: 'busiestGroupsPercent', title: 'most groups on a broker', unit: '%', better: 'lower' },
    { key: 'cpuCores', title: 'CPU of all brokers', unit: 'cores', better: 'lower' },
    { key: 'metadataReadsPerSecond', title: 'reads of metadata by a broker', unit: '1/s', better: 'lower' },
    { key: 'idleMetadataReadsPerSecond', title: 'the same without clients', unit: '1/s', better: 'lower' },
    { key: 'victimWaitMs', title: 'longest wait of a group of the killed broker', unit: 'ms', better: 'lower' },
    { key: 'othersWaitMs', title: 'of any other group', unit: 'ms', better: 'lower' },
  ],
  async run(context) {
    const brokers = await startCluster(context)
    const idle = await ratesOf(brokers, IDLE_SECONDS)
    const seconds = secondsOf(context, 20, 10)
    const shape = { topic: 'g', groups: GROUPS, connections: CLIENTS, interval: INTERVAL_SECONDS, warmup: JOIN_SECONDS }
    const measure = async () => {
      await until('all groups', brokers, all => sum(all.map(metrics => metrics['bayou_groups']!)) > GROUPS)
      await sleep(INTERVAL_SECONDS * 1000)
      const loaded = await ratesOf(brokers, seconds)
      const cores = loaded.map((rates, id) => rates.cores - idle[id]!.cores)
      const busiest = cores.indexOf(Math.max(...cores))
      const moves = sum(await Promise.all(brokers.map(async broker => (await broker.metrics())['bayou_cluster_moves_total'] ?? 0)))
      await brokers[busiest]!.kill()
      return { loaded, cores, busiest, moves }
    }
    const [{ loaded, cores, busiest, moves }, { coordinators = {} }] = await Promise.all([
      measure(),
      load(context, brokers[0]!, 'members', { ...shape, seconds: INTERVAL_SECONDS + seconds + AFTER_KILL_SECONDS }),
    ])
    for (const broker of brokers) await broker.kill()
    const { [busiest]: victim, ...others } = coordinators
    return {
      busiestCpuPercent: (100 * cores[busiest]!) / sum(cores),
      busiestGroupsPercent: (100 * Math.max(...Object.values(coordinators).map(({ groups }) => groups))) / GROUPS,
      cpuCores: sum(cores),
      metadataReadsPerSecond: sum(loaded.map(({ reads }) => reads)) / BROKERS,
      idleMetadataReadsPerSecond: sum(idle.map(({ reads }) => reads)) / BROKERS,
      victimWaitMs: victim!.waitMsMax,
      othersWaitMs: Math.max(...Object.values(others).map(({ waitMsMax }) => waitMsMax)),
      moves,
      ...Object.fromEntries(cores.map((used, id) => [`broker${id}Cores`, used])),
    }
  },
}

/** Returns the brokers by their ids, when a first group has made all of them coordinators. */
async function startCluster(context: CaseContext): Promise<Target[]> {
  const brokers: Target[] = []
  for (let id = 0; id < BROKERS; id++) {
    // Groups share connections, on which a delayed join would hold up the responses behind it.
    const args = ['--node-id', String(id), '--group-initial-rebalance-delay-ms', '0']
    brokers.push(await context.start({ args, ...(id > 0 && { url: brokers[0]!.store }) }))
  }
  await load(context, brokers[0]!, 'create', { topic: 'g' })
  await load(context, brokers[0]!, 'members', { topic: 'g', groups: 1, interval: 0.1, seconds: 0 })
  await until('the spread of coordinators', brokers, all => all.every(metrics => metrics['bayou_cluster_coordinator_slots']! > 0))
  return brokers
}

/** For each broker, its CPU time and its reads of the journal and of heartbeats, in a second. */
async function ratesOf(brokers: readonly Target[], seconds: number): Promise<{ cores: number; reads: number }[]> {
  const readsOf = async (broker: Target): Promise<number> =>
    sum(Object.entries(await broker.metrics()).map(([name, count]) => (METADATA_READ.test(name) ? count : 0)))
  return await Promise.all(
    brokers.map(async broker => {
      // Scrapes take CPU time, so they lie outside.
      const [readsMs, reads] = [performance.now(), await readsOf(broker)]
      const [cpuMs, cpuSeconds] = [performance.now(), await cpuSecondsOf(broker.pid)]
      await sleep(seconds * 1000)
      const cores = (((await cpuSecondsOf(broker.pid)) - cpuSeconds) * 1000) / (performance.now() - cpuMs)
      return { cores, reads: (((await readsOf(broker)) - reads) * 1000) / (performance.now() - readsMs) }
    }),
  )
}

function until(what: string, brokers: readonly Target[], isDone: (all: Readonly<Record<string, number>>[]) => boolean): Promise<unknown> {
  const look = async (): Promise<boolean> => {
    await sleep(1000)
    return isDone(await Promise.all(brokers.map(broker => broker.metrics())))
  }
  return eventually(what, look, 60_000)
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0)
}
