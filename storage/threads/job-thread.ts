/**
 * A thread for work that is rare and too long for the event loop. It starts with the first job. It ends when it has been idle for a while,
 * because its memory costs more than starting it again. Jobs run one at a time, in the order of the calls.
 */
import type { Worker } from 'node:worker_threads'
import type { Transferable } from 'node:worker_threads'
import { messageOf } from '../tasks/message-of.ts'
import { endThread } from './end-thread.ts'
import type { Clock, Timer } from '../env.ts'
import { startThread } from './start-thread.ts'
import { Serial } from '../tasks/serial.ts'

export interface JobThreadOptions {
  /** The thread ends after this time without a job. Default 30,000. */
  readonly idleMs?: number
  /** Limit on the heap of the thread. Default: Node's. */
  readonly heapMiBMax?: number
}

/** What the thread sends back: the result of the job, or the message of the exception that the job threw. */
export type JobMessage<Answer> = ({ readonly answer: Answer } | { readonly error: string }) & {
  /** The thread is in an undefined state, and is replaced. */
  readonly isFatal: boolean
  /** The job ran out of time while the thread got almost no processor time, as in a paused process. */
  readonly hasStalled: boolean
}

/** The job threw an exception. Other errors mean that the thread failed. */
export class JobFailedError extends Error {
  override readonly name = 'JobFailedError'
}

/** Whether a job has ended its thread by exceeding `heapMiBMax`. */
export function isOutOfMemory(error: unknown): boolean {
  return ((error as Error).cause as { code?: string } | undefined)?.code === 'ERR_WORKER_OUT_OF_MEMORY'
}

export class JobThread<Job, Answer> {
  readonly #program: URL
  readonly #clock: Pick<Clock, 'schedule'>
  readonly #options: JobThreadOptions
  readonly #jobs = new Serial()
  /** The pending answer to the job that the thread is working on. */
  #answer: PromiseWithResolvers<JobMessage<Answer>> | undefined
  #worker: Worker | undefined
  #idle: Timer | undefined
  #closed = false

  /** `program` receives `{ job }` and answers with a `JobMessage`; see `answerJobs`. */
  constructor(program: URL, clock: Pick<Clock, 'schedule'>, options: JobThreadOptions = {}) {
    this.#program = program
    this.#clock = clock
    this.#options = options
  }

  /** Rejects with a `JobFailedError`, or with another error when the thread dies or is closed. A job that has stalled is run once more. */
  run(job: Job, transfers: readonly Transferable[] = []): Promise<Answer> {
    return this.#jobs.run(async () => {
      let message = await this.#post(job, transfers)
      if (message.hasStalled && transfers.length > 0) throw new Error('the thread has stood still, and the memory of its job is gone')
      if (message.hasStalled) message = await this.#post(job, transfers)
      if ('error' in message) throw new JobFailedError(message.error)
      return message.answer
    })
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#idle?.cancel()
    await this.#end()
    this.#answer?.reject(new Error('the thread is closed'))
  }

  async #post(job: Job, transfers: readonly Transferable[]): Promise<JobMessage<Answer>> {
    if (this.#closed) throw new Error('the thread is closed')
    this.#idle?.cancel()
    const worker = (this.#worker ??= this.#start())
    // The thread keeps the process alive only while it works.
    worker.ref()
    try {
      this.#answer = Promise.withResolvers()
      worker.postMessage({ job }, transfers)
      return await this.#answer.promise
    } finally {
      this.#answer = undefined
      worker.unref()
      this.#idle = this.#clock.schedule(this.#options.idleMs ?? 30_000, () => void this.#end())
    }
  }

  async #end(): Promise<void> {
    const worker = this.#worker
    this.#worker = undefined
    if (worker !== undefined) await endThread(worker)
  }

  #start(): Worker {
    const { heapMiBMax } = this.#options
    const worker = startThread(this.#program, heapMiBMax === undefined ? {} : { resourceLimits: { maxOldGenerationSizeMb: heapMiBMax } })
    worker.on('message', (message: JobMessage<Answer>) => {
      if (message.isFatal && this.#worker === worker) void this.#end()
      this.#answer?.resolve(message)
    })
    const gone = (cause: unknown): void => {
      if (this.#worker === worker) this.#worker = undefined
      if (this.#worker === undefined) this.#answer?.reject(new Error(`the thread ended: ${messageOf(cause)}`, { cause }))
    }
    worker.on('error', gone)
    worker.on('exit', code => gone(`exit code ${code}`))
    return worker
  }
}
