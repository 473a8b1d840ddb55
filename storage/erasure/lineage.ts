/**
 * Records which topics were restored from which. Topics connected by restores are relatives, and an erasure also applies to the earlier
 * backups of all relatives of its topic (ADR 27).
 */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { intersection, positionsBetween } from '../parquet/positions.ts'
import type { Positions } from '../parquet/positions.ts'
import { restoreNotePrefix } from '../paths.ts'
import type { Offset, TopicId, Uuid } from '../types.ts'
import { encodeDocument, fieldsOf } from './documents.ts'

/** A topic in one cluster. A restored cluster keeps the ids of its topics, but assigns their later offsets to other records. */
export interface TopicInCluster {
  readonly clusterId: Uuid
  readonly topicId: TopicId
}

export interface RestoreNote {
  readonly id: Uuid
  readonly atMs: number
  readonly clusterId: Uuid
  readonly fromClusterId: Uuid
  /**
   * The backups that the backup store `target` had at the time of the restore. Absent if they are the cluster's own, which it already
   * knows. Without `expiresMs`, at least one never expires.
   */
  readonly backups?: { readonly target: string; readonly count: number; readonly expiresMs?: number }
  /** `ends`: by partition, the offset below which the topic has the records of the topic `from`. */
  readonly topics: readonly { readonly id: TopicId; readonly from: TopicId; readonly ends: readonly Offset[] }[]
}

/** Throws StoreError. */
export function writeRestoreNote(store: ObjectStore, note: RestoreNote): Promise<void> {
  return store.put(`${restoreNotePrefix}${note.id}.json`, encodeDocument(note))
}

/** Throws StoreError. */
export function decodeRestoreNote(bytes: Uint8Array, key: string): RestoreNote {
  const fields = fieldsOf(bytes, key)
  const backups = fields.has('backups') ? fields.object('backups') : null
  return {
    id: fields.string('id'),
    atMs: fields.count('atMs'),
    clusterId: fields.string('clusterId'),
    fromClusterId: fields.string('fromClusterId'),
    topics: fields.list('topics', one => ({ id: one.topicId('id'), from: one.topicId('from'), ends: one.countList('ends') })),
    ...(backups !== null && {
      backups: {
        target: backups.string('target'),
        count: backups.count('count'),
        ...(backups.has('expiresMs') && { expiresMs: backups.count('expiresMs') }),
      },
    }),
  }
}

/** Throws StoreError. */
export async function readLineage(store: ObjectStore): Promise<Lineage> {
  const notes: RestoreNote[] = []
  for await (const page of listPages(store, restoreNotePrefix))
    await atOnce(8, page, async ({ key }) => {
      const bytes = await provingAbsence(store).get(key)
      if (bytes !== null) notes.push(decodeRestoreNote(bytes, key))
    })
  return new Lineage(notes)
}

const nameOf = ({ clusterId, topicId }: TopicInCluster): string => `${clusterId}/${topicId}`

export class Lineage {
  readonly #notes: readonly RestoreNote[]
  readonly #parents = new Map<string, { readonly name: string; readonly ends: readonly Offset[] }>()
  /** The id of the original, for each topic that has got a new id. */
  readonly #originals = new Map<TopicId, TopicId>()

  constructor(notes: readonly RestoreNote[]) {
    this.#notes = notes.toSorted((a, b) => a.atMs - b.atMs)
    for (const { clusterId, fromClusterId, topics } of notes)
      for (const { id, from, ends } of topics) {
        this.#parents.set(nameOf({ clusterId, topicId: id }), { name: nameOf({ clusterId: fromClusterId, topicId: from }), ends })
        if (id !== from) this.#originals.set(id, from)
      }
  }

  /** The id of the first ancestor, which is the same for all relatives. */
  familyOf(topicId: TopicId): TopicId {
    const seen = new Set<TopicId>()
    let id = topicId
    for (; this.#originals.has(id) && !seen.has(id); id = this.#originals.get(id)!) seen.add(id)
    return id
  }

  /** The restores of a topic and its relatives, the oldest first. */
  restoresOf(topicId: TopicId): RestoreNote[] {
    const family = this.familyOf(topicId)
    return this.#notes.filter(({ topics }) => topics.some(({ id }) => this.familyOf(id) === family))
  }

  /** Lowers `ends` to the offsets below which both topics have the same records. Returns null if a restore between them left no note. */
  sharedEnds(a: TopicInCluster, b: TopicInCluster, ends: readonly Offset[]): readonly Offset[] | null {
    const ofA = this.#ancestors(a, ends)
    for (const [name, shared] of this.#ancestors(b, ends)) if (ofA.has(name)) return least(shared, ofA.get(name)!)
    return null
  }

  /** Returns the positions of an erasure that hold the same records in `topic`, a relative of its topic. Null if `sharedEnds` is null. */
  positionsIn(topic: TopicInCluster, erasure: TopicInCluster & { readonly positions: Positions }): Positions | null {
    const length = erasure.positions.keys().reduce((count, partition) => Math.max(count, partition + 1), 0)
    const shared = this.sharedEnds(
      erasure,
      topic,
      Array.from({ length }, () => Infinity),
    )
    return shared && intersection(erasure.positions, positionsBetween([], shared))
  }

  /** The topic itself and its ancestors, the nearest first, each with the ends up to which it has the same records. */
  #ancestors(topic: TopicInCluster, ends: readonly Offset[]): Map<string, readonly Offset[]> {
    const ancestors = new Map([[nameOf(topic), ends]])
    for (const [name, shared] of ancestors) {
      const parent = this.#parents.get(name)
      if (parent !== undefined && !ancestors.has(parent.name)) ancestors.set(parent.name, least(shared, parent.ends))
    }
    return ancestors
  }
}

/** For each partition of `a`, the lower end. */
export function least(a: readonly Offset[], b: readonly Offset[]): Offset[] {
  return a.map((end, partition) => Math.min(end, b[partition] ?? 0))
}
