/** Checkpoint jobs on the calling thread, in one go: for tests and simulations under a seed, where threads would break the replay. */
import { messageOf } from '../../storage/tasks/message-of.ts'
import type { CheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import { runCheckpointJob } from '../../storage/delta/checkpoint-jobs.ts'
import type { CheckpointAnswer, CheckpointJob } from '../../storage/delta/checkpoint-jobs.ts'
import { DeltaError } from '../../storage/delta/errors.ts'

export class InlineCheckpointEngine implements CheckpointEngine {
  async run(job: CheckpointJob): Promise<CheckpointAnswer> {
    try {
      return runCheckpointJob(job)
    } catch (cause) {
      throw new DeltaError('corrupt', messageOf(cause), { cause })
    }
  }

  async close(): Promise<void> {}
}
