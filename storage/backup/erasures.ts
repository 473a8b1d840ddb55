/**
 * Finds the erasures that a backup lacks, and combines them into one order for each topic, which the brokers carry out before they serve
 * the topic (ADR 27). If that may leave an erased record, the restore is refused.
 *
 * An *order* is the stored object that says what an erasure must remove, and its *receipt* records that it has ended. Topics that were
 * restored from one another are *relatives*. They form a *family*, which has the id of the original topic.
 */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { lossStampOf } from '../current/losses.ts'
import { stateOf } from '../delta/table-state.ts'
import type { Env } from '../env.ts'
import { Ancestry, encodeNote } from '../erasure/ancestry.ts'
import { decodeOrder, decodeReceipt, fieldsOf, writeOrder } from '../erasure/documents.ts'
import type { ErasureName, ErasureOrder, FingerprintSearch } from '../erasure/documents.ts'
import { Lineage, decodeRestoreNote, least, writeRestoreNote } from '../erasure/lineage.ts'
import type { RestoreNote } from '../erasure/lineage.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { storedTopic } from '../journal/soft-deleted-topics.ts'
import { isMirror } from '../journal/links.ts'
import { shardIdsOf } from '../journal/shards.ts'
import type { JournalState } from '../journal/state.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { countOf, intersection, positionsBetween, union } from '../parquet/positions.ts'
import type { Positions } from '../parquet/positions.ts'
import {
  ancestryKey,
  deltaLogPrefix,
  erasureKey,
  erasuresPrefix,
  fingerprintsKey,
  isOrderKey,
  restoreNotePrefix,
  topicOfErasureKey,
} from '../paths.ts'
import type { CheckpointReader } from '../recovery/checkpoint-codec.ts'
import type { Offset, TopicId, Uuid } from '../types.ts'
import { BackupError } from './errors.ts'
import { listAll } from './objects.ts'
import type { BackupReader } from './reader.ts'
import { unlessDamaged } from './target.ts'
import type { BackupTarget, Contents, Manifest } from './target.ts'

export interface ErasureSources {
  readonly target: BackupTarget
  readonly backup: Manifest
  /** Stores of clusters that may know of later erasures. */
  readonly erasuresFrom: readonly { readonly store: ObjectStore; readonly clusterId: string | null }[]
  /** Why the store of the backup's cluster is not among them. */
  readonly originalProblem?: string | undefined
  /** If set, what cannot be repeated is a warning instead of a refusal. */
  readonly allowsIncompleteErasures: boolean
  readonly env: Env
  readonly warn: (message: string) => void
}

/** What must be erased from a topic of the backup. Never includes an offset that a new record will get. */
interface Repetition {
  readonly positions: Positions
  readonly searches: readonly FingerprintSearch[]
  readonly unspared?: Positions | undefined
  /**
   * Set if a derived topic has missed erasures in its source topics: the ids of these erasures, and by source topic id the erased records
   * from which it may have rows.
   */
  readonly ofSources?: { readonly ids: readonly Uuid[]; readonly origins: ReadonlyMap<TopicId, Positions> }
}

export interface LaterErasures {
  /** Erasures that were requested after this time are unknown. Null if the store of the backup's cluster was read. */
  readonly knownUntilMs: number | null
  /**
   * Writes what the brokers and later restores need into the destination store, and returns the orders. `renamed` maps a topic of the
   * backup to the restored topic. Throws BackupError and StoreError.
   */
  write(store: ObjectStore, clusterId: Uuid, renamed?: (topic: TopicRecord) => TopicRecord): Promise<ErasureOrder[]>
}

const READS_AT_ONCE = 16
const IDS_NAMED_MAX = 10
const LEFT = 'records which had left the topic between the backup and the erasure, as by compaction or retention'

