/**
 * Entries of the journal, `meta/journal/<version>.json`: the brokers and the topics of the cluster. One entry carries
 * one or more changes that happen together, as a Delta commit carries actions.
 */
import type { LogEntry } from '../log/put-if-absent-log.ts'
import { NewerFormatError } from '../objects/object-store.ts'
import type { Incarnation, LogVersion, ShardId, TopicId, Uuid } from '../types.ts'
import { decodeClusterChange } from './cluster-changes.ts'
import type { ClusterChange, ShardStart } from './cluster-changes.ts'
import { decodeErasureChange } from './erasures.ts'
import type { ErasureChange } from './erasures.ts'
import type { JsonFields } from './json-fields.ts'
import { jsonFields } from './json-fields.ts'
import { decodeLinkChange, decodeMirror } from './links.ts'
import type { LinkChange, Mirror } from './links.ts'
import { derivedFieldsIn } from './derivations.ts'
import type { DerivationChange, DerivedFields } from './derivations.ts'
import { decodeViewChange } from './views.ts'
import type { ViewChange } from './views.ts'

/** Version of the format. A reader refuses newer entries, because it cannot apply them. */
export const journalFormat = 1

export interface JournalEntry extends LogEntry {
  readonly v: typeof journalFormat
  readonly commitId: Uuid
  /** Wall clock of the writer, milliseconds since the epoch; informational. */
  readonly atMs: number
  readonly changes: readonly JournalChange[]
}

/** If a change has an `owner`, the partitions or configs that it sets count against this principal from then on (`holdings.ts`). */
export type JournalChange =
  | { readonly type: 'cluster-created'; readonly clusterId: Uuid }
  | ClusterChange
  | DerivationChange
  | ErasureChange
  | LinkChange
  | ViewChange
  /** If `leader` is absent or does not serve, the leader of the internal topics leads the new one. */
  | {
      readonly type: 'topic-created'
      readonly topic: TopicRecord
      readonly leader?: Incarnation
      readonly shardLeaders?: readonly Incarnation[]
    }
  /** A soft deletion: clients no longer see the topic, and its name is free. Its leaders keep its records (`soft-deleted-topics.ts`). */
  | { readonly type: 'topic-kept'; readonly id: TopicId; readonly untilMs: number }
  /** A soft-deleted topic exists again, under this name. */
  | { readonly type: 'topic-undeleted'; readonly id: TopicId; readonly name: string }
  /** Deletes a topic, or a soft-deleted topic, for good: its data will be removed. */
  | { readonly type: 'topic-deleted'; readonly id: TopicId }
  /** The leader of a shard of a deleted topic has removed the topic's data from the store. `id` is the shard's id. */
  | { readonly type: 'topic-purged'; readonly id: ShardId }
  /**
   * The table of a topic has another location, because another writer uses the first one. Only possible before the table has its first
   * record.
   */
  | { readonly type: 'topic-moved'; readonly id: TopicId; readonly location: string }
  /** Replaces all configs that differ from the defaults, and the inherited ones if it has that field. */
  | {
      readonly type: 'topic-configs-set'
      readonly id: TopicId
      readonly configs: Readonly<Record<string, string>>
      readonly inherited?: Readonly<Record<string, string>>
      readonly owner?: string
    }
  /**
   * `partitions` is the new total; it only grows. `shardLeaders` are the preferred leaders of the added shards; in `topic-created`, of all
   * shards but the first.
   */
  | {
      readonly type: 'partitions-created'
      readonly id: TopicId
      readonly partitions: number
      readonly shardLeaders?: readonly Incarnation[]
      readonly owner?: string
    }
  /** Only shown to clients: the object store replicates. */
  | {
      readonly type: 'replication-factor-set'
      readonly id: TopicId
      readonly replicationFactor: number
      readonly replicas?: readonly number[]
    }
  /** Replaces all configs of a resource other than a topic. Without configs, the resource is removed. */
  | {
      readonly type: 'resource-configs-set'
      readonly resource: ResourceKind
      readonly name: string
      readonly configs: Readonly<Record<string, string>>
      readonly owner?: string
    }
  /** Producer ids from `from` (inclusive) to `to` (exclusive) belong to the incarnation. */
  | { readonly type: 'producer-ids-allocated'; readonly from: number; readonly to: number; readonly incarnation: Incarnation }

