/** Connects the cluster member of storage/cluster/ to the settings, the metrics and the network of a broker. */
import type { MemberOptions } from '../../storage/cluster/context.ts'
import { ClusterMember } from '../../storage/cluster/member.ts'
import type { EngineDependencies } from '../../storage/engine/engine-dependencies.ts'
import type { Clock } from '../../storage/env.ts'
import type { BrokerEndpoint } from '../../storage/journal/cluster-changes.ts'
import { schemeOf } from '../../storage/objects/bucket/address.ts'
import { wake } from '../cluster/wake.ts'
import type { Config } from '../config/settings.ts'
import { noProviders } from '../cost/providers.ts'
import type { Providers } from '../cost/providers.ts'
import { packsLeaders } from '../cost/saving.ts'
import type { Metrics } from '../metrics/metrics.ts'
import { notifyFenced } from '../peers/fence-notice.ts'
import type { Peers } from '../peers/peers.ts'

const IDLE_AFTER_MS = 30_000
/** GCS and R2 take one write a second for each object. */
const OVERWRITE_MS = 1000
/** After a drain the server keeps running for this time, so that busy clients learn the new leaders. */
const LINGER_MS = 500

/**
 * The other brokers have fenced this process because they saw no heartbeat. Unlike a process whose node id was taken, it joins the cluster
 * again.
 */
export class FoundSilentError extends Error {
  override readonly name = 'FoundSilentError'

  constructor() {
    super('fenced: the other brokers saw no heartbeat of this one and took over its topics')
  }
}

/** The broker has withdrawn because the network was cut, and that has healed. Only a new incarnation can get topics again. */
export class NetworkHealedError extends Error {
  override readonly name = 'NetworkHealedError'
  /** The number of cuts in close succession, including this one. */
  readonly cuts: number

  constructor(cuts: number) {
    super('joining the cluster again after a cut of the network')
    this.cuts = cuts
  }
}

/** The settings of the broker as the member needs them. */
export function memberOptions(config: Config, { main }: Providers = noProviders): MemberOptions {
  const limitsOverwrites = schemeOf(config.store) === 'gs' || main?.name === 'GCS' || main?.name === 'R2'
  return {
    session: { intervalMs: config['broker.heartbeat.interval.ms'], timeoutMs: config['broker.session.timeout.ms'] },
    ...(config['auto.leader.rebalance.enable'] && {
      balanceIntervalMs: config['leader.imbalance.check.interval.seconds'] * 1000,
      packs: packsLeaders(config),
    }),
    idleAfterMs: IDLE_AFTER_MS,
    ...(limitsOverwrites && { overwriteMs: OVERWRITE_MS }),
  }
}

/** Creates the cluster member, which has not joined the cluster yet. */
export function openMember(
  { env, store, locksKeys, journal, observer, registration }: EngineDependencies,
  config: Config,
  providers: Providers,
  metrics: Metrics,
  peers: Peers,
  areThreadsBusy: () => boolean,
): ClusterMember {
  const isForeign = ({ host, port }: BrokerEndpoint): boolean =>
    registration?.endpoints.some(own => own.host === host && own.port === port) !== true
  return new ClusterMember({
    env,
    store,
    locksKeys,
    journal,
    options: memberOptions(config, providers),
    areThreadsBusy,
    observer: {
      ...observer,
      moved: (reason, bundles) => metrics.cluster.bundlesMoved(reason, bundles),
      fencedSilent: broker => {
        metrics.cluster.brokerFenced()
        void notifyFenced(peers, env.clock, broker, journal.newestEntries)
      },
      fencedCrashed: () => metrics.cluster.brokerFenced(),
    },
    network: {
      connect: (to, signal) => peers.openLifeline(to, signal),
      refuses: broker => peers.isRefusedBy(broker),
      route: (to, route) => peers.route(to, route),
    },
    // A broker with another id may be running at an address that this one advertises, too.
    wake: ({ brokerId, endpoints }) => void wake(brokerId === config['node.id'] ? endpoints.filter(isForeign) : endpoints),
  })
}

/** The first part of an orderly stop, during which the server still answers. It takes at most half of the time for the stop. */
export async function drainBeforeStop(member: ClusterMember, clock: Clock, config: Config): Promise<void> {
  const timeoutMs = config['shutdown.timeout.ms'] / 2
  const lingerMs = Math.min(LINGER_MS, timeoutMs / 4)
  if (await member.drain(timeoutMs - lingerMs)) await clock.sleep(lingerMs)
}