/** What a restore cannot repeat of an erasure, or not exactly. */
const losses = {
  condition: `selected by a condition, which is not stored. So the restore misses ${LEFT}`,
  followed: `repeated by offsets alone, because it has followed an erasure in a source. That misses ${LEFT}`,
  fingerprints: `repeated by offsets alone, for lack of fingerprints. That misses ${LEFT}, and appended rows without offsets`,
  equals: 'repeated for appended rows by their key and value, so it also removes rows that equal an erased one',
  offsets: 'not repeated in full, because it has the offsets of another cluster',
  source: 'repeated by the origins of rows, because it was made in a source. That misses rows whose records had left the source before',
  ancestor: 'not repeated, because it was made in a topic that this one is derived from, and has not reached this one',
  mirror: 'not repeated, because it was made in a later topic of that name, such as the mirror copied anew',
} as const

/** The table of a topic in the backup. */
interface SavedTable {
  readonly lossStamp: string
  /** Whether it has rows of other programs that have no offsets yet. */
  readonly hasAppendedRows: boolean
}

type Lost = readonly [kind: keyof typeof losses, erasureId: Uuid]

/** Reads the newest backup and `restore.erasuresFrom`, and writes nothing. `topics`: those that are restored. Throws BackupError and StoreError. */
export async function findLaterErasures(
  restore: ErasureSources,
  reader: BackupReader,
  topics: readonly TopicRecord[],
): Promise<LaterErasures> {
  const { state, partitions } = reader.saved
  const { target, backup, erasuresFrom, env } = restore
  const { backups } = await target.list()
  const newest = await newestOf(restore, backups)
  const known = new KnownErasures(restore, reader)
  await known.read(newest?.contents, state, topics)
  const restored = topics.filter(({ internal }) => !internal).map(topic => ({ topic, ends: endsOf(topic, partitions) }))
  const repetitions = new Map<TopicId, Repetition>()
  for (const { topic, ends } of restored) {
    const repetition = await known.repetitionOf(topic, ends)
    if (repetition !== null) repetitions.set(topic.id, repetition)
  }
  const isCurrent = erasuresFrom.some(({ clusterId }) => clusterId === backup.clusterId)
  const knownUntilMs = isCurrent ? null : (newest ?? backup).atMs
  const gaps = [...known.gaps]
  if (knownUntilMs !== null) {
    const problem = restore.originalProblem ?? 'the original store was not read'
    gaps.unshift(`erasures after ${new Date(knownUntilMs).toJSON()} are unknown, because ${problem}`)
  }
  if (gaps.length > 0 && !restore.allowsIncompleteErasures)
    throw new BackupError(
      `nothing was restored, because later erasures cannot be repeated exactly:\n${gaps.map(gap => `- ${gap}`).join('\n')}`,
      (isCurrent ? '' : 'If the original store has moved, name it with --erasures-from. ') +
        'To restore anyway, add --allow-incomplete-erasures, and then repeat these erasures yourself.',
    )
  for (const gap of gaps) restore.warn(gap)

  const write: LaterErasures['write'] = async (store, clusterId, renamed = topic => topic) => {
    const atMs = Math.floor(env.clock.now())
    const note = { id: env.uuid(), atMs, clusterId, fromClusterId: backup.clusterId }
    const descents = restored.map(({ topic, ends }) => ({ id: renamed(topic).id, from: topic.id, ends }))
    // The note comes first, because it keeps fingerprints from expiring.
    await writeRestoreNote(store, {
      ...note,
      ...(clusterId !== backup.clusterId && { backups: summaryOf(target, backups) }),
      topics: descents,
    })
    await known.copyTo(store, new Set(descents.map(({ id }) => id)), clusterId)
    const request = { clusterId, requestedMs: atMs, requestedBy: `backup ${backup.id}`, condition: 'restore', warnings: 0 } as const
    const orders = restored.flatMap(({ topic, ends }): ErasureOrder[] => {
      const { positions, searches, unspared, ofSources } = repetitions.get(topic.id) ?? {}
      if (positions === undefined || searches === undefined) return []
      const { id: topicId, name } = renamed(topic)
      const own = { records: countOf(positions), positions, searches, unspared }
      const byOrigins = ofSources && {
        records: 0,
        positions: new Map(),
        origins: ofSources.origins,
        searches: ofSources.ids.map(id => ({ topicId, id, from: [], below: [] })),
      }
      const selections = byOrigins === undefined ? [own] : own.records > 0 || searches.length > 0 ? [own, byOrigins] : [byOrigins]
      return selections.map(selection => ({ id: env.uuid(), topicId, topic: name, ...request, ends, ...selection }))
    })
    await atOnce(READS_AT_ONCE, orders, order => writeOrder(store, order))
    return orders
  }
  return { knownUntilMs, write }
}

