/**
 * Prepares a swap: a change of columns that old and new files cannot share, so that one commit must replace all typed files and the schema
 * together. Until then the replacement files (successors) are staged: written to the store, but in no commit. Progress notes in the table's
 * folder let the next leader resume.
 */
import type { AddFile } from '../../delta/actions.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import { marksOfAdd } from '../../delta/typing.ts'
import { GrowingColumns } from '../../flush/growing-columns.ts'
import { provingAbsence } from '../../objects/absence.ts'
import { stagedNoteKey, stagedNotePrefix } from '../../paths.ts'
import type { ColumnPath, ValueField } from '../../values/value-fields.ts'
import type { MaintainedShard, MaintenanceDependencies } from '../job.ts'
import { discard } from '../rewriter/successors.ts'
import { sourceIdOf } from '../rewriting.ts'
import type { NewFile } from '../rewriting.ts'
import type { RecordNames } from '../../record-names.ts'
import { backfillFile } from './backfilled-files.ts'

/** The state of the table that a swap is to reach. */
export interface Target {
  /** The table's typing after the swap. `format` is the hash of the topic's format configs, and `epoch` counts the table's swaps. */
  readonly format: string
  readonly epoch: number
  /** Set if the table gets other names. */
  readonly names?: RecordNames | undefined
  /** How often all files had to be staged again because the columns turned out too narrow. */
  readonly pass: number
  readonly columns: readonly ValueField[]
  /** Columns to drop from the table. If null, the columns that Bayou has filled and that are not in `columns` are dropped. */
  readonly dropped: readonly ColumnPath[] | null
}

interface Staged {
  /** Identifies the file to be replaced, together with its deletion vector (`sourceIdOf`). */
  readonly source: string
  readonly adds: readonly AddFile[]
  readonly filled: readonly string[]
}

interface Note extends Target {
  readonly staged: readonly Staged[]
}

/** Successors stay in memory up to this size, so that they can be written again after a VACUUM without retention. */
const HELD_BYTES_MAX = 32 * 1024 * 1024
const NOTE_BYTES_MAX = 256 * 1024 * 1024
const CHECKED_MS = 10 * 60_000

export class Swap {
  readonly target: Target
  readonly columns: GrowingColumns
  /** Some of the successors, with their bytes. */
  readonly held: NewFile[] = []
  readonly #shard: MaintainedShard
  readonly #deps: MaintenanceDependencies
  readonly #staged = new Map<string, Staged>()
  #unnoted: Staged[] = []
  /** Staged files that no note lists, so no other leader can know of them. */
  readonly #private = new Set<Staged>()
  #heldBytes = 0
  #notes = 0

  constructor(shard: MaintainedShard, target: Target, deps: MaintenanceDependencies) {
    this.#shard = shard
    this.#deps = deps
    this.target = target
    this.columns = new GrowingColumns(() => target.columns, target.epoch)
  }

