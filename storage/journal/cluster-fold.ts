/**
 * The rules by which journal changes decide which broker leads each bundle (docs/internals/CLUSTER.md). Any broker may propose a change; if
 * two contradict each other, the order of the entries decides.
 */
import { endOfSkips } from '../lane/skips.ts'
import { assertNever } from '../types.ts'
import type { Incarnation, LogVersion, TopicId } from '../types.ts'
import { clusterLevel, internalBundle, leadersLevel, shardsLevel, skipsLevel } from './cluster-changes.ts'
import type { BundleId, ClusterChange, FenceReason } from './cluster-changes.ts'
import { isLive, liveIncarnations, noLeader, sourceOf } from './cluster-state.ts'
import type { ClusterState, Hop, IncarnationRecord, Leadership } from './cluster-state.ts'
import type { TopicRecord } from './entries.ts'
import { withInternalShards } from './internal-bundles.ts'
import { levelToReshard, resharded } from './resharding.ts'
import { firstShardId, shardIdsOf, topicIdOfFirstShard, topicOfShard } from './shards.ts'

type Change<Type> = Extract<ClusterChange, { type: Type }>

/** A state that is being changed. The functions return collections that may be changed in place. */
export interface ClusterDraft {
  state(): ClusterState & Readonly<Record<'topics' | 'deletedTopics', ReadonlyMap<TopicId, TopicRecord>>>
  incarnations(): Map<Incarnation, IncarnationRecord>
  leaders(): Map<BundleId, Leadership>
  assignments(): Map<BundleId, number>
  topics(): Map<TopicId, TopicRecord>
  setLevel(level: number): void
}

export class ClusterFold {
  readonly #draft: ClusterDraft

  constructor(draft: ClusterDraft) {
    this.#draft = draft
  }

