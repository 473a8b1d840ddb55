/** What a coordinator remembers of one group in one partition between measurements. Times are Unix milliseconds. */
import type { TimedOffset } from '../../storage/parquet/time-query.ts'
import type { Answer } from './record-times.ts'

/** The default of `max.poll.interval.ms`: a healthy consumer may work on one batch for so long. */
export const STALL_MS = 300_000
/** A group that returns after this time starts afresh. A consumer that keeps crashing returns sooner: Kubernetes waits five minutes. */
const REST_MS = 1_800_000
/** After this time it starts afresh once for each offset, as a job does that runs every few minutes. */
const SHORT_REST_MS = 60_000
/** kafkajs commits only after all records of a fetch, so a member gets this much time for each record that it may have fetched. */
const RECORD_MS = 100
const BATCH_MS_MAX = 3_600_000
/** A partition that so many members have held at the same offset makes its consumer crash. */
const CRASHED_MEMBERS = 3
/** Clients fetch all their partitions in turn, so a member that has caught up so often in one of them has passed over the others. */
const LAPS_MAX = 3

export interface Observation {
  /** Null if nothing is committed. */
  readonly offset: number | null
  /** The offset from which the lag counts. */
  readonly from: number
  readonly committedMs: number | null
  /** The member that reads the partition. */
  readonly member: string | null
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
  /** The offsets that the group has got through, and those that have arrived, since the first observation. */
  consumed = 0
  arrived = 0
  /** The offsets that the log start has passed before the group did, and when that was last seen to happen. */
  deletedUnread = 0
  deletedMs = 0
  /** By how much the age of the next record exceeds the age that retention counts. */
  lateMs = 0
  /** Set by `judge`. It stays set until the offset moves, or no record waits. */
  isStuck = false
  #countedTo = 0
  #firstEnd: number
  #hasReturned = false
  /** When the group was last seen with nothing to read, came back after a rest, or the transaction that held it ended. */
  #excusedMs = 0
  #next: TimedOffset | null = null
  /** No record lies between the group's offset and this one. */
  #emptyTo = 0
  /** Without a commit, a new member may have skipped the records before this offset. */
  #skippedTo = 0
  /** Whether a record waited when the partition was last seen with a member. */
  #wasBehind = false
  /** The last member, and how many have held the partition at this offset. */
  #member: string | null = null
  #members = 0
  /** The offsets that waited when the member last made progress in any partition, and that time. */
  #backlog = 0
  #progressMs = 0
  /** A lap ends when the offset reaches the high watermark of its beginning. */
  #lapEnd = 0
  #lapsMs: readonly number[] = []
  /** The age that the last search found, which stands in until the next one. */
  #lastAgeMs: number | null = null
  #openOffset: number | null = null

  constructor(partition: number, seen: Observation, nowMs: number) {
    this.partition = partition
    this.seen = seen
    this.movedMs = Math.min(nowMs, seen.committedMs ?? nowMs)
    this.#firstEnd = seen.highWatermark
  }

