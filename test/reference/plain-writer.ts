/** Writes two objects a second, without waiting for earlier ones. Its pauses are those of the store itself. */
import type { Store } from './store.ts'

export class PlainWriter {
  readonly #timer: NodeJS.Timeout
  #writtenMs = performance.now()
  #pauseMs = 0

  constructor({ s3, bucket }: Store) {
    const write = (): Promise<unknown> => s3.putObject({ Bucket: bucket, Key: `plain/${Date.now()}`, Body: 'x', IfNoneMatch: '*' })
    // A failed write shows as a pause.
    this.#timer = setInterval(
      () =>
        void write().then(
          () => this.#endPause(),
          () => undefined,
        ),
      500,
    )
  }

  /** Returns the longest time between two successful writes, in seconds. */
  stop(): number {
    clearInterval(this.#timer)
    this.#endPause()
    return this.#pauseMs / 1000
  }

  #endPause(): void {
    this.#pauseMs = Math.max(this.#pauseMs, performance.now() - this.#writtenMs)
    this.#writtenMs = performance.now()
  }
}
