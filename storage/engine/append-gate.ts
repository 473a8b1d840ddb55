/**
 * The queue in which appends wait while the lane is full (P8). Connections take turns, one append each, so a flood holds up another producer
 * for one request. The appends of one connection keep their order: an idempotent producer would otherwise be told that its batches are out
 * of order. An append is admitted when it has the turn and there is space. It then appends in the same turn of the event loop, which may
 * close the gate again for the next one; so no append is woken only to find the space taken.
 */
import type { Clock, Timer } from '../env.ts'

/** The part of the lane that the gate looks at; see `LaneWriter`. */
export interface GatedLane {
  readonly hasRoom: boolean
  /** Calls back when `hasRoom` is true or the lane takes no more entries; at once if that is already so. */
  whenRoom(callback: () => void): void
}

interface Waiter {
  /** Null after it was called. */
  enter: ((admitted: boolean) => void) | null
  readonly timer: Timer
  readonly signal: AbortSignal
  readonly onAbort: () => void
}

/** The queue is cleared of settled waiters when it is longer than twice the number of waiting ones plus this. */
const leftMax = 1024
/** If appends wait and none is admitted for this long, the store is out rather than overloaded. */
const OUTAGE_MS = 10_000

export class AppendGate {
  readonly #clock: Pick<Clock, 'schedule' | 'monotonic'>
  readonly #lane: GatedLane
  /** The waiters of each connection in the order of arrival, by its signal. */
  readonly #connections = new Map<AbortSignal, Set<Waiter>>()
  /**
   * The first waiter of each connection, from `#head` on. Waiters that gave up stay until the queue is cleared. (A Set would be slow: each
   * access to its first element steps over all deleted ones.)
   */
  #queue: Waiter[] = []
  #head = 0
  #waiting = 0
  /** True while a callback is registered with the lane. */
  #asked = false
  #serving = false
  /** When an append was last admitted, or began to wait alone. */
  #movedMs = 0
  #outageEndMs = -Infinity

  constructor(clock: Pick<Clock, 'schedule' | 'monotonic'>, lane: GatedLane) {
    this.#clock = clock
    this.#lane = lane
  }

  /** True if no append waits and there is space: then the caller need not call `wait`. */
  get isOpen(): boolean {
    return this.#waiting === 0 && this.#lane.hasRoom
  }

  get waiting(): number {
    return this.#waiting
  }

  /** How long an append that arrived at `sinceMs` has waited for its turn. The time until the end of an outage does not count. */
  queuedMs(sinceMs: number): number {
    return this.#clock.monotonic() - Math.max(sinceMs, this.#outageEndMs)
  }

  /**
   * Calls `enter` exactly once, possibly during this call: with true when the caller may append, with false if `timeoutMs` are over or the
   * signal aborts before its turn. The append must happen within the call of `enter`; if the lane takes no more entries, the append itself
   * fails. `enter` must not throw: the error would reach the code that made space in the lane. Calls with the same signal count as one
   * connection.
   */
  wait(timeoutMs: number, signal: AbortSignal, enter: (admitted: boolean) => void): void {
    if (signal.aborted) return enter(false)
    const giveUp = (): void => this.#settle(waiter, false)
    const waiter: Waiter = { enter, signal, onAbort: giveUp, timer: this.#clock.schedule(Math.max(timeoutMs, 0), giveUp) }
    signal.addEventListener('abort', giveUp, { once: true })
    const own = this.#connections.get(signal) ?? new Set()
    if (own.size === 0) this.#queue.push(waiter)
    this.#connections.set(signal, own.add(waiter))
    if (this.#waiting++ === 0) this.#movedMs = this.#clock.monotonic()
    this.#serve()
  }

  #serve(): void {
    if (this.#serving) return
    this.#serving = true
    while (!this.#asked && this.#waiting > 0) {
      this.#asked = true
      this.#lane.whenRoom(() => {
        this.#asked = false
        this.#serve()
      })
      if (this.#asked) break
      const nowMs = this.#clock.monotonic()
      if (nowMs - this.#movedMs >= OUTAGE_MS) this.#outageEndMs = nowMs
      this.#movedMs = nowMs
      while (this.#queue[this.#head]!.enter === null) this.#head++
      this.#settle(this.#queue[this.#head++]!, true)
    }
    this.#serving = false
  }

  #settle(waiter: Waiter, admitted: boolean): void {
    const { enter } = waiter
    waiter.enter = null
    waiter.timer.cancel()
    waiter.signal.removeEventListener('abort', waiter.onAbort)
    this.#waiting--
    this.#leave(waiter)
    if (this.#queue.length > 2 * this.#waiting + leftMax) {
      this.#queue = this.#queue.slice(this.#head).filter(other => other.enter !== null)
      this.#head = 0
    }
    enter!(admitted)
  }

  /** Removes a waiter from its connection. If it was the first, the connection's next waiter goes to the end of the queue. */
  #leave(waiter: Waiter): void {
    const own = this.#connections.get(waiter.signal)!
    const [first, second] = own
    own.delete(waiter)
    if (second === undefined) this.#connections.delete(waiter.signal)
    else if (first === waiter) this.#queue.push(second)
  }
}
