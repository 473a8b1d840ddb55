/** The definitions of derived topics (ADR 24). How far each has read its sources is stored not here, but in the offsets of its group. */
import { oldFailedRecord } from '../old-formats/sentences.ts'
import type { TopicId } from '../types.ts'
import type { JsonFields } from './json-fields.ts'

/** The level from which topics may be derived. */
export const derivedLevel = 6

export const derivationStates = ['running', 'paused', 'stopped'] as const
/** What happens to a record that fails: it is listed in the error topic, or it stops the derived topic. */
export const errorPolicies = ['list', 'stop'] as const

export interface DerivationSource {
  readonly id: TopicId
  /** The source's name when the query was set. */
  readonly name: string
  /** By partition: records below this offset are left out. 0 for partitions that are not listed. */
  readonly skipBelow: readonly number[]
}

export interface Derivation {
  /** Grows with each change. */
  readonly revision: number
  /** The query as its owner wrote it. */
  readonly sql: string
  /** The compiled query with the types of its fields, as JSON (`src/sql/derive/plan.ts`). */
  readonly plan: string
  /** The user who has set the query, and the host that ACLs see for that user. */
  readonly owner: string
  readonly host: string
  readonly sources: readonly DerivationSource[]
  readonly onError: (typeof errorPolicies)[number]
  readonly state: (typeof derivationStates)[number]
  /** If `stopped`: why. Never contains the content of a record. */
  readonly reason?: string
  /** The source record that `reason` names. A stored derivation may have only the sentence, so read it with `failedRecordOf`. */
  readonly failedRecord?: FailedRecord | undefined
  /** The last records that the user has chosen to pass if they fail. */
  readonly skipped?: readonly FailedRecord[]
}

export interface FailedRecord {
  /** The name of the source topic. */
  readonly source: string
  readonly partition: number
  readonly offset: number
}

export interface DerivedFields {
  /** Set while a query writes the topic. */
  readonly derivation?: Derivation
  /** All topics that any query of this topic has ever read. Their erasures propagate to it, even after it has become an ordinary topic. */
  readonly derivedFrom?: readonly TopicId[]
}

/** Without `derivation`, the topic becomes an ordinary one. */
export interface DerivationChange {
  readonly type: 'derivation-set'
  readonly id: TopicId
  readonly derivation?: Derivation
}

export function isDerived<T extends DerivedFields>(topic: T): topic is T & { readonly derivation: Derivation } {
  return topic.derivation !== undefined
}

export function withDerivation<T extends DerivedFields>(topic: T, derivation: Derivation | undefined): Omit<T, 'derivation'> {
  const { derivation: _, ...ordinary } = topic
  if (derivation === undefined) return ordinary
  return { ...ordinary, derivation, derivedFrom: [...new Set([...(topic.derivedFrom ?? []), ...derivation.sources.map(({ id }) => id)])] }
}

/** Returns the record that has stopped a derived topic, if it belongs to one of the `sources`, which are names of topics. */
export function failedRecordOf({ state, reason = '', failedRecord }: Derivation, sources: readonly string[]): FailedRecord | null {
  const record = state === 'stopped' ? (failedRecord ?? oldFailedRecord(reason, sources)) : null
  return record !== null && sources.includes(record.source) ? record : null
}

/** Throws StoreError 'invalid'. */
export function derivedFieldsIn(fields: JsonFields): DerivedFields {
  return {
    ...(fields.has('derivation') && { derivation: decodeDerivation(fields.object('derivation')) }),
    ...(fields.has('derivedFrom') && { derivedFrom: fields.topicIdList('derivedFrom') }),
  }
}

function decodeDerivation(fields: JsonFields): Derivation {
  return {
    revision: fields.count('revision'),
    sql: fields.string('sql'),
    plan: fields.string('plan'),
    owner: fields.string('owner'),
    host: fields.string('host'),
    sources: fields.list('sources', one => ({ id: one.topicId('id'), name: one.string('name'), skipBelow: one.countList('skipBelow') })),
    onError: fields.oneOf('onError', errorPolicies),
    state: fields.oneOf('state', derivationStates),
    ...(fields.has('reason') && { reason: fields.string('reason') }),
    ...(fields.has('failedRecord') && { failedRecord: decodeFailedRecord(fields.object('failedRecord')) }),
    ...(fields.has('skipped') && { skipped: fields.list('skipped', decodeFailedRecord) }),
  }
}

function decodeFailedRecord(fields: JsonFields): FailedRecord {
  return { source: fields.string('source'), partition: fields.count('partition'), offset: fields.count('offset') }
}
