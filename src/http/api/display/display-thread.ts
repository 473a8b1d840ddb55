/**
 * The thread that decodes records and compares schemas. It is separate from the registry's threads, so that readers never delay producers.
 */
import type { Clock } from '../../../../storage/env.ts'
import { JobThread } from '../../../../storage/threads/job-thread.ts'
import type { DisplayJob, DisplayOperations } from './display-operations.ts'

const HEAP_MIB_MAX = 256

export class DisplayThread {
  readonly #thread: JobThread<DisplayJob, unknown>

  constructor(clock: Pick<Clock, 'schedule'>) {
    this.#thread = new JobThread(new URL('./display-worker.ts', import.meta.url), clock, { heapMiBMax: HEAP_MIB_MAX })
  }

  run<Name extends keyof DisplayOperations>(
    name: Name,
    ...input: Parameters<DisplayOperations[Name]>
  ): Promise<ReturnType<DisplayOperations[Name]>> {
    return this.#thread.run({ name, input }) as Promise<ReturnType<DisplayOperations[Name]>>
  }

  close(): Promise<void> {
    return this.#thread.close()
  }
}
