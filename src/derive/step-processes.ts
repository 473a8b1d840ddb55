/**
 * The DuckDB processes that evaluate the steps of derived topics. A *step* is a set of source records that is fetched, evaluated and
 * committed together. All topics share one process. A topic whose step takes too long there moves to a second one, where it delays only
 * other slow topics. Neither process runs while no topic has records to evaluate.
 */
import type { Clock } from '../../storage/env.ts'
import { withTimeout, within } from '../../storage/tasks/timeout.ts'
import type { Config } from '../config/settings.ts'
import { UpsertProcess } from '../current/upsert-process.ts'
import type { RunJob } from '../sql/derive/evaluator.ts'
import { SqlError, pastLimit } from '../sql/errors.ts'
import type { Job } from '../sql/job.ts'

/** The time limit for a step in the shared process. A step of 4 MiB usually takes a tenth of this. */
const SHARED_TURN_MS = 3000
/** After a step that was this short, a topic returns to the shared process. */
const SHORT_MS = 500
/** The longest time that a step waits for the steps queued after it, so that they are committed together. */
const GATHER_MS = 20

export class StepProcesses {
  readonly #config: Config
  readonly #clock: Clock
  readonly #shared: UpsertProcess
  readonly #slow: UpsertProcess
  /** The last job given to the shared process; null once it has ended. */
  #last: Promise<unknown> | null = null

  constructor(config: Config, clock: Clock, warn: (error: unknown) => void) {
    this.#config = config
    this.#clock = clock
    this.#shared = new UpsertProcess(config, clock, warn)
    this.#slow = new UpsertProcess(config, clock, warn)
  }

  /** Returns the job runner for one topic. Its jobs reject with SqlError if they exceed the SQL limits, or with the signal's reason. */
  runnerFor(signal: AbortSignal): RunJob {
    let slowRuns = 0
    return async work => {
      if (slowRuns === 0) {
        const running = (this.#last = this.#run(this.#shared, work, Math.min(SHARED_TURN_MS, this.#config['sql.timeout.ms']), signal))
        try {
          return (await running).result
        } catch (error) {
          if (!exceedsLimits(error)) throw error
        } finally {
          if (this.#last === running) this.#last = null
        }
      }
      // After a failure here, the topic stays in the slow process for many steps: the next steps have fewer records, and one of them will
      // contain the record that caused the failure.
      slowRuns = Math.max(slowRuns, 1)
      const { result, ms } = await this.#run(this.#slow, work, this.#config['sql.timeout.ms'], signal).catch((error: unknown) => {
        slowRuns = 100
        throw error
      })
      if (ms < SHORT_MS) slowRuns--
      return result
    }
  }

  /**
   * Resolves when the steps queued for the shared process are evaluated too, or after `GATHER_MS`. Steps that are committed together share
   * their writes.
   */
  async gathered(): Promise<void> {
    // An error can be ignored here, because the caller that runs that step gets it.
    if (this.#last !== null) await within(this.#clock, GATHER_MS, this.#last)
  }

  async close(): Promise<void> {
    await Promise.all([this.#shared.close(), this.#slow.close()])
  }

  #run<T>(
    process: UpsertProcess,
    work: (job: Job) => Promise<T>,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<{ result: T; ms: number }> {
    const clock = this.#clock
    return process.run(async job => {
      // Waits for the process to start, so that its startup does not count toward the time limit.
      await job.derive('prepare', null)
      const startMs = clock.monotonic()
      const timed = work(job).then(result => ({ result, ms: clock.monotonic() - startMs }))
      const done = await withTimeout(clock, limitMs, timed)
      if (done === undefined) throw pastLimit('timeout', 'runs longer than', 'sql.timeout.ms', limitMs)
      return done
    }, signal)
  }
}

/** Whether the error is of a kind that a step with fewer records may avoid. */
export function exceedsLimits(error: unknown): error is SqlError {
  return error instanceof SqlError && ['timeout', 'memory', 'spill', 'crashed'].includes(error.kind)
}
