/**
 * Work on the records of a single batch that takes too long for the event loop: a few kilobytes of compressed records can decompress to
 * tens of megabytes. Callers process up to `RECORD_BYTES_PER_TURN` themselves, and pass larger batches to these jobs.
 */
import type { Transferable } from 'node:worker_threads'
import { decompress } from '../../protocol/records/compression.ts'
import { downConvert, upConvert } from '../../protocol/records/message-set.ts'
import type { DownConvertOptions } from '../../protocol/records/message-set.ts'
import { pickRecords } from '../../protocol/records/pick-records.ts'
import type { Clock } from '../env.ts'
import { JobThread } from '../threads/job-thread.ts'
import { judgeBatch } from './append-rules.ts'
import { judgeCopied } from './copied-batches.ts'
import { countEqualRecords, findTimestamp, maxTimestampOf } from './records-in-batch.ts'

/** Records up to this size are decompressed on the event loop, which takes up to ten milliseconds (gzip; the other codecs are faster). */
export const RECORD_BYTES_PER_TURN = 4 * 1024 * 1024

const functions = {
  decompress,
  judgeBatch,
  judgeCopied,
  countEqualRecords,
  findTimestamp,
  maxTimestampOf,
  pickRecords,
  upConvert,
  downConvertBatch: (batch: Uint8Array, options: DownConvertOptions) => downConvert([batch], options),
}
type Functions = typeof functions
type Name = keyof Functions

export interface RecordJobs {
  /**
   * Calls one of the functions away from the event loop. Batches among the arguments are copied; a returned batch belongs to the caller.
   * Rejects if the function throws.
   */
  run<N extends Name>(name: N, ...given: Parameters<Functions[N]>): Promise<ReturnType<Functions[N]>>
}

/** A call as a message to the thread. */
export interface RecordJob {
  readonly name: Name
  readonly given: readonly unknown[]
}

export function runRecordJob({ name, given }: RecordJob): unknown {
  return (functions[name] as (...args: readonly unknown[]) => unknown)(...given)
}

/** Runs the jobs in a thread of their own, one at a time. */
export class ThreadedRecordJobs implements RecordJobs {
  readonly #thread: JobThread<RecordJob, unknown>

  constructor(clock: Pick<Clock, 'schedule'>) {
    this.#thread = new JobThread(new URL('./record-worker.ts', import.meta.url), clock)
  }

  async run<N extends Name>(name: N, ...given: Parameters<Functions[N]>): Promise<ReturnType<Functions[N]>> {
    const transfers: Transferable[] = []
    const copied = given.map(argument => {
      if (!(argument instanceof Uint8Array)) return argument
      const copy = new Uint8Array(argument)
      transfers.push(copy.buffer)
      return copy
    })
    return (await this.#thread.run({ name, given: copied }, transfers)) as ReturnType<Functions[N]>
  }

  close(): Promise<void> {
    return this.#thread.close()
  }
}

/** Runs the jobs on the calling thread, for commands and simulations. */
export const inlineRecordJobs: RecordJobs = {
  async run(name, ...given) {
    return runRecordJob({ name, given }) as ReturnType<Functions[typeof name]>
  },
}
