/**
 * The shards that this process leads, kept in line with the journal: opens the logs of new shards, closes those of shards that were deleted
 * or have moved, and removes the data of deleted topics from the store.
 */
import { atOnce } from '../tasks/at-once.ts'
import { noteAncestry } from '../erasure/ancestry.ts'
import type { BundleId } from '../journal/cluster-changes.ts'
import { bundleOfShard } from '../journal/cluster-state.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { isInternalBundle } from '../journal/internal-bundles.ts'
import { storedTopic, storedTopicOfShard } from '../journal/soft-deleted-topics.ts'
import { isAttached } from '../journal/locations.ts'
import { isFirstShard, shardIdsOf, topicOfShard } from '../journal/shards.ts'
import type { JournalState } from '../journal/state.ts'
import type { TopicLogConfig } from '../partition/types.ts'
import { retry } from '../tasks/retry.ts'
import type { LogVersion, ShardId } from '../types.ts'
import { LedShard } from './led-shard.ts'
import { purgeTopic } from './purge.ts'
import { createQueued, hasLog } from './table-creation.ts'
import type { ShardFacts, ShardServices } from './shard-services.ts'

export interface OpenShardsConfig {
  /** The leader epoch of a bundle that this process serves, else null. */
  readonly epochOf: (bundle: BundleId) => number | null
  /** The bundles that the journal assigns to this process. */
  readonly bundles: () => Iterable<BundleId>
  readonly configOf: (topic: TopicRecord, shard: ShardFacts) => TopicLogConfig
  /** Called when a shard was deleted or has moved. */
  readonly dropped: (shard: LedShard) => void
}

/** Number of shards whose tables are checked at once after a take-over. No request waits for these checks. */
const SEARCHES_AT_ONCE = 4

interface OpenShard {
  readonly shard: LedShard
  /** The configs of resources other than topics, from the journal state with which the shard was last configured. */
  resources: JournalState['resources']
  level: number
}

export class OpenShards {
  readonly #services: ShardServices
  readonly #deps: OpenShardsConfig
  readonly #shards = new Map<ShardId, OpenShard>()
  /** Journal version that the open shards correspond to. */
  #syncedVersion: LogVersion = 0
  /** Shards of deleted topics whose removal has begun, until the journal forgets them. */
  readonly #purged = new Set<ShardId>()
  #internal: { readonly among: JournalState['topics']; readonly records: readonly TopicRecord[] } | null = null

  constructor(services: ShardServices, deps: OpenShardsConfig) {
    this.#services = services
    this.#deps = deps
  }

  /** Also returns a shard that is not served yet. */
  get(id: ShardId): LedShard | null {
    return this.#shards.get(id)?.shard ?? null
  }

