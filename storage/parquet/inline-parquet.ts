/**
 * Does all Parquet work in the calling thread, which it blocks. The worker threads use it for their jobs, and simulations use it instead of
 * threads.
 */
import { rangeReaderOf } from './byte-source.ts'
import type { ParquetCodec } from './parquet-codec.ts'
import { JobRunner, jobNames, parquetJobs } from './parquet-jobs.ts'
import type { JobContext, JobInput, JobName } from './parquet-jobs.ts'
import { RowColumns } from './row-columns.ts'

/**
 * The code for our own files is loaded with this module, because neither the first flush nor a simulation in virtual time should wait for
 * it. The code for other programs' files is loaded on demand, because it needs Arrow and the Parquet library, which take 20 MB
 * (`library-on-demand.ts`).
 */
const ownJobs = jobNames.filter(name => parquetJobs[name].pool === 'own')
const loaded = new Map(await Promise.all(ownJobs.map(async name => [name, await parquetJobs[name].code()] as const)))

export class InlineParquet extends JobRunner implements ParquetCodec {
  /** Working memory that no job uses at the moment. */
  readonly #columns: RowColumns[] = []

  run(name: JobName, { options, files, batches, write }: JobInput): Promise<unknown> {
    return this.runWith(name, options, { files: files.map(rangeReaderOf), batches: [batches], pause: undefined, ...(write && { write }) })
  }

  async runWith(name: JobName, options: object, context: Omit<JobContext, 'withColumns'>): Promise<unknown> {
    const job = parquetJobs[name]
    return await job.run(loaded.get(name) ?? (await job.code()), options, { ...context, withColumns: use => this.#withColumns(use) })
  }

  async close(): Promise<void> {}

  async #withColumns<T>(use: (columns: RowColumns) => Promise<T>): Promise<T> {
    const columns = this.#columns.pop() ?? new RowColumns()
    try {
      return await use(columns)
    } finally {
      columns.retire()
      if (this.#columns.length === 0) this.#columns.push(columns)
    }
  }
}
