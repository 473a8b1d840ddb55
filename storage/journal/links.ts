/** Links to other clusters, and the topics that mirror theirs (ADR 28). A link has no secret: it names a file that each broker reads. */
import { oldMirrorCause } from '../old-formats/sentences.ts'
import type { TopicId, Uuid } from '../types.ts'
import type { JsonFields } from './json-fields.ts'

export interface LinkRecord {
  readonly name: string
  /** The id of the source cluster. Nothing is copied if another cluster answers at its address. */
  readonly clusterId: string
  /** Comma-separated addresses of the source. */
  readonly bootstrap: string
  /** The name of a `client.properties` in `link.config.dir`. */
  readonly commandConfig?: string
  /** Comma-separated URLs of the source's schema registry, if it is copied. */
  readonly schemaRegistry?: string
  /** Patterns for the names of the topics and groups to copy. */
  readonly topics: string
  readonly groups: string
  /** For all brokers together. */
  readonly maxBytesPerSecond?: number
  /** Whether produce requests to mirrors are forwarded to the source. Otherwise they are refused. */
  readonly forward: boolean
  /** Nothing is copied. Produce requests are still forwarded. */
  readonly paused: boolean
  /** Added to the id of a forwarded producer, so that it differs from all producer ids of the source. */
  readonly producerIdBase: number
  /** The names of the topics that were promoted. They do not become mirrors again if they are deleted here. */
  readonly promoted: readonly string[]
  readonly createdMs: number
}

/** `promoting`: producers wait. `promoted`: an ordinary topic; its source is watched for producers that still write there. */
export const mirrorStates = ['copying', 'stopped', 'promoting', 'promoted'] as const

/**
 * Why a mirror has stopped, or may differ from its source.
 * - `diverged`: the source has other records at the offsets of the mirror.
 * - `schema-conflict`: a schema id of the source stands for another schema here.
 * - `missing-records`: some records of the source cannot be copied.
 * - `overtaken`: the source has compacted records before they were copied.
 * - `uncompared`: after an interruption, the mirror could not be compared with the source.
 */
const mirrorCauses = ['diverged', 'schema-conflict', 'missing-records', 'overtaken', 'uncompared'] as const
export type MirrorCause = (typeof mirrorCauses)[number]

export interface Mirror {
  readonly link: string
  readonly state: (typeof mirrorStates)[number]
  /** The id of the topic at the source, if it has one. */
  readonly sourceId?: TopicId
  /** By partition: records below this offset may be left out, if they are deleted or cannot be copied. 0 for partitions that are not listed. */
  readonly skipBelow: readonly number[]
  /**
   * By partition: the end of the source when the mirror was made. Records below it may also be left out if they expire at the source,
   * unless a table here keeps them longer.
   */
  readonly history?: readonly number[]
  /**
   * By partition: an end offset that the source had. While the link is cut off from its source (`isCutOff`), clients are told no lower end.
   */
  readonly told?: readonly number[]
  /** Set once transactional records were copied. */
  readonly hasTransactions?: boolean
  /** By partition: one more than the newest leader epoch of the source's batches, or 0 if none is known. */
  readonly epochs?: readonly number[]
  /** If `stopped`: why. If `copying`: why it may differ from its source. */
  readonly reason?: string
  /** The code of `reason`. A stored mirror may have only the sentence, so read it with `causeOf`. */
  readonly cause?: MirrorCause
  /** If `promoting`: tells one attempt from the next. */
  readonly attempt?: Uuid
  /** If `promoted`: by partition, the offset up to which the source was copied. */
  readonly ends?: readonly number[]
}

export type LinkChange =
  | { readonly type: 'link-set'; readonly link: LinkRecord }
  /** The link's mirrors become ordinary topics. */
  | { readonly type: 'link-deleted'; readonly name: string }
  /** Only for a mirror of the same link that is not promoted. */
  | { readonly type: 'mirror-set'; readonly id: TopicId; readonly mirror: Mirror }

/** Whether the records of a topic come from a source, and not from producers. */
export function isMirror<T extends { readonly mirror?: Mirror }>(topic: T): topic is T & { readonly mirror: Mirror } {
  return topic.mirror !== undefined && topic.mirror.state !== 'promoted'
}

/** Null if the mirror has no `reason`. */
export function causeOf({ state, reason, cause }: Mirror): MirrorCause | null {
  return reason === undefined ? null : (cause ?? oldMirrorCause(state, reason))
}

/** Whether a link must send nothing to its source, as in a cluster that was restored from a backup. */
export function isCutOff({ paused, forward }: LinkRecord): boolean {
  return paused && !forward
}

export function withoutMirror<T extends { readonly mirror?: Mirror }>({ mirror: _mirror, ...topic }: T): Omit<T, 'mirror'> {
  return topic
}

/** Returns null if `type` is not that of a change of links. Throws StoreError 'invalid'. */
export function decodeLinkChange(type: string, fields: JsonFields): LinkChange | null {
  switch (type) {
    case 'link-set':
      return { type, link: decodeLink(fields.object('link')) }
    case 'link-deleted':
      return { type, name: fields.string('name') }
    case 'mirror-set':
      return { type, id: fields.topicId('id'), mirror: decodeMirror(fields.object('mirror')) }
    default:
      return null
  }
}

export function decodeLink(fields: JsonFields): LinkRecord {
  return {
    name: fields.string('name'),
    clusterId: fields.string('clusterId'),
    bootstrap: fields.string('bootstrap'),
    ...(fields.has('commandConfig') && { commandConfig: fields.string('commandConfig') }),
    ...(fields.has('schemaRegistry') && { schemaRegistry: fields.string('schemaRegistry') }),
    topics: fields.string('topics'),
    groups: fields.string('groups'),
    ...(fields.has('maxBytesPerSecond') && { maxBytesPerSecond: fields.count('maxBytesPerSecond') }),
    forward: fields.boolean('forward'),
    paused: fields.boolean('paused'),
    producerIdBase: fields.count('producerIdBase'),
    promoted: fields.stringList('promoted'),
    createdMs: fields.count('createdMs'),
  }
}

export function decodeMirror(fields: JsonFields): Mirror {
  // A cause that a later release adds is dropped, so that it does not prevent a rollback.
  const cause = fields.has('cause') ? mirrorCauses.find(known => known === fields.string('cause')) : undefined
  return {
    link: fields.string('link'),
    state: fields.oneOf('state', mirrorStates),
    ...(fields.has('sourceId') && { sourceId: fields.topicId('sourceId') }),
    skipBelow: fields.countList('skipBelow'),
    ...(fields.has('history') && { history: fields.countList('history') }),
    ...(fields.has('told') && { told: fields.countList('told') }),
    ...(fields.has('hasTransactions') && { hasTransactions: fields.boolean('hasTransactions') }),
    ...(fields.has('epochs') && { epochs: fields.countList('epochs') }),
    ...(fields.has('reason') && { reason: fields.string('reason') }),
    ...(cause !== undefined && { cause }),
    ...(fields.has('attempt') && { attempt: fields.string('attempt') }),
    ...(fields.has('ends') && { ends: fields.countList('ends') }),
  }
}
