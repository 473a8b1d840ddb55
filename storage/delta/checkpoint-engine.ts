/**
 * Runs the jobs that read and write Delta checkpoints in two threads: one for large logs, whose jobs take seconds, and one for all
 * others. Each table has at most a few jobs in the queues.
 */
import type { Clock } from '../env.ts'
import { messageOf } from '../tasks/message-of.ts'
import { JobFailedError, JobThread } from '../threads/job-thread.ts'
import type { Commit } from './actions.ts'
import { parseCommit } from './actions.ts'
import type { CheckpointAnswer, CheckpointJob, CheckpointPart, PartOutline } from './checkpoint-jobs.ts'
import { DeltaError } from './errors.ts'
import { isLargeLog } from './log-files.ts'
import { unpacked } from './log-text.ts'
import type { LogText } from './log-text.ts'

export interface CheckpointEngine {
  /** @throws DeltaError `corrupt` when the bytes cannot be read. */
  run(job: CheckpointJob): Promise<CheckpointAnswer>
  close(): Promise<void>
}

/** Enough for the names of several million files. */
const HEAP_MIB_MAX = 1024
/** The thread for large logs ends soon after its job, which returns its memory. */
const LARGE_IDLE_MS = 3000

export class ThreadedCheckpointEngine implements CheckpointEngine {
  readonly #thread: JobThread<CheckpointJob, CheckpointAnswer>
  readonly #largeThread: JobThread<CheckpointJob, CheckpointAnswer>

  constructor(clock: Pick<Clock, 'schedule'>) {
    const program = new URL('./checkpoint-worker.ts', import.meta.url)
    this.#thread = new JobThread(program, clock, { heapMiBMax: HEAP_MIB_MAX })
    this.#largeThread = new JobThread(program, clock, { heapMiBMax: HEAP_MIB_MAX, idleMs: LARGE_IDLE_MS })
  }

  async run(job: CheckpointJob): Promise<CheckpointAnswer> {
    try {
      return await (isLarge(job) ? this.#largeThread : this.#thread).run(tight(job))
    } catch (cause) {
      throw new DeltaError(cause instanceof JobFailedError ? 'corrupt' : 'unsupported', messageOf(cause), { cause })
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#thread.close(), this.#largeThread.close()])
  }
}

/** A log that is only just large shares the thread of the small ones, or it would wait for logs that are a hundred times its size. */
function takesSeconds(checkpointBytes: number, commitBytes: number): boolean {
  return isLargeLog(checkpointBytes / 8, commitBytes / 8)
}

function isLarge(job: CheckpointJob): boolean {
  if (job.kind === 'pack') return false
  if (!('log' in job)) return takesSeconds((job.kind === 'read' ? job.parquet : job.part.bytes).length, 0)
  const sum = (all: readonly LogText[]): number => all.reduce((bytes, { length }) => bytes + length, 0)
  return takesSeconds(sum(job.log.parts.map(({ bytes }) => bytes)), sum(job.log.commits))
}

export async function packCommits(engine: CheckpointEngine, commits: readonly Uint8Array[], where: string): Promise<readonly LogText[]> {
  return (await runOn(engine, { kind: 'pack', commits }, where)).pieces
}

/** Returns the actions of a Parquet part in pieces. Tombstones are only counted, and their bytes summed up by time. */
export async function readCheckpointPart(
  engine: CheckpointEngine,
  parquet: Uint8Array,
  where: string,
): Promise<{ readonly pieces: Iterable<Commit>; readonly removes: number; readonly removedBytes: ReadonlyMap<number, number> }> {
  const { pieces, removes, removedBytes } = await runOn(engine, { kind: 'read', parquet }, where)
  return { pieces: parsed(pieces, where), removes, removedBytes }
}

export function outlineOfPart(engine: CheckpointEngine, part: CheckpointPart, where: string): Promise<PartOutline> {
  return runOn(engine, { kind: 'outline', part }, where)
}

/** Runs a job whose errors name the file `where`. */
async function runOn<Kind extends 'read' | 'outline' | 'pack'>(
  engine: CheckpointEngine,
  job: CheckpointJob & { readonly kind: Kind },
  where: string,
): Promise<Extract<CheckpointAnswer, { kind: Kind }>> {
  try {
    return (await engine.run(job)) as Extract<CheckpointAnswer, { kind: Kind }>
  } catch (cause) {
    throw new DeltaError(cause instanceof DeltaError ? cause.kind : 'corrupt', `${where}: ${messageOf(cause)}`, { cause })
  }
}

function* parsed(pieces: readonly LogText[], where: string): Generator<Commit> {
  for (const piece of pieces) yield parseCommit(unpacked(piece), where)
}

/**
 * Returns the job with arrays that own their memory. Posting a view would copy the whole buffer behind it, such as Node's pool of small
 * buffers.
 */
function tight(job: CheckpointJob): CheckpointJob {
  if (job.kind === 'pack') return { ...job, commits: job.commits.map(own) }
  if (job.kind === 'read') return { ...job, parquet: own(job.parquet) }
  if (job.kind === 'outline') return { ...job, part: { ...job.part, bytes: own(job.part.bytes) } }
  const parts = job.log.parts.map(({ format, bytes }) => ({ format, bytes: own(bytes) }))
  return { ...job, log: { parts, commits: job.log.commits.map(text => ('zstd' in text ? text : own(text))) } }
}

function own(bytes: Uint8Array): Uint8Array {
  return bytes.byteLength === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes)
}