  /** Returns the swap that the notes of the table describe if it has the format and the epoch of `target`, or else a new one. */
  static async resume(shard: MaintainedShard, target: Target, deps: MaintenanceDependencies): Promise<Swap> {
    const keys = await noteKeys(shard, deps)
    const notes: Note[] = []
    for (const key of keys) {
      const note = parsedNote(await provingAbsence(deps.store).get(key, NOTE_BYTES_MAX))
      if (note?.format === target.format && note.epoch === target.epoch && note.names === target.names) notes.push(note)
    }
    const last = notes.at(-1)
    if (last === undefined && keys.length > 0) await deps.store.delete(keys)
    const { staged: _, ...noted } = last ?? { ...target, staged: [] }
    const swap = new Swap(shard, noted, deps)
    // A deposed leader may have written a note with other columns.
    for (const { pass, columns, staged } of notes.toReversed())
      if (pass === noted.pass && swap.columns.add(columns))
        for (const one of staged) if (!swap.#staged.has(one.source)) swap.#staged.set(one.source, one)
    swap.#notes = last === undefined ? 0 : keys.length
    return swap
  }

  /** The successors of a file; undefined if it is not staged. */
  successorsOf(file: TableFile): readonly AddFile[] | undefined {
    return this.#staged.get(sourceIdOf(file))?.adds
  }

  /** Returns the files that still have to be staged: they have no successors, or stale ones. */
  missing(files: readonly TableFile[], isStale: (file: Pick<TableFile, 'marks' | 'key'>) => boolean): TableFile[] {
    const isStaleAdd = (add: AddFile): boolean => isStale({ key: add.path, marks: marksOfAdd(add, add.path) })
    const isRenewed = (file: TableFile): boolean => this.#renewed.has(sourceIdOf(file))
    return files.filter(file => this.successorsOf(file)?.some(add => isStaleAdd(add) && !isRenewed(file)) ?? true)
  }

  /** Files that were staged twice. If their successors are stale again, they are replaced after the swap. */
  readonly #renewed = new Set<string>()

  /** Writes the successors of a file, unless it has left the table. Throws the errors of `backfillFile`, such as StoreError. */
  async stage(file: TableFile): Promise<void> {
    const { dropped, names } = this.target
    const successors = await backfillFile(this.#shard, file, this.columns, this.#deps, { isRebuilt: dropped === null, names })
    if (successors === null) return
    const { held, filled = [] } = successors
    const adds = successors.adds.map(add => ({ ...add, dataChange: false }))
    const before = this.#staged.get(sourceIdOf(file))
    const staged = { source: sourceIdOf(file), adds, filled }
    this.#staged.set(staged.source, staged)
    this.#unnoted.push(staged)
    this.#private.add(staged)
    for (const one of held) if ((this.#heldBytes += one.add.size) <= HELD_BYTES_MAX) this.held.push(one)
    if (before === undefined) return
    this.#renewed.add(staged.source)
    await this.#discard([before])
  }

  /** Returns the columns to drop in the commit that replaces `files`. */
  dropped(files: readonly TableFile[]): readonly ColumnPath[] {
    return (
      this.target.dropped ?? Array.from(new Set(files.flatMap(file => this.#staged.get(sourceIdOf(file))?.filled ?? [])), name => [name])
    )
  }

  /** Writes a note of what was staged since the last one. Throws StoreError. */
  async note(): Promise<void> {
    if (this.#unnoted.length === 0) return
    const { env, store } = this.#deps
    this.#private.clear()
    const note: Note = { ...this.target, columns: this.columns.all, staged: this.#unnoted }
    await store.put(stagedNoteKey(this.#shard.table.location, this.target.pass, this.#notes, env.uuid()), [
      Buffer.from(JSON.stringify(note)),
    ])
    this.#notes++
    this.#unnoted = []
  }

  /** Forgets the successors that are no longer in the store. Returns whether there were any. Throws StoreError. */
  async forgetLost(): Promise<boolean> {
    if (!this.isChecked) {
      this.#checked.clear()
      this.#checkedAt = { vacuums: this.#shard.table.vacuums, ms: this.#deps.env.clock.monotonic() }
    }
    const unchecked = [...this.#staged.values()].filter(staged => !this.#checked.has(staged))
    const lost = new Set(await this.#shard.table.missingFiles(unchecked.flatMap(({ adds }) => adds.map(({ path }) => path))))
    for (const staged of unchecked) {
      if (staged.adds.some(({ path }) => lost.has(path))) this.#staged.delete(staged.source)
      else this.#checked.add(staged)
    }
    return lost.size > 0
  }

  /**
   * Whether the last result of `forgetLost` is still valid. A VACUUM deletes files that are in no commit, and so does the orphan sweep
   * after a day.
   */
  get isChecked(): boolean {
    const { vacuums, ms } = this.#checkedAt
    return vacuums === this.#shard.table.vacuums && this.#deps.env.clock.monotonic() - ms < CHECKED_MS
  }

  /** Staged files that `forgetLost` found in the store. It skips them next time, so that the last check before the commit is short. */
  readonly #checked = new Set<Staged>()
  #checkedAt = { vacuums: 0, ms: -Infinity }

  /**
   * Deletes the notes, and successors that are not in the table. Must not be called while a commit with these successors is in flight.
   * Throws StoreError.
   */
  async end(): Promise<void> {
    const keys = this.#notes === 0 ? [] : await noteKeys(this.#shard, this.#deps)
    if (keys.length > 0) await this.#deps.store.delete(keys)
    await this.#discard([...this.#staged.values()])
  }

  /**
   * Deletes unused successors. Any that a note lists are left to the orphan sweep: another leader may have taken over, and may commit them.
   */
  async #discard(all: readonly Staged[]): Promise<void> {
    const unused = all.filter(staged => this.#private.has(staged)).flatMap(({ adds }) => adds)
    await discard(this.#shard, [{ adds: unused.filter(({ path }) => !this.#shard.table.snapshot.hasFile(path)) }], this.#deps)
  }

  /** Forgets the successors of `files` because they are, or may be, committed. `end` then does not delete them. */
  release(files: readonly TableFile[]): void {
    for (const file of files) this.#staged.delete(sourceIdOf(file))
  }
}

async function noteKeys({ table }: MaintainedShard, { store }: MaintenanceDependencies): Promise<string[]> {
  const keys: string[] = []
  for (;;) {
    const page = await store.list(stagedNotePrefix(table.location), { limit: 1000, ...(keys.length > 0 && { after: keys.at(-1)! }) })
    keys.push(...page.map(({ key }) => key))
    if (page.length < 1000) return keys
  }
}

/** A note is only a hint: without it, its files are staged again. */
function parsedNote(bytes: Uint8Array | null): Note | null {
  try {
    const note = JSON.parse(Buffer.from(bytes ?? []).toString()) as Partial<Note> | null
    return Array.isArray(note?.staged) && Array.isArray(note.columns) ? (note as Note) : null
  } catch {
    return null
  }
}
