/** Limits how many tasks run at once. The others wait, first come, first served. */
export class Slots {
  #free: number
  readonly #waiting: (() => void)[] = []

  constructor(count: number) {
    this.#free = count
  }

  async enter(): Promise<void> {
    if (this.#free > 0) this.#free--
    else await new Promise<void>(resolve => this.#waiting.push(resolve))
  }

  /** Enters, runs the task, and leaves. Settles as the task does. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    await this.enter()
    try {
      return await task()
    } finally {
      this.leave()
    }
  }

  /** For a task that has entered: lets another one in while it waits for `work`. Settles as `work` does. */
  async aside<T>(work: Promise<T>): Promise<T> {
    this.leave()
    try {
      return await work
    } finally {
      await this.enter()
    }
  }

  /** Lets the next task in. A call without `enter` raises the limit by one. */
  leave(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#free++
    else next()
  }
}
