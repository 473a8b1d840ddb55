/** Tells from the commits of one connection whether its consumer spends most of its time waiting for them. */

/** A consumer that begins to wait in the middle of one period is found at the end of the next, so within a minute. */
export const PERIOD_MS = 25_000
/** Commits that are answered sooner than this take about as long as on Kafka. */
const COMMIT_MS_MIN = 10
const PARTITIONS_MAX = 4096

export interface CommittedTopic {
  /** Empty if the request has the id instead. */
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly { readonly partitionIndex: number; readonly committedOffset: number }[]
}

/** A period in which a consumer has mostly waited. */
export interface Waiting {
  /** The fraction of the time in which a commit was unanswered. */
  readonly part: number
  readonly commitMs: number
  /** Null if no partition has had a second commit yet. */
  readonly recordsPerSecond: number | null
  readonly commitsPerSecond: number
}

interface Position {
  offset: number
  answeredMs: number
}

class Period {
  commits = 0
  /** Commits that were sent while an earlier offset of the same partition was unanswered. */
  unawaited = 0
  /** The sum of the times of all commits, and the time in which any was unanswered. */
  totalMs = 0
  waitedMs = 0
  offsets = 0
  /** The offsets that follow a known one, and the records between the two. */
  steps = 0
  records = 0
}

export class CommitCycle {
  /** The last commit of each partition. */
  readonly #positions = new Map<string, Position>()
  #period = new Period()
  #sinceMs: number
  #answeredMs: number

  /** All times are monotonic. */
  constructor(nowMs: number) {
    this.#sinceMs = this.#answeredMs = nowMs
  }

  /** Whether the consumer has recently committed this partition. `topic` is a name or an id. */
  has(topic: string, partition: number): boolean {
    return this.#positions.has(`${partition}/${topic}`)
  }

  /** Records a successful commit. Returns null unless it ends a period in which the consumer has mostly waited. */
  add(topics: readonly CommittedTopic[], sentMs: number, nowMs: number): Waiting | null {
    const period = this.#period
    let isAwaited = true
    for (const { name, topicId, partitions } of topics) {
      for (const { partitionIndex, committedOffset: offset } of partitions) {
        const key = `${partitionIndex}/${name || topicId}`
        const last = this.#positions.get(key)
        period.offsets++
        if (last === undefined) {
          if (this.#positions.size < PARTITIONS_MAX) this.#positions.set(key, { offset, answeredMs: nowMs })
          continue
        }
        period.steps++
        period.records += Math.max(0, offset - last.offset)
        isAwaited &&= offset === last.offset || sentMs >= last.answeredMs
        last.offset = offset
        last.answeredMs = nowMs
      }
    }
    period.commits++
    if (!isAwaited) period.unawaited++
    period.totalMs += nowMs - sentMs
    period.waitedMs += nowMs - Math.max(sentMs, this.#answeredMs)
    this.#answeredMs = nowMs
    return nowMs - this.#sinceMs < PERIOD_MS ? null : this.#endPeriod(nowMs)
  }

  #endPeriod(nowMs: number): Waiting | null {
    const { commits, unawaited, totalMs, waitedMs, offsets, steps, records } = this.#period
    const ms = nowMs - this.#sinceMs
    this.#period = new Period()
    this.#sinceMs = nowMs
    // A rebalance may have given these partitions to another member.
    for (const [key, { answeredMs }] of this.#positions) if (nowMs - answeredMs > 4 * PERIOD_MS) this.#positions.delete(key)
    const isStuck = steps > 0 && records === 0
    if (waitedMs <= ms / 2 || unawaited > commits / 4 || totalMs < commits * COMMIT_MS_MIN || isStuck) return null
    const recordsPerSecond = steps === 0 ? null : ((records / steps) * offsets * 1000) / ms
    return { part: waitedMs / ms, commitMs: totalMs / commits, recordsPerSecond, commitsPerSecond: (commits * 1000) / ms }
  }
}
