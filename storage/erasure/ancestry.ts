/** Tracks which topics have rows derived from which others, transitively and across purges and restores (ADR 27). */
import { isDerived } from '../journal/derivations.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { storedTopic, storedTopics } from '../journal/soft-deleted-topics.ts'
import type { JournalState } from '../journal/state.ts'
import { provingAbsence } from '../objects/absence.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { ancestryKey } from '../paths.ts'
import type { TopicId } from '../types.ts'
import { encodeDocument, fieldsOf } from './documents.ts'
import { Lineage, readLineage } from './lineage.ts'

/** What is left of a purged topic. */
type Note = Pick<TopicRecord, 'name' | 'derivedFrom'>

/**
 * Stores a note for a purged topic that has sources or readers, because the journal forgets the topic. Its sources that no query can change
 * get a note too, since this topic may have been their last reader. A note is never written while it could become stale. Throws StoreError.
 */
export async function noteAncestry(store: ObjectStore, state: JournalState, purged: TopicRecord): Promise<void> {
  if (purged.derivedFrom === undefined && !sourceIdsOf(state).has(purged.id)) return
  const sources = (purged.derivedFrom ?? []).flatMap(id => storedTopic(state, id) ?? []).filter(source => !isDerived(source))
  await Promise.all([purged, ...sources].map(topic => store.put(ancestryKey(topic.id), encodeNote(topic))))
}

/** Cached per journal state, because one entry may purge thousands of topics. */
const sourceIds = new WeakMap<JournalState, ReadonlySet<TopicId>>()

function sourceIdsOf(state: JournalState): ReadonlySet<TopicId> {
  return sourceIds.getOrInsertComputed(
    state,
    () => new Set([...storedTopics(state), ...state.deletedTopics.values()].flatMap(({ derivedFrom }) => derivedFrom ?? [])),
  )
}

export function encodeNote({ name, derivedFrom = [] }: Note): Uint8Array[] {
  return encodeDocument({ name, derivedFrom })
}

/** A damaged note counts as none, so that it holds up no erasure. */
function decodeNote(bytes: Uint8Array | null, key: string): Note | null {
  try {
    const fields = bytes && fieldsOf(bytes, key)
    return fields && { name: fields.string('name'), derivedFrom: fields.topicIdList('derivedFrom') }
  } catch (error) {
    if (error instanceof StoreError) return null
    throw error
  }
}

/** Makes no request unless a topic is derived. Throws StoreError. */
export function readAncestry(store: ObjectStore, state: JournalState): Promise<Ancestry> {
  return Ancestry.of(
    state,
    key => provingAbsence(store).get(key),
    () => readLineage(store),
  )
}

export class Ancestry {
  readonly state: JournalState
  readonly lineage: Lineage
  /** The stored topics that have sources. */
  readonly #readers: readonly TopicRecord[]
  /** The note of each purged ancestor; null if it left none. */
  readonly #purged: ReadonlyMap<TopicId, Note | null>

  private constructor(state: JournalState, readers: readonly TopicRecord[], purged: ReadonlyMap<TopicId, Note | null>, lineage: Lineage) {
    this.state = state
    this.#readers = readers
    this.#purged = purged
    this.lineage = lineage
  }

  static async of(
    state: JournalState,
    get: (key: string) => Promise<Uint8Array | null>,
    lineageOf: () => Promise<Lineage>,
  ): Promise<Ancestry> {
    const readers = storedTopics(state)
      .filter(({ derivedFrom }) => derivedFrom !== undefined)
      .toArray()
    const purged = new Map<TopicId, Note | null>()
    const sources = new Set(readers.flatMap(({ derivedFrom }) => derivedFrom!))
    for (const id of sources) {
      if (storedTopic(state, id) !== undefined) continue
      purged.set(id, state.deletedTopics.get(id) ?? decodeNote(await get(ancestryKey(id)), ancestryKey(id)))
      for (const source of purged.get(id)?.derivedFrom ?? []) sources.add(source)
    }
    return new Ancestry(state, readers, purged, sources.size === 0 ? new Lineage([]) : await lineageOf())
  }

  /**
   * Returns the sources of a topic that stand for `id`: `id` itself, and topics that got the same records through a restore. If such a
   * topic still exists, it has its own erasures, and counts only if the topic has read both it and `id`.
   */
  sourcesFor({ derivedFrom = [] }: TopicRecord, id: TopicId): TopicId[] {
    return derivedFrom.filter(source => (derivedFrom.includes(id) ? this.#areRelated(source, id) : this.#standsFor(source, id)))
  }

  /** The topics that have read `id`, or a topic that stands for it. */
  childrenOf(id: TopicId): TopicRecord[] {
    return this.#readers.filter(topic => topic.id !== id && this.sourcesFor(topic, id).length > 0)
  }

  /**
   * The topics that may have rows of `id` although the origin headers of those rows, which name the source record, do not lead to it. Such
   * rows came through a purged topic, or from an earlier topic of the same name, such as a mirror before it was copied anew.
   */
  orphansOf(id: TopicId): TopicRecord[] {
    const { name } = this.noteOf(id) ?? this.state.deletedTopics.get(id) ?? {}
    const mayHaveItsRecords = (one: TopicId): boolean =>
      this.#standsFor(one, id) ||
      this.#purged.get(one) === null ||
      (name !== undefined && name === (this.#purged.get(one) ?? storedTopic(this.state, one)?.deletion)?.name)
    return this.#readers.filter(topic => {
      const searched = this.sourcesFor(topic, id)
      const reached = new Set(topic.derivedFrom!.filter(source => !searched.includes(source)))
      for (const one of reached) for (const next of this.#purged.get(one)?.derivedFrom ?? []) reached.add(next)
      return topic.id !== id && reached.values().some(mayHaveItsRecords)
    })
  }

  /** The topics and all that may descend from them. */
  withDescendants(topics: readonly TopicRecord[]): TopicRecord[] {
    const reached = new Set(topics.map(topic => storedTopic(this.state, topic.id) ?? topic))
    for (const { id } of reached) for (const next of [...this.childrenOf(id), ...this.orphansOf(id)]) reached.add(next)
    return [...reached]
  }

  /** The topics and all their known ancestors, also purged ones. */
  withAncestors(ids: readonly TopicId[]): Set<TopicId> {
    const reached = new Set(ids)
    for (const id of reached) for (const source of this.noteOf(id)?.derivedFrom ?? []) reached.add(source)
    return reached
  }

  /** The note of a stored topic or a purged ancestor; null if it is unknown. */
  noteOf(id: TopicId): Note | null {
    return storedTopic(this.state, id) ?? this.#purged.get(id) ?? null
  }

  #standsFor(source: TopicId, id: TopicId): boolean {
    return source === id || (!this.state.topics.has(source) && this.#areRelated(source, id))
  }

  #areRelated(a: TopicId, b: TopicId): boolean {
    return this.lineage.familyOf(a) === this.lineage.familyOf(b)
  }
}
