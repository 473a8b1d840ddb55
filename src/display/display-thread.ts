/**
 * The thread that decodes records and compares schemas. It is separate from the registry's threads, so that readers never delay producers.
 */
import type { Clock } from '../../storage/env.ts'
import { JobThread, isOutOfMemory } from '../../storage/threads/job-thread.ts'
import type { DecodeOptions, Decodings, Encoded } from './decode-values.ts'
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

  async decode(job: readonly Encoded[], options: DecodeOptions): Promise<Decodings> {
    // One buffer is copied to the thread much faster than a separate buffer for each value.
    const all = new Uint8Array(job.reduce((sum, { start, end }) => sum + end - start, 0))
    let used = 0
    const values = job.map(({ bytes, start, end, attempts }) => {
      all.set(bytes.subarray(start, end), used)
      return { bytes: all, start: used, end: (used += end - start), attempts }
    })
    try {
      return await this.run('decode', values, options)
    } catch (error) {
      if (!isOutOfMemory(error)) throw error
      return { outcomes: job.map(() => ({ error: 'decoding this record or a nearby one requires too much memory' })), work: Infinity }
    }
  }

  close(): Promise<void> {
    return this.#thread.close()
  }
}
