/** The entry point of the thread that `readDeclarations` starts. */
import { answerJobs } from '../../storage/threads/answer-jobs.ts'
import { runWithin } from '../../storage/threads/interruptible.ts'
import type { ParseJob } from './declarations.ts'
import { parseDeclarations } from './parse.ts'

const PARSE_MS_MAX = 60_000

answerJobs(
  ({ text, config }: ParseJob) => runWithin(PARSE_MS_MAX, () => parseDeclarations(text, config)),
  () => [],
)