/** The objects below `erasuresPrefix` in the backup and in all other sources of a restore. */
class KnownErasures {
  /** What cannot be read or repeated, as sentences. */
  readonly gaps = new Set<string>()
  readonly #restore: ErasureSources
  readonly #reader: BackupReader
  readonly #contents: Contents
  readonly #inBackup: ReadonlySet<string>
  readonly #sources = new Map<string, () => Promise<Uint8Array | null>>()
  /** The objects that have been read and must be copied to the destination store. */
  readonly #wanted = new Map<string, Uint8Array>()
  #lineage = new Lineage([])
  /** By the family of their topics. */
  #orders = new Map<TopicId, ErasureOrder[]>()
  /**
   * By source topic id: the families of that source and its ancestors that are not restored. An erasure in a restored family is passed on
   * to derived topics afterwards.
   */
  readonly #ancestors = new Map<TopicId, Set<TopicId>>()
  /**
   * The ancestry notes of all ancestors, by topic id. Without them, another cluster would assume that these topics may descend from any
   * topic.
   */
  readonly #notes = new Map<TopicId, Uint8Array>()
  /** Orders for topics that were created after the backup. They are read only if a mirror is restored. */
  #ofNewTopics: ErasureOrder[] = []

  constructor(restore: ErasureSources, reader: BackupReader) {
    const { contents } = reader.saved
    this.#restore = restore
    this.#reader = reader
    this.#contents = contents
    this.#inBackup = new Set(contents.objects.flatMap(({ key }) => (key.startsWith(erasuresPrefix) ? [key] : [])))
  }

