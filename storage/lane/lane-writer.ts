/**
 * Group commit: batches of all partitions go into one open segment, segments become objects 0, 1, 2, … of the lane, and a segment is
 * committed only when it and all before it are durable. Keeps P1 (nothing is called durable before its object is on the store), P3 (an
 * object of another process at our next number ends the lane: nothing at or after it is ever called durable) and P8.
 *
 * When a segment is written:
 * - nothing in flight: at the end of the turn of the event loop, so that what one poll of the sockets brought shares a PUT; or a moment
 *   later, if more batches are about to follow those that were just acknowledged (`followers.ts`);
 * - something in flight: when it is full, or `lingerMs` after its first batch, while fewer than `inflightMax` PUTs run;
 * - in either case not before the pacer allows it, unless it is full: each PUT costs money.
 *
 * While the store is overloaded, the window of the uplink bounds the bytes in flight, the size of a segment, and the bytes that are pending.
 *
 * Segments are started in the order of their numbers but may finish in any. A segment whose write has begun is written until the
 * store answers, with the same bytes: the number can never hold anything else. A reply may be arbitrarily late. If a number holds our
 * bytes, it held them before a successor could place a fence after it, so the successor has read them: they are durable, however late
 * this process learns of it. If it holds other bytes, the fence is at or below it, and the segment can never be committed.
 *
 * The exception is a segment whose key the store has locked: `skip` then writes all that is not committed again under new numbers.
 */
import type { Env, Timer } from '../env.ts'
import { createOnce } from '../log/create-once.ts'
import type { CreateOnceOutcome, CreateOnceRetry } from '../log/create-once.ts'
import { Resender } from '../log/resender.ts'
import type { ObjectStore, StoreError } from '../objects/object-store.ts'
import { isTooLarge } from '../objects/object-store.ts'
import type { Uplink } from '../objects/uplink.ts'
import { smallWriteBytes } from '../objects/upload-window.ts'
import { laneSegmentKey } from '../paths.ts'
import { backoffMs } from '../tasks/retry.ts'
import type { LogVersion } from '../types.ts'
import { Followers } from './followers.ts'
import { controlPayloadBytesMax, segmentControlBytesMax, segmentControlsMax, segmentObjectBytesMax, segmentRowsMax } from './limits.ts'
import { Pacer } from './pacer.ts'
import { cutSegment, openSegment } from './pending-segment.ts'
import type { PendingSegment, RepeatedWrite } from './pending-segment.ts'
import { commitIdOf, controlRowBytes, encodeSegment, segmentHeaderBytes, segmentRowBytes } from './segment.ts'
import type { SeqRange } from './skips.ts'
import type { LaneControl, LaneControlCallbacks, LaneEntry, LaneFailure, LaneId, LaneLog, LaneObserver, LaneOptions } from './types.ts'

/** Maximum size of an entry, in bytes, so that positions in its segment fit into 32 bits. */
export const laneEntryBytesMax = segmentObjectBytesMax >>> 1
/** Delays between tries while the store refuses a segment with an error that is not retriable, e.g. `denied`. */
const refusedDelayMs = 1000
const refusedDelayMaxMs = 10_000
/** Bytes that may be pending before the uplink's throughput is known; at least one and a half segments. */
const unprovenBytesMin = 12 * 1024 * 1024
/** A write is late after this time, plus the time for its size at `lateBytesPerMs`. */
const lateMs = 2200
const lateBytesPerMs = 8 * 1024
const troubleLogMs = 10_000
const overdrawnLogMs = 3_600_000

