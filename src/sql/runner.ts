/** Runs jobs that need DuckDB, each alone in a process and a scratch folder, within the limits of the settings `sql.*`. */
import type { Clock } from '../../storage/env.ts'
import type { Scope } from '../../storage/tasks/scope.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import type { Metrics } from '../metrics/metrics.ts'
import type { DuckDbProcess } from './child-process.ts'
import { SqlError, pastLimit } from './errors.ts'
import { JobScheduler } from './job-scheduler.ts'
import { Job } from './job.ts'
import { ProcessPool } from './process-pool.ts'
import { ResultFiles } from './result-files.ts'

export interface RunnerParts {
  readonly config: Config
  readonly env: { readonly clock: Clock }
  readonly log: Logger
  readonly metrics: Pick<Metrics, 'sql'>
}

/** The time limit of a job grows with the result that it writes: by a second for each 4 MB. */
const RESULT_BYTES_PER_MS = 4000

/** All jobs of a broker share one runner, and so its limits. */
export class SqlRunner {
  readonly results: ResultFiles
  readonly #parts: RunnerParts
  readonly #scheduler: JobScheduler
  readonly #pool: ProcessPool

  /** While `lifetime` is open, a process stays ready after a job. */
  constructor(parts: RunnerParts, lifetime?: Scope) {
    this.#parts = parts
    this.results = new ResultFiles(parts.config['sql.spill.bytes.max'])
    this.#scheduler = new JobScheduler(parts.config, parts.env.clock)
    this.#pool = new ProcessPool(parts.config, parts.env.clock, parts.log, lifetime)
  }

  /**
   * Rejects with SqlError, with an error of `work`, or with the reason of `signal`, which must abort when the broker stops. `holder` is the
   * user or task that the job runs for. `work` is called again if the job had to yield to that of another holder.
   */
  async run<T>(work: (job: Job) => Promise<T>, signal: AbortSignal, holder = ''): Promise<T> {
    const { metrics } = this.#parts
    try {
      const result = await this.#scheduler.run(holder, (ending, use) => this.#runWithScratch(work, holder, ending, use), signal)
      metrics.sql.ended('ok')
      return result
    } catch (error) {
      const outcome = error instanceof SqlError ? error.kind : signal.aborted ? 'cancelled' : 'table'
      metrics.sql.ended(outcome === 'crashed' ? 'failed' : outcome)
      throw error
    }
  }

  async #runWithScratch<T>(work: (job: Job) => Promise<T>, holder: string, signal: AbortSignal, use: (part: number) => void): Promise<T> {
    try {
      return await this.#runInProcess(work, holder, signal, use)
    } catch (error) {
      // An error of the file system.
      if (!(error instanceof Error && 'syscall' in error && 'code' in error)) throw error
      const failure = new SqlError(
        'failed',
        `the scratch folder cannot be used (${String(error.code)})`,
        'Check sql.scratch.dir and its free space.',
      )
      throw Object.assign(failure, { cause: error })
    }
  }

  async #runInProcess<T>(work: (job: Job) => Promise<T>, holder: string, caller: AbortSignal, use: (part: number) => void): Promise<T> {
    const { config, env, metrics } = this.#parts
    const { clock } = env
    const [timeoutMs, scanBytesMax] = [config['sql.timeout.ms'], config['sql.scan.bytes.max']]
    const startMs = clock.monotonic()
    const ending = new AbortController()
    let job: Job | undefined
    const expire = (grantedMs: number): void => {
      const earnedMs = Math.floor((job?.resultBytes ?? 0) / RESULT_BYTES_PER_MS)
      if (earnedMs > grantedMs) timer = clock.schedule(earnedMs - grantedMs, () => expire(earnedMs))
      else ending.abort(pastLimit('timeout', 'runs longer than', 'sql.timeout.ms', timeoutMs, job?.progress))
    }
    let timer = clock.schedule(timeoutMs, () => expire(0))
    using _ = { [Symbol.dispose]: () => timer.cancel() }
    const process = await this.#pool.take(holder, AbortSignal.any([caller, ending.signal]))
    const { folder, child, failed } = process
    const signal = AbortSignal.any([caller, ending.signal, failed])
    // `work` may go on after its job has ended. Its calls are then refused, because the process may already serve the next job.
    const call: DuckDbProcess['call'] = (...args) => (signal.aborted ? Promise.reject(signal.reason as Error) : child.call(...args))
    job = new Job({ folder, child: { call }, signal, scanBytesMax })
    // Reports the share of its limits that the job uses. Spills to disk need not be counted: a job spills only when it already uses most of
    // its memory.
    child.onResident = bytes => use(Math.max(bytes / config['sql.memory.bytes'], job.scanBytes / scanBytesMax))
    try {
      return await job.unlessEnded(work(job))
    } finally {
      const wasCutOff = signal.aborted || child.isBusy
      ending.abort()
      await Promise.all([wasCutOff && child.end(), job.whenIdle()])
      await this.#pool.give(process, holder, wasCutOff)
      metrics.sql.ran(clock.monotonic() - startMs, job.scanBytes)
    }
  }
}
