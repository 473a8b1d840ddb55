/** The program of the worker thread that checks the records of batches for topics with `bayou.value.validate`. */
import { answerJobs } from '../../threads/answer-jobs.ts'
import { runWithin } from '../../threads/interruptible.ts'
import { schemaLimits } from '../refusal.ts'
import { checkBatch } from './batch-check.ts'
import type { BatchCheck, BatchFindings, ColumnCheck, ColumnFindings } from './batch-job.ts'
import { checkColumns } from './column-check.ts'

/** A full check has a time limit, because a JSON Schema can take exponential time for a value. */
function answer(job: BatchCheck | ColumnCheck): BatchFindings | ColumnFindings {
  if (job.depth === 'columns') return checkColumns(job)
  return job.depth === 'id' ? checkBatch(job) : runWithin(schemaLimits.jobMs, () => checkBatch(job))
}

answerJobs(answer, () => [])
