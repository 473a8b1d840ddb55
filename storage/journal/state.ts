/**
 * The state that follows from the entries of the journal. The fold is pure: every broker that has read the same entries has the
 * same state. A change that does not fit (a topic deleted twice, a name or location taken twice) is void for every broker, so a bug
 * in one writer cannot make their states differ.
 */
import { encodeChecked, parseChecked } from '../json/checked-json.ts'
import { upgradeSnapshot } from '../old-formats/journal-snapshots.ts'
import type { LogVersion, TopicId, Uuid } from '../types.ts'
import { softDeleteLevel, leadersLevel, linksLevel, trimLevel } from './cluster-changes.ts'
import { ClusterFold } from './cluster-fold.ts'
import { decodeCluster, encodeCluster } from './cluster-state.ts'
import type { ClusterState } from './cluster-state.ts'
import type { JournalChange, JournalEntry, ResourceKind, ResourceRecord, TopicRecord } from './entries.ts'
import { assertFormat, decodeDeletion, decodeTopic, ownerIn, resourceKindOf } from './entries.ts'
import { decodeErasure, erasureAfter, erasuresLevel } from './erasures.ts'
import type { RunningErasure } from './erasures.ts'
import { holdResource, holdTopic, lengthOf, resourceLength } from './holdings.ts'
import type { Holding, Holdings } from './holdings.ts'
import { isSpread, withInternalShards } from './internal-bundles.ts'
import type { JsonFields } from './json-fields.ts'
import { jsonFields } from './json-fields.ts'
import { storedTopic, storedTopics } from './soft-deleted-topics.ts'
import type { SoftDeletedTopic, StoredTopics } from './soft-deleted-topics.ts'
import { decodeLink, isMirror, withoutMirror } from './links.ts'
import type { LinkRecord } from './links.ts'
import { isRemembered, locationKey } from './locations.ts'
import { levelOfShards, shardIdsOf, shardsProblem, topicOfShard, variantIn, withConfigs } from './shards.ts'
import { derivedLevel, withDerivation } from './derivations.ts'
import { decodeView, viewsLevel } from './views.ts'
import type { ViewRecord } from './views.ts'

export type { ResourceRecord }
export { lengthOf }

/** Number of the first journal entry; 0 stands for "nothing yet", so no incarnation and no epoch is 0. */
export const firstJournalVersion: LogVersion = 1

/**
 * The format of journal snapshots. Format 1 had no leaders. A release that knows only format 1 ignores newer snapshots and reads the
 * entries instead, where it stops at the change `level-raised`.
 */
const snapshotFormat = 2

export interface JournalState extends ClusterState, StoredTopics {
  /** Newest entry that is folded in; 0 for none. */
  readonly version: LogVersion
  /** Commit id of that entry; empty for none. */
  readonly commitId: string
  /**
   * The entry that raised the cluster to `trimLevel`; null before that. Entries up to it are never deleted, so that a process of an earlier
   * release reads on to it and stops.
   */
  readonly keptUpTo: LogVersion | null
  readonly clusterId: Uuid | null
  /** Partitions of all topics that exist. */
  readonly partitionCount: number
  /** Names and values of the configs of all topics and other resources, and the names of the latter, in characters. */
  readonly configsLength: number
  readonly holdings: ReadonlyMap<string, Holding>
  readonly topicIdsByName: ReadonlyMap<string, TopicId>
  /** Names of topics by {@link collisionKey}. */
  readonly topicNamesByCollisionKey: ReadonlyMap<string, string>
  /** Topics that are deleted for good, and whose data may still be in the store. */
  readonly deletedTopics: ReadonlyMap<TopicId, TopicRecord>
  /** Locations that a new topic must not get: those of all topics, and those of deleted ones that are remembered (`locations.ts`). */
  readonly locations: ReadonlySet<string>
  /** The same locations as {@link locationKey} returns them. */
  readonly locationKeys: ReadonlySet<string>
  /** Resources other than topics that have configs, by {@link resourceKey}. */
  readonly resources: ReadonlyMap<string, ResourceRecord>
  /** Erasures that have not ended, the oldest first. */
  readonly erasures: ReadonlyMap<Uuid, RunningErasure>
  /** Links to other clusters, by name. */
  readonly links: ReadonlyMap<string, LinkRecord>
  /** By name. */
  readonly views: ReadonlyMap<string, ViewRecord>
  /** First producer id that was not allocated yet. */
  readonly nextProducerId: number
}

