/**
 * The Delta log of a current-state table, for the leader that maintains the table. A version may also need *notes*: an object outside the
 * log that remembers deletes and waiting changes between upserts. Notes that newer ones have replaced are deleted here.
 */
import { encodeCommit } from '../delta/actions.ts'
import type { Metadata } from '../delta/actions.ts'
import { commitOf } from '../delta/change.ts'
import type { TableChange } from '../delta/change.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { DeltaError } from '../delta/errors.ts'
import { checkpointKey } from '../delta/log-files.ts'
import { stateOf } from '../delta/table-state.ts'
import type { TableState } from '../delta/table-state.ts'
import { DeltaTable } from '../delta/table.ts'
import { TableUpkeep } from '../delta/upkeep.ts'
import type { UpkeepOptions } from '../delta/upkeep.ts'
import type { Env } from '../env.ts'
import { createOnce } from '../log/create-once.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey, notesPrefix } from '../paths.ts'
import { allEnded } from '../tasks/all-ended.ts'
import { isSameLog, noteLog } from './same-log.ts'
import { strayCommit } from './stray-commit.ts'
import { notesKeyOf } from './table-format.ts'

export interface TableLogParts {
  readonly store: ObjectStore
  readonly env: Env
  readonly checkpoints: CheckpointEngine
  readonly location: string
  /** For others than the maintainer, who must delete nothing. */
  readonly isReadOnly?: boolean
  readonly upkeep: UpkeepOptions & { readonly deletedFileRetentionMs: number }
}

const SWEEP_MS = 6 * 3_600_000
const NOTES_CLEANED_MS = 600_000
const PAGE = 1000

/** Methods throw StoreError and DeltaError. One call at a time. */
export class TableLog {
  readonly #parts: TableLogParts
  #open: { readonly table: DeltaTable; readonly upkeep: TableUpkeep }
  #sweep: { readonly atMs: number; readonly after: string | null } = { atMs: -Infinity, after: null }
  /** When to delete old notes next. Infinity while no older notes are known. */
  #notesDueMs = -Infinity

  constructor(parts: TableLogParts) {
    this.#parts = parts
    this.#open = this.#opened()
  }

  get table(): DeltaTable {
    return this.#open.table
  }

  get upkeep(): TableUpkeep {
    return this.#open.upkeep
  }

  /** Returns the newest version, or null if there is no table. */
  async read(): Promise<TableState | null> {
    const { store, env, location, isReadOnly } = this.#parts
    if ((await allEnded([isSameLog(store, this.table), this.#hasBeginning()])).includes(false)) this.#open = this.#opened()
    try {
      await this.table.poll()
    } catch (error) {
      const stray = await strayCommit(store, env.clock, location, error)
      if (stray === null && !(error instanceof DeltaError && error.kind === 'missing')) throw error
      if (stray !== null && isReadOnly !== true) await store.delete([stray])
      this.#open = this.#opened()
      return null
    }
    await noteLog(store, this.table)
    return stateOf(this.table)
  }

  /** Creates the table if `read` found none. Returns false if the change is not in the table and never will be. */
  async commit(change: TableChange & { readonly metadata?: Metadata | undefined }, signal: AbortSignal): Promise<boolean> {
    const { store, env, location } = this.#parts
    this.#notesDueMs = Math.min(this.#notesDueMs, env.clock.monotonic() + NOTES_CLEANED_MS)
    if (this.table.isLoaded) {
      const outcome = await this.table.commit(change)
      if (outcome.kind === 'suspended') throw new DeltaError('unsupported', outcome.reason)
      await noteLog(store, this.table)
      return outcome.kind === 'committed'
    }
    const metadata = change.metadata!
    const body = encodeCommit({ ...commitOf(change, env.clock.now(), null), metadata })
    const isMine = (bytes: Uint8Array): boolean => Buffer.from(bytes).includes(change.commitId)
    const { kind } = await createOnce(store, env, deltaCommitKey(location, 0), [body], isMine, { signal })
    if (kind === 'aborted') throw new StoreError('timeout', `${location}: the store did not say whether the table was made`)
    await this.read()
    return kind === 'created'
  }

  /** Whether `keepUp` has something to do. Costs no request. */
  get isUpkeepDue(): boolean {
    const { upkeep, table } = this
    const nowMs = this.#parts.env.clock.monotonic()
    return (
      table.isLoaded &&
      (upkeep.checkpointDue || upkeep.isLogCleaningDue || upkeep.isVacuumDue || this.#isSweepDue || nowMs >= this.#notesDueMs)
    )
  }

  /** Writes a checkpoint, and deletes what no reader needs any more, as far as that is due. */
  async keepUp(): Promise<void> {
    const { env, upkeep: options } = this.#parts
    if ((await this.read()) === null) return
    const { upkeep } = this
    if (upkeep.checkpointDue) await upkeep.checkpoint()
    if (upkeep.isLogCleaningDue) await upkeep.cleanLog()
    if (upkeep.isVacuumDue) await upkeep.vacuum()
    if (this.#isSweepDue) this.#sweep = { atMs: env.clock.monotonic(), after: (await upkeep.sweep(this.#sweep.after)).after }
    if (env.clock.monotonic() < this.#notesDueMs) return
    const areLeft = await this.deleteNotes(env.clock.now() - options.deletedFileRetentionMs)
    this.#notesDueMs = areLeft ? env.clock.monotonic() + NOTES_CLEANED_MS : Infinity
  }

  /** Deletes the notes that were replaced before `beforeMs`. Returns whether other replaced notes are left. */
  async deleteNotes(beforeMs: number): Promise<boolean> {
    const { store, location } = this.#parts
    const newest = notesKeyOf(location, this.table.snapshot.txns) ?? ''
    for (;;) {
      const page = (await store.list(notesPrefix(location), { limit: PAGE })).filter(({ key }) => key <= newest)
      const old = page.filter((_, at) => (page[at + 1]?.modifiedMs ?? Infinity) < beforeMs)
      if (old.length > 0) await store.delete(old.map(({ key }) => key))
      if (old.length < PAGE - 1) return page.length - old.length > 1
    }
  }

  get #isSweepDue(): boolean {
    const { atMs, after } = this.#sweep
    return (after !== null || this.#parts.env.clock.monotonic() - atMs > SWEEP_MS) && this.upkeep.mayHaveOrphans
  }

  /** A deletion of the folder may have missed the newest commit, which is all that `isSameLog` looks at. */
  async #hasBeginning(): Promise<boolean> {
    const { isLoaded, location, checkpoint } = this.table
    const has = async (key: string): Promise<boolean> => (await this.#parts.store.head(key)) !== null
    if (!isLoaded || (await has(deltaCommitKey(location, Math.max(0, checkpoint.version))))) return true
    return checkpoint.version >= 0 && (await has(checkpointKey(location, checkpoint.version)))
  }

  #opened(): { readonly table: DeltaTable; readonly upkeep: TableUpkeep } {
    const { store, env, checkpoints, location, upkeep } = this.#parts
    const table = new DeltaTable(store, env, location, { checkpoints, ...(upkeep.warn && { warn: upkeep.warn }) })
    return { table, upkeep: new TableUpkeep(store, env, table, checkpoints, upkeep) }
  }
}
