/** Keeps the order of the requests of a connection, while one of them takes several turns of the event loop to start. */
import type { Clock } from '../../storage/env.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Exchange } from './exchange.ts'

export interface HoldsOwner {
  /** Grows with the order in which the requests were sent. */
  positionOf(exchange: Exchange): number
  /** Runs a task that has waited. */
  run(task: () => void): void
  /** Called when no hold and no task is left. */
  released(): void
  /** Set if any number of tasks can wait. They then run in slices, over several turns of the event loop. */
  readonly clock?: Clock | undefined
}

export class Holds {
  readonly #owner: HoldsOwner
  readonly #waiting: { readonly exchange: Exchange; readonly task: () => void }[] = []
  #count = 0

  constructor(owner: HoldsOwner) {
    this.#owner = owner
  }

  get isHeld(): boolean {
    return this.#count > 0
  }

  /** Holds back later requests until the returned function is called. Implements `RequestContext.holdLater`. */
  hold(): () => void {
    let isHeld = true
    this.#count++
    return () => {
      if (!isHeld) return
      isHeld = false
      this.#count--
      if (this.#waiting.length > 0) this.#runWaiting()
      if (this.#count === 0) this.#owner.released()
    }
  }

  /** Runs `task` now, or in request order once no hold is left. Implements `RequestContext.whenNotHeld`. */
  whenNotHeld(exchange: Exchange, task: () => void): void {
    if (this.#count === 0) return task()
    // Requests that have waited for different things still run in the order in which they were sent.
    const position = this.#owner.positionOf(exchange)
    const before = this.#waiting.findLastIndex(other => this.#owner.positionOf(other.exchange) <= position)
    this.#waiting.splice(before + 1, 0, { exchange, task })
  }

  #runWaiting(): void {
    const { clock } = this.#owner
    const slice = clock && new TimeSlice(clock)
    while (this.#count === 0 && this.#waiting.length > 0) {
      this.#owner.run(this.#waiting.shift()!.task)
      if (slice?.isOver === true) clock!.schedule(0, this.hold())
    }
  }
}