  *values(): Generator<LedShard, void> {
    for (const { shard } of this.#shards.values()) yield shard
  }

  /** The open shards of a bundle. */
  of(bundle: BundleId): LedShard[] {
    if (isInternalBundle(bundle)) return [...this.values()].filter(shard => shard.bundle === bundle)
    const shard = this.get(bundle)
    return shard === null ? [] : [shard]
  }

  /** Opens the shards of a bundle for a recovery, which then fills their logs. */
  receive(bundle: BundleId, epoch: number): LedShard[] {
    const shards = this.#shardsOf(bundle).map(({ id, record }) => this.#open(id, record, epoch))
    for (const shard of shards) {
      shard.phase = 'recovering'
      if (!this.#services.host.isReadOnly) shard.hold()
    }
    return shards
  }

  /** Closes the shards of a bundle that has left. */
  release(bundle: BundleId): void {
    for (const shard of this.of(bundle)) void this.#drop(shard)
  }

  /**
   * Called after a recovery: creates the tables that an earlier leader had no time to create. Topics with flushed records have a table; the
   * others cost a request each. Resolves when all have been checked.
   */
  async createMissingTables(shards: readonly LedShard[]): Promise<void> {
    const unflushed = shards.filter(shard => isCreatedAhead(shard) && !shard.hasFlushed)
    await atOnce(SEARCHES_AT_ONCE, unflushed, async shard => {
      if (shard.isClosed || shard.table.isLoaded || (await hasLog(this.#services.store, shard.table.location))) return
      shard.creation = createQueued(shard, this.#services)
    })
  }

  /**
   * Opens topics that were created since the last call, closes and removes those that were deleted. Cheap if the journal has not changed,
   * and the topics of other brokers cost nothing.
   */
  sync({ isForced = false } = {}): void {
    const { journal, host } = this.#services
    const { epochOf } = this.#deps
    const { version, deletedTopics } = journal.state
    if (version === this.#syncedVersion && !isForced) return
    this.#syncedVersion = version
    for (const known of this.#shards.values()) this.#update(known)
    // The bundle of a user's topic has the id of its one shard. Internal bundles get more shards as their topics are created.
    for (const bundle of this.#deps.bundles())
      if ((isInternalBundle(bundle) || !this.#shards.has(bundle)) && epochOf(bundle) !== null)
        for (const { id, record } of this.#shardsOf(bundle)) if (!this.#shards.has(id)) this.#openNew(id, record)
    if (host.isReadOnly) return
    const closed = new Map<ShardId, Promise<void>>()
    for (const shard of this.values()) if (storedTopic(journal.state, shard.topicId) === undefined) closed.set(shard.id, this.#drop(shard))
    for (const id of this.#purged) if (topicOfShard(deletedTopics, id) === undefined) this.#purged.delete(id)
    for (const record of deletedTopics.values())
      for (const id of shardIdsOf(record)) if (epochOf(bundleOfShard(record, id)) !== null) this.#purge(id, record, closed.get(id))
  }

  #shardsOf(bundle: BundleId): { readonly id: ShardId; readonly record: TopicRecord }[] {
    const { state } = this.#services.journal
    if (isInternalBundle(bundle)) {
      if (this.#internal?.among !== state.topics)
        this.#internal = { among: state.topics, records: [...state.topics.values()].filter(record => record.internal) }
      const { records } = this.#internal
      return records.flatMap(record => shardIdsOf(record).flatMap(id => (bundleOfShard(record, id) === bundle ? [{ id, record }] : [])))
    }
    const record = storedTopicOfShard(state, bundle)
    return record === undefined ? [] : [{ id: bundle, record }]
  }

  #open(id: ShardId, record: TopicRecord, epoch: number): LedShard {
    const shard = new LedShard(this.#services, id, record, this.#deps.configOf, epoch)
    const { resources, level } = this.#services.journal.state
    this.#shards.set(id, { shard, resources, level })
    return shard
  }

  #openNew(id: ShardId, record: TopicRecord): void {
    const epoch = this.#deps.epochOf(bundleOfShard(record, id))
    if (epoch === null) return
    const shard = this.#open(id, record, epoch)
    shard.isNew = true
    if (isCreatedAhead(shard) && !this.#services.host.isReadOnly) shard.creation = createQueued(shard, this.#services)
  }

  #update(known: OpenShard): void {
    const { state } = this.#services.journal
    const { resources, level } = state
    const record = storedTopic(state, known.shard.topicId)
    // Must be cheap: after a change of one topic, it is done for each of ten thousand others.
    if (record === undefined || (known.shard.record === record && known.resources === resources && known.level === level)) return
    if (!shardIdsOf(record).includes(known.shard.id)) return
    known.resources = resources
    known.level = level
    known.shard.reconfigure(record)
  }

  /** Forgets a shard and frees its logs. Resolves when the work on its table has ended, which takes many seconds if a merge has begun. */
  #drop(shard: LedShard): Promise<void> {
    this.#shards.delete(shard.id)
    this.#deps.dropped(shard)
    return shard.close(storedTopic(this.#services.journal.state, shard.topicId) === undefined ? 'deleted' : 'notLeader')
  }

  /** Removes the data of a deleted topic. If this process ends first, the next start continues the removal. */
  #purge(id: ShardId, record: TopicRecord, closed: Promise<void> | undefined): void {
    if (this.#purged.has(id)) return
    this.#purged.add(id)
    const { id: topicId, name, location } = record
    const { store, env, journal, scope, warn } = this.#services
    scope.spawn(async () => {
      // A running flush or merge could still write files after the removal.
      await closed
      try {
        await retry(env, () => noteAncestry(store, journal.state, record), { signal: scope.signal })
        const done = await purgeTopic(store, env, location, scope.signal, isFirstShard({ id, topicId }))
        if (done) await journal.append(state => (state.deletedTopics.has(topicId) ? [{ type: 'topic-purged', id }] : []))
      } catch (err) {
        warn('the data of a deleted topic could not be removed; the next start tries again', { topic: name, err })
      }
    })
  }
}

/**
 * Whether this shard creates the table before the first record. The tables of internal topics are created with their first flush: most are
 * never queried. Attached tables belong to other programs.
 */
function isCreatedAhead(shard: LedShard): boolean {
  return isFirstShard(shard) && !shard.record.internal && !isAttached(shard.record)
}
