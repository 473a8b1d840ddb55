/**
 * The pool of child processes for SQL jobs, each with its scratch folder. After a job, a process waits for the next, since starting one
 * takes longer than most queries (ADR 23). A process serves only one *holder* in all its life: the user or task that its jobs run for.
 */
import { readdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import type { Clock, Timer } from '../../storage/env.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import { DuckDbProcess } from './child-process.ts'
import { createScratch, deleteLeftScratch, deleteScratch } from './scratch.ts'

export interface JobProcess {
  readonly folder: string
  readonly child: DuckDbProcess
  /** Aborted with a SqlError when the process has failed. */
  readonly failed: AbortSignal
  readonly startMs: number
}

interface Waiting {
  readonly process: JobProcess
  /** Null if the process has had no job. */
  readonly holder: string | null
  /** Resolves to false if the process cannot take another job. */
  readonly isReset: Promise<boolean>
  readonly timer: Timer
}

/** How long a process waits for a job, and the age after which it is replaced. */
export const READY_MS = 5 * 60_000
const SWEEP_MS = 60_000

export class ProcessPool {
  readonly #config: Config
  readonly #clock: Clock
  readonly #log: Logger
  /** Its tasks end and start processes between jobs. */
  readonly #scope: Scope
  /** The idle processes, the oldest first. Together with the busy ones, there are at most `sql.queries.max`. */
  readonly #waiting = new Set<Waiting>()
  #busy = 0
  /** The last `sql.queries.max` holders, the newest last. */
  readonly #recent = new Set<string>()
  #sweptAt = -Infinity

  /** Processes wait only while `lifetime` is open. */
  constructor(config: Config, clock: Clock, log: Logger, lifetime?: Scope) {
    this.#config = config
    this.#clock = clock
    this.#log = log
    this.#scope = new Scope(clock, lifetime)
    if (lifetime === undefined) this.#scope.cancel()
    this.#scope.defer(async () => this.#waiting.forEach(waiting => this.#dismiss(waiting)))
  }

  /**
   * Returns a process with an empty database and folder, which the caller must hand back with `give`. Rejects with an error of the file
   * system, or the reason of `signal`.
   */
  async take(holder: string, signal: AbortSignal): Promise<JobProcess> {
    await this.#scope.idle()
    this.#busy++
    try {
      const ready = await this.#takeWaiting(holder, signal)
      if (ready !== null) return ready
      signal.throwIfAborted()
      for (const waiting of this.#waiting) if (this.#room < 0) this.#dismiss(waiting)
      await this.#scope.idle()
      return await this.#start()
    } catch (error) {
      this.#busy--
      throw error
    }
  }

  /** Takes a process back after its job. If the job was cut off, this resolves when the process and its folder are gone. */
  async give(process: JobProcess, holder: string, wasCutOff: boolean): Promise<void> {
    this.#busy--
    const isDisplacing = this.#note(holder)
    if (wasCutOff || process.failed.aborted || this.#scope.isClosed || this.#room <= 0) return await this.#end(process)
    // While there are more holders than slots, a new process is of more use than this one: it can serve any of them.
    if (isDisplacing || this.#clock.monotonic() - process.startMs > READY_MS) return this.#replace(process)
    const isReset = unlessAborted(process.child.call('reset', null), process.failed)
    const waiting = this.#wait(process, holder, isReset)
    void isReset.then(isFit => isFit || (this.#leave(waiting) && this.#replace(process)))
  }

  get #room(): number {
    return this.#config['sql.queries.max'] - this.#busy - this.#waiting.size
  }

  get #parentFolder(): string {
    return resolve(this.#config['sql.scratch.dir'] || tmpdir())
  }

  /** Returns null if no waiting process may serve this holder, or if the chosen one has died, cannot be reused, or has lost its folder. */
  async #takeWaiting(holder: string, signal: AbortSignal): Promise<JobProcess | null> {
    const all = [...this.#waiting]
    const waiting = all.findLast(one => one.holder === holder) ?? all.find(one => one.holder === null)
    if (waiting === undefined) return null
    this.#leave(waiting)
    const { process } = waiting
    const { child, folder, failed } = process
    const check = async (): Promise<boolean> => {
      if (!(await waiting.isReset)) return false
      await child.call('execute', { sql: 'SELECT 1' })
      return (await readdir(folder)).length === 0
    }
    child.wake()
    if (await unlessAborted(check(), AbortSignal.any([signal, failed]))) return process
    await this.#end(process)
    return null
  }

  /** Returns whether the holder takes the place of another among the recent ones. */
  #note(holder: string): boolean {
    this.#recent.delete(holder)
    this.#recent.add(holder)
    return this.#recent.size > this.#config['sql.queries.max'] && this.#recent.delete(this.#recent.values().next().value!)
  }

  #wait(process: JobProcess, holder: string | null, isReset: Promise<boolean>): Waiting {
    const timer = this.#clock.schedule(READY_MS, () => {
      this.#dismiss(waiting)
      if (this.#waiting.size === 0) this.#recent.clear()
    })
    const waiting = { process, holder, isReset, timer }
    this.#waiting.add(waiting)
    process.child.rest()
    return waiting
  }

  /** Removes a process from the waiting ones. Returns false if it was already removed. */
  #leave(waiting: Waiting): boolean {
    waiting.timer.cancel()
    return this.#waiting.delete(waiting)
  }

  #dismiss(waiting: Waiting): void {
    if (this.#leave(waiting)) void this.#scope.track(() => this.#end(waiting.process))
  }

  #replace(old: JobProcess): void {
    const mayWait = (): boolean => !this.#scope.isClosed && this.#room > 0
    void this.#scope.track(async () => {
      await this.#end(old)
      // If the folder cannot be created, the next job reports it.
      const process = mayWait() ? await this.#start().catch(() => null) : null
      if (process === null) return
      if (mayWait()) this.#wait(process, null, Promise.resolve(true))
      else await this.#end(process)
    })
  }

  async #start(): Promise<JobProcess> {
    const [config, clock] = [this.#config, this.#clock]
    const lifeMs = (this.#scope.isClosed ? 0 : 2 * READY_MS) + config['sql.timeout.ms']
    const folder = await createScratch(this.#parentFolder, clock.now() + lifeMs)
    await this.#sweep()
    const limits = { memoryBytes: config['sql.memory.bytes'], spillBytes: config['sql.spill.bytes.max'] }
    const failed = new AbortController()
    const fail = (error: Error): void => {
      for (const waiting of this.#waiting) if (waiting.process.folder === folder) this.#dismiss(waiting)
      failed.abort(error)
    }
    try {
      return { folder, failed: failed.signal, child: new DuckDbProcess(folder, limits, clock, fail), startMs: clock.monotonic() }
    } catch (error) {
      await deleteScratch(folder).catch(this.#warn)
      throw error
    }
  }

  async #end({ child, folder }: JobProcess): Promise<void> {
    await child.end()
    await deleteScratch(folder).catch(this.#warn)
  }

  async #sweep(): Promise<void> {
    if (this.#clock.monotonic() - this.#sweptAt <= SWEEP_MS) return
    this.#sweptAt = this.#clock.monotonic()
    await deleteLeftScratch(this.#parentFolder, this.#clock.now()).catch(this.#warn)
  }

  readonly #warn = (err: unknown): void => this.#log.warn({ err }, 'a scratch folder of SQL could not be deleted')
}

/** Resolves to false if `check` rejects, or as soon as `signal` aborts. */
function unlessAborted(check: Promise<boolean>, signal: AbortSignal): Promise<boolean> {
  return new Promise(resolve => {
    const fail = (): void => resolve(false)
    if (signal.aborted) fail()
    signal.addEventListener('abort', fail)
    void check.then(resolve, fail).finally(() => signal.removeEventListener('abort', fail))
  })
}
