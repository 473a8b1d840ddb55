/**
 * The DuckDB child process in which a broker runs upserts. Unlike the process of a query, it is kept for the next job, since starting it
 * takes longer than most upserts.
 */
import { readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Clock, Timer } from '../../storage/env.ts'
import { Serial } from '../../storage/tasks/serial.ts'
import type { Config } from '../config/settings.ts'
import { DuckDbProcess } from '../sql/child-process.ts'
import { Job } from '../sql/job.ts'
import { createScratch, deleteScratch } from '../sql/scratch.ts'

const IDLE_MS = 90_000
/** A process takes no new job once it is `USE_MS` old. After `LIFE_MS`, its scratch folder counts as abandoned and may be deleted. */
const [USE_MS, LIFE_MS] = [3_600_000, 24 * 3_600_000]

interface Running {
  readonly folder: string
  readonly child: DuckDbProcess
  readonly failed: AbortController
  readonly startedMs: number
}

export class UpsertProcess {
  readonly #config: Config
  readonly #clock: Clock
  readonly #warn: (error: unknown) => void
  readonly #serial = new Serial()
  #running: Running | null = null
  #idle: Timer | undefined

  /** `warn` is called if the scratch folder cannot be deleted. */
  constructor(config: Config, clock: Clock, warn: (error: unknown) => void) {
    this.#config = config
    this.#clock = clock
    this.#warn = warn
  }

  /**
   * Runs a job. Jobs run in the order of the calls, and must drop what they create in DuckDB. Rejects with SqlError, with the error of
   * `work`, or with the signal's reason.
   */
  run<T>(work: (job: Job) => Promise<T>, signal: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      // An abort rejects at once, so that a topic that leaves this broker does not wait for the jobs queued before its own.
      const leave = (): void => reject(signal.reason as Error)
      signal.addEventListener('abort', leave)
      const inTurn = (): Promise<T> => {
        signal.removeEventListener('abort', leave)
        signal.throwIfAborted()
        return this.#run(work, signal)
      }
      this.#serial.run(inTurn).then(resolve, reject)
    })
  }

  /** Creates a scratch folder beside that of the process. The caller deletes it. */
  createFolder(): Promise<string> {
    return createScratch(resolve(this.#config['sql.scratch.dir'] || tmpdir()), this.#clock.now() + LIFE_MS)
  }

  close(): Promise<void> {
    this.#idle?.cancel()
    return this.#serial.run(() => this.#end())
  }

  async #run<T>(work: (job: Job) => Promise<T>, caller: AbortSignal): Promise<T> {
    this.#idle?.cancel()
    const known = this.#running
    if (known !== null && (known.failed.signal.aborted || this.#clock.monotonic() - known.startedMs > USE_MS)) await this.#end()
    const { folder, child, failed } = (this.#running ??= await this.#start())
    const job = new Job({ folder, child, signal: AbortSignal.any([caller, failed.signal]), scanBytesMax: Infinity })
    child.watch()
    try {
      const result = await work(job)
      child.unwatch()
      for (const name of await readdir(folder)) if (name !== 'spill') await rm(join(folder, name), { recursive: true })
      this.#idle = this.#clock.schedule(IDLE_MS, () => void this.close())
      return result
    } catch (error) {
      failed.abort()
      await job.whenIdle()
      await this.#end()
      throw error
    }
  }

  async #start(): Promise<Running> {
    const [config, clock] = [this.#config, this.#clock]
    const folder = await this.createFolder()
    const limits = { memoryBytes: config['sql.memory.bytes'], spillBytes: config['sql.spill.bytes.max'], isLongLived: true }
    const failed = new AbortController()
    return { folder, failed, child: new DuckDbProcess(folder, limits, clock, error => failed.abort(error)), startedMs: clock.monotonic() }
  }

  async #end(): Promise<void> {
    const running = this.#running
    this.#running = null
    if (running === null) return
    await running.child.end()
    await deleteScratch(running.folder).catch(this.#warn)
  }
}