export const emptyJournalState: JournalState = {
  version: firstJournalVersion - 1,
  commitId: '',
  keptUpTo: null,
  clusterId: null,
  topics: new Map(),
  partitionCount: 0,
  configsLength: 0,
  holdings: new Map(),
  topicIdsByName: new Map(),
  topicNamesByCollisionKey: new Map(),
  softDeletedTopics: new Map(),
  deletedTopics: new Map(),
  locations: new Set(),
  locationKeys: new Set(),
  level: 1,
  incarnations: new Map(),
  leaders: new Map(),
  assignments: new Map(),
  resources: new Map(),
  erasures: new Map(),
  links: new Map(),
  views: new Map(),
  nextProducerId: 0,
}

/** The state after the next entry. Throws RangeError unless `version` is the next one. */
export function applyEntry(state: JournalState, version: LogVersion, entry: JournalEntry): JournalState {
  const fold = new JournalFold(state)
  fold.entry(version, entry)
  return fold.state
}

/** Returns the state as if the cluster had been raised to `leadersLevel`, for a process that cannot write that change. */
export function withLeaders(state: JournalState): JournalState {
  if (state.level >= leadersLevel) return state
  const fold = new JournalFold(state)
  fold.change(state.version, 0, { type: 'level-raised', level: leadersLevel })
  return fold.state
}

/** The topic of that name, or null. */
export function topicByName(state: JournalState, name: string): TopicRecord | null {
  const id = state.topicIdsByName.get(name)
  return id === undefined ? null : (state.topics.get(id) ?? null)
}

/** Equal for names that differ only in `.` and `_`, which metrics cannot tell apart. */
export function collisionKey(name: string): string {
  return name.replaceAll('.', '_')
}

/** Key of a resource in `JournalState.resources`. */
export function resourceKey(resource: ResourceKind, name: string): string {
  return `${resource}/${name}`
}

