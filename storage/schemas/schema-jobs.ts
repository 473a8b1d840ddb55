/** Runs the parsers and comparisons of `formats/` in threads, with limits on time and memory. */
import type { Clock } from '../env.ts'
import { JobThread, isOutOfMemory } from '../threads/job-thread.ts'
import type { Job, JobAnswer, Operations } from './formats/operations.ts'
import { Refusal, invalidSchema, schemaLimits } from './refusal.ts'

export interface SchemaJobs {
  /** Rejects with a Refusal if a schema is invalid or exceeds a limit. */
  run<Name extends keyof Operations>(name: Name, ...sources: Parameters<Operations[Name]>): Promise<ReturnType<Operations[Name]>>
  close(): Promise<void>
}

const HEAP_MIB_MAX = 256

/**
 * Each stage has a thread. A job starts in the first stage that accepts its size. If it times out there, it restarts in the last stage. So
 * only costly jobs wait long behind a costly one.
 */
const stages = [
  { lengthMax: 64 * 1024, withinMs: 200 },
  { lengthMax: 512 * 1024, withinMs: 1000 },
  { lengthMax: Infinity, withinMs: schemaLimits.jobMs },
] as const

export class ThreadedSchemaJobs implements SchemaJobs {
  readonly #threads: readonly JobThread<Job, JobAnswer>[]

  constructor(clock: Pick<Clock, 'schedule'>) {
    const program = new URL('./schema-worker.ts', import.meta.url)
    this.#threads = stages.map(() => new JobThread(program, clock, { heapMiBMax: HEAP_MIB_MAX }))
  }

  async run<Name extends keyof Operations>(name: Name, ...sources: Parameters<Operations[Name]>): Promise<ReturnType<Operations[Name]>> {
    const length = sources.flatMap(source => [source, ...source.dependencies]).reduce((sum, { text }) => sum + text.length, 0)
    for (const stage of new Set([stages.findIndex(({ lengthMax }) => length <= lengthMax), stages.length - 1])) {
      const answer = await this.#threads[stage]!.run({ name, sources, withinMs: stages[stage]!.withinMs }).catch((error: Error) => {
        throw isOutOfMemory(error) ? invalidSchema(`it is too complex: it needs more than ${HEAP_MIB_MAX} MiB of memory`) : error
      })
      if (answer === null) continue
      if ('refusal' in answer) throw new Refusal(answer.refusal, answer.message)
      return answer.result as ReturnType<Operations[Name]>
    }
    throw invalidSchema(`it is too complex: it takes more than ${schemaLimits.jobMs} ms to check`)
  }

  async close(): Promise<void> {
    await Promise.all(this.#threads.map(thread => thread.close()))
  }
}
