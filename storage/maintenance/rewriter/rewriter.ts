/**
 * The only path by which maintenance and erasure change the data files of a table. A job names the files and the rows that stay
 * (`step.ts`). The rewriter waits for repairs, opens the files with their deletion vectors, checks the rows of the replacement files
 * (successors), writes change data, commits, and remembers the files that cannot be rewritten (unfit files).
 */
import type { TableChange } from '../../delta/change.ts'
import { mergedBytesMax, weightOf } from '../../delta/file-weight.ts'
import { isLasting } from '../../delta/locate-files.ts'
import { hasChangeDataFeed } from '../../delta/schema.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import { DamagedFileError } from '../../parquet/errors.ts'
import { forADay, tell } from '../notices.ts'
import { isApplied, isLive, removalOf, settleChangeFiles, settleFiles } from '../rewriting.ts'
import type { RewrittenShard } from '../rewriting.ts'
import { watchErasures } from './erasure-watch.ts'
import { nothingDone } from './step.ts'
import type { Rewrite, RewriteStep, RewriterDependencies, Staged, StepOutcome, JobSteps } from './step.ts'
import { discard, inBatches, writeSuccessors } from './successors.ts'
import { isRepeating } from './unfit-files.ts'

/**
 * Each file counts as at least this size in the budget of bytes that are rewritten at once (`deps.withBytes`), so that the budget also
 * limits the number of concurrent requests.
 */
const FILE_BYTES_MIN = 256 * 1024

/** Carries out the steps of a job, and returns its result. `schedule` runs each step, together with the part of the job that plans it. */
export async function runSteps<Result>(
  shard: RewrittenShard,
  steps: JobSteps<Result>,
  deps: RewriterDependencies,
  schedule: <T>(step: () => Promise<T>) => Promise<T> = step => step(),
): Promise<Result> {
  let resume = () => steps.next(nothingDone)
  const step = async (): ReturnType<typeof resume> => {
    const next = await resume()
    if (next.done === true) return next
    if ('until' in next.value) resume = () => repaired(shard).then(() => steps.next(nothingDone), fail)
    else {
      resume = await rewrite(shard, next.value, deps).then(
        outcome => () => steps.next(outcome),
        (error: unknown) => () => fail(error),
      )
    }
    return next
  }
  const fail = (error: unknown): ReturnType<typeof resume> => steps.throw(error)
  try {
    for (;;) {
      const next = await schedule(step)
      if (next.done === true) return next.value
      if ('until' in next.value) await next.value.until
    }
  } finally {
    // Runs the job's `finally` blocks, so that it releases its resources if the topic was closed.
    await steps.return(undefined as never)
  }
}

/**
 * Carries out one step. Throws what `writeSuccessors` throws: StoreError, FileGoneError, an error that shows a file to be unfit, or an
 * Error if the successors have the wrong rows. After a StoreError the commit may be in the table, now or later, so its files stay in the
 * store.
 */
export async function rewrite(shard: RewrittenShard, step: RewriteStep, deps: RewriterDependencies): Promise<StepOutcome> {
  const { rewrites = [], removed = [] } = step
  if (step.isRepair !== true && rewrites.length + removed.length > 0) await repaired(shard)
  const hasFeed = hasChangeDataFeed(shard.table.snapshot.metadata) && step.isErasure !== true
  if (!hasFeed || rewrites.length === 0 || removed.length === 0) return await withBytes(rewrites, deps, () => carryOut(shard, step, deps))
  // If a commit has change data files, they must contain all its changes. Removing whole files in a separate commit avoids writing their
  // rows as change data.
  const first = await rewrite(shard, { ...step, rewrites: [] }, deps)
  if (!first.isDone) return first
  const second = await rewrite(shard, { ...step, removed: [], txns: [] }, deps)
  return { ...second, files: first.files + second.files }
}

/**
 * Writes successors for a later step, whose commit also changes the schema. `hasFeed`: with change data. Returns null if the successors are
 * not needed, or a file has left the table. Throws like `rewrite`.
 */
export function stage(shard: RewrittenShard, one: Rewrite, deps: RewriterDependencies, hasFeed = false): Promise<Staged | null> {
  return withBytes([one], deps, () => writeSuccessors(shard, one, hasFeed, deps))
}

/**
 * Waits for the repair after another program's commit; until then, appended rows may look like old records. Throws StoreError if it takes
 * too long.
 */
async function repaired({ table }: RewrittenShard): Promise<void> {
  if (table.snapshot.misleadsReaders) await table.repaired()
}

function withBytes<T>(rewrites: readonly Rewrite[], deps: RewriterDependencies, task: () => Promise<T>): Promise<T> {
  if (deps.withBytes === undefined || rewrites.length === 0) return task()
  const bytes = rewrites.flatMap(({ files }) => files).reduce((sum, file) => sum + Math.max(FILE_BYTES_MIN, weightOf(file)), 0)
  return deps.withBytes(Math.min(bytes, mergedBytesMax), task)
}

