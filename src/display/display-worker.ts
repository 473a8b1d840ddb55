/** The entry point of the worker thread that `DisplayThread` starts. */
import { answerJobs } from '../../storage/threads/answer-jobs.ts'
import { displayOperations } from './display-operations.ts'
import type { DisplayJob } from './display-operations.ts'

answerJobs(
  ({ name, input }: DisplayJob) => (displayOperations[name] as (...all: readonly unknown[]) => unknown)(...input),
  () => [],
)