export interface LaneWriterConfig {
  readonly store: ObjectStore
  readonly env: Pick<Env, 'clock' | 'random' | 'uuid'>
  readonly lane: LaneId
  /** Number of the first segment: 0 in a new lane. */
  readonly firstSeq: LogVersion
  readonly options: LaneOptions
  /** The uplink on which `store` queues its writes. */
  readonly uplink?: Uplink
  readonly observer?: LaneObserver
  readonly log?: LaneLog
  /**
   * Called once, when an object of another process is found at `seq`: this process can never commit again. `append` already returns false.
   * The lost entries get their `failed` call afterwards; entries below `seq` may still become durable.
   */
  readonly onFenced?: (seq: LogVersion) => void
  /**
   * Called when the store refuses a segment as too large. The segment's number cannot be reused for other bytes, since later segments may
   * already exist. So only a new lane can continue, and the owner should abandon this one.
   */
  readonly onTooLarge?: (bytes: number, error: StoreError) => void
  /** Whether a failed host of the store can leave a key locked. */
  readonly locksKeys?: (() => boolean) | undefined
  /**
   * Called when a write to such a store is late. A load balancer may pass a broken write on to another host, where it waits for the lock
   * without an error.
   */
  readonly onLate?: () => void
}

/** A lane that is `closing` accepts no more entries and finishes those that it has. `fenced` and `closed` are final. */
export type LaneState = 'open' | 'closing' | 'fenced' | 'closed'

export class LaneWriter {
  readonly lane: LaneId
  readonly #store: ObjectStore
  readonly #env: Pick<Env, 'clock' | 'random' | 'uuid'>
  readonly #observer: LaneObserver | undefined
  readonly #log: LaneLog
  readonly #onFenced: ((seq: LogVersion) => void) | undefined
  readonly #onTooLarge: LaneWriterConfig['onTooLarge']
  readonly #locksKeys: LaneWriterConfig['locksKeys']
  readonly #onLate: LaneWriterConfig['onLate']
  readonly #options: LaneOptions
  readonly #uplink: Uplink | undefined
  readonly #resender: Resender | undefined
  readonly #pacer: Pacer
  readonly #followers = new Followers()
  #state: LaneState = 'open'
  /** Segments of which the entries are neither durable nor failed yet, in the order of their numbers. Only the last one can be open. */
  readonly #segments: PendingSegment[] = []
  #nextSeq: LogVersion
  #committedSeq: LogVersion
  #inflight = 0
  #pendingBytes = 0
  /** Segments from this number on can no longer be committed. */
  #fencedSeq = Infinity
  #abandoned = false
  /** While it is unknown whether a skip counts, no write starts and no segment is committed. */
  #isSkipping = false
  #timer: Timer | null = null
  #timerIsPrompt = false
  #overdrawnLoggedAtMs = -Infinity
  #settling = false
  readonly #roomWaiters: (() => void)[] = []
  readonly #flushWaiters: { seq: LogVersion; readonly done: () => void }[] = []
  #troubleLoggedAtMs = -Infinity
  #troubleUnlogged = 0

