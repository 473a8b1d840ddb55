/**
 * Watches over recent commits for about a minute, and keeps the bytes of their data files (P4, P7).
 *
 * A VACUUM without retention deletes all files that the version it began with does not refer to, also those that were committed since.
 * delta-rs and Spark write "VACUUM END" into the log afterwards. Then the files are checked, and those that are gone are written again.
 * This is done a last time when the process stops or is replaced, because its successor does not have the bytes. The same timer makes the
 * table look for commits that another writer has replaced (`delta/recent-commits.ts`).
 *
 * Memory and time are bounded. A file is lost if a VACUUM deletes it more than a minute after its commit, if it is too large to be kept, or
 * if this process dies at the same time.
 */
import { atOnce } from '../at-once.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { Env, Timer } from '../env.ts'
import { bodyBytes } from '../objects/keys.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { release } from '../parquet/release.ts'
import type { FlushObserver } from './flush-observer.ts'

export interface CommittedFile {
  /** Relative to the table, as in the store and not as in the log. */
  readonly path: string
  /** Owned by `CommittedFiles` from now on, which releases the memory. */
  readonly parquet: readonly Uint8Array[]
}

export interface CommittedFilesDependencies {
  readonly env: Env
  readonly store: ObjectStore
  readonly trouble: FlushObserver['trouble']
}

/** Bytes kept over all tables. A file larger than a quarter of this is not kept. */
const BYTES_MAX = 32 * 1024 * 1024
const AGE_MAX_MS = 60_000
/** Time from a commit to the first check of its table. It doubles with each further check, up to the second value. */
const LOOK_AFTER_MS = 5000
const LOOK_AFTER_MAX_MS = 20_000
const LAST_LOOKS_AT_ONCE = 16

export interface WatchedTopic {
  readonly id: string
  readonly name: string
  readonly table: DeltaTable
  /** Its commits are not watched, because the id may be that of a topic that is led here again. */
  readonly isClosed?: boolean
  /** Reads the table, or makes it, if that has not been done yet. */
  readonly ensureTable?: () => Promise<void>
}

interface TableState {
  readonly topic: WatchedTopic
  readonly table: DeltaTable
  readonly files: Set<KeptFile>
  vacuums: number
  timer: Timer | null
  /** Time until the next check. */
  lookAfterMs: number
  looking: Promise<void> | null
}

interface KeptFile extends CommittedFile {
  readonly bytes: number
  readonly atMs: number
  /** Writes that use its memory, which must not be released meanwhile. If one fails, the garbage collector frees it. */
  users: number
}

export class CommittedFiles {
  readonly #deps: CommittedFilesDependencies
  readonly #states = new Map<string, TableState>()
  /** All files in the order of their commits. */
  readonly #order = new Map<KeptFile, TableState>()
  #bytes = 0
  #closing: Promise<void> | null = null

  constructor(deps: CommittedFilesDependencies) {
    this.#deps = deps
  }

  get bytes(): number {
    return this.#bytes
  }

  /** To be called after each of our commits, with the files that it added. */
  keep(topic: WatchedTopic, files: readonly CommittedFile[]): void {
    if (this.#closing !== null || topic.isClosed === true) return
    let state = this.#states.get(topic.id)
    if (state === undefined) {
      state = {
        topic,
        table: topic.table,
        files: new Set(),
        vacuums: topic.table.vacuums,
        timer: null,
        lookAfterMs: LOOK_AFTER_MS,
        looking: null,
      }
      this.#states.set(topic.id, state)
    }
    state.lookAfterMs = LOOK_AFTER_MS
    const atMs = this.#deps.env.clock.monotonic()
    for (const { path, parquet } of files) {
      const bytes = bodyBytes(parquet)
      if (bytes > BYTES_MAX / 4) {
        for (const piece of parquet) release(piece)
        continue
      }
      const file = { path, parquet, bytes, atMs, users: 0 }
      state.files.add(file)
      this.#order.set(file, state)
      this.#bytes += bytes
    }
    for (const [oldest, owner] of this.#order) {
      if (this.#bytes <= BYTES_MAX && atMs - oldest.atMs <= AGE_MAX_MS) break
      this.#drop(oldest, owner)
    }
    if (state.vacuums !== topic.table.vacuums) void this.#look(state)
    this.#arm(topic.id, state)
  }

  /**
   * Checks that the files of a commit are in the store, whatever their size, writes missing ones again, and calls `keep`. Throws
   * StoreError.
   */
  async settle(topic: WatchedTopic, files: readonly CommittedFile[]): Promise<void> {
    for (const file of files) await this.#writeIfGone(topic, file)
    this.keep(topic, files)
  }

  /** Writes a file of a table again. Returns false if its bytes are not kept any more. Throws StoreError. */
  async restore(topicId: string, path: string): Promise<boolean> {
    const state = this.#states.get(topicId)
    const file = [...(state?.files ?? [])].find(kept => kept.path === path)
    if (state === undefined || file === undefined) return false
    await this.#using(file, () => this.#write(state.topic, file))
    return true
  }

  /** Returns a copy of a range of a file, or null if the file is not kept in one piece. */
  read(topicId: string, path: string, start: number, end: number): Uint8Array | null {
    for (const { path: kept, parquet } of this.#states.get(topicId)?.files ?? []) {
      if (kept === path && parquet.length === 1) return new Uint8Array(parquet[0]!.subarray(start, end))
    }
    return null
  }

  /** Stops watching a topic. Resolves when nothing is written to its table any more. */
  async forget(topicId: string): Promise<void> {
    const state = this.#states.get(topicId)
    if (state === undefined) return
    this.#states.delete(topicId)
    state.timer?.cancel()
    for (const file of state.files) this.#drop(file, state)
    await state.looking
  }

  /** To be called when a VACUUM of another writer was seen in the log of the topic's table. */
  vacuumed(topicId: string): void {
    const state = this.#states.get(topicId)
    if (state !== undefined && this.#closing === null) void this.#look(state)
  }

  /** Checks the files a last time and releases them. Never rejects. */
  async close(): Promise<void> {
    this.#closing ??= atOnce(LAST_LOOKS_AT_ONCE, [...this.#states], async ([topicId, state]) => {
      state.timer?.cancel()
      await this.#lookLast(state)
      await this.forget(topicId)
    })
    await this.#closing
  }

  async #lookLast(state: TableState): Promise<void> {
    if (state.files.size === 0 || !state.table.isLoaded) return
    try {
      await state.table.catchUp(0)
    } catch (error) {
      this.#deps.trouble(state.topic, 'the table could not be looked at before the end of this process', error)
    }
    await state.looking
    if (state.vacuums !== state.table.vacuums) await this.#look(state)
  }

