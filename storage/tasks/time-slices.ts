/**
 * Splits long synchronous work into slices, so that requests and store responses are handled in between. All tasks share the turns of the
 * event loop: one slice runs in each, so that a hundred tasks at once block it no longer than one.
 */
import type { Clock } from '../env.ts'

const SLICE_MS = 3
/**
 * After an event loop turn of at least this length, the next slice is delayed by half the turn's length. A write to the store takes several
 * turns, and would otherwise wait for a long slice in each of them.
 */
const LONG_TURN_MS = 15
const REST_MS_MAX = 25

export type SliceClock = Pick<Clock, 'monotonic' | 'schedule' | 'sleep'>

/** The waiting slices, in order. There is one shared queue per clock, and so per event loop, but a task may bring its own. */
export class SliceQueue {
  readonly #clock: SliceClock
  readonly #waiting: (() => void)[] = []
  #isRunning = false

  constructor(clock: SliceClock) {
    this.#clock = clock
  }

  add(slice: () => void): void {
    this.#waiting.push(slice)
    if (this.#isRunning) return
    this.#isRunning = true
    this.#clock.schedule(0, () => this.#run())
  }

  #run(): void {
    const slice = this.#waiting.shift()
    this.#isRunning = slice !== undefined
    if (slice === undefined) return
    const startedMs = this.#clock.monotonic()
    this.#clock.schedule(0, () => this.#afterTurn(this.#clock.monotonic() - startedMs))
    slice()
  }

  #afterTurn(lengthMs: number): void {
    if (lengthMs < LONG_TURN_MS || this.#waiting.length === 0) return this.#run()
    // Unlike a timer, `sleep` keeps the process alive.
    void this.#clock.sleep(Math.min(lengthMs / 2, REST_MS_MAX)).then(() => this.#clock.schedule(0, () => this.#run()))
  }
}

const queues = new WeakMap<SliceClock, SliceQueue>()

/** Runs a slice of long work in a later turn of the event loop, in which no other slice runs. */
export function yieldThenRun(clock: SliceClock, slice: () => void): void {
  sharedQueue(clock).add(slice)
}

function sharedQueue(clock: SliceClock): SliceQueue {
  return queues.getOrInsertComputed(clock, () => new SliceQueue(clock))
}

export class TimeSlice {
  readonly #clock: SliceClock
  readonly #lengthMs: number
  readonly #queue: SliceQueue | undefined
  #startedMs: number

  /** `lengthMs`: how long a slice may take. `queue`: for work that must not wait behind flushes and other work in the background. */
  constructor(clock: SliceClock, lengthMs = SLICE_MS, queue?: SliceQueue) {
    this.#clock = clock
    this.#lengthMs = lengthMs
    this.#queue = queue
    this.#startedMs = clock.monotonic()
  }

  /** True if the slice has used up its time: await `next` before doing more. */
  get isOver(): boolean {
    return this.#clock.monotonic() - this.#startedMs >= this.#lengthMs
  }

  /** Resolves in a later turn of the event loop, when this task reaches the head of the queue, and starts a new slice. */
  async next(): Promise<void> {
    await new Promise<void>(resolve => (this.#queue ?? sharedQueue(this.#clock)).add(resolve))
    this.#startedMs = this.#clock.monotonic()
  }
}

/** The time that all requests together may spend on one kind of work in a turn of the event loop. */
export class TurnAllowance {
  readonly #clock: SliceClock
  /** Null if nothing was done in this turn. */
  #spentMs: number | null = null

  constructor(clock: SliceClock) {
    this.#clock = clock
  }

  get isSpent(): boolean {
    return (this.#spentMs ?? 0) >= SLICE_MS
  }

  /** Runs `work` and counts its time. */
  spend<T>(work: () => T): T {
    const startedMs = this.#clock.monotonic()
    const result = work()
    if (this.#spentMs === null) this.#clock.schedule(0, () => (this.#spentMs = null))
    this.#spentMs = (this.#spentMs ?? 0) + this.#clock.monotonic() - startedMs
    return result
  }
}

/** Work that yields wherever it may be interrupted. */
export type Steps<T = void> = Generator<void, T>

/** Items per step, for work that takes a few microseconds per item. */
export const STEP_ITEMS = 2000

/** Visits the items, `STEP_ITEMS` in each step. */
export function* eachInSteps<T>(items: Iterable<T>, visit: (item: T) => unknown): Steps {
  let count = 0
  for (const item of items) {
    if (++count % STEP_ITEMS === 0) yield
    visit(item)
  }
}

/** As `Array.from`, in steps. */
export function* mapInSteps<T, R>(items: Iterable<T>, map: (item: T) => R): Steps<R[]> {
  const results: R[] = []
  yield* eachInSteps(items, item => results.push(map(item)))
  return results
}

/** As `toSorted`, in steps. */
export function* sortInSteps<T>(items: readonly T[], compare: (a: T, b: T) => number): Steps<T[]> {
  if (items.length <= STEP_ITEMS) return items.toSorted(compare)
  const left = yield* sortInSteps(items.slice(0, items.length >> 1), compare)
  yield
  const right = yield* sortInSteps(items.slice(items.length >> 1), compare)
  if (compare(left.at(-1)!, right[0]!) <= 0) return left.concat(right)
  const merged: T[] = []
  let [l, r] = [0, 0]
  while (l < left.length && r < right.length)
    if (merged.push(compare(left[l]!, right[r]!) <= 0 ? left[l++]! : right[r++]!) % (4 * STEP_ITEMS) === 0) yield
  return merged.concat(left.slice(l), right.slice(r))
}

/** Runs the first step at once, and each further one in a later turn of the event loop. */
export async function runInSlices<T>(clock: Pick<Clock, 'sleep'>, steps: Steps<T>): Promise<T> {
  for (;;) {
    const { done, value } = steps.next()
    if (done === true) return value
    await clock.sleep(0)
  }
}

/** Runs all steps at once. */
export function runToEnd<T>(steps: Steps<T>): T {
  for (;;) {
    const { done, value } = steps.next()
    if (done === true) return value
  }
}