  async read(newest: Contents | undefined, state: JournalState, topics: readonly TopicRecord[]): Promise<void> {
    const { target, erasuresFrom } = this.#restore
    for (const { store } of erasuresFrom) {
      const asGap = (error: unknown): null => {
        if (!(error instanceof StoreError)) throw error
        this.gaps.add(`an erasure in ${store.url} may be missed: ${error.message}`)
        return null
      }
      const read = async (key: string): Promise<Uint8Array | null> => {
        const bytes = await provingAbsence(store).get(key)
        if (bytes !== null) fieldsOf(bytes, key)
        return bytes
      }
      for (const { key } of (await listAll(store, erasuresPrefix).catch(asGap)) ?? []) this.#sources.set(key, () => read(key).catch(asGap))
    }
    // Copies in a backup take precedence: they have checksums, and are not deleted meanwhile.
    for (const copy of [...(newest?.objects ?? []), ...this.#contents.objects])
      if (copy.key.startsWith(erasuresPrefix)) this.#sources.set(copy.key, async () => Buffer.concat(await target.read(copy)))
    const keys = [...this.#sources.keys()]
    const noteKeys = keys.filter(key => key.startsWith(restoreNotePrefix))
    const lineage = (this.#lineage = new Lineage(await this.#decodeAll(noteKeys, decodeRestoreNote)))
    const families = new Set(topics.map(({ id }) => lineage.familyOf(id)))
    await atOnce(READS_AT_ONCE, noteKeys, async key => void (await this.#keep(key)))
    const ancestry = await Ancestry.of(
      state,
      async key => ((await this.#keep(key)) ? this.#wanted.get(key)! : null),
      async () => lineage,
    )
    for (const source of new Set(topics.flatMap(({ derivedFrom = [] }) => derivedFrom))) {
      const ancestors = [...ancestry.withAncestors([source])]
      this.#ancestors.set(source, new Set(ancestors.map(id => lineage.familyOf(id)).filter(id => !families.has(id))))
      for (const id of ancestors) {
        const note = ancestry.noteOf(id)
        if (note !== null) this.#notes.set(id, Buffer.concat(encodeNote(note)))
      }
    }
    const related = new Set([...families, ...this.#ancestors.values().flatMap(some => some.values())])
    const ordersOf = (isWanted: (topicId: TopicId) => boolean): Promise<ErasureOrder[]> =>
      this.#decodeAll(
        keys.filter(key => isOrderKey(key) && isWanted(topicOfErasureKey(key))),
        decodeOrder,
      )
    const isRelated = (topicId: TopicId): boolean => related.has(lineage.familyOf(topicId))
    this.#orders = Map.groupBy(await ordersOf(isRelated), ({ topicId }) => lineage.familyOf(topicId))
    if (topics.some(isMirror)) this.#ofNewTopics = await ordersOf(id => !isRelated(id) && storedTopic(state, id) === undefined)
  }

  /** Null if the backup lacks no erasure of the topic. */
  async repetitionOf(topic: TopicRecord, ends: readonly Offset[]): Promise<Repetition | null> {
    const { backup } = this.#restore
    const parts: Repetition[] = []
    const lost: Lost[] = []
    let version: number | undefined
    let saved: SavedTable | undefined
    const nextVersion = (): number => (version ??= nextVersionOf(topic, this.#contents))
    for (const order of this.#orders.get(this.#lineage.familyOf(topic.id)) ?? []) {
      const relation = await this.#relationOf(order, topic)
      if (relation === null) continue
      await this.#keep(erasureKey(order, 'order'))
      await this.#keep(erasureKey(order, 'receipt'))
      const hasFingerprints = await this.#keep(fingerprintsKey(order))
      const { topicId, id } = order
      const shared = this.#lineage.sharedEnds(order, { clusterId: backup.clusterId, topicId: topic.id }, ends)
      if (shared === null && (relation === 'missed' || !hasFingerprints)) {
        lost.push(['offsets', id])
        continue
      }
      const from = shared ?? []
      // In the topic of the erasure, offsets tell exactly which records came after the request.
      const below = relation === 'later' && !this.#isOwn(order, topic) ? ends : least(from, order.ends)
      const scope = { from, below, ...(relation === 'later' && { appendedFrom: nextVersion() }) }
      const searches = [...(hasFingerprints ? [{ topicId, id, ...scope }] : []), ...(order.searches ?? [])]
      for (const search of searches) await this.#keep(fingerprintsKey(search))
      const found = (await this.#decode(erasureKey(order, 'found'), decodeOrder)) ?? order
      const positions = intersection(found.positions, positionsBetween([], from))
      parts.push({ positions, searches, unspared: order.earlier === 'keep' ? positions : order.unspared })
      if (relation === 'running' || (hasFingerprints && order.condition === 'key')) continue
      const { lossStamp, hasAppendedRows } = (saved ??= await this.#savedTable(topic))
      const isOmitted = !hasFingerprints && order.fingerprints !== 'unneeded'
      if (hasFingerprints && hasAppendedRows) lost.push(['equals', id])
      if (shared === null) lost.push(['offsets', id])
      else if (found.lossStamp !== lossStamp || (isOmitted && hasAppendedRows))
        lost.push([isOmitted ? 'fingerprints' : order.condition === 'source' ? 'followed' : 'condition', id])
    }
    const ofSources = await this.#ofSources(topic, lost)
    parts.push(...(await this.#ofLaterMirrors(topic, ends, lost)))
    for (const [loss, same] of Map.groupBy(lost, ([kind]) => kind)) {
      const ids = same.slice(0, IDS_NAMED_MAX).map(([, id]) => id)
      const more = same.length > ids.length ? ` and ${same.length - ids.length} more` : ''
      this.gaps.add(
        `${same.length === 1 ? 'the erasure' : 'each of the erasures'} ${ids.join(', ')}${more} of ${topic.name} is ${losses[loss]}`,
      )
    }
    if (parts.length === 0 && ofSources === undefined) return null
    return {
      positions: union(parts.map(({ positions }) => positions)),
      searches: parts.flatMap(({ searches }) => searches),
      unspared: union(parts.flatMap(({ unspared }) => unspared ?? [])),
      ...(ofSources !== undefined && { ofSources }),
    }
  }

  async #savedTable(topic: TopicRecord): Promise<SavedTable> {
    const snapshot = await this.#reader.tableOf(topic)
    if (snapshot === null) return { lossStamp: '', hasAppendedRows: false }
    const state = stateOf({ location: topic.location, snapshot })
    return {
      lossStamp: lossStampOf(state, topic),
      hasAppendedRows: state.files.some(file => file.range.kind === 'none' || (file.nullOffsets ?? 0) > 0),
    }
  }

  /** The later erasures in the ancestors of a topic that have left no order for it. Only those in its sources can be repeated. */
  async #ofSources(topic: TopicRecord, lost: Lost[]): Promise<Repetition['ofSources']> {
    const { clusterId } = this.#restore.backup
    const [origins, repeated, others] = [new Map<TopicId, Positions>(), new Set<Uuid>(), new Map<string, Uuid>()]
    const reached = this.#requestsOf(topic.id)
    for (const source of topic.derivedFrom ?? []) {
      const passedOn = this.#requestsOf(source)
      const erased: Positions[] = []
      for (const family of this.#ancestors.get(source)!)
        for (const order of this.#orders.get(family) ?? []) {
          const isOfSource = family === this.#lineage.familyOf(source)
          if (reached.has(requestOf(order)) || (!isOfSource && passedOn.has(requestOf(order))) || !(await this.#isLater(order, topic)))
            continue
          const found = (await this.#decode(erasureKey(order, 'found'), decodeOrder)) ?? order
          const positions = isOfSource ? this.#lineage.positionsIn({ clusterId, topicId: source }, found) : null
          if (positions === null) others.set(requestOf(order), order.id)
          else {
            erased.push(positions)
            if (found.lossStamp !== '' && !repeated.has(order.id)) lost.push(['source', order.id])
            repeated.add(order.id)
          }
        }
      if (erased.length > 0) origins.set(source, union(erased))
    }
    for (const id of others.values()) lost.push(['ancestor', id])
    return repeated.size === 0 ? undefined : { ids: [...repeated], origins }
  }

  /** A mirror that is copied anew may have other records at its offsets, so only the keys of its erasures are repeated. */
  async #ofLaterMirrors(topic: TopicRecord, ends: readonly Offset[], lost: Lost[]): Promise<Repetition[]> {
    const parts: Repetition[] = []
    for (const order of this.#ofNewTopics) {
      if (!isMirror(topic) || order.topic !== topic.name || !(await this.#isLater(order, topic))) continue
      const { topicId, id, link, condition } = order
      if (link !== topic.mirror.link || condition !== 'key' || !(await this.#keep(fingerprintsKey(order)))) lost.push(['mirror', id])
      else parts.push({ positions: new Map(), searches: [{ topicId, id, from: ends, below: ends }] })
    }
    return parts
  }

  /**
   * The erasure requests that have reached the topic itself. Those of a relative do not count, because it may have had only some of the
   * rows.
   */
  #requestsOf(topicId: TopicId): Set<string> {
    const ofFamily = this.#orders.get(this.#lineage.familyOf(topicId)) ?? []
    return new Set(ofFamily.filter(order => order.topicId === topicId).map(requestOf))
  }

  /** Whether an erasure in another topic was requested after `topic` was created, and had not ended before the backup. */
  async #isLater(order: ErasureOrder, topic: TopicRecord): Promise<boolean> {
    return order.requestedMs >= topic.createdMs && !(await this.#hadEnded(order))
  }

  /** Copies a receipt only if its topic is restored under the same id. Otherwise the topic with that id has not lost the records. */
  async copyTo(store: ObjectStore, topicIds: ReadonlySet<TopicId>, clusterId: Uuid): Promise<void> {
    for (const [id, note] of this.#notes)
      if (clusterId !== this.#restore.backup.clusterId && !topicIds.has(id)) this.#wanted.set(ancestryKey(id), note)
    const present = new Set((await listAll(store, erasuresPrefix)).map(({ key }) => key))
    const isDue = (key: string): boolean => !present.has(key) && (!key.endsWith('.receipt.json') || topicIds.has(topicOfErasureKey(key)))
    await atOnce(READS_AT_ONCE, [...this.#wanted], async ([key, bytes]) => (isDue(key) ? await store.put(key, [bytes]) : undefined))
  }

  /**
   * `later`: the erasure came after the backup. `running`: it was under way. `missed`: it was made earlier in another cluster, and never
   * reached the backup's cluster. Null if the backup needs nothing from it; so a later backup of a relative in the same cluster stays
   * unchanged.
   */
  async #relationOf(order: ErasureOrder, topic: TopicRecord): Promise<'later' | 'running' | 'missed' | null> {
    const { clusterId, startedMs, atMs } = this.#restore.backup
    const isOwn = this.#isOwn(order, topic)
    // An order from a restore only repeats erasures, each of which is checked separately.
    if (order.condition !== 'restore') {
      const isLacked = !this.#inBackup.has(erasureKey(order, 'order'))
      // Within one cluster, an order that the backup lacks must be later, so no clocks are compared.
      if (isLacked && order.clusterId === clusterId) return 'later'
      if (isOwn ? startedMs < (order.searchedMs ?? order.requestedMs) : atMs < order.requestedMs) return 'later'
      if (isLacked) return 'missed'
    }
    return isOwn && !(await this.#hadEnded(order)) ? 'running' : null
  }

  #isOwn({ clusterId, topicId }: ErasureOrder, topic: TopicRecord): boolean {
    return clusterId === this.#restore.backup.clusterId && topicId === topic.id
  }

  async #hadEnded(name: ErasureName): Promise<boolean> {
    const key = erasureKey(name, 'receipt')
    const receipt = this.#inBackup.has(key) ? await this.#decode(key, decodeReceipt) : null
    return receipt !== null && receipt.endedMs < this.#restore.backup.startedMs
  }

  /** Marks an object to be copied to the destination store. Returns whether it exists. */
  async #keep(key: string): Promise<boolean> {
    const bytes = this.#wanted.get(key) ?? (await this.#sources.get(key)?.()) ?? null
    if (bytes !== null) this.#wanted.set(key, bytes)
    return bytes !== null
  }

  async #decode<T>(key: string, decode: (bytes: Uint8Array, key: string) => T): Promise<T | null> {
    const bytes = (await this.#sources.get(key)?.()) ?? null
    return bytes && decode(bytes, key)
  }

  async #decodeAll<T>(keys: readonly string[], decode: (bytes: Uint8Array, key: string) => T): Promise<T[]> {
    const decoded: (T | null)[] = []
    await atOnce(READS_AT_ONCE, [...keys.entries()], async ([at, key]) => void (decoded[at] = await this.#decode(key, decode)))
    return decoded.filter(one => one !== null)
  }
}

/** Identifies a request: the result is equal for an erasure and the erasures that follow from it. */
function requestOf({ requestedMs, requestedBy }: ErasureOrder): string {
  return `${requestedMs} ${requestedBy}`
}

function endsOf(topic: TopicRecord, partitions: CheckpointReader): Offset[] {
  const ends = Array.from({ length: topic.partitions }, () => 0)
  for (const { partition, nextOffset } of partitions.partitions(shardIdsOf(topic))) ends[partition] = nextOffset
  return ends
}

/** The first version of a topic's table that the backup does not have. */
function nextVersionOf({ location }: TopicRecord, { objects }: Contents): number {
  const prefix = deltaLogPrefix(location)
  const versionOf = (key: string): number => (key.startsWith(prefix) ? Number(/^\d{20}/.exec(key.slice(prefix.length))?.[0] ?? -1) : -1)
  return objects.reduce((last, { key }) => Math.max(last, versionOf(key)), -1) + 1
}

function summaryOf({ store }: BackupTarget, backups: readonly Manifest[]): NonNullable<RestoreNote['backups']> {
  const lastMs = backups.reduce((last, { expiresMs }) => Math.max(last, expiresMs ?? Infinity), 0)
  return { target: store.url, count: backups.length, ...(lastMs < Infinity && { expiresMs: Math.ceil(lastMs) }) }
}

/** The newest later backup that can be read. */
async function newestOf(
  { target, backup, warn }: ErasureSources,
  backups: readonly Manifest[],
): Promise<{ readonly atMs: number; readonly contents: Contents } | null> {
  for (const later of backups.filter(({ atMs }) => atMs > backup.atMs).toReversed()) {
    const contents = await target.contentsOf(later).catch(unlessDamaged)
    if (contents !== null) return { atMs: later.atMs, contents }
    warn(`the backup ${later.id} is damaged, so its erasures cannot be read`)
  }
  return null
}