  /** Applies one change of entry `version`; returns false if it is void. */
  change(version: LogVersion, atMs: number, change: ClusterChange): boolean {
    switch (change.type) {
      case 'level-raised':
        return this.#raiseLevel(version, change.level)
      case 'incarnation-started':
        return this.#start(version, atMs, change)
      case 'incarnation-serving':
        return this.#advance(change.incarnation, 'starting', 'serving')
      case 'incarnation-draining':
        return this.#advance(change.incarnation, 'serving', 'draining')
      case 'incarnation-fenced':
        if (!isLive(this.#state, change.incarnation) || !isLive(this.#state, change.by)) return false
        this.#fence(version, change.incarnation, change.why, this.#successors(change))
        return true
      case 'incarnation-retired':
        return this.#retire(change.incarnation)
      case 'lane-skipped':
        return this.#skip(change)
      case 'bundles-moved':
        return this.#move(version, change)
      case 'bundles-resharded':
        return this.#reshard(version, change)
      case 'bundle-assigned':
        return this.#assign(change)
      case 'bundles-settled':
        if (!this.#leadsAll(change.incarnation, change.bundles)) return false
        this.#replace(change.bundles, leadership => ({ ...leadership, hops: [] }))
        return true
      default:
        return assertNever(change)
    }
  }

  /** The leader of a new topic is `wanted` if that serves, else the leader of the internal topics. */
  topicCreated(topic: TopicRecord, wanted: Incarnation = noLeader, shardLeaders?: readonly Incarnation[]): void {
    const coordinator = this.#state.leaders.get(internalBundle)
    if (topic.internal || coordinator === undefined) return
    const leader = this.#isServing(wanted) ? wanted : coordinator.leader
    this.#draft.leaders().set(firstShardId(topic.id), { leader, epoch: leader, hops: [] })
    this.partitionsCreated(topic, shardLeaders)
  }

  /**
   * Chooses leaders for new shards. Each goes to its element of `wanted` if that broker is serving. Otherwise it goes to the serving broker
   * that leads the fewest shards of the topic; ties go to the next broker after the first shard's leader.
   */
  partitionsCreated(topic: TopicRecord, wanted: readonly Incarnation[] = []): void {
    const ids = shardIdsOf(topic)
    if (ids.length === 1) return
    const leaderOf = (id: BundleId): Incarnation | undefined => this.#state.leaders.get(id)?.leader
    const first = leaderOf(firstShardId(topic.id))!
    const serving = [...this.#state.incarnations.keys()].filter(incarnation => this.#isServing(incarnation))
    const inTurn = [...serving.filter(one => one > first), ...serving.filter(one => one <= first)]
    const ledBy = (incarnation: Incarnation): number => ids.filter(id => leaderOf(id) === incarnation).length
    for (const [i, id] of ids.filter(one => leaderOf(one) === undefined).entries()) {
      const leader = serving.find(one => one === wanted[i]) ?? inTurn.toSorted((a, b) => ledBy(a) - ledBy(b))[0] ?? first
      this.#draft.leaders().set(id, { leader, epoch: leader, hops: [] })
    }
  }

  /** The shard of a deleted topic needs no lane, but keeps a leader, which purges it. */
  shardDeleted(id: BundleId): void {
    if (this.#state.assignments.has(id)) this.#draft.assignments().delete(id)
    if (this.#state.leaders.has(id)) this.#replace([id], leadership => ({ ...leadership, hops: [] }))
  }

  shardPurged(id: BundleId): void {
    if (this.#state.leaders.has(id)) this.#draft.leaders().delete(id)
  }

  get #state(): ReturnType<ClusterDraft['state']> {
    return this.#draft.state()
  }

  #raiseLevel(version: LogVersion, level: number): boolean {
    if (level !== this.#state.level + 1 || level > clusterLevel) return false
    if (level >= shardsLevel && liveIncarnations(this.#state).some(broker => broker.level < level)) return false
    this.#draft.setLevel(level)
    if (level === leadersLevel) this.#beginLeaders(version)
    return true
  }

  /** At level 1 every incarnation led all topics, so each becomes a hop of all bundles. */
  #beginLeaders(version: LogVersion): void {
    const { incarnations, topics, deletedTopics } = this.#state
    const hops = Array.from(incarnations.keys(), incarnation => ({ incarnation, epoch: incarnation }))
    for (const { incarnation } of hops) this.#setStatus(incarnation, 'replaced')
    const leadership = { leader: noLeader, epoch: version, hops }
    const leaders = this.#draft.leaders().set(internalBundle, leadership)
    for (const { id, internal } of [...topics.values(), ...deletedTopics.values()]) if (!internal) leaders.set(firstShardId(id), leadership)
    for (const id of deletedTopics.keys()) this.shardDeleted(firstShardId(id))
  }

  #start(version: LogVersion, atMs: number, started: Change<'incarnation-started'>): boolean {
    const { type: _type, level = 1, endpoints = [], ...change } = started
    // The version names the incarnation, so an entry starts one at most.
    if (this.#state.incarnations.has(version) || level < this.#state.level) return false
    const predecessor = liveIncarnations(this.#state).find(({ brokerId }) => brokerId === change.brokerId)
    this.#draft.incarnations().set(version, { incarnation: version, ...change, level, endpoints, startedMs: atMs, status: 'starting' })
    if (this.#state.level === 1) return true
    if (predecessor !== undefined) this.#fence(version, predecessor.incarnation, 'replaced', [version])
    this.#replace(this.#bundlesOf(noLeader), ({ hops }) => ({ leader: version, epoch: version, hops }))
    return true
  }

  #advance(incarnation: Incarnation, from: IncarnationRecord['status'], to: IncarnationRecord['status']): boolean {
    if (this.#state.incarnations.get(incarnation)?.status !== from) return false
    this.#setStatus(incarnation, to)
    return true
  }

  /** Returns the serving brokers in `to`; if there are none, all other serving brokers; failing that, all other live ones. */
  #successors({ incarnation: dead, to }: Change<'incarnation-fenced'>): readonly Incarnation[] {
    const live = liveIncarnations(this.#state).flatMap(({ incarnation }) => (incarnation === dead ? [] : [incarnation]))
    const serving = live.filter(incarnation => this.#isServing(incarnation))
    return [to.filter(incarnation => serving.includes(incarnation)), serving, live].find(some => some.length > 0) ?? [noLeader]
  }

  #fence(version: LogVersion, incarnation: Incarnation, why: FenceReason, successors: readonly Incarnation[]): void {
    const hasServed = this.#state.incarnations.get(incarnation)!.status !== 'starting'
    this.#setStatus(incarnation, why)
    // Sorted, because the order of the map depends on the snapshot from which a broker has started.
    const bundles = this.#bundlesOf(incarnation).sort()
    for (const [leader, share] of Map.groupBy(bundles, (_, i) => successors[i % successors.length]!))
      this.#pass(version, share, leader, hasServed ? { incarnation } : null)
  }

  #move(version: LogVersion, { from, to, bundles, transfer }: Change<'bundles-moved'>): boolean {
    if (!this.#leadsAll(from, bundles) || (to !== from && !this.#isServing(to))) return false
    this.#pass(version, [...new Set(bundles)], to, { incarnation: from, transfer })
    return true
  }

  #reshard(version: LogVersion, change: Change<'bundles-resharded'>): boolean {
    const { from, bundles, transfer } = change
    const after = this.#leadsAll(from, bundles) ? resharded(this.#state, change) : null
    if (after === null || this.#state.level < levelToReshard(after.topic)) return false
    const leaders = this.#draft.leaders()
    const before = bundles.map(id => leaders.get(id)!)
    // The transfer may refer to the lanes of all earlier hops.
    const earlier = new Map(before.flatMap(({ hops }) => hops).map(hop => [`${sourceOf(hop)} ${hop.epoch}`, hop]))
    const last: Hop = {
      incarnation: from,
      transfer: { ...transfer, isResharded: true },
      epoch: Math.max(...before.map(({ epoch }) => epoch)),
    }
    const hops = [...[...earlier.values()].sort((a, b) => a.epoch - b.epoch), last]
    for (const id of bundles) leaders.delete(id)
    for (const id of bundles) if (this.#state.assignments.has(id)) this.#draft.assignments().delete(id)
    for (const [id, wanted] of after.leaders) leaders.set(id, { leader: this.#isServing(wanted) ? wanted : from, epoch: version, hops })
    const topics = this.#draft.topics()
    if (after.topic !== null) topics.set(after.topic.id, after.topic)
    else for (const topic of topics.values()) if (topic.internal) topics.set(topic.id, withInternalShards(topic, leaders))
    return true
  }

  #assign({ bundle, brokerId }: Change<'bundle-assigned'>): boolean {
    if (!this.#state.leaders.has(bundle) || this.#isDeleted(bundle)) return false
    if (brokerId === undefined) this.#draft.assignments().delete(bundle)
    else this.#draft.assignments().set(bundle, brokerId)
    return true
  }

  /** Passes bundles to another leader. `hop` is null if the old leader has written nothing. */
  #pass(version: LogVersion, bundles: readonly BundleId[], leader: Incarnation, hop: Omit<Hop, 'epoch'> | null): void {
    this.#replace(bundles, ({ epoch, hops }) => ({ leader, epoch: version, hops: hop === null ? hops : [...hops, { ...hop, epoch }] }))
    for (const bundle of bundles) if (this.#isDeleted(bundle)) this.shardDeleted(bundle)
  }

  #retire(incarnation: Incarnation): boolean {
    const { level, incarnations, leaders } = this.#state
    if (!incarnations.has(incarnation) || (level > 1 && isLive(this.#state, incarnation))) return false
    for (const { hops } of leaders.values()) if (hops.some(hop => hop.incarnation === incarnation)) return false
    return this.#draft.incarnations().delete(incarnation)
  }

  /** Bundles that share a leadership object share the new one, too. */
  #replace(bundles: readonly BundleId[], next: (leadership: Leadership) => Leadership): void {
    const replaced = new Map<Leadership, Leadership>()
    for (const bundle of bundles) {
      const old = this.#state.leaders.get(bundle)!
      if (!replaced.has(old)) replaced.set(old, next(old))
      this.#draft.leaders().set(bundle, replaced.get(old)!)
    }
  }

  #bundlesOf(incarnation: Incarnation): BundleId[] {
    return [...this.#state.leaders].flatMap(([bundle, { leader }]) => (leader === incarnation ? [bundle] : []))
  }

  #leadsAll(incarnation: Incarnation, bundles: readonly BundleId[]): boolean {
    return incarnation !== noLeader && bundles.every(bundle => this.#state.leaders.get(bundle)?.leader === incarnation)
  }

  #isDeleted(bundle: BundleId): boolean {
    return !this.#state.topics.has(topicIdOfFirstShard(bundle)) && topicOfShard(this.#state.deletedTopics, bundle) !== undefined
  }

  #isServing(incarnation: Incarnation): boolean {
    return this.#state.incarnations.get(incarnation)?.status === 'serving'
  }

  #skip({ incarnation, fromSeq, toSeq }: Change<'lane-skipped'>): boolean {
    if (this.#state.level < skipsLevel || !isLive(this.#state, incarnation)) return false
    const { skips = [], ...record } = this.#state.incarnations.get(incarnation)!
    if (fromSeq < endOfSkips(skips) || toSeq <= fromSeq) return false
    this.#draft.incarnations().set(incarnation, { ...record, skips: [...skips, { fromSeq, toSeq }] })
    return true
  }

  #setStatus(incarnation: Incarnation, status: IncarnationRecord['status']): void {
    this.#draft.incarnations().set(incarnation, { ...this.#state.incarnations.get(incarnation)!, status })
  }
}
