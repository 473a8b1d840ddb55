/** The work of threads in virtual time: real Parquet on the calling thread, and one real thread of each other kind for all brokers. */
import { syncBuiltinESMExports } from 'node:module'
import threads from 'node:worker_threads'
import { EventEmitter } from 'node:events'
import { ThreadedCheckpointEngine } from '../../../storage/delta/checkpoint-engine.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { endThread } from '../../../storage/threads/end-thread.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { parquetJobs } from '../../../storage/parquet/parquet-jobs.ts'
import { ParquetWorkers } from '../../../storage/parquet/threads/parquet-workers.ts'
import { Serial } from '../../../storage/tasks/serial.ts'
import type { SimEnv } from '../../simulation/sim-env.ts'
import { Machine } from './machine.ts'

await Promise.all(Object.values(parquetJobs).map(job => job.code()))
const { Worker } = threads
const shared = new Map<string, { worker: threads.Worker | null; readonly turns: Serial }>()

/** Jobs are pure functions, so brokers can share the thread of a program. */
function answerOf(program: URL, message: unknown): Promise<unknown> {
  if (!shared.has(program.href)) shared.set(program.href, { worker: null, turns: new Serial() })
  const thread = shared.get(program.href)!
  return thread.turns.run(async () => {
    const worker = (thread.worker ??= new Worker(program))
    worker.ref()
    worker.postMessage(message, [])
    const [answer] = await EventEmitter.once(worker, 'message')
    worker.unref()
    if (answer.isFatal) {
      thread.worker = null
      await endThread(worker)
    }
    return answer
  })
}

/** For the whole process, until the next call. */
export function replaceThreads(env: SimEnv): void {
  const [parquet, checkpoints] = [new InlineParquet(), new InlineCheckpointEngine()]
  ParquetWorkers.prototype.warm = () => undefined
  ParquetWorkers.prototype.run = (name, input) => parquet.run(name, input)
  ThreadedCheckpointEngine.prototype.run = job => checkpoints.run(job)

  threads.Worker = class extends EventEmitter {
    /** As of a thread that has ended, so that nothing waits for its end. */
    readonly threadId = -1
    readonly #clock = (Machine.current ?? env).clock
    readonly #program: URL

    constructor(program: URL) {
      super()
      this.#program = program
    }

    ref(): void {}
    unref(): void {}

    postMessage(message: unknown): void {
      const answer = env.external(answerOf(this.#program, message))
      this.#clock.schedule(1, () => void answer.then(value => this.emit('message', value)))
    }
  } as unknown as typeof Worker
  syncBuiltinESMExports()
}
