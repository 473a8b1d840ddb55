/** Finds the next record of a group at the leader of its partition. Searches that need the store are rationed (ADR 7). */
import { agesFromMs } from '../../storage/delta/retained.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { Clock } from '../../storage/env.ts'
import type { TimedOffset } from '../../storage/parquet/time-query.ts'
import { isOwnDataFile } from '../../storage/paths.ts'
import { PacedTasks } from '../../storage/tasks/paced-tasks.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Logger } from '../logging/logging.ts'
import type { Topics } from '../topics/topics.ts'

/** The brokers of a cluster together search the store once in this time, on average. */
export const SEARCH_EVERY_MS = 4000
export const SEARCHES_SAVED_MAX = 100
const SEARCHES_AT_ONCE = 16
/** Every record waits for its flush, so a shorter lateness is not reported. */
const LATE_MS_MIN = 3_600_000

/** Without an offset, the record is not searched. */
export type Question = readonly [topicId: TopicId, partition: number, fromOffset: number | null]

export interface Answer {
  /** Where the first open transaction begins; null if there is none. */
  readonly openOffset: number | null
  /** Absent if no search was made. `none`: no record is left, only transaction markers, aborted records or gaps. */
  readonly next?: TimedOffset | 'none' | 'failed'
  /** How long after the timestamp of `next` its retention began to count, as for loaded history. */
  readonly lateMs?: number
}

export interface RecordTimesDeps {
  readonly clock: Clock
  readonly log: Pick<Logger, 'warn'>
  readonly topics: Pick<Topics, 'partition'>
  readonly engine: Pick<StorageEngine, 'shardOf'>
  readonly brokerCount: () => number
}

export class RecordTimes {
  readonly #deps: RecordTimesDeps
  #searches = SEARCHES_SAVED_MAX
  #refilledMs: number

  constructor(deps: RecordTimesDeps) {
    this.#deps = deps
    this.#refilledMs = deps.clock.monotonic()
  }

  /** The first questions get the searches that are left. The answer is null for a partition that this broker does not lead. */
  answer(questions: readonly Question[], mayUseStore = true): Promise<(Answer | null)[]> {
    const tasks = new PacedTasks(this.#deps.clock, SEARCHES_AT_ONCE)
    const answers = new Map<string, Promise<Answer | null>>()
    return Promise.all(
      questions.map(question => {
        return answers.getOrInsertComputed(question.join(), () => tasks.run(() => this.#answer(question, mayUseStore)))
      }),
    )
  }

  async #answer([topicId, partition, fromOffset]: Question, mayUseStore: boolean): Promise<Answer | null> {
    const log = this.#deps.topics.partition(topicId, partition)
    if (log === null) return null
    const openOffset = log.lastStableOffset < log.highWatermark ? log.lastStableOffset : null
    // A mirror may not have copied the record yet.
    if (fromOffset === null || fromOffset >= log.highWatermark) return { openOffset }
    try {
      const search = log.firstRecordFrom?.(fromOffset, () => mayUseStore && this.#takeSearch())
      if (!search) return { openOffset }
      const next = await search
      if (next === null) return { openOffset, next: 'none' }
      const lateMs = this.#agesFromMs(topicId, partition, next) - next.timestampMs
      return { openOffset, next, ...(lateMs > LATE_MS_MIN && { lateMs }) }
    } catch (error) {
      this.#deps.log.warn({ err: error, topicId, partition }, 'the lag of groups could not be measured')
      return { openOffset, next: 'failed' }
    }
  }

  /** The timestamp counts in a mirror, which follows its source, and in the files of other programs. */
  #agesFromMs(topicId: TopicId, partition: number, { offset, timestampMs }: TimedOffset): number {
    const shard = this.#deps.engine.shardOf(topicId, partition)
    if (shard === null || shard.config.isMirror === true) return timestampMs
    if (offset >= (shard.partition(partition)?.flushedOffset ?? Infinity)) return this.#deps.clock.now()
    const [file] = shard.table.isLoaded ? shard.table.snapshot.filesFrom(partition, offset) : []
    return file !== undefined && isOwnDataFile(file.key) ? agesFromMs(file) : timestampMs
  }

  #takeSearch(): boolean {
    const nowMs = this.#deps.clock.monotonic()
    const earned = (nowMs - this.#refilledMs) / (SEARCH_EVERY_MS * Math.max(1, this.#deps.brokerCount()))
    this.#searches = Math.min(SEARCHES_SAVED_MAX, this.#searches + earned)
    this.#refilledMs = nowMs
    if (this.#searches < 1) return false
    this.#searches--
    return true
  }
}