async function carryOut(shard: RewrittenShard, step: RewriteStep, deps: RewriterDependencies): Promise<StepOutcome> {
  const { table } = shard
  const { rewrites = [], staged = [], removed = [], restored = [], txns = [] } = step
  const hasFeed = hasChangeDataFeed(table.snapshot.metadata) && step.isErasure !== true
  const { vacuums } = table
  const isBulk = rewrites.some(({ bulk }) => bulk !== undefined)
  const mayBeErased = isBulk ? await watchErasures(table, deps.env.clock) : null
  const written: Staged[] = []
  const isOutdated = (file: TableFile): boolean => !isLive(table, file) || (step.isRepair !== true && isRepeating(table, file))
  const isInTime = (): boolean => !rewrites.some(({ files }) => files.some(isOutdated))
  try {
    await inBatches(isInTime() ? rewrites : [], async one => {
      const successors = await unlessUnfit(step, one, writeSuccessors(shard, one, hasFeed, deps))
      if (successors !== null) written.push(successors)
    })
    if (!isInTime()) return await givenUp(shard, written, 'another writer has changed the files', deps)
    // The next leader may have erased rows of the files meanwhile.
    if (shard.scope.isClosed && written.length > 0) return await givenUp(shard, written, 'the topic has left this broker', deps)
    if (await mayBeVacuumed(shard, written, vacuums)) return await givenUp(shard, written, 'a VACUUM may have deleted the new files', deps)
    if (mayBeErased?.() === true) return await givenUp(shard, written, 'an erasure may delete the new files', deps)
  } catch (error) {
    await discard(shard, written, deps)
    throw error
  }
  const all = [...staged, ...written]
  if (all.length + removed.length + restored.length + txns.length === 0 && step.metadata === undefined) return nothingDone
  const change = changeOf(step, all, hasFeed, deps)
  const commit = await table.commit(change)
  if (!isApplied(commit)) {
    await discard(shard, written, deps)
    return { ...nothingDone, commit, isDone: false }
  }
  if (change.adds.length + change.removes.length > 0) {
    const [changes, held] = [all.flatMap(one => one.changes ?? []), all.flatMap(one => one.held)]
    await settleChangeFiles(table, changes, deps)
    await settleFiles(shard, held)
  }
  tellFeedReaders(shard, change, deps)
  const rewritten = change.removes.length - removed.length
  return { commit, isDone: true, files: change.removes.length, rewritten, rowsDropped: rowsDroppedIn(all) }
}

/**
 * Shows a notice if a commit removed rows without change data. The Delta protocol allows that, and change data would keep a copy of all
 * that retention or an erasure removes, for a week or more.
 */
function tellFeedReaders({ table }: RewrittenShard, { removes, cdc }: TableChange, { env }: RewriterDependencies): void {
  const { metadata, version } = table.snapshot
  if (!hasChangeDataFeed(metadata) || cdc !== undefined || !removes.some(({ dataChange }) => dataChange)) return
  const text =
    `some commits up to version ${version} remove whole files without writing change data, which makes Trino's table_changes function fail; ` +
    'start table_changes after that version, or read the change data feed with Spark or delta-rs'
  tell(table, 'feed', { severity: 'info', text }, forADay(env.clock))
}

async function unlessUnfit({ unfit }: RewriteStep, { files }: Rewrite, writing: Promise<Staged | null>): Promise<Staged | null> {
  try {
    return await writing
  } catch (error) {
    if (unfit === undefined || files.length > 1 || !(isLasting(error) || error instanceof DamagedFileError)) throw error
    unfit(files[0]!, error as Error)
    return null
  }
}

/**
 * Whether a VACUUM may have deleted successors that are no longer in memory, and so could not be written again after the commit. `vacuums`
 * is the table's count from before they were written.
 */
async function mayBeVacuumed({ table }: RewrittenShard, written: readonly Staged[], vacuums: number): Promise<boolean> {
  const paths = written.flatMap(({ adds, held }) => adds.slice(0, adds.length - held.length).map(({ path }) => path))
  if (paths.length === 0) return false
  await table.poll()
  return table.vacuums !== vacuums || (await table.missingFiles(paths)).length > 0
}

async function givenUp(
  shard: RewrittenShard,
  written: readonly Staged[],
  detail: string,
  deps: RewriterDependencies,
): Promise<StepOutcome> {
  await discard(shard, written, deps)
  return { ...nothingDone, isDone: false, commit: { kind: 'conflict', winner: null, reason: 'file-removed', detail } }
}

function changeOf(step: RewriteStep, staged: readonly Staged[], hasFeed: boolean, { env }: RewriterDependencies): TableChange {
  const { rewrites = [], removed = [], restored = [], txns = [], predicate, isErasure = false } = step
  const deletes = predicate !== undefined && (isErasure || removed.length > 0 || rowsDroppedIn(staged) > 0)
  const dataChange = deletes || (step.failsConcurrentWriters === true && !hasFeed)
  const sources = staged.flatMap(({ files }) => files)
  const adds = [...restored, ...staged.flatMap(one => one.adds)].map(add => ({ ...add, dataChange }))
  const cdc = staged.flatMap(({ changes = [] }) => changes.map(file => file.cdc))
  // The Iceberg history recognizes a merge by its `targetSize` parameter.
  const isMerge = sources.length > 0 && predicate === undefined && rewrites.every(({ rows }) => rows.kind !== 'distinct')
  const targetSize = String(sources.reduce((sum, file) => sum + weightOf(file), 0))
  const nowMs = env.clock.now()
  return {
    commitId: env.uuid(),
    operation: deletes ? 'DELETE' : 'OPTIMIZE',
    ...(deletes && { operationParameters: { predicate: JSON.stringify([predicate]) } }),
    ...(isMerge && { operationParameters: { predicate: '[]', targetSize } }),
    adds,
    removes: [...removed, ...sources].map(file => removalOf(file, dataChange, nowMs)),
    txns,
    needsNoFeed: dataChange && !isErasure && cdc.length === 0 && adds.length > 0,
    ...(cdc.length > 0 && { cdc }),
    ...step.metadata,
  }
}

function rowsDroppedIn(staged: readonly Staged[]): number {
  return staged.reduce((sum, { rowsDropped = 0 }) => sum + rowsDropped, 0)
}
