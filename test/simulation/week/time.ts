/** The clock of a `Week`, and the time that its checkpoints take. */
import type { CheckpointAnswer, CheckpointJob } from '../../../storage/delta/checkpoint-jobs.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import type { Clock } from '../../../storage/env.ts'
import { SimEnv, simEpochMs } from '../sim-env.ts'

/** A skip moves only the wall clock. Records and commits age, but no timer fires and no job advances, so a backlog outlasts the skip. */
export class SkippingEnv extends SimEnv {
  skippedMs = 0

  constructor(seed: number) {
    super(seed)
    this.clock.now = () => Math.floor(simEpochMs + this.nowMs + this.skippedMs)
  }
}

/** Builds the checkpoints of all tables in the virtual time that one thread would need. */
export class TimedCheckpoints extends InlineCheckpointEngine {
  readonly #clock: Clock
  readonly #actionsPerSecond: number
  #freeAtMs = 0

  constructor(clock: Clock, actionsPerSecond: number) {
    super()
    this.#clock = clock
    this.#actionsPerSecond = actionsPerSecond
  }

  override async run(job: CheckpointJob): Promise<CheckpointAnswer> {
    const answer = await super.run(job)
    if (answer.kind !== 'built' || this.#actionsPerSecond === Infinity) return answer
    const nowMs = this.#clock.monotonic()
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + (1000 * answer.actions) / this.#actionsPerSecond
    await this.#clock.sleep(this.#freeAtMs - nowMs)
    return answer
  }
}
