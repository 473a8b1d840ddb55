/**
 * The commits of groups with `bayou.commit.durability=buffered`, for one partition of `__consumer_offsets` (ADR 7). A commit is answered
 * before it is durable if its loss can only make the group read records again. The buffer keeps the newest such offset of each partition,
 * and writes it after `HOLD_MS`, or before any other write.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { Clock, Timer } from '../../storage/env.ts'
import { BUFFERED_COMMITS_MS } from '../config/group-settings.ts'
import type { GroupEntry } from './group-entry.ts'
import { REWRITE_SHARE } from './offset-table.ts'
import type { GroupLogger, GroupMetrics } from './ports.ts'
import type { CommittedOffset, OffsetCommit } from './records.ts'

/** A consumer that commits after each record causes one record in the log for each of its partitions in this time. */
const HOLD_MS = 100

export interface CommitBufferOptions {
  readonly clock: Clock
  readonly log: GroupLogger
  readonly metrics: GroupMetrics
  /** Writes offsets. Unless `isForward`, the write counts in `GroupEntry.changes`. */
  readonly write: (entry: GroupEntry, commits: readonly OffsetCommit[], isForward: boolean, done: (errorCode: number) => void) => void
}

/** Commits of one group that were answered, and go into one write. */
interface Answered {
  /** The monotonic time of the first. */
  readonly sinceMs: number
  readonly commits: Map<string, OffsetCommit>
}

export class CommitBuffer {
  readonly #options: CommitBufferOptions
  #held = new Map<GroupEntry, Answered>()
  /** What is held or being written, oldest first. */
  readonly #atRisk = new Set<Answered>()
  /** For each group with commits that may not be durable: the last offset of each of their partitions. */
  readonly #newest = new WeakMap<GroupEntry, Map<string, number>>()
  #timer: Timer | null = null
  /** Whether the last write has succeeded. A log that has taken none yet may be read-only. */
  #isWritable = false

  constructor(options: CommitBufferOptions) {
    this.#options = options
  }

  /** Whether the group may have commits that were answered and are not durable. */
  has(entry: GroupEntry): boolean {
    return this.#newest.has(entry)
  }

  /** Takes a commit. `done` is called at once if that is safe and `mayAnswer` is true, and otherwise when the write has ended. */
  commit(entry: GroupEntry, commits: readonly OffsetCommit[], mayAnswer: boolean, done: (errorCode: number) => void): void {
    const newest = this.#newest.getOrInsertComputed(entry, () => new Map())
    let isForward = true
    for (const commit of commits) {
      const { topic, partition, value } = commit
      const key = keyOf(commit)
      isForward &&= canFallBack(value, entry.offsets.get(topic, partition)) && value.offset >= (newest.get(key) ?? 0)
      newest.set(key, value.offset)
    }
    if (!mayAnswer || !isForward || entry.changes > 0 || !this.#keepsUp()) return this.#write(entry, commits, isForward, done)
    this.#hold(entry, commits)
    done(KafkaError.NONE)
  }

  /** Writes what is held. Must be called before any other write, so that the log has the order of the requests. */
  drain(): void {
    if (this.#timer === null) return
    this.#timer.cancel()
    this.#timer = null
    const held = this.#held
    this.#held = new Map()
    for (const [entry, answered] of held) {
      entry.writes--
      this.#write(entry, [...answered.commits.values()], true, errorCode => {
        this.#atRisk.delete(answered)
        if (errorCode === KafkaError.NONE) return
        const fields = { group: entry.group.id, errorCode }
        this.#options.log.warn(fields, 'buffered commits may not have been stored; their group may read some records again')
      })
    }
  }

  #keepsUp(): boolean {
    const [oldest] = this.#atRisk
    return this.#isWritable && (oldest === undefined || this.#options.clock.monotonic() - oldest.sinceMs < BUFFERED_COMMITS_MS)
  }

  #hold(entry: GroupEntry, commits: readonly OffsetCommit[]): void {
    const { clock, metrics } = this.#options
    let answered = this.#held.get(entry)
    if (answered === undefined) {
      answered = { sinceMs: clock.monotonic(), commits: new Map() }
      this.#held.set(entry, answered)
      this.#atRisk.add(answered)
      entry.writes++
    }
    const count = answered.commits.size + commits.length
    for (const commit of commits) answered.commits.set(keyOf(commit), commit)
    // This counts the offsets that were replaced. The others are counted when they are durable.
    metrics.offsetsCommitted?.(count - answered.commits.size)
    this.#timer ??= clock.schedule(HOLD_MS, () => this.drain())
  }

  #write(entry: GroupEntry, commits: readonly OffsetCommit[], isForward: boolean, done: (errorCode: number) => void): void {
    this.#options.write(entry, commits, isForward, errorCode => {
      this.#isWritable = errorCode === KafkaError.NONE
      if (this.#isWritable && entry.writes === 0) this.#newest.delete(entry)
      done(errorCode)
    })
  }
}

function keyOf({ topic, partition }: OffsetCommit): string {
  return `${partition}/${topic}`
}

/** Whether a group that loses this commit skips no record: it has a durable offset that is not ahead, and does not expire much sooner. */
function canFallBack(commit: CommittedOffset, durable: CommittedOffset | undefined): boolean {
  if (durable?.topicId !== commit.topicId || durable.offset < 0 || durable.offset > commit.offset) return false
  const { commitTimestampMs, expireTimestampMs } = durable
  return expireTimestampMs === -1 || commit.commitTimestampMs - commitTimestampMs < REWRITE_SHARE * (expireTimestampMs - commitTimestampMs)
}
