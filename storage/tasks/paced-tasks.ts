import { SingleFlight } from './single-flight.ts'
import { Slots } from './slots.ts'
import { TimeSlice } from './time-slices.ts'
import type { SliceClock } from './time-slices.ts'

/** Runs many short tasks, a limited number at once. They begin in time slices, so tasks that never wait do not hold the event loop. */
export class PacedTasks {
  readonly #slots: Slots
  readonly #timeSlice: TimeSlice
  readonly #pause = new SingleFlight()

  constructor(clock: SliceClock, atOnce: number) {
    this.#slots = new Slots(atOnce)
    this.#timeSlice = new TimeSlice(clock)
  }

  /** Settles as the task does. */
  run<T>(task: () => Promise<T>): Promise<T> {
    return this.#slots.run(async () => {
      if (this.#timeSlice.isOver) await this.#pause.run(() => this.#timeSlice.next())
      return await task()
    })
  }
}