  constructor(config: LaneWriterConfig) {
    this.lane = config.lane
    this.#store = config.store
    this.#env = config.env
    this.#observer = config.observer
    this.#log = config.log ?? (() => undefined)
    this.#onFenced = config.onFenced
    this.#onTooLarge = config.onTooLarge
    this.#locksKeys = config.locksKeys
    this.#onLate = config.onLate
    this.#options = config.options
    const { resendShare = 0 } = config.options
    const uplink = (this.#uplink = config.uplink)
    this.#resender = resendShare > 0 ? new Resender(config.env.clock, resendShare, bytes => uplink?.mayCopy(bytes) ?? true) : undefined
    this.#pacer = new Pacer(config.options, () => this.#overdrawn())
    this.#nextSeq = config.firstSeq
    this.#committedSeq = config.firstSeq
  }

  get state(): LaneState {
    return this.#state
  }

  /** Number of the segment that the next entry may get at the earliest. */
  get nextSeq(): LogVersion {
    const last = this.#segments.at(-1)
    return last !== undefined && last.phase === 'open' ? last.seq : this.#nextSeq
  }

  /** All segments below this number are committed or skipped. */
  get committedSeq(): LogVersion {
    return this.#committedSeq
  }

  /** Bytes accepted and not yet durable or failed, index rows included. */
  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** The largest batch that is not known to make a segment too large for the store. */
  get batchBytesMax(): number {
    return (this.#options.refusedBytes ?? Infinity) - segmentHeaderBytes - segmentRowBytes - 1
  }

  /** `bufferBytesMax`, or what the uplink can carry soon if that is less. With more pending, producers would time out and resend. */
  get pendingBytesMax(): number {
    const { bufferBytesMax, segmentBytesMax } = this.#options
    const soonBytes = Math.max(unprovenBytesMin, 1.5 * segmentBytesMax) + 2 * (this.#uplink?.recentBytes ?? Infinity)
    return Math.ceil(Math.min(bufferBytesMax, this.#windowBytes, soonBytes))
  }

  /** If false, callers should wait with `whenRoom` before they append more. `append` does not enforce it (P8 is up to the caller). */
  get hasRoom(): boolean {
    return this.#pendingBytes < this.pendingBytesMax
  }

  get #windowBytes(): number {
    return this.#uplink?.windowBytes ?? Infinity
  }

  /** How long the oldest PUT has been running, in milliseconds; 0 when none is. Grows while the store is gone. */
  get oldestInflightMs(): number {
    const first = this.#segments[0]
    return first === undefined || (first.phase !== 'writing' && !this.#isSkipping) ? 0 : this.#env.clock.monotonic() - first.startedAtMs
  }

  /** Whether a try to write an uncommitted segment has failed or is late. */
  get isRepeating(): boolean {
    return this.#segments.some(({ repeated }) => repeated !== null)
  }

  /** The write that holds up the lane, if a try of it has failed or is late. */
  get repeatedWrite(): RepeatedWrite | null {
    const first = this.#segments[0]
    return first?.phase === 'writing' ? first.repeated : null
  }

  /**
   * Accepts the entry and returns true, or returns false if the lane takes no more entries (fenced, closing, closed). Exactly one method of
   * an accepted entry is called later, never during this call, in the order of appends. Throws RangeError for an entry that the segment
   * format cannot hold.
   */
  append(entry: LaneEntry): boolean {
    if (this.#state !== 'open') return false
    const bytes = entry.bytes.byteLength
    if (bytes > laneEntryBytesMax || entry.shardId.length !== 22 || !Number.isSafeInteger(entry.lastOffset)) {
      throw new RangeError(`a lane entry of ${bytes} bytes, topic ${entry.shardId}, up to offset ${entry.lastOffset}`)
    }
    const { segmentBytesMax } = this.#options
    let segment = this.#open()
    if (segment.batchBytes > 0 && (segment.batchBytes + bytes > segmentBytesMax || segment.entries.length >= segmentRowsMax)) {
      this.#seal(segment)
      segment = this.#open()
    }
    segment.entries.push(entry)
    segment.batchBytes += bytes
    if (this.#followers.arrived(segment.entries.length) && this.#inflight === 0) {
      this.#disarm()
      this.#pump()
    }
    this.#account(segment, bytes + segmentRowBytes)
    if (segment.batchBytes >= segmentBytesMax) this.#seal(segment)
    return true
  }

  /** Like `append`, for state other than batches. Throws RangeError for a payload beyond 1 MiB. */
  appendControl(control: LaneControl, callbacks: LaneControlCallbacks): boolean {
    if (this.#state !== 'open') return false
    if (control.payload.byteLength > controlPayloadBytesMax || control.shardId.length !== 22) {
      throw new RangeError(`a control row of ${control.payload.byteLength} bytes`)
    }
    const bytes = controlRowBytes(control)
    let segment = this.#open()
    if (segment.controlBytes + bytes > segmentControlBytesMax || segment.controls.length >= segmentControlsMax) {
      this.#seal(segment)
      segment = this.#open()
    }
    segment.controls.push({ ...control, rowsBefore: segment.entries.length, callbacks })
    segment.controlBytes += bytes
    this.#account(segment, bytes)
    return true
  }

  /**
   * Signals that a producer sends nothing more until the entries so far are durable. The pacer, which spaces writes to limit their cost,
   * may then start their write earlier, using budget that it has saved. Returns the milliseconds for which it still delays the write.
   */
  hurry(): number {
    const segment = this.#segments.at(-1)
    if (segment?.phase !== 'open') return 0
    const dueMs = this.#pacer.awaitedDueMs
    if (!segment.isAwaited) {
      segment.isAwaited = true
      if (dueMs < this.#pacer.dueMs) {
        this.#disarm()
        this.#pump()
      }
    }
    return Math.max(0, dueMs - this.#env.clock.monotonic())
  }

  /** Calls back when `hasRoom` is true or the lane takes no more entries; at once if that is already so. The order of the calls is kept. */
  whenRoom(callback: () => void): void {
    this.#roomWaiters.push(callback)
    this.#wakeRoomWaiters()
  }

  /** Writes the open segment without waiting for `lingerMs`. Resolves when all earlier entries are durable or failed; never rejects. */
  async flush(): Promise<void> {
    const last = this.#segments.at(-1)
    if (last === undefined) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#flushWaiters.push({ seq: last.seq, done: resolve })
    this.#seal(last)
    return promise
  }

  /**
   * Accepts no more entries and resolves when all accepted ones are durable or failed; never rejects. If the store stays broken, it never
   * resolves: `abandon` ends it.
   */
  async close(): Promise<void> {
    if (this.#state === 'open') this.#state = 'closing'
    this.#wakeRoomWaiters()
    await this.flush()
    if (this.#state === 'closing') this.#state = 'closed'
  }

  /**
   * Stops at once. Entries that are not known to be durable fail, with 'fenced' if the lane was fenced, else with 'closed'. Objects on
   * their way may still appear; recovery then counts them.
   */
  abandon(): void {
    if (this.#state !== 'fenced') this.#state = 'closed'
    this.#abandoned = true
    this.#disarm()
    for (const segment of this.#segments) segment.abort?.abort()
    this.#settle()
  }

  /**
   * Gives up the numbers of all uncommitted segments whose write has begun, and writes them again. `record` must return whether each
   * successor will ignore these numbers. If it rejects, the lane stands still until it is abandoned. One call may run at a time.
   */
  async skip(record: (range: SeqRange) => Promise<boolean>): Promise<void> {
    const range = { fromSeq: this.#committedSeq, toSeq: this.#firstUnstarted()?.seq ?? this.#nextSeq }
    this.#isSkipping = true
    const isRecorded = await record(range)
    if (this.#abandoned || this.#state === 'fenced') return
    if (isRecorded) this.#renumber(range)
    this.#isSkipping = false
    this.#settle()
    this.#pump()
  }

  #renumber({ fromSeq, toSeq }: SeqRange): void {
    const count = toSeq - fromSeq
    for (const [i, segment] of this.#segments.entries()) {
      segment.abort?.abort()
      // The old object stays with the old write, whose outcome is ignored.
      if (i < count) this.#segments[i] = { ...segment, seq: segment.seq + count, phase: 'sealed', abort: null, repeated: null }
      else segment.seq += count
    }
    for (const waiter of this.#flushWaiters) waiter.seq += count
    this.#nextSeq += count
    this.#committedSeq = toSeq
    this.#inflight = 0
  }

  #open(): PendingSegment {
    const last = this.#segments.at(-1)
    if (last !== undefined && last.phase === 'open') return last
    const segment = openSegment(this.#nextSeq++, this.#env.clock.monotonic())
    this.#segments.push(segment)
    return segment
  }

  #account(segment: PendingSegment, bytes: number): void {
    const isFirst = segment.pendingBytes === 0
    segment.pendingBytes += bytes
    this.#pendingBytes += bytes
    if (isFirst) this.#pump()
  }

  #seal(segment: PendingSegment): void {
    if (segment.phase !== 'open') return
    segment.phase = 'sealed'
    this.#pump()
  }

  /** Starts all writes that are due, and sets the timer for an open segment that is not. */
  #pump(): void {
    if ((this.#state !== 'open' && this.#state !== 'closing') || this.#isSkipping) return
    while (this.#inflight < this.#options.inflightMax) {
      const segment = this.#firstUnstarted()
      if (segment === null) break
      const bytesMax = Math.min(this.#windowBytes, this.#options.refusedBytes ?? Infinity) / 2
      if (this.#inflight > 0 && this.#uplink?.fits(Math.min(segment.pendingBytes, bytesMax)) === false) break
      if (segment.phase === 'open') return this.#arm(segment)
      this.#cut(segment, bytesMax)
      this.#start(segment)
    }
    this.#disarm()
  }

  /** Splits a segment that exceeds `bytesMax`, and renumbers the later ones. This is safe because none of their writes has begun. */
  #cut(segment: PendingSegment, bytesMax: number): void {
    const rest = cutSegment(segment, bytesMax)
    if (rest === null) return
    for (const later of this.#segments) if (later.seq > segment.seq) later.seq++
    for (const waiter of this.#flushWaiters) if (waiter.seq >= segment.seq) waiter.seq++
    this.#segments.splice(this.#segments.indexOf(segment) + 1, 0, rest)
    this.#nextSeq++
  }

  /** A linear search is enough: `inflightMax` is small, so the first segment that was not started is near the front. */
  #firstUnstarted(): PendingSegment | null {
    for (const segment of this.#segments) if (segment.phase === 'open' || segment.phase === 'sealed') return segment
    return null
  }

  /**
   * Sets the timer that seals an open segment: at the end of this turn if nothing is in flight, else when its linger time is over. The
   * pacer can make it later, and so can the wait for followers: batches that producers send in reaction to the last acknowledgements.
   */
  #arm(segment: PendingSegment): void {
    const prompt = this.#inflight === 0
    if (this.#timer !== null && (this.#timerIsPrompt || !prompt)) return
    this.#timer?.cancel()
    this.#timerIsPrompt = prompt
    const pacedMs = segment.isAwaited ? this.#pacer.awaitedDueMs : this.#pacer.dueMs
    const dueMs = Math.max(prompt ? this.#followers.dueMs : segment.openedAtMs + this.#options.lingerMs, pacedMs)
    const delayMs = Math.max(0, dueMs - this.#env.clock.monotonic())
    this.#timer = this.#env.clock.schedule(delayMs, () => {
      this.#timer = null
      this.#seal(segment)
    })
  }

  #disarm(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  #start(segment: PendingSegment): void {
    this.#disarm()
    segment.phase = 'writing'
    segment.startedAtMs = this.#env.clock.monotonic()
    this.#pacer.started(segment.startedAtMs, segment.isAwaited)
    this.#followers.started(segment.openedAtMs)
    segment.abort = new AbortController()
    this.#inflight++
    void this.#write(segment, segment.abort.signal).then(outcome => this.#written(segment, outcome))
  }

  /** Never rejects. Errors that are not retriable are retried too, because an operator may repair their cause. */
  async #write(segment: PendingSegment, signal: AbortSignal): Promise<CreateOnceOutcome> {
    const commitId = this.#env.uuid()
    const { chunks, starts, objectBytes } = encodeSegment({
      lane: this.lane,
      seq: segment.seq,
      commitId,
      createdAtMs: this.#env.clock.now(),
      durableSeq: this.#committedSeq,
      entries: segment.entries,
      controls: segment.controls,
    })
    segment.starts = starts
    segment.objectBytes = objectBytes
    const key = laneSegmentKey(this.lane.brokerId, this.lane.incarnation, segment.seq)
    const isMine = (bytes: Uint8Array): boolean => commitIdOf(bytes) === commitId
    const copied = Promise.withResolvers<CreateOnceOutcome>()
    let isCopyLost = false
    const onCopy: RepeatedWrite['onCopy'] = kind => {
      isCopyLost ||= kind === 'unknown'
      if (kind === 'created') copied.resolve({ kind })
    }
    const write = { key, body: chunks, signal, onCopy }
    const late = this.#watchFirstTry(segment, { ...write, triedAtMs: segment.startedAtMs, hasFailed: false })
    const onRetry = ({ delayMs, cause }: CreateOnceRetry): void => {
      late?.cancel()
      if (signal.aborted) return
      segment.repeated = { ...write, triedAtMs: this.#env.clock.monotonic() + delayMs, hasFailed: true }
      this.#trouble(key, cause)
    }
    const hasLostCopy = (): boolean => isCopyLost
    const options = { signal, abortsWrites: true, winnerBytesMax: segmentHeaderBytes, onRetry, hasLostCopy, resender: this.#resender }
    for (let attempt = 1; !signal.aborted; attempt++) {
      try {
        const tries = createOnce(this.#store, this.#env, key, chunks, isMine, options)
        const outcome = await (late === null ? tries : Promise.race([tries, copied.promise]))
        late?.cancel()
        return outcome
      } catch (error) {
        late?.cancel()
        if (segment.repeated !== null) segment.repeated = { ...segment.repeated, triedAtMs: Infinity }
        this.#trouble(key, error)
        // If even small objects are too large, a quota is used up.
        if (isTooLarge(error) && objectBytes > smallWriteBytes) this.#guarded(() => this.#onTooLarge?.(objectBytes, error))
        await this.#env.clock.sleep(backoffMs(this.#env, attempt, refusedDelayMs, refusedDelayMaxMs), signal)
      }
    }
    return { kind: 'aborted' }
  }

  /** Returns the timer that reports the write as late, or null if the store locks no keys. */
  #watchFirstTry(segment: PendingSegment, write: RepeatedWrite): Timer | null {
    if (this.#locksKeys?.() !== true) return null
    // Unless the uplink has just carried as much, it may only be narrow, and trial writes would burden it.
    if (segment.objectBytes > Math.max(smallWriteBytes, this.#uplink?.recentBytes ?? Infinity)) return null
    return this.#env.clock.schedule(lateMs + segment.objectBytes / lateBytesPerMs, () => {
      if (write.signal.aborted) return
      segment.repeated = write
      this.#onLate?.()
    })
  }

  #written(segment: PendingSegment, outcome: CreateOnceOutcome): void {
    const isSkipped = segment.seq < this.#committedSeq
    if (isSkipped) return
    this.#inflight--
    if (segment.repeated !== null) segment.abort?.abort()
    segment.abort = null
    if (this.#abandoned) return
    switch (outcome.kind) {
      case 'created': {
        segment.phase = 'durable'
        const nowMs = this.#env.clock.monotonic()
        const millis = nowMs - segment.startedAtMs
        if (this.#options.lingerMs > 0) this.#followers.acknowledged(segment.entries.length, segment.batchBytes, millis, nowMs)
        this.#observer?.segmentWritten(segment.objectBytes, segment.entries.length, millis)
        break
      }
      case 'taken':
        segment.phase = 'lost'
        this.#fencedAt(segment.seq)
        break
      case 'aborted':
        segment.phase = 'lost'
        break
    }
    this.#settle()
    this.#pump()
  }

  #fencedAt(seq: LogVersion): void {
    this.#fencedSeq = Math.min(this.#fencedSeq, seq)
    for (const segment of this.#segments) if (segment.seq >= seq) segment.abort?.abort()
    if (this.#state === 'fenced') return
    this.#state = 'fenced'
    this.#disarm()
    this.#log('error', 'the lane is fenced: another broker took over', { ...this.lane, seq })
    this.#guarded(() => this.#onFenced?.(seq))
  }

  /**
   * Calls `durable` or `failed` of the entries, oldest first, as far as the outcome is known. The callbacks may call any method of this
   * class.
   */
  #settle(): void {
    if (this.#settling) return
    this.#settling = true
    for (;;) {
      const segment = this.#segments[0]
      if (segment === undefined) break
      if (segment.phase === 'durable' && segment.seq < this.#fencedSeq && !this.#isSkipping) {
        this.#take(segment)
        this.#committedSeq = segment.seq + 1
        this.#tell(segment, null)
      } else if (this.#abandoned || segment.seq >= this.#fencedSeq) {
        // Its number is lost, and so is every later one: segments after a gap do not count.
        this.#fencedSeq = Math.min(this.#fencedSeq, segment.seq)
        this.#take(segment)
        this.#tell(segment, this.#state === 'fenced' ? 'fenced' : 'closed')
      } else break
    }
    this.#settling = false
    this.#wakeFlushWaiters()
    this.#wakeRoomWaiters()
  }

  #take(segment: PendingSegment): void {
    this.#segments.shift()
    this.#pendingBytes -= segment.pendingBytes
  }

  #tell(segment: PendingSegment, failure: LaneFailure | null): void {
    const { entries, controls, seq, starts } = segment
    let c = 0
    for (let i = 0; i <= entries.length; i++) {
      for (; c < controls.length && controls[c]!.rowsBefore === i; c++) {
        const { callbacks } = controls[c]!
        this.#guarded(() => (failure === null ? callbacks.durable(this.lane, seq) : callbacks.failed(failure)))
      }
      if (i === entries.length) break
      const entry = entries[i]!
      try {
        if (failure === null) entry.durable(this.lane, seq, starts[i]!, starts[i]! + entry.bytes.byteLength)
        else entry.failed(failure)
      } catch (error) {
        this.#callbackThrew(error)
      }
    }
  }

  #wakeFlushWaiters(): void {
    // Segments that are no longer in the list are settled. Waiters are in the order of their numbers.
    const firstOpen = this.#segments[0]?.seq ?? Infinity
    while (this.#flushWaiters.length > 0 && this.#flushWaiters[0]!.seq < firstOpen) this.#flushWaiters.shift()!.done()
  }

  #wakeRoomWaiters(): void {
    while (this.#roomWaiters.length > 0 && (this.hasRoom || this.#state !== 'open')) {
      const callback = this.#roomWaiters.shift()!
      this.#guarded(callback)
    }
  }

  /** An exception in one callback must not keep the others from being called. */
  #guarded(callback: () => void): void {
    try {
      callback()
    } catch (error) {
      this.#callbackThrew(error)
    }
  }

  #callbackThrew(error: unknown): void {
    this.#log('error', 'a callback of the lane threw', { ...this.lane, error })
  }

  #overdrawn(): void {
    const now = this.#env.clock.monotonic()
    if (now - this.#overdrawnLoggedAtMs < overdrawnLogMs) return
    this.#overdrawnLoggedAtMs = now
    this.#log('warn', 'the writes cost more than cost.budget.dollars, and producers wait longer; bayou cost shows the causes', {})
  }

  #trouble(key: string, cause: unknown): void {
    this.#observer?.segmentRetried(cause)
    const now = this.#env.clock.monotonic()
    if (now - this.#troubleLoggedAtMs < troubleLogMs) {
      this.#troubleUnlogged++
      return
    }
    this.#log('warn', 'the store did not take a lane segment; trying again', {
      ...this.lane,
      key,
      cause,
      pendingBytes: this.#pendingBytes,
      similar: this.#troubleUnlogged,
    })
    this.#troubleLoggedAtMs = now
    this.#troubleUnlogged = 0
  }
}
