/**
 * The state of a log at some version: the fold of its actions, tombstones included. Statistics and tags are nine tenths of a log, so for a
 * live file it keeps only where the add action is, and a checkpoint reads that a second time (ADR 10).
 */
import { decodePath, fileKey } from './actions.ts'
import type { AddFile, Commit, Metadata, Protocol, RemoveFile, Txn } from './actions.ts'

/** A commit, or some rows of a checkpoint. Without `hasDetails`, add actions may lack all but their path, size and deletion vector. */
export type LogPortion = (hasDetails: boolean) => Partial<Commit>

interface LiveFile {
  readonly path: string
  readonly size: number
  readonly portion: LogPortion
  /** Its place among the add actions of the portion. */
  readonly index: number
}

export class LogState {
  protocol: Protocol | undefined
  metadata: Metadata | undefined
  /** In the order of the log. */
  readonly files = new Map<string, LiveFile>()
  readonly removes = new Map<string, RemoveFile>()
  readonly txns = new Map<string, Txn>()

  apply(portion: LogPortion): void {
    const commit = portion(false)
    if (commit.protocol !== undefined) this.protocol = commit.protocol
    if (commit.metadata !== undefined) this.metadata = commit.metadata
    for (const remove of commit.removes ?? []) {
      const key = fileKey(remove)
      this.files.delete(key)
      this.removes.set(key, remove)
    }
    for (const [index, add] of (commit.adds ?? []).entries()) {
      const key = fileKey(add)
      this.removes.delete(key)
      this.files.delete(key)
      this.files.set(key, { path: add.path, size: add.size, portion, index })
    }
    for (const txn of commit.txns ?? []) this.txns.set(txn.appId, txn)
  }

  /** The add actions of the live files, with their details. Holds one portion at a time. */
  *adds(): Generator<AddFile> {
    let read: { readonly portion: LogPortion; readonly adds: readonly AddFile[] } | undefined
    for (const { portion, index } of this.files.values()) {
      if (read?.portion !== portion) read = { portion, adds: portion(true).adds! }
      yield read.adds[index]!
    }
  }

  /** Drops the tombstones that are older than `beforeMs`. */
  forgetRemoves(beforeMs: number): void {
    for (const [key, { deletionTimestamp = 0 }] of this.removes) if (deletionTimestamp < beforeMs) this.removes.delete(key)
  }

  /**
   * Returns the decoded paths of the tombstones that are older than `beforeMs`, without paths that are live with another deletion vector;
   * and the time of the oldest tombstone that is younger, null if there is none.
   */
  expired(beforeMs: number): { readonly paths: string[]; readonly oldestKeptMs: number | null } {
    const live = this.#livePaths()
    const paths: string[] = []
    let oldestKeptMs = Infinity
    for (const remove of this.removes.values()) {
      const removedMs = remove.deletionTimestamp ?? 0
      if (removedMs >= beforeMs) oldestKeptMs = Math.min(oldestKeptMs, removedMs)
      else if (!live.has(decodePath(remove.path))) paths.push(decodePath(remove.path))
    }
    return { paths, oldestKeptMs: oldestKeptMs === Infinity ? null : oldestKeptMs }
  }

  /** Returns those of the decoded `paths` that are neither live nor removed at or after `removedSinceMs`. */
  unreferenced(paths: readonly string[], removedSinceMs: number): string[] {
    const referenced = this.#livePaths()
    for (const remove of this.removes.values()) {
      if ((remove.deletionTimestamp ?? 0) >= removedSinceMs) referenced.add(decodePath(remove.path))
    }
    return paths.filter(path => !referenced.has(path))
  }

  #livePaths(): Set<string> {
    return new Set(this.files.values().map(({ path }) => decodePath(path)))
  }
}