  #drop(file: KeptFile, state: TableState): void {
    if (!this.#order.delete(file)) return
    state.files.delete(file)
    this.#bytes -= file.bytes
    if (file.users === 0) for (const piece of file.parquet) release(piece)
  }

  #arm(topicId: string, state: TableState): void {
    if (state.timer !== null || this.#closing !== null || this.#states.get(topicId) !== state) return
    state.timer = this.#deps.env.clock.schedule(state.lookAfterMs, () => {
      state.timer = null
      void this.#tick(topicId, state)
    })
    state.lookAfterMs = Math.min(state.lookAfterMs * 2, LOOK_AFTER_MAX_MS)
  }

  async #tick(topicId: string, state: TableState): Promise<void> {
    try {
      await state.topic.ensureTable?.()
      await state.table.catchUp(LOOK_AFTER_MS / 2)
      await state.table.lookBack()
    } catch (error) {
      this.#deps.trouble(state.topic, 'the table could not be looked at and is looked at again', error)
    }
    if (state.vacuums !== state.table.vacuums) {
      state.lookAfterMs = LOOK_AFTER_MS
      await this.#look(state)
    }
    const beforeMs = this.#deps.env.clock.monotonic() - AGE_MAX_MS
    for (const file of state.files) if (file.atMs < beforeMs) this.#drop(file, state)
    if (state.files.size > 0 || state.table.recentCommits.length > 0) this.#arm(topicId, state)
    else if (this.#states.get(topicId) === state) this.#states.delete(topicId)
  }

  /** Writes files again that are gone. Never rejects: what failed is tried again at the next check. */
  #look(state: TableState): Promise<void> {
    state.looking ??= (async () => {
      try {
        // Another VACUUM, or the end of this one, may be seen meanwhile.
        while (state.vacuums !== state.table.vacuums) {
          const { vacuums } = state.table
          for (const file of state.files) await this.#using(file, () => this.#writeIfGone(state.topic, file))
          state.vacuums = vacuums
        }
      } catch (error) {
        this.#deps.trouble(state.topic, 'the files of a table could not be looked at after a VACUUM, and are looked at again', error)
      } finally {
        state.looking = null
      }
    })()
    return state.looking
  }

  /** Writes a file again if the table refers to it and the store does not have it. Throws StoreError. */
  async #writeIfGone(topic: WatchedTopic, file: CommittedFile): Promise<void> {
    const { table } = topic
    if (!table.snapshot.hasFile(file.path) || (await this.#deps.store.head(`${table.location}/${file.path}`)) !== null) return
    await this.#write(topic, file)
    this.#deps.trouble(topic, `a VACUUM without retention deleted a data file that the table needs; it was written again: ${file.path}`)
  }

  async #write({ table }: WatchedTopic, { path, parquet }: CommittedFile): Promise<void> {
    await this.#deps.store.put(`${table.location}/${path}`, parquet)
  }

  /** Keeps the memory of a file while the task runs. */
  async #using(file: KeptFile, task: () => Promise<void>): Promise<void> {
    file.users++
    await task()
    file.users--
  }
}
