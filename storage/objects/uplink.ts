/**
 * Decides when the large writes of a broker begin, so that they fit into its `UploadWindow`, an adaptive limit on the bytes in flight to
 * the store (ADR 12). Small writes, such as fences and commits, never wait, and heartbeats and the journal do not pass through here.
 * - Writes of the write-ahead log may fill the window, and writes of tables half of it.
 * - Each of the two may always have one write in flight. So they share a slow uplink evenly, and tables keep up.
 * - A maintenance write that does not fit waits until the uplink is idle, or until the others have written many times its size.
 */
import type { Clock, Timer } from '../env.ts'
import { StoreError } from './object-store.ts'
import { UploadWindow, smallWriteBytes } from './upload-window.ts'

const purposes = ['log', 'tables', 'maintenance'] as const

export type UploadPurpose = (typeof purposes)[number]

export interface Upload {
  readonly purpose: UploadPurpose
  readonly key: string
  readonly bytes: number
}

/** On a saturated uplink, maintenance may write one byte for this many bytes of other writes. */
const BYTES_PER_MAINTENANCE_BYTE = 16
/** After waiting this long, maintenance starts as soon as no large write is in flight. Erasures count as maintenance. */
const MAINTENANCE_WAIT_MS = 30_000
/** If none of several concurrent writes has ended for this long, the cause is the uplink rather than a single connection. */
const STANDSTILL_MS = 1000
/** Time constant of `recentBytes`: a write's contribution decays to 1/e in this time. */
const RECENT_MS = 10_000

interface Waiting {
  readonly upload: Upload
  /** `#writtenBytes` when the upload began to wait. */
  readonly sinceBytes: number
  readonly sinceMs: number
  readonly start: () => void
}

export class Uplink {
  readonly #clock: Clock
  readonly #window = new UploadWindow()
  readonly #waiting: Readonly<Record<UploadPurpose, Waiting[]>> = { log: [], tables: [], maintenance: [] }
  /** The large writes in flight, with the times at which they began. The fields below are about large writes, too. */
  readonly #running = new Map<Upload, number>()
  readonly #runningOf: Record<UploadPurpose, number> = { log: 0, tables: 0, maintenance: 0 }
  #runningBytes = 0
  #writtenBytes = 0
  /** When the last write of the write-ahead log or of tables ended. */
  #busyMs = -Infinity
  /** `recentBytes` as of the last write that ended in time. */
  #recent = { bytes: 0, atMs: -Infinity }
  #timer: Timer | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Infinity while the store keeps up. */
  get windowBytes(): number {
    return this.#window.bytes
  }

  /** The proven capacity of the uplink: roughly the bytes that were written in time during the last ten seconds. */
  get recentBytes(): number {
    return this.#recent.bytes * Math.exp((this.#recent.atMs - this.#clock.monotonic()) / RECENT_MS)
  }

  /** Whether the window has space for one more write of the write-ahead log. */
  fits(bytes: number): boolean {
    return bytes <= smallWriteBytes || this.#runningBytes + bytes <= this.#window.bytes
  }

  /** Whether a second copy of a slow write (a hedged request) may help. On a slow uplink it would only take bandwidth from the first. */
  mayCopy(bytes: number): boolean {
    const standsStill = this.#running.size > 1 && this.#clock.monotonic() - this.#recent.atMs > STANDSTILL_MS
    return bytes <= smallWriteBytes || (this.fits(bytes) && !standsStill)
  }

  /** Returns null if the write may begin now; else resolves when it may. Either way, `ended` or `forget` must follow. */
  enter(upload: Upload): Promise<void> | null {
    if (upload.bytes <= smallWriteBytes) return null
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiting = this.#waiting[upload.purpose]
    waiting.push({ upload, sinceBytes: this.#writtenBytes, sinceMs: this.#clock.monotonic(), start: resolve })
    // Sort by key: a segment is acknowledged only after all earlier ones, and retries may arrive in any order.
    if (upload.purpose === 'log') waiting.sort((a, b) => (a.upload.key < b.upload.key ? -1 : 1))
    this.#proceed()
    return this.#running.has(upload) ? null : promise
  }

  /** Reports the outcome of a write. `failure` is null if the store has answered. */
  ended(upload: Upload, startedMs: number, failure: unknown): void {
    const nowMs = this.#clock.monotonic()
    if (failure === null) {
      const isInTime = this.#window.written(upload.bytes, nowMs - startedMs)
      if (isInTime && upload.bytes > smallWriteBytes) this.#recent = { bytes: this.recentBytes + upload.bytes, atMs: nowMs }
    } else if (failure instanceof StoreError && failure.retriable && failure.kind !== 'full') this.#window.failed(startedMs, nowMs)
    this.forget(upload)
  }

  /** Ends an entered write whose outcome says nothing about the store's health. May be called repeatedly. */
  forget(upload: Upload): void {
    if (!this.#running.delete(upload)) return
    this.#runningOf[upload.purpose]--
    this.#runningBytes -= upload.bytes
    this.#writtenBytes += upload.bytes
    if (upload.purpose !== 'maintenance') this.#busyMs = this.#clock.monotonic()
    this.#proceed()
  }

  #proceed(): void {
    for (const purpose of purposes) {
      const waiting = this.#waiting[purpose]
      while (waiting.length > 0 && this.#mayStart(waiting[0]!)) {
        const { upload, start } = waiting.shift()!
        this.#running.set(upload, this.#clock.monotonic())
        this.#runningOf[purpose]++
        this.#runningBytes += upload.bytes
        start()
      }
    }
    if (this.#running.size + this.#waiting.maintenance.length > 0) {
      this.#timer ??= this.#clock.schedule(this.#window.lateMs(), () => this.#check())
    } else {
      this.#timer?.cancel()
      this.#timer = null
    }
  }

  #mayStart({ upload: { purpose, bytes }, sinceBytes, sinceMs }: Waiting): boolean {
    if (this.#runningBytes + bytes <= this.#window.bytes / (purpose === 'log' ? 1 : 2)) return true
    if (this.#runningOf[purpose] > 0) return false
    if (purpose !== 'maintenance') return true
    const nowMs = this.#clock.monotonic()
    const isIdle = this.#running.size === 0 && (nowMs - this.#busyMs >= this.#window.lateMs() || nowMs - sinceMs >= MAINTENANCE_WAIT_MS)
    return isIdle || this.#writtenBytes - sinceBytes >= BYTES_PER_MAINTENANCE_BYTE * bytes
  }

  /** A late write halves the window while it still runs, unless others end in time. */
  #check(): void {
    this.#timer = null
    const [window, nowMs] = [this.#window, this.#clock.monotonic()]
    const isLate = this.#running.entries().some(([{ bytes }, startedMs]) => nowMs - startedMs > window.lateMs(bytes))
    if (isLate && nowMs - this.#recent.atMs > window.lateMs()) window.halve(nowMs)
    this.#proceed()
  }
}
