/**
 * The stored documents of an erasure: its *order*, which says which records to erase, and at the end its *receipt*. Neither contains a key,
 * a value or the condition. Both are kept forever. *Fingerprints* are keyed hashes of the erased keys and records, by which a restore finds
 * them even if their offsets differ (ADR 27).
 */
import { jsonFields } from '../journal/json-fields.ts'
import type { JsonFields } from '../journal/json-fields.ts'
import { provingAbsence } from '../objects/absence.ts'
import { listPages } from '../objects/list-pages.ts'
import { NewerFormatError, StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { Positions } from '../parquet/positions.ts'
import { erasureKey, erasuresPrefix, topicOfErasureKey } from '../paths.ts'
import type { Offset, TopicId, Uuid } from '../types.ts'
import { lastByteStates } from './last-byte.ts'
import type { LastByte } from './last-byte.ts'

export interface ErasureName {
  readonly topicId: TopicId
  readonly id: Uuid
}

export interface ErasureFacts extends ErasureName {
  /** The name of the topic at the request. */
  readonly topic: string
  readonly requestedMs: number
  readonly requestedBy: string
  /** `restore`: it repeats the erasures that a backup lacks. `source`: it follows an erasure in a topic that this one was derived from. */
  readonly condition: 'key' | 'where' | 'restore' | 'source'
  readonly records: number
  /** Warnings of the query that has selected the records. */
  readonly warnings: number
}

/** What becomes of the earlier records of a key whose newest record is erased. If they are kept, the last of them becomes its state. */
export const earlierChoices = ['erase', 'keep'] as const
export type Earlier = (typeof earlierChoices)[number]

export interface ErasureOrder extends ErasureFacts {
  /** The cluster to which the offsets refer. */
  readonly clusterId: Uuid
  /** By partition: the table had all committed records below this offset when the records were selected. */
  readonly ends: readonly Offset[]
  readonly positions: Positions
  /** Copies of the topic do the same. Absent if the erasure is by key, its topic has no states, or an older release ordered it. */
  readonly earlier?: Earlier | undefined
  /** The earlier records that stay, from which the current-state table gets the rows of their keys again. */
  readonly revived?: Positions | undefined
  /** In a restore: the records of erasures that have kept earlier ones. A delete among them is erased although its key comes back. */
  readonly unspared?: Positions | undefined
  /** When the selection ended. Absent in orders of release 0.3.0 and of restores, as is `fingerprints`. */
  readonly searchedMs?: number
  /** `unneeded`: offsets are enough to find all its records. `omitted`: there would be too many fingerprints. */
  readonly fingerprints?: 'written' | 'unneeded' | 'omitted'
  /** The `lossStampOf` the table in which the records were selected. Absent before release 0.11.0. */
  readonly lossStamp?: string
  /** Set in a restore or a mirror, also without fingerprints to search for. The leader then writes a second order, which replaces this one. */
  readonly searches?: readonly FingerprintSearch[]
  /**
   * For the restore of a derived topic: by source topic id, the erased records from which it may have rows. The coordinator finds those
   * rows. `searches` then also names the erasures of those sources, although such a search finds nothing: a broker of release 0.4.0, which
   * ignores `origins`, thus says in its receipt which erasures it has not repeated.
   */
  readonly origins?: ReadonlyMap<TopicId, Positions>
  /** Set if a user requested the erasure in a mirror. */
  readonly link?: string
  /** Sentences for the receipt about what the selection may have missed. */
  readonly gaps?: readonly string[]
  /** For an erasure that follows another: the topics that `gaps` names for rows that they may keep. Absent in orders of release 0.4.0. */
  readonly named?: readonly NamedTopic[]
  /** Set if this erasure follows an erasure by key, and this topic has the same keys as that erasure's topic. */
  readonly keys?: ErasedKeys
  /**
   * For an erasure that follows another: it found more records than one erasure can hold, so one more erasure follows. Release 0.4.0 infers
   * this from the number of runs of consecutive offsets in `positions`.
   */
  readonly isCut?: boolean
}

/** Names the erasure whose fingerprints identify the erased keys. `below`: by partition, the first offset that came after its request. */
export interface ErasedKeys extends ErasureName {
  readonly below: readonly Offset[]
}

/** Where a restored topic is searched for the fingerprints of an erasure. Offsets are by partition. */
export interface FingerprintSearch extends ErasureName {
  /** Below these offsets, the erasure's records were found by position, so only its keys are searched for there. */
  readonly from: readonly Offset[]
  /** Records from these offsets on are not erased. */
  readonly below: readonly Offset[]
  /** If set, the search also covers rows that were appended before this version of the table and have got their offsets since. */
  readonly appendedFrom?: number
}

export interface ErasureReceipt extends ErasureFacts {
  readonly endedMs: number
  /** Sentences about copies that the erasure cannot delete. */
  readonly notReached: readonly string[]
  /** Absent in receipts of 0.3.0, which did not check it. */
  readonly lastByte?: LastByte
  /** The erasures in derived topics that followed this one, transitively. Absent if there were none. */
  readonly derived?: readonly DerivedErasure[]
  /** The descendants that `notReached` names for rows that they may keep. Absent if there are none, and in receipts of release 0.4.0. */
  readonly named?: readonly NamedTopic[]
}

/** A topic, and the name by which a sentence calls it. It may have another name by now, and another topic may have this one. */
export interface NamedTopic {
  readonly topicId: TopicId
  readonly topic: string
}

export interface DerivedErasure {
  readonly topic: string
  readonly id: Uuid
  readonly records: number
}

const FORMAT = 1
/** The format of an order with `searches`. A broker of release 0.3.0 would ignore them, so it has to refuse the order. */
const SEARCH_FORMAT = 2

/** Throws StoreError. */
export async function writeOrder(store: ObjectStore, order: ErasureOrder): Promise<void> {
  await store.put(erasureKey(order, 'order'), encodeOrder(order))
}

/** Stores the result of an order's searches, unless an earlier leader has done so. Returns the stored result. Throws StoreError. */
export async function writeFound(store: ObjectStore, found: ErasureOrder): Promise<ErasureOrder> {
  await store.putIfAbsent(erasureKey(found, 'found'), encodeOrder(found))
  const order = await readOrder(store, found)
  if (order.searches !== undefined) throw new StoreError('unavailable', `${erasureKey(found, 'found')} was not written`)
  return order
}

/** The returned order has `searches` only until their result is stored. Throws StoreError, also if there is no such order. */
export async function readOrder(store: ObjectStore, name: ErasureName): Promise<ErasureOrder> {
  const [key, foundKey] = [erasureKey(name, 'order'), erasureKey(name, 'found')]
  const bytes = await provingAbsence(store).get(key)
  if (bytes === null) throw new StoreError('invalid', `${key} is gone`)
  const order = decodeOrder(bytes, key)
  const found = order.searches === undefined ? null : await provingAbsence(store).get(foundKey)
  return found === null ? order : decodeOrder(found, foundKey)
}

/** Throws StoreError. */
export function decodeOrder(bytes: Uint8Array, key: string): ErasureOrder {
  const fields = fieldsOf(bytes, key)
  return {
    ...decodeFacts(fields),
    clusterId: fields.string('clusterId'),
    ends: fields.countList('ends'),
    positions: decodePositions(fields),
    ...(fields.has('origins') && {
      origins: new Map(fields.list('origins', one => [one.topicId('source'), decodePositions(one)] as const)),
    }),
    ...(fields.has('earlier') && { earlier: fields.oneOf('earlier', earlierChoices) }),
    ...(fields.has('revived') && { revived: decodePositions(fields, 'revived') }),
    ...(fields.has('unspared') && { unspared: decodePositions(fields, 'unspared') }),
    ...(fields.has('link') && { link: fields.string('link') }),
    ...(fields.has('searchedMs') && { searchedMs: fields.count('searchedMs') }),
    ...(fields.has('fingerprints') && { fingerprints: fields.oneOf('fingerprints', ['written', 'unneeded', 'omitted']) }),
    ...(fields.has('lossStamp') && { lossStamp: fields.string('lossStamp') }),
    ...(fields.has('searches') && { searches: fields.list('searches', decodeSearch) }),
    ...(fields.has('gaps') && { gaps: fields.stringList('gaps') }),
    ...namedIn(fields),
    ...(fields.has('isCut') && { isCut: true }),
    ...(fields.has('keys') && { keys: decodeKeys(fields.object('keys')) }),
  }
}

function decodePositions(fields: JsonFields, name = 'positions'): Positions {
  return new Map(fields.list(name, one => [one.count('partition'), one.countList('bounds')] as const))
}

function namedIn(fields: JsonFields): Pick<ErasureOrder, 'named'> {
  return fields.has('named')
    ? { named: fields.list('named', one => ({ topicId: one.topicId('topicId'), topic: one.string('topic') })) }
    : {}
}

function decodeKeys(fields: JsonFields): ErasedKeys {
  return { topicId: fields.topicId('topicId'), id: fields.string('id'), below: fields.countList('below') }
}

function encodeOrder(order: ErasureOrder): Uint8Array[] {
  const listed = (positions: Positions): object[] => Array.from(positions, ([partition, bounds]) => ({ partition, bounds }))
  const origins = order.origins && Array.from(order.origins, ([source, positions]) => ({ source, positions: listed(positions) }))
  const [revived, unspared] = [order.revived, order.unspared].map(some =>
    some === undefined || some.size === 0 ? undefined : listed(some),
  )
  return encodeDocument(
    { ...order, positions: listed(order.positions), revived, unspared, origins },
    order.searches === undefined ? FORMAT : SEARCH_FORMAT,
  )
}

function decodeSearch(fields: JsonFields): FingerprintSearch {
  return {
    topicId: fields.topicId('topicId'),
    id: fields.string('id'),
    from: fields.countList('from'),
    below: fields.countList('below'),
    ...(fields.has('appendedFrom') && { appendedFrom: fields.count('appendedFrom') }),
  }
}

/** Throws StoreError. */
export async function writeReceipt(store: ObjectStore, receipt: ErasureReceipt): Promise<void> {
  await store.put(erasureKey(receipt, 'receipt'), encodeDocument(receipt))
}

/** Returns null if there is none. Throws StoreError. */
export async function readReceipt(store: ObjectStore, name: ErasureName): Promise<ErasureReceipt | null> {
  const key = erasureKey(name, 'receipt')
  const bytes = await provingAbsence(store).get(key)
  return bytes === null ? null : decodeReceipt(bytes, key)
}

/** Throws StoreError. */
export function decodeReceipt(bytes: Uint8Array, key: string): ErasureReceipt {
  const fields = fieldsOf(bytes, key)
  const receipt = {
    ...decodeFacts(fields),
    endedMs: fields.count('endedMs'),
    notReached: fields.stringList('notReached'),
    ...namedIn(fields),
    ...(fields.has('derived') && {
      derived: fields.list('derived', one => ({ topic: one.string('topic'), id: one.string('id'), records: one.count('records') })),
    }),
  }
  if (!fields.has('lastByte')) return receipt
  const last = fields.object('lastByte')
  return { ...receipt, lastByte: { state: last.oneOf('state', lastByteStates), ...(last.has('atMs') && { atMs: last.count('atMs') }) } }
}

/** The ids of a topic's erasures that have got a receipt since `sinceMs`, newest first. Throws StoreError. */
export async function listReceipts(store: ObjectStore, topicId: TopicId, sinceMs = -Infinity): Promise<Uuid[]> {
  const found: { readonly id: Uuid; readonly modifiedMs: number }[] = []
  for await (const page of listPages(store, `${erasuresPrefix}${topicId}/`))
    for (const { key, modifiedMs } of page) {
      const id = /([\w-]+)\.receipt\.json$/.exec(key)?.[1]
      if (id !== undefined && modifiedMs >= sinceMs) found.push({ id, modifiedMs })
    }
  return found.sort((a, b) => b.modifiedMs - a.modifiedMs).map(({ id }) => id)
}

/** The topic of an erasure, which may be purged; null if there is no such erasure. Lists all erasures. Throws StoreError. */
export async function topicIdOf(store: ObjectStore, id: Uuid): Promise<TopicId | null> {
  for await (const page of listPages(store, erasuresPrefix))
    for (const { key } of page) if (key.endsWith(`/${id}.json`)) return topicOfErasureKey(key)
  return null
}

export function factsOf(order: ErasureOrder): ErasureFacts {
  const { id, topicId, topic, requestedMs, requestedBy, condition, records, warnings } = order
  return { id, topicId, topic, requestedMs, requestedBy, condition, records, warnings }
}

export function encodeDocument(fields: object, v = FORMAT): Uint8Array[] {
  return [Buffer.from(JSON.stringify({ v, ...fields }))]
}

/** Throws StoreError. */
export function fieldsOf(bytes: Uint8Array, key: string): JsonFields {
  let parsed: unknown
  try {
    parsed = JSON.parse(new TextDecoder().decode(bytes))
  } catch (cause) {
    throw new StoreError('invalid', `${key} is no JSON`, { cause })
  }
  const fields = jsonFields(parsed, key)
  if (fields.count('v') > SEARCH_FORMAT) throw new NewerFormatError(`${key} has a newer format`)
  return fields
}

function decodeFacts(fields: JsonFields): ErasureFacts {
  return {
    id: fields.string('id'),
    topicId: fields.topicId('topicId'),
    topic: fields.string('topic'),
    requestedMs: fields.count('requestedMs'),
    requestedBy: fields.string('requestedBy'),
    condition: fields.oneOf('condition', ['key', 'where', 'restore', 'source']),
    records: fields.count('records'),
    warnings: fields.count('warnings'),
  }
}
