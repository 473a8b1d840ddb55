/** Writes versions of a table's log, each of which exactly one writer can create (P4). */
import type { Env } from '../env.ts'
import { createOnce } from '../log/create-once.ts'
import { provingAbsence } from '../objects/absence.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey } from '../paths.ts'
import { assertNever } from '../types.ts'
import { encodeCommit, logFileBytesLimit, parseCommit, parseCommitInSlices } from './actions.ts'
import type { Commit } from './actions.ts'
import { readCommit } from './load.ts'
import { listLog } from './log-files.ts'
import type { RecentCommits } from './recent-commits.ts'
import type { TableOptions } from './table-options.ts'

/** If a commit took longer than this, the tail of the log is read to find out whether it counts. */
export const validityMs = 60_000

export type Written =
  | { readonly kind: 'created' }
  /** Another writer has created the version. */
  | { readonly kind: 'taken'; readonly commit: Commit }
  /** Created after the log was cleaned up past the version: it is in no history that readers see. */
  | { readonly kind: 'hole' }

export class LogWriter {
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #location: string
  readonly #options: TableOptions
  readonly #recent: RecentCommits

  constructor(store: ObjectStore, env: Env, location: string, recent: RecentCommits, options: TableOptions) {
    this.#store = store
    this.#env = env
    this.#location = location
    this.#recent = recent
    this.#options = options
  }

  /**
   * Writes the commit at a version, or returns the commit that another writer made there. Throws StoreError if the store does not answer in
   * time; then the commit may be in the log, now or later.
   */
  async write(version: number, commit: Commit, commitId: string): Promise<Written> {
    await this.keepCopies()
    const { clock } = this.#env
    const key = deltaCommitKey(this.#location, version)
    const lines = encodeCommit(commit)
    const startedMs = clock.monotonic()
    const abort = new AbortController()
    const timer = clock.schedule(this.#options.commitTimeoutMs ?? 30_000, () => abort.abort())
    try {
      // Commits of other writers may be large, so they are only searched for the id here, and parsed in time slices below.
      const isMine = (bytes: Uint8Array): boolean =>
        Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(commitId) &&
        parseCommit(bytes, key).commitInfo?.bayouCommitId === commitId
      const outcome = await createOnce(this.#store, this.#env, key, [lines], isMine, {
        signal: abort.signal,
        winnerBytesMax: logFileBytesLimit,
      })
      switch (outcome.kind) {
        case 'aborted':
          throw new StoreError('timeout', `${key}: the store did not say whether it was written`)
        case 'taken':
          return { kind: 'taken', commit: await parseCommitInSlices(outcome.winner, key, clock) }
        case 'created': {
          const isLate = clock.monotonic() - startedMs > validityMs
          if (isLate && !(await this.#isInHistory(version, commitId))) return { kind: 'hole' }
          this.#recent.add(version, commit, lines)
          return { kind: 'created' }
        }
        default:
          return assertNever(outcome)
      }
    } finally {
      timer.cancel()
    }
  }

  /**
   * Makes copies of our recent commits durable outside the table, because a writer without conditional writes may still overwrite such a
   * commit. If the table's last commit is overwritten, its `txn` actions are missing too, so the next leader flushes its records again. The
   * `txn` actions of a later commit would hide the loss, so the next leader needs copies of all commits but the last.
   */
  async keepCopies(): Promise<void> {
    const copies = this.#recent.copiesNotDurable
    if (copies.length === 0 || this.#options.owner?.keepCopies === undefined) return
    await this.#options.owner.keepCopies(copies)
    this.#recent.markCopiesDurable(copies)
  }

  /** Whether a version that was written late belongs to the log that readers see: no version is missing before it or after it. */
  async #isInHistory(version: number, commitId: string): Promise<boolean> {
    const commit = await readCommit(provingAbsence(this.#store), this.#location, version, this.#env.clock)
    if (commit?.commitInfo?.bayouCommitId !== commitId) return false
    if (version > 0 && (await provingAbsence(this.#store).head(deltaCommitKey(this.#location, version - 1))) === null) return false
    const { commits, checkpoints } = await listLog(this.#store, this.#location, version)
    const isFollowedByCheckpoint = checkpoints.some(checkpoint => checkpoint.version > version)
    return (!isFollowedByCheckpoint && commits.length <= 1) || commits.includes(version + 1)
  }
}
