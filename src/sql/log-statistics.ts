/** Finds the statistics of a table's files. A snapshot has those of Bayou's files with typed columns, and the others are read from the log. */
import { decodePath, fileKey, parseCommitInSlices } from '../../storage/delta/actions.ts'
import type { AddFile } from '../../storage/delta/actions.ts'
import { readCheckpointPart } from '../../storage/delta/checkpoint-engine.ts'
import { readHint } from '../../storage/delta/checkpoint-hint.ts'
import { readCheckpoint } from '../../storage/delta/checkpoint-parts.ts'
import { narrowedStats } from '../../storage/delta/column-stats.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { readInOrder } from '../../storage/delta/load.ts'
import { listLog } from '../../storage/delta/log-files.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { STEP_ITEMS, eachInSteps, runInSlices } from '../../storage/tasks/time-slices.ts'
import type { ColumnPath } from '../../storage/values/value-fields.ts'
import type { Table } from './tables.ts'

/** The indexes of files with their `stats`, in pieces. */
export type Statistics = AsyncGenerator<[index: number, stats: string][], void>

export async function* statisticsInSnapshot({ files }: Table, indexes: readonly number[], paths: readonly ColumnPath[]): Statistics {
  const textOf = narrowedStats(paths)
  const step = Math.ceil(STEP_ITEMS / Math.min(10, paths.length))
  for (let at = 0; at < indexes.length; at += step) {
    const known = indexes.slice(at, at + step).filter(index => files[index]!.columnStats !== undefined)
    yield known.map(index => [index, textOf(files[index]!.columnStats!)])
  }
}

/** Yields what the snapshot lacks. Files that the log no longer mentions are left out. Rejects with StoreError. */
export async function* statisticsInLog(table: Table, count: (bytes: number) => void): Statistics {
  const { files, log } = table
  const indexes = new Map<string, number>()
  await runInSlices(
    log.clock,
    eachInSteps(files.entries(), ([index, { key, columnStats }]) => columnStats === undefined && indexes.set(key, index)),
  )
  const linesOf = (add: AddFile): [number, string][] => {
    const index = indexes.get(decodePath(add.path))
    if (index === undefined || typeof add.stats !== 'string') return []
    // Bounds may leave out the rows that a deletion vector has deleted.
    const { path, deletionVector } = files[index]!
    const holds = !add.deletionVector || (deletionVector !== null && fileKey(add) === fileKey({ path, deletionVector }))
    return holds ? [[index, add.stats]] : []
  }
  try {
    for await (const adds of addsOf(table, count))
      for (let at = 0; at < adds.length; at += STEP_ITEMS) {
        yield adds.slice(at, at + STEP_ITEMS).flatMap(linesOf)
        // The caller does not wait for the disk if a piece is empty.
        await log.clock.sleep(0)
      }
  } catch (error) {
    // A clean-up may have deleted a part of the log. The footers of the files have their bounds, too.
    if (!(error instanceof DeltaError)) throw error
  }
}

/** Yields the `add` actions of the newest checkpoint, and of the later commits that have added files of the table. */
async function* addsOf(
  { store, location, version, files, log }: Table,
  count: (bytes: number) => void,
): AsyncGenerator<readonly AddFile[]> {
  const { checkpoints, clock } = log
  const hint = (await readHint(store, location))?.version
  const checkpoint =
    hint === undefined ? undefined : (await listLog(store, location, hint, { toVersion: Math.max(hint, version ?? 0) })).checkpoints.at(-1)
  for (const { key, format, bytes } of checkpoint === undefined
    ? []
    : (await readCheckpoint(store, location, checkpoint, checkpoints)).parts) {
    count(bytes.length)
    const pieces =
      format === 'json' ? [await parseCommitInSlices(bytes, key, clock)] : (await readCheckpointPart(checkpoints, bytes, key)).pieces
    for (const { adds } of pieces) yield adds
  }
  const versions = new Set(files.map(({ addedAt }) => addedAt).filter(added => added > (checkpoint?.version ?? -1)))
  for await (const { key, bytes } of readInOrder(
    store,
    Array.from(versions, added => deltaCommitKey(location, added)),
  )) {
    if (bytes === null) continue
    count(bytes.length)
    yield (await parseCommitInSlices(bytes, key, clock)).adds
  }
}
