/** The coordinators of groups, share state and transactions. They work for the internal bundles that this broker serves. */
import type { ClusterMember } from '../../storage/cluster/member.ts'
import { internalBundleOf, isInternalBundle } from '../../storage/journal/internal-bundles.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import type { WatchedStore } from '../../storage/objects/watched-store.ts'
import type { Broker } from '../api/common/services.ts'
import { partitionCountOf } from '../topics/coordinator-placement.ts'
import type { InternalTopic } from '../topics/coordinator-placement.ts'
import { Spreader } from '../cluster/coordinator-spreader.ts'
import { LeadershipReads } from '../cluster/leadership-reads.ts'
import { OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../topics/topic-names.ts'
import { savesWrites } from '../cost/saving.ts'
import { GroupCoordinator } from '../groups/coordinator.ts'
import type { LeadershipCheck } from '../groups/ports.ts'
import { boundsOfTopics } from '../lag/topic-bounds.ts'
import { SessionClock } from '../internal-topics/session-clock.ts'
import type { InternalPartitions } from '../internal-topics/partitions.ts'
import { snapshotsIn } from '../internal-topics/snapshot-store.ts'
import { ShareCoordinator } from '../share/coordinator.ts'
import { leaderWrite, openDeadLetterTopic } from '../share/dead-letter-topics.ts'
import { ShareLeader } from '../share/leader.ts'
import { LetterReminders } from '../share/letter-reminders.ts'
import { logStartsOf } from '../share/log-starts.ts'
import type { DeliveryOptions } from '../share/ports.ts'
import { remoteLeaderOf } from '../share/topic-leaders.ts'
import { TransactionCoordinator } from '../transactions/coordinator.ts'
import { clusterTargets } from '../transactions/remote-markers.ts'

type Services =
  | 'config'
  | 'env'
  | 'loggers'
  | 'metrics'
  | 'engine'
  | 'journal'
  | 'topics'
  | 'resourceConfigs'
  | 'producerIds'
  | 'leaders'
  | 'peers'

export interface CoordinatorsConfig extends Pick<Broker, Services> {
  readonly store: ObjectStore
  /** The links are created after the coordinators. */
  readonly links: DeliveryOptions['links']
  readonly watched: Pick<WatchedStore, 'silentMs'>
  readonly member: Pick<ClusterMember, 'isCutOff' | 'connected' | 'packing'>
}

/**
 * The coordinators count as stalled if the store has answered nothing for `SILENT_MS`, or if a write to the lane takes `STUCK_WRITE_MS`.
 */
const SILENT_MS = 1000
const STUCK_WRITE_MS = 5000

export class Coordinators {
  readonly groups: GroupCoordinator
  readonly shares: ShareCoordinator
  readonly transactions: TransactionCoordinator
  /**
   * Serves share groups for the topics that this broker leads. It works with each group's share coordinator, on whichever broker that is.
   */
  readonly shareLeader: ShareLeader
  readonly #sessionClock: SessionClock
  readonly #reminders: LetterReminders
  readonly #stopping = new AbortController()
  readonly #unwatch: () => void

  constructor(deps: CoordinatorsConfig) {
    const { config, env, engine, loggers } = deps
    this.#sessionClock = new SessionClock(env.clock, () => isStalled(deps))
    this.#reminders = new LetterReminders(deps)
    const { groups, shares, transactions } = newCoordinators(deps, this.#sessionClock, this.#reminders)
    this.groups = groups
    this.shares = shares
    this.transactions = transactions
    for (const part of [this.#sessionClock, groups, shares, transactions]) part.start()
    this.#unwatch = engine.bundles.watch(bundle => {
      if (isInternalBundle(bundle)) for (const part of [transactions, groups, shares]) part.follow()
    })
    this.shareLeader = new ShareLeader({ ...deps, ...deliveryOptions(deps), bundles: engine.bundles, local: shares })
    if (config['auto.leader.rebalance.enable'] && !engine.isReadOnly)
      void new Spreader({ ...deps, log: loggers.of('groups') }).run(this.#stopping.signal)
  }

  /** Stops all coordinators permanently. */
  stop(): void {
    this.#unwatch()
    this.#stopping.abort()
    for (const part of [this.shareLeader, this.transactions, this.groups, this.shares, this.#reminders, this.#sessionClock]) part.stop()
  }
}

function newCoordinators(
  deps: CoordinatorsConfig,
  sessionClock: SessionClock,
  reminders: LetterReminders,
): Pick<Broker, 'groups' | 'shares' | 'transactions'> {
  const { config, env, loggers, metrics, store, journal, topics, resourceConfigs, producerIds } = deps
  const groupConfig = (groupId: string, name: string): string => resourceConfigs.ofGroup(groupId, name)
  const groups: GroupCoordinator = new GroupCoordinator({
    env,
    sessionClock,
    log: loggers.of('groups'),
    config,
    offsetsPartitions: partitionsOf(deps, OFFSETS_TOPIC),
    ...(savesWrites(config) && !deps.engine.isReadOnly && { leadership: leadershipCheck(deps) }),
    snapshots: snapshotsIn(store, journal),
    metrics: metrics.coordinators.groups,
    topics: {
      resolve: name => topics.byName(name) ?? undefined,
      byId: id => topics.byId(id) ?? undefined,
      isSoftDeleted: id => topics.isSoftDeleted(id),
      all: () => journal.state.topics,
    },
    logs: {
      startsOf: places => logStartsOf(deps, places),
      boundsOf: topicIds => boundsOfTopics(deps, topicIds, 'in memory'),
      endsOf: topicIds => boundsOfTopics(deps, topicIds, 'current'),
    },
    ownConfig: (groupId, name) => resourceConfigs.value('group', groupId, name),
    groupConfig,
    deleteShareState: groupId => shares.deleteGroup(groupId),
    defer: task => void env.clock.schedule(0, task),
  })
  const shares = new ShareCoordinator({
    ...deliveryOptions(deps),
    statePartitions: partitionsOf(deps, SHARE_STATE_TOPIC),
    snapshots: snapshotsIn(store, journal),
    hasMembers: groupId => groups.share.hasMembers(groupId),
    hasDeadLetterTopics: () => resourceConfigs.all('group').some(({ configs }) => 'errors.deadletterqueue.topic.name' in configs),
    remindLeader: partition => reminders.add(partition),
    ownerOf: groupId => groups.ownerOf(groupId),
  })
  const transactions = new TransactionCoordinator({
    env,
    stalledMs: () => sessionClock.stalledMs,
    log: loggers.of('transactions'),
    config,
    metrics: metrics.coordinators.transactions,
    snapshots: snapshotsIn(store, journal),
    statePartitions: partitionsOf(deps, TRANSACTIONS_TOPIC),
    targets: clusterTargets({ ...deps, groups }),
    nextProducerId: async () => producerIds.next(),
  })
  return { groups, shares, transactions }
}

function leadershipCheck(deps: CoordinatorsConfig): LeadershipCheck {
  const { config, env, engine, journal } = deps
  const reads = new LeadershipReads(journal, env.clock, engine.incarnation, config['offsets.commit.timeout.ms'])
  return {
    confirm(partition) {
      const bundle = internalBundleOf(journal.state.leaders, partition, partitionCountOf(deps, OFFSETS_TOPIC))
      const epoch = engine.bundles.epochOf(bundle)
      return epoch === null ? null : reads.confirm(bundle, epoch)
    },
  }
}

function isStalled({ watched, engine, member }: CoordinatorsConfig): boolean {
  const isSilent = watched.silentMs > SILENT_MS
  // Only an answer from the store ends the silence, and an idle broker sends no requests. This call makes it poll the journal.
  if (isSilent) member.connected()
  return isSilent || engine.oldestInflightMs > STUCK_WRITE_MS || member.isCutOff
}

function deliveryOptions(deps: CoordinatorsConfig): DeliveryOptions {
  const { config, env, loggers, metrics, engine, topics, leaders, resourceConfigs } = deps
  return {
    env,
    log: loggers.of('groups'),
    config,
    topics,
    links: deps.links,
    isReadOnly: engine.isReadOnly,
    isElsewhere: place => remoteLeaderOf(deps, place) !== null,
    groupConfig: (groupId, name) => resourceConfigs.ofGroup(groupId, name),
    openDeadLetterTopic: name => openDeadLetterTopic(name, { topics, leaders, config, write: leaderWrite(deps, engine) }),
    recordJobs: engine.recordJobs,
    observe: (event, records) => metrics.coordinators.shareRecords(event, records),
  }
}

/** An internal topic, which is created on first use. */
function partitionsOf(deps: CoordinatorsConfig, name: InternalTopic): InternalPartitions {
  const { topics, engine, journal } = deps
  const epochOf = (partition: number): number | null =>
    engine.bundles.epochOf(internalBundleOf(journal.state.leaders, partition, partitionCountOf(deps, name)))
  return {
    get count() {
      return partitionCountOf(deps, name)
    },
    exists: () => topics.byName(name) !== null,
    epochOf,
    async open(partition) {
      const epoch = epochOf(partition)
      const created = await topics.autoCreate(name)
      if (created.kind === 'error') throw new Error(`${name} could not be created: ${created.message}`)
      const log = topics.partition(created.topic.id, partition)
      if (log?.leaderEpoch !== epoch) throw new Error(`partition ${partition} of ${name} is not led here in epoch ${epoch}`)
      return log
    },
  }
}
