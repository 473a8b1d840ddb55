/**
 * Supervises work that follows a source: a partition of a mirror, a current-state table or a derived topic. Failed work is retried with
 * growing pauses, and is reported once it has failed for unusually long. The journal records whether work is paused or stopped, so that the
 * next leader knows.
 */
import type { Env } from '../env.ts'
import { backoffMs } from './retry.ts'

export interface Patience {
  /** The pause after the first failure, and the maximum. The pause doubles with each further failure. */
  readonly pauseMs: readonly [first: number, max: number]
  /** Whether a random part, up to half, is taken off each pause. */
  readonly hasJitter: boolean
  /** A problem is reported as a *trouble* once it has lasted for this many consecutive failures and this long. Both default to 0. */
  readonly troubleAfter?: { readonly failures?: number; readonly ms?: number }
}

/** The work must not go on until a user has acted. The message says why, and what to do. */
export class StopError extends Error {
  override readonly name = 'StopError'
}

export interface Supervised {
  /** Runs until the signal aborts. It calls `Supervisor.progressed` whenever it makes progress. */
  run(signal: AbortSignal): Promise<void>
  /** Records the stop where the next leader will find it. If this rejects, the work runs again. */
  stop(reason: string, error: StopError): Promise<void>
}

const withoutJitter = { random: (): number => 1 }

/**
 * Tracks the failures of one piece of work. Long-running work is passed to `run`. Work that is started in rounds (`work-loop.ts`) checks
 * `isDue` instead, and reports each outcome with `progressed` or `failed`.
 */
export class Supervisor {
  readonly #env: Pick<Env, 'clock' | 'random'>
  readonly #patience: Patience
  readonly #troubled: ((problem: string) => void) | undefined
  #problem: { readonly text: string; readonly sinceMs: number; readonly isTrouble: boolean } | null = null
  #failures = 0
  #retryAtMs = -Infinity

  /** `troubled` is called once when a problem becomes a trouble, not for each further failure. */
  constructor(env: Pick<Env, 'clock' | 'random'>, patience: Patience, troubled?: (problem: string) => void) {
    this.#env = env
    this.#patience = patience
    this.#troubled = troubled
  }

  /** What holds the work up; null if nothing does. */
  get problem(): string | null {
    return this.#problem?.text ?? null
  }

  /** The problem if it has lasted for longer than is usual; otherwise null. */
  get trouble(): string | null {
    return this.#problem?.isTrouble === true ? this.#problem.text : null
  }

  get hasFailed(): boolean {
    return this.#failures > 0
  }

  /** What is left of the pause after the last failure. It may be negative. */
  get pauseMs(): number {
    return this.#retryAtMs - this.#env.clock.monotonic()
  }

  get isDue(): boolean {
    return this.pauseMs <= 0
  }

  progressed(): void {
    this.#problem = null
    this.#failures = 0
    this.#retryAtMs = -Infinity
  }

  /** Records a problem without starting a pause, for when only a part of the work is blocked. */
  note(text: string): void {
    const { failures = 0, ms = 0 } = this.#patience.troubleAfter ?? {}
    const nowMs = this.#env.clock.monotonic()
    const { sinceMs = nowMs, isTrouble = false } = this.#problem ?? {}
    this.#problem = { text, sinceMs, isTrouble: this.#failures >= failures && nowMs - sinceMs >= ms }
    if (this.#problem.isTrouble && !isTrouble) this.#troubled?.(text)
  }

  /** Begins the next pause. `problem` is null for a failure that is not worth showing. */
  failed(problem: string | null): void {
    const { pauseMs, hasJitter } = this.#patience
    this.#retryAtMs = this.#env.clock.monotonic() + backoffMs(hasJitter ? this.#env : withoutJitter, ++this.#failures, ...pauseMs)
    if (problem !== null) this.note(problem)
  }

  /** Calls `failed`, and waits for the end of the pause. */
  async wait(problem: string, signal: AbortSignal): Promise<void> {
    this.failed(problem)
    await this.#env.clock.sleep(Math.max(0, this.pauseMs), signal)
  }

  /** Resolves when the signal has aborted or the work has stopped. Never rejects. */
  async run(work: Supervised, signal: AbortSignal): Promise<void> {
    const runOrStop = (): Promise<void> =>
      work.run(signal).catch((error: unknown) => {
        if (error instanceof StopError && !signal.aborted) return work.stop(error.message, error)
        throw error
      })
    while (!signal.aborted) {
      try {
        return await runOrStop()
      } catch (error) {
        if (!signal.aborted) await this.wait((error as Error).message, signal)
      }
    }
  }
}
