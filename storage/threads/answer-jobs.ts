/** The side of a `JobThread` that runs in the thread. */
import { parentPort } from 'node:worker_threads'
import type { Transferable } from 'node:worker_threads'
import { messageOf } from '../tasks/message-of.ts'
import { receive } from './end-thread.ts'
import { lastInterruption } from './interruptible.ts'
import type { JobMessage } from './job-thread.ts'

/**
 * Answers every job with what `run` returns. The buffers that `transfersOf` lists for an answer are transferred instead of copied.
 * `isFatal` says whether an exception has left the thread in an undefined state, as an interruption does.
 */
export function answerJobs<Answer>(
  run: (job: never) => Answer,
  transfersOf: (answer: Answer) => readonly Transferable[],
  isFatal: (error: unknown) => boolean = () => false,
): void {
  if (parentPort === null) return
  receive(parentPort, ({ job }: { readonly job: never }) => {
    let outcome: { readonly answer: Answer } | { readonly error: string }
    let isBroken = false
    try {
      outcome = { answer: run(job) }
    } catch (error) {
      outcome = { error: messageOf(error) }
      isBroken = isFatal(error)
    }
    const interruption = lastInterruption()
    const message: JobMessage<Answer> = { ...outcome, isFatal: isBroken || interruption !== null, hasStalled: interruption === 'stalled' }
    parentPort?.postMessage(message, 'answer' in outcome ? [...transfersOf(outcome.answer)] : [])
  })
}