/**
 * Resources other than topics that have configs: groups (KIP-848), subscriptions to metrics of clients (KIP-714), users, whose configs are
 * their SCRAM credentials (KIP-554), patterns of ACLs, whose configs are the entries of the list, and clients with quotas (KIP-546).
 */
export type ResourceKind = (typeof resourceKindNames)[number]
const resourceKindNames = ['group', 'client-metrics', 'user', 'acl', 'quota'] as const

export interface ResourceRecord {
  readonly resource: ResourceKind
  readonly name: string
  readonly configs: Readonly<Record<string, string>>
  readonly owner?: string
}

export interface TopicRecord extends DerivedFields {
  readonly id: TopicId
  readonly name: string
  readonly partitions: number
  /** The value that clients asked for, which is only shown to them, since the object store replicates; 1 if absent. */
  readonly replicationFactor?: number
  /** The brokers that an administrator has named: `replicationFactor` ids for each partition, in order. Also only shown to clients. */
  readonly replicas?: readonly number[]
  /** Configs that differ from the defaults, by Kafka's names. */
  readonly configs: Readonly<Record<string, string>>
  /** Values for configs that the topic lacks, which it has from the settings of a broker. */
  readonly inherited?: Readonly<Record<string, string>>
  /** Folder of the Delta table, e.g. `topics/orders`; never used by two topics. */
  readonly location: string
  readonly createdMs: number
  readonly internal: boolean
  /** The principals against whom the partitions and the configs count (`holdings.ts`). */
  readonly partitionsOwner?: string
  readonly configsOwner?: string
  /** The topic's last soft deletion. An undelete does not clear this field. */
  readonly deletion?: Deletion
  /** Set if a link has made the topic, as long as that link exists. */
  readonly mirror?: Mirror
  /** Set from the topic's first split or join on. Until then the shards follow from its config. Added partitions go to the last shard. */
  readonly shards?: readonly ShardStart[]
}

export interface Deletion {
  /** The name that the topic had. */
  readonly name: string
  readonly atMs: number
  readonly untilMs: number
}

/** Checks a parsed entry. Throws StoreError 'invalid', or 'unsupported' for one that a newer release wrote. */
export function decodeEntry(value: unknown, version: LogVersion): JournalEntry {
  const where = `journal entry ${version}`
  const fields = jsonFields(value, where)
  assertFormat(fields, where)
  return {
    v: journalFormat,
    commitId: fields.string('commitId'),
    atMs: fields.count('atMs'),
    changes: fields.list('changes', change => changeOf(change, where)),
  }
}

/** Checks one change of entry `version`. Throws as {@link decodeEntry}. */
export function decodeChange(value: unknown, version: LogVersion): JournalChange {
  const where = `a change of journal entry ${version}`
  return changeOf(jsonFields(value, where), where)
}

export function assertFormat(fields: JsonFields, where: string, newest: number = journalFormat): void {
  const format = fields.count('v')
  if (format < 1 || format > newest) {
    throw new NewerFormatError(`${where} has format ${format}, this release reads format ${newest}`)
  }
}