  /**
   * Decides which partitions of one member are stuck, as of `atMs`. A partition is not while it waits for its turn: the member works through
   * a large batch or through its other partitions.
   */
  static judge(positions: readonly Position[], atMs: number): void {
    const most = (of: (one: Position) => number): number => positions.reduce((max, one) => Math.max(max, of(one)), 0)
    const progressMs = most(one => one.movedMs)
    for (const one of positions) {
      if (one.#backlog === 0 || one.#progressMs !== progressMs)
        one.#backlog = one.isBehind ? one.seen.highWatermark - Math.max(one.seen.offset ?? 0, one.seen.logStartOffset) : 0
      one.#progressMs = progressMs
    }
    const batchMs = Math.min(BATCH_MS_MAX, RECORD_MS * most(one => one.#backlog))
    const lappedMs = most(one => one.#lapsMs.at(-LAPS_MAX) ?? 0)
    for (const one of positions) {
      const stalledMs = one.stalledMs(atMs)
      const patienceMs = one.seen.member === null || one.isCrashing ? STALL_MS : Math.max(STALL_MS, batchMs)
      const hasTurn = Math.min(stalledMs, atMs - progressMs) >= patienceMs || lappedMs > atMs - stalledMs
      one.isStuck = stalledMs >= STALL_MS && !one.isAtOpenTransaction && (one.isStuck || hasTurn)
    }
  }

  observe(seen: Observation, nowMs: number): void {
    const { offset, member, logStartOffset, highWatermark } = seen
    if (seen.from !== this.seen.from || offset !== this.seen.offset) {
      this.#next = null
      this.#emptyTo = this.#skippedTo = 0
    }
    if (offset !== this.seen.offset) this.#move(seen, nowMs)
    if (member !== null && member !== this.#member) {
      if (offset === null && member !== this.seen.member && !this.#wasBehind) this.#skip(highWatermark)
      this.#member = member
      this.#members++
      this.#backlog = 0
    }
    this.arrived = Math.max(this.arrived, highWatermark - this.#firstEnd)
    if (offset !== null) this.#countDeleted(offset, logStartOffset, nowMs)
    this.#countedTo = logStartOffset
    if (this.#next !== null && this.#next.offset < logStartOffset) this.#next = null
    this.seen = seen
    if (member !== null) this.#wasBehind = this.isBehind
    if (this.isBehind) return
    this.#lastAgeMs = null
    this.#excusedMs = nowMs
  }

  #move({ offset, committedMs, highWatermark }: Observation, nowMs: number): void {
    this.movedMs = Math.min(nowMs, committedMs ?? nowMs)
    this.#hasReturned = this.isStuck = false
    this.#members = Math.min(this.#members, 1)
    if (offset === null) return
    this.consumed += Math.max(0, Math.min(offset, highWatermark) - Math.max(this.seen.from, this.seen.logStartOffset))
    if (offset < this.#lapEnd) return
    this.#lapEnd = highWatermark
    this.#lapsMs = [...this.#lapsMs, this.movedMs].slice(-LAPS_MAX)
  }

  #skip(to: number): void {
    this.#next = this.#lastAgeMs = null
    this.#skippedTo = to
  }

  #countDeleted(offset: number, logStartOffset: number, nowMs: number): void {
    const deleted = logStartOffset - Math.max(offset, this.#emptyTo, this.#countedTo)
    // A single offset that was never searched may be the marker of a transaction.
    if (deleted <= 0 || (logStartOffset - offset === 1 && this.#next === null)) return
    this.deletedUnread += deleted
    this.deletedMs = nowMs
  }

  /** The group has a member again. If it has rested, the time before `atMs` does not count as a stall. */
  returnAfter(restedMs: number, atMs: number): void {
    if (restedMs < (this.#hasReturned || (this.isStuck && this.#members > 1) ? REST_MS : SHORT_REST_MS)) return
    this.#hasReturned = true
    this.#excusedMs = Math.max(this.#excusedMs, atMs)
  }

  /** The offsets from the group's own to the end, or 0 if only transaction markers and aborted records are left. */
  get records(): number {
    return this.#emptyTo >= this.seen.highWatermark && this.#skippedTo <= this.seen.from ? 0 : this.seen.records
  }

  get isBehind(): boolean {
    return this.seen.records > 0 && Math.max(this.#emptyTo, this.#skippedTo) < this.seen.highWatermark
  }

  get isCrashing(): boolean {
    return this.#members >= CRASHED_MEMBERS
  }

  /** Where the next record has to be searched; null if it is known, or there is none. */
  get searchFrom(): number | null {
    return this.isBehind && this.#next === null ? this.nextOffset : null
  }

  get nextOffset(): number {
    return this.#next?.offset ?? Math.max(this.seen.from, this.seen.logStartOffset, this.#emptyTo, this.#skippedTo)
  }

  /** A group that has committed beyond the start of an open transaction reads uncommitted records, and does not wait for it. */
  get isAtOpenTransaction(): boolean {
    return this.#openOffset === this.nextOffset
  }

  /** `asked` is the observation at the time of the question. Another measurement may have made a newer one since. */
  learn({ openOffset, next, lateMs = 0 }: Answer, asked: Observation, nowMs: number): void {
    if (asked.from !== this.seen.from) return
    if (this.isAtOpenTransaction && openOffset !== this.#openOffset) this.#excusedMs = nowMs
    // The next record may have been aborted, and some clients commit nothing until a later one arrives.
    if (openOffset !== this.#openOffset && this.nextOffset >= (this.#openOffset ?? Infinity)) this.#next = null
    this.#openOffset = openOffset
    if (next !== undefined) this.searchedMs = nowMs
    if (next === 'none') this.#emptyTo = asked.highWatermark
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
