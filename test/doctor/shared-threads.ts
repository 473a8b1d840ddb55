/** The start of its threads is most of what the examination of a small store costs. */
import { after } from 'node:test'
import { realEnv } from '../../src/runtime/real-env.ts'
import { ThreadedCheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import { ParquetWorkers } from '../../storage/parquet/threads/parquet-workers.ts'

/** Lets all examinations of this process use the same threads, which end after the tests of the file. */
export function shareThreads(): void {
  const [parquet, checkpoints] = [new ParquetWorkers({ threads: 2 }), new ThreadedCheckpointEngine(realEnv.clock)]
  ParquetWorkers.prototype.run = parquet.run.bind(parquet)
  ThreadedCheckpointEngine.prototype.run = checkpoints.run.bind(checkpoints)
  after(() => Promise.all([parquet.close(), checkpoints.close()]))
}