/** Applies many entries and copies each collection that they change only once. The initial state is not changed. */
export class JournalFold {
  #state: JournalState
  /** Collections that belong to this fold and may be changed in place. */
  readonly #own = new Set<unknown>()
  readonly #cluster = new ClusterFold({
    state: () => this.#state,
    incarnations: () => this.#map('incarnations'),
    leaders: () => this.#map('leaders'),
    assignments: () => this.#map('assignments'),
    topics: () => this.#map('topics'),
    setLevel: level => (this.#state = { ...this.#state, level }),
  })

  readonly #holdings = (): Holdings => this.#map('holdings')

  constructor(state: JournalState) {
    this.#state = state
  }

  /** The current state. Valid only until the next call that changes it. */
  get state(): JournalState {
    return this.#state
  }

  /** Returns a state that stays valid: later calls copy collections before they change them. */
  seal(): JournalState {
    this.#own.clear()
    return this.#state
  }

  entry(version: LogVersion, entry: JournalEntry): void {
    if (version !== this.#state.version + 1) throw new RangeError(`journal entry ${version} after ${this.#state.version}`)
    for (const change of entry.changes) this.change(version, entry.atMs, change)
    const keptUpTo = this.#state.keptUpTo ?? (this.#state.level >= trimLevel ? version : null)
    this.#state = { ...this.#state, version, commitId: entry.commitId, keptUpTo }
  }

  /** Applies one change of entry `version`; returns false if it is void. */
  change(version: LogVersion, atMs: number, change: JournalChange): boolean {
    const state = this.#state
    // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- `ClusterFold` accepts only the types that are left
    switch (change.type) {
      case 'cluster-created':
        if (state.clusterId !== null) return false
        this.#state = { ...state, clusterId: change.clusterId }
        return true
      case 'topic-created':
        if (!this.#createTopic(change.topic.internal ? withInternalShards(change.topic, state.leaders) : change.topic)) return false
        this.#cluster.topicCreated(change.topic, change.leader, change.shardLeaders)
        return true
      case 'topic-kept': {
        const topic = state.topics.get(change.id)
        if (topic === undefined || topic.internal || state.level < softDeleteLevel) return false
        this.#unlist(topic)
        this.#map('softDeletedTopics').set(topic.id, { ...topic, deletion: { name: topic.name, atMs, untilMs: change.untilMs } })
        return true
      }
      case 'topic-undeleted': {
        const topic = state.softDeletedTopics.get(change.id)
        if (topic === undefined) return false
        // A mirror must have its source's name, so under a new name it is no longer one. The record is always a new object, which is how
        // leaders notice the change.
        if (!this.#list({ ...(change.name === topic.name ? topic : withoutMirror(topic)), name: change.name })) return false
        return this.#map('softDeletedTopics').delete(topic.id)
      }
      case 'topic-deleted': {
        const topic = storedTopic(state, change.id)
        if (topic === undefined) return false
        if (state.topics.has(topic.id)) this.#unlist(topic)
        else this.#map('softDeletedTopics').delete(topic.id)
        this.#map('deletedTopics').set(change.id, topic)
        for (const id of shardIdsOf(topic)) this.#cluster.shardDeleted(id)
        return true
      }
      case 'topic-purged': {
        const topic = topicOfShard(state.deletedTopics, change.id)
        if (topic === undefined) return false
        this.#cluster.shardPurged(change.id)
        if (shardIdsOf(topic).some(id => this.#state.leaders.has(id))) return true
        // The bundles of an internal topic outlive it, so its record says which shards are left.
        const shards = topic.internal ? (topic.shards?.filter(({ variant }) => variant !== variantIn(topic.id, change.id)) ?? []) : []
        if (shards.length > 0) {
          this.#map('deletedTopics').set(topic.id, { ...topic, shards })
          return true
        }
        if (!isRemembered(topic.location)) this.#forgetLocation(topic.location)
        return this.#map('deletedTopics').delete(topic.id)
      }
      case 'topic-moved': {
        const topic = state.topics.get(change.id)
        if (topic === undefined || state.locations.has(change.location)) return false
        this.#map('topics').set(change.id, { ...topic, location: change.location })
        this.#takeLocation(change.location)
        return true
      }
      case 'topic-configs-set': {
        const topic = state.topics.get(change.id)
        const owned = change.owner === undefined ? {} : { configsOwner: change.owner }
        const inherited = change.inherited === undefined ? {} : { inherited: change.inherited }
        if (topic === undefined || !this.#reshape(topic, { ...withConfigs(topic, change.configs), ...owned, ...inherited })) return false
        this.#count(0, lengthOf(change.configs) - lengthOf(topic.configs))
        return true
      }
      case 'partitions-created': {
        const topic = state.topics.get(change.id)
        if (topic === undefined || change.partitions <= topic.partitions) return false
        if (topic.internal && isSpread(state.leaders)) return false
        const grown = { ...topic, partitions: change.partitions, ...(change.owner !== undefined && { partitionsOwner: change.owner }) }
        if (!this.#reshape(topic, grown)) return false
        this.#cluster.partitionsCreated(grown, change.shardLeaders)
        this.#count(change.partitions - topic.partitions, 0)
        return true
      }
      case 'replication-factor-set': {
        const topic = state.topics.get(change.id)
        if (topic === undefined || change.replicationFactor < 1) return false
        const { replicas: _replaced, ...kept } = topic
        const { replicationFactor, replicas } = change
        this.#map('topics').set(change.id, { ...kept, replicationFactor, ...(replicas && { replicas }) })
        return true
      }
      case 'resource-configs-set': {
        const { resource, name, configs } = change
        const key = resourceKey(resource, name)
        const before = state.resources.get(key)
        const owner = change.owner ?? before?.owner
        if (Object.keys(configs).length > 0)
          this.#map('resources').set(key, { resource, name, configs, ...(owner !== undefined && { owner }) })
        else if (!state.resources.has(key)) return false
        else this.#map('resources').delete(key)
        const after = this.#state.resources.get(key)
        this.#count(0, resourceLength(after) - resourceLength(before))
        holdResource(this.#holdings, before, -1)
        holdResource(this.#holdings, after, 1)
        return true
      }
      case 'link-set':
        if (state.level < linksLevel) return false
        this.#map('links').set(change.link.name, change.link)
        return true
      case 'link-deleted':
        if (!state.links.has(change.name)) return false
        for (const topic of state.topics.values())
          if (topic.mirror?.link === change.name) this.#map('topics').set(topic.id, withoutMirror(topic))
        for (const topic of state.softDeletedTopics.values())
          if (topic.mirror?.link === change.name) this.#map('softDeletedTopics').set(topic.id, withoutMirror(topic))
        return this.#map('links').delete(change.name)
      case 'mirror-set': {
        const topic = state.topics.get(change.id)
        if (topic === undefined || !isMirror(topic) || topic.mirror.link !== change.mirror.link) return false
        this.#map('topics').set(change.id, { ...topic, mirror: change.mirror })
        return true
      }
      case 'derivation-set': {
        const topic = state.topics.get(change.id)
        if (topic === undefined || state.level < derivedLevel) return false
        this.#map('topics').set(change.id, withDerivation(topic, change.derivation))
        return true
      }
      case 'view-set':
        if (state.level < viewsLevel) return false
        this.#map('views').set(change.view.name, change.view)
        return true
      case 'view-deleted':
        return state.views.has(change.name) && this.#map('views').delete(change.name)
      case 'producer-ids-allocated':
        if (change.from < state.nextProducerId || change.to <= change.from) return false
        this.#state = { ...state, nextProducerId: change.to }
        return true
      case 'erasure-begun':
      case 'erasure-advanced':
      case 'erasure-lane-cleared':
      case 'erasure-ended': {
        const after = erasureAfter(state.erasures.get(change.id), change, { version, atMs, incarnations: state.incarnations })
        if (after === undefined || state.level < erasuresLevel) return false
        if (after === null) this.#map('erasures').delete(change.id)
        else this.#map('erasures').set(change.id, after)
        return true
      }
      default:
        return this.#cluster.change(version, atMs, change)
    }
  }

  #createTopic(topic: TopicRecord): boolean {
    const { deletedTopics, locations, links } = this.#state
    if (topic.mirror !== undefined && !links.has(topic.mirror.link)) return false
    if (storedTopic(this.#state, topic.id) !== undefined || deletedTopics.has(topic.id)) return false
    if (locations.has(topic.location) || topic.partitions < 1 || !this.#list(topic)) return false
    this.#takeLocation(topic.location)
    return true
  }

  /** Adds a topic to those that exist, unless its name is taken or it cannot have its shards. */
  #list(topic: TopicRecord): boolean {
    if (this.#state.topicIdsByName.has(topic.name) || !this.#reshape(null, topic)) return false
    this.#count(topic.partitions, lengthOf(topic.configs))
    this.#map('topicIdsByName').set(topic.name, topic.id)
    this.#map('topicNamesByCollisionKey').set(collisionKey(topic.name), topic.name)
    return true
  }

  #unlist(topic: TopicRecord): void {
    this.#map('topics').delete(topic.id)
    this.#count(-topic.partitions, -lengthOf(topic.configs))
    holdTopic(this.#holdings, topic, -1)
    this.#map('topicIdsByName').delete(topic.name)
    // Topics whose names collide can no longer be created, but old journals may have them.
    if (this.#state.topicNamesByCollisionKey.get(collisionKey(topic.name)) === topic.name) {
      this.#map('topicNamesByCollisionKey').delete(collisionKey(topic.name))
    }
  }

  /** Sets the record of a topic, unless it cannot have these shards. */
  #reshape(before: TopicRecord | null, after: TopicRecord): boolean {
    if (shardsProblem(after) !== null || this.#state.level < levelOfShards(after)) return false
    this.#map('topics').set(after.id, after)
    if (before !== null) holdTopic(this.#holdings, before, -1)
    holdTopic(this.#holdings, after, 1)
    return true
  }

  #count(partitions: number, configsLength: number): void {
    const state = this.#state
    this.#state = {
      ...state,
      partitionCount: state.partitionCount + partitions,
      configsLength: state.configsLength + configsLength,
    }
  }

  #takeLocation(location: string): void {
    const { locations, locationKeys } = this.#ownLocations()
    locations.add(location)
    locationKeys.add(locationKey(location))
  }

  #forgetLocation(location: string): void {
    const { locations, locationKeys } = this.#ownLocations()
    locations.delete(location)
    locationKeys.delete(locationKey(location))
  }

  /** The locations as sets that may be changed in place. */
  #ownLocations(): { readonly locations: Set<string>; readonly locationKeys: Set<string> } {
    const { locations, locationKeys } = this.#state
    if (!this.#own.has(locations)) {
      this.#state = { ...this.#state, locations: this.#owned(new Set(locations)), locationKeys: new Set(locationKeys) }
    }
    return { locations: this.#state.locations as Set<string>, locationKeys: this.#state.locationKeys as Set<string> }
  }

  #map<K extends MapName>(name: K): JournalState[K] extends ReadonlyMap<infer A, infer B> ? Map<A, B> : never {
    const current: unknown = this.#state[name]
    if (!this.#own.has(current)) {
      const copy = this.#owned(new Map(current as ReadonlyMap<unknown, unknown>))
      this.#state = { ...this.#state, [name]: copy }
    }
    return this.#state[name] as never
  }

  #owned<T>(collection: T): T {
    this.#own.add(collection)
    return collection
  }
}

type MapName =
  | 'topics'
  | 'topicIdsByName'
  | 'topicNamesByCollisionKey'
  | 'softDeletedTopics'
  | 'deletedTopics'
  | 'incarnations'
  | 'leaders'
  | 'assignments'
  | 'resources'
  | 'links'
  | 'views'
  | 'holdings'
  | 'erasures'

/** The state as JSON, `meta/snapshots/<version>.json`. */
export function encodeSnapshot(state: JournalState): Uint8Array {
  const inUse = new Set<string>()
  for (const topic of storedTopics(state)) inUse.add(topic.location)
  for (const topic of state.deletedTopics.values()) inUse.add(topic.location)
  const snapshot = {
    v: snapshotFormat,
    version: state.version,
    commitId: state.commitId,
    ...(state.keptUpTo !== null && { keptUpTo: state.keptUpTo }),
    clusterId: state.clusterId,
    topics: [...state.topics.values()],
    ...(state.softDeletedTopics.size > 0 && { keptTopics: [...state.softDeletedTopics.values()] }),
    deletedTopics: [...state.deletedTopics.values()],
    retiredLocations: [...state.locations].filter(location => !inUse.has(location)),
    ...encodeCluster(state),
    resources: [...state.resources.values()],
    ...(state.erasures.size > 0 && { erasures: [...state.erasures.values()] }),
    ...(state.links.size > 0 && { links: [...state.links.values()] }),
    ...(state.views.size > 0 && { views: [...state.views.values()] }),
    nextProducerId: state.nextProducerId,
  }
  return encodeChecked(snapshot)
}

/** Throws for anything that {@link encodeSnapshot} did not write. */
export function decodeSnapshot(bytes: Uint8Array): JournalState {
  const fields = jsonFields(upgradeSnapshot(parseChecked(bytes)), 'journal snapshot')
  assertFormat(fields, 'journal snapshot', snapshotFormat)
  const topics = fields.list('topics', decodeTopic)
  const softDeletedTopics = fields.has('keptTopics') ? fields.list('keptTopics', decodeSoftDeletedTopic) : []
  const deletedTopics = fields.list('deletedTopics', decodeTopic)
  const resources = fields.list('resources', decodeResource)
  const locations = new Set(fields.stringList('retiredLocations').filter(isRemembered))
  const holdings: Holdings = new Map()
  for (const topic of topics) holdTopic(() => holdings, topic, 1)
  for (const resource of resources) holdResource(() => holdings, resource, 1)
  for (const topic of [...topics, ...softDeletedTopics, ...deletedTopics]) locations.add(topic.location)
  return {
    version: fields.count('version'),
    commitId: fields.string('commitId'),
    keptUpTo: fields.count('level') >= trimLevel ? fields.count('keptUpTo') : null,
    clusterId: fields.optionalString('clusterId'),
    topics: new Map(topics.map(topic => [topic.id, topic])),
    partitionCount: topics.reduce((sum, topic) => sum + topic.partitions, 0),
    configsLength:
      topics.reduce((sum, { configs }) => sum + lengthOf(configs), 0) + resources.reduce((sum, r) => sum + resourceLength(r), 0),
    holdings,
    topicIdsByName: new Map(topics.map(topic => [topic.name, topic.id])),
    topicNamesByCollisionKey: new Map(topics.map(topic => [collisionKey(topic.name), topic.name])),
    softDeletedTopics: new Map(softDeletedTopics.map(topic => [topic.id, topic])),
    deletedTopics: new Map(deletedTopics.map(topic => [topic.id, topic])),
    locations,
    locationKeys: new Set(Array.from(locations, locationKey)),
    ...decodeCluster(fields),
    resources: new Map(resources.map(item => [resourceKey(item.resource, item.name), item])),
    erasures: new Map((fields.has('erasures') ? fields.list('erasures', decodeErasure) : []).map(erasure => [erasure.id, erasure])),
    links: new Map(fields.has('links') ? fields.list('links', decodeLink).map(link => [link.name, link]) : []),
    views: new Map(fields.has('views') ? fields.list('views', decodeView).map(view => [view.name, view]) : []),
    nextProducerId: fields.count('nextProducerId'),
  }
}

function decodeSoftDeletedTopic(fields: JsonFields): SoftDeletedTopic {
  return { ...decodeTopic(fields), deletion: decodeDeletion(fields.object('deletion')) }
}

function decodeResource(fields: JsonFields): ResourceRecord {
  return {
    resource: resourceKindOf(fields, 'journal snapshot'),
    name: fields.string('name'),
    configs: fields.strings('configs'),
    ...ownerIn(fields),
  }
}
