/**
 * Splits long synchronous work into slices, so that requests and store responses are handled in between. All tasks share the turns of the
 * event loop: one slice runs in each, so that a hundred tasks at once block it no longer than one.
 */
import type { Clock } from './env.ts'

const TURN_MS = 3

type Scheduler = Pick<Clock, 'schedule'>

/** The slices that wait, in order. There is one line for each clock, and so for each event loop. */
class Line {
  readonly #clock: Scheduler
  readonly #waiting: (() => void)[] = []

  constructor(clock: Scheduler) {
    this.#clock = clock
  }

  add(slice: () => void): void {
    this.#waiting.push(slice)
    if (this.#waiting.length === 1) this.#schedule()
  }

  #schedule(): void {
    this.#clock.schedule(0, () => this.#run())
  }

  #run(): void {
    const slice = this.#waiting.shift() as () => void
    if (this.#waiting.length > 0) this.#schedule()
    slice()
  }
}

const lines = new WeakMap<Scheduler, Line>()

/** Runs a slice of long work in a later turn of the event loop, in which no other slice runs. */
export function inOwnTurn(clock: Scheduler, slice: () => void): void {
  let line = lines.get(clock)
  if (line === undefined) lines.set(clock, (line = new Line(clock)))
  line.add(slice)
}

export class Turns {
  readonly #clock: Pick<Clock, 'monotonic' | 'schedule'>
  readonly #turnMs: number
  #startedMs: number

  /** @param turnMs how long a slice may take, milliseconds */
  constructor(clock: Pick<Clock, 'monotonic' | 'schedule'>, turnMs = TURN_MS) {
    this.#clock = clock
    this.#turnMs = turnMs
    this.#startedMs = clock.monotonic()
  }

  /** True if the slice has taken its time: await `next` before doing more. */
  get isOver(): boolean {
    return this.#clock.monotonic() - this.#startedMs >= this.#turnMs
  }

  /** Resolves in a later turn of the event loop, when it is the turn of this task. */
  async next(): Promise<void> {
    await new Promise<void>(resolve => inOwnTurn(this.#clock, resolve))
    this.#startedMs = this.#clock.monotonic()
  }
}

/** Work that yields wherever it may be interrupted. */
export type Steps<T = void> = Generator<void, T>

/** Items of one step, for work of some microseconds each. */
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

/** Runs the first step at once, and each further one in a later turn of the event loop. */
export async function inTurns<T>(clock: Pick<Clock, 'sleep'>, steps: Steps<T>): Promise<T> {
  for (;;) {
    const { done, value } = steps.next()
    if (done === true) return value
    await clock.sleep(0)
  }
}

/** Runs all steps at once. */
export function inOneTurn<T>(steps: Steps<T>): T {
  for (;;) {
    const { done, value } = steps.next()
    if (done === true) return value
  }
}
