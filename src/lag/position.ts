/** What a coordinator remembers of one group in one partition between measurements. Times are Unix milliseconds. */
import type { TimedOffset } from '../../storage/parquet/time-query.ts'
import type { Answer } from './record-times.ts'

/** A group that returns after this time starts afresh. A consumer that keeps crashing returns sooner: Kubernetes waits five minutes. */
const REST_MS = 1_800_000
/** After this time it starts afresh once for each offset, as a job does that runs every few minutes. */
const SHORT_REST_MS = 60_000

export interface Observation {
  /** Null if nothing is committed. */
  readonly offset: number | null
  /** Without a commit, the group has no use for the records before this offset. */
  readonly beganAt: number
  readonly committedMs: number | null
  /** Whether a member reads the partition. */
  readonly isAssigned: boolean
  readonly records: number
  readonly logStartOffset: number
  readonly highWatermark: number
}

export class Position {
  readonly partition: number
  seen: Observation
  /** The latest time at which the offset can have changed. */
  movedMs: number
  searchedMs = 0
  /** The offsets that the log start has passed before the group did. */
  deletedUnread = 0
  /** By how much the age of the next record exceeds the age that retention counts. */
  lateMs = 0
  #countedTo = 0
  #wasAssigned = false
  #hasReturned = false
  /** When the group was last seen with nothing to read, came back after a rest, or the transaction that held it ended. */
  #excusedMs = 0
  #next: TimedOffset | null = null
  /** No record that waits for the group lies between its offset and this one. */
  #emptyTo = 0
  /** The age that the last search found, which stands in until the next one. */
  #lastAgeMs: number | null = null
  #openOffset: number | null = null

  constructor(partition: number, seen: Observation, nowMs: number) {
    this.partition = partition
    this.seen = seen
    this.movedMs = Math.min(nowMs, seen.committedMs ?? nowMs)
  }

  observe(seen: Observation, nowMs: number): void {
    const { offset, logStartOffset } = seen
    if (offset !== this.seen.offset) {
      this.movedMs = Math.min(nowMs, seen.committedMs ?? nowMs)
      this.#next = null
      this.#emptyTo = 0
      this.#hasReturned = false
    }
    // `beganAt` falls back if another consumer has read the start at the wrong moment, so that alone makes no record wait.
    if (offset === null && seen.beganAt > this.nextOffset) this.#next = this.#lastAgeMs = null
    if (offset === null) this.#emptyTo = Math.max(this.#emptyTo, seen.beganAt)
    // A consumer without a commit may have begun at the end under another coordinator, so only the records that arrive later are known to wait for it.
    if (offset === null && seen.isAssigned && !this.#wasAssigned) {
      this.#next = this.#lastAgeMs = null
      this.#emptyTo = seen.highWatermark
    }
    this.#wasAssigned ||= seen.isAssigned
    if (this.#next !== null && this.#next.offset < logStartOffset) this.#next = null
    if (offset !== null) this.deletedUnread += Math.max(0, logStartOffset - Math.max(offset, this.#countedTo))
    this.#countedTo = logStartOffset
    this.seen = seen
    if (this.isBehind) return
    this.#lastAgeMs = null
    this.#excusedMs = nowMs
  }

  /** The group has a member again. If it has rested, the time before `nowMs` does not count as a stall. */
  returnAfter(restedMs: number, nowMs: number): void {
    if (restedMs < (this.#hasReturned ? REST_MS : SHORT_REST_MS)) return
    this.#hasReturned = true
    this.#excusedMs = nowMs
  }

  get isBehind(): boolean {
    return this.seen.records > 0 && this.#emptyTo < this.seen.highWatermark
  }

  /** Where the next record has to be searched; null if it is known, or there is none. */
  get searchFrom(): number | null {
    return this.isBehind && this.#next === null ? this.nextOffset : null
  }

  get nextOffset(): number {
    return this.#next?.offset ?? Math.max(this.seen.offset ?? 0, this.seen.logStartOffset, this.#emptyTo)
  }

  /** A group that has committed beyond the start of an open transaction reads uncommitted records, and does not wait for it. */
  get isAtOpenTransaction(): boolean {
    return this.#openOffset === this.nextOffset
  }

  learn({ openOffset, next, lateMs = 0 }: Answer, nowMs: number): void {
    if (this.isAtOpenTransaction && openOffset !== this.#openOffset) this.#excusedMs = nowMs
    // The next record may have been aborted, and some clients commit nothing until a later one arrives.
    if (openOffset !== this.#openOffset && this.nextOffset >= (this.#openOffset ?? Infinity)) this.#next = null
    this.#openOffset = openOffset
    if (next !== undefined) this.searchedMs = nowMs
    if (next === 'none') this.#emptyTo = this.seen.highWatermark
    if (typeof next !== 'object') return
    this.#next = { offset: next.offset, timestampMs: Math.min(nowMs, next.timestampMs) }
    this.lateMs = lateMs
    this.#lastAgeMs = this.ageMs(nowMs)
  }

  /** The age of the next record; null if it is not known. */
  ageMs(nowMs: number): number | null {
    if (!this.isBehind) return 0
    if (this.#next === null) return this.#lastAgeMs
    return this.#next.timestampMs < 0 ? null : Math.max(0, nowMs - this.#next.timestampMs)
  }

  /** For how long the offset has stood still while a record waited. */
  stalledMs(nowMs: number): number {
    // A single offset that was not searched yet may be the marker of a transaction.
    if (!this.isBehind || (this.#next === null && this.seen.records === 1)) return 0
    return nowMs - Math.max(this.movedMs, this.#excusedMs, this.#next?.timestampMs ?? 0)
  }
}