function changeOf(fields: JsonFields, where: string): JournalChange {
  const type = fields.string('type')
  switch (type) {
    case 'cluster-created':
      return { type, clusterId: fields.string('clusterId') }
    case 'topic-created':
      return {
        type,
        topic: decodeTopic(fields.object('topic')),
        ...(fields.has('leader') && { leader: fields.count('leader') }),
        ...shardLeadersIn(fields),
      }
    case 'topic-kept':
      return { type, id: fields.topicId('id'), untilMs: fields.count('untilMs') }
    case 'topic-undeleted':
      return { type, id: fields.topicId('id'), name: fields.string('name') }
    case 'topic-deleted':
      return { type, id: fields.topicId('id') }
    case 'topic-purged':
      return { type, id: fields.shardId('id') }
    case 'topic-moved':
      return { type, id: fields.topicId('id'), location: fields.string('location') }
    case 'topic-configs-set':
      return { type, id: fields.topicId('id'), configs: fields.strings('configs'), ...inheritedIn(fields), ...ownerIn(fields) }
    case 'partitions-created':
      return { type, id: fields.topicId('id'), partitions: fields.count('partitions'), ...shardLeadersIn(fields), ...ownerIn(fields) }
    case 'replication-factor-set':
      return { type, id: fields.topicId('id'), replicationFactor: fields.count('replicationFactor'), ...replicasIn(fields) }
    case 'resource-configs-set': {
      const resource = resourceKindOf(fields, where)
      return { type, resource, name: fields.string('name'), configs: fields.strings('configs'), ...ownerIn(fields) }
    }
    case 'derivation-set':
      return { type, id: fields.topicId('id'), ...derivedFieldsIn(fields) }
    case 'producer-ids-allocated':
      return { type, from: fields.count('from'), to: fields.count('to'), incarnation: fields.count('incarnation') }
    default: {
      const change =
        decodeClusterChange(type, fields) ??
        decodeErasureChange(type, fields) ??
        decodeLinkChange(type, fields) ??
        decodeViewChange(type, fields)
      if (change !== null) return change
      throw new NewerFormatError(`${where} has a change of the unknown type ${JSON.stringify(type)}`)
    }
  }
}

/** The kind of resource that a change or snapshot names. Throws as {@link decodeEntry}. */
export function resourceKindOf(fields: JsonFields, where: string): ResourceKind {
  const kind = fields.string('resource')
  const known = resourceKindNames.find(name => name === kind)
  if (known !== undefined) return known
  throw new NewerFormatError(`${where} configures a resource of the unknown kind ${JSON.stringify(kind)}`)
}

export function ownerIn(fields: JsonFields): { readonly owner?: string } {
  return fields.has('owner') ? { owner: fields.string('owner') } : {}
}

function inheritedIn(fields: JsonFields): Pick<TopicRecord, 'inherited'> {
  return fields.has('inherited') ? { inherited: fields.strings('inherited') } : {}
}

function shardLeadersIn(fields: JsonFields): { readonly shardLeaders?: readonly Incarnation[] } {
  return fields.has('shardLeaders') ? { shardLeaders: fields.countList('shardLeaders') } : {}
}

function replicasIn(fields: JsonFields): Pick<TopicRecord, 'replicas'> {
  return fields.has('replicas') ? { replicas: fields.countList('replicas') } : {}
}

export function decodeTopic(fields: JsonFields): TopicRecord {
  return {
    id: fields.topicId('id'),
    name: fields.string('name'),
    partitions: fields.count('partitions'),
    ...(fields.has('replicationFactor') ? { replicationFactor: fields.count('replicationFactor') } : {}),
    ...replicasIn(fields),
    configs: fields.strings('configs'),
    ...inheritedIn(fields),
    location: fields.string('location'),
    createdMs: fields.count('createdMs'),
    internal: fields.boolean('internal'),
    ...(fields.has('partitionsOwner') && { partitionsOwner: fields.string('partitionsOwner') }),
    ...(fields.has('configsOwner') && { configsOwner: fields.string('configsOwner') }),
    ...derivedFieldsIn(fields),
    ...(fields.has('deletion') && { deletion: decodeDeletion(fields.object('deletion')) }),
    ...(fields.has('mirror') && { mirror: decodeMirror(fields.object('mirror')) }),
    ...(fields.has('shards') && {
      shards: fields.list('shards', shard => ({ first: shard.count('first'), variant: shard.count('variant') })),
    }),
  }
}

export function decodeDeletion(fields: JsonFields): Deletion {
  return { name: fields.string('name'), atMs: fields.count('atMs'), untilMs: fields.count('untilMs') }
}
