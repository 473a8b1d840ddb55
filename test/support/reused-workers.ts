/** Lets a broker in the process of a test take the Parquet threads of one that has stopped. Their start costs more than the broker's. */
import { ParquetWorkers } from '../../storage/parquet/threads/parquet-workers.ts'
import type { ParquetWorkersOptions } from '../../storage/parquet/threads/parquet-workers.ts'

const idle = new Set<ReusedWorkers>()

/** One broker has a pool at a time. A pool that has jobs when its broker stops is closed as usual. */
class ReusedWorkers extends ParquetWorkers {
  threads = 0
  #jobs = 0
  #isClosed = false

  override run(...job: Parameters<ParquetWorkers['run']>): Promise<unknown> {
    this.#jobs++
    return super.run(...job).finally(() => this.#jobs--)
  }

  override async close(): Promise<void> {
    this.#isClosed ||= this.#jobs > 0
    if (this.#isClosed) await super.close()
    else idle.add(this)
  }
}

export function reusedWorkers(options: ParquetWorkersOptions): ParquetWorkers {
  const found = idle.values().find(({ threads }) => threads === options.threads)
  if (found !== undefined) idle.delete(found)
  return found ?? Object.assign(new ReusedWorkers(options), { threads: options.threads })
}
