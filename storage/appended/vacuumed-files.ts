/**
 * Restores data files with appended rows that a VACUUM without retention deleted around the time of their commit. These rows were never in
 * a lane, but their source files survive, because they were still in the table when the VACUUM began.
 */
import type { AddFile } from '../delta/actions.ts'
import { decodePath } from '../delta/actions.ts'
import { originOf } from '../delta/foreign-files.ts'
import { readCommits } from '../delta/load.ts'
import type { VersionedCommit } from '../delta/load.ts'
import { addOf } from '../delta/replaced-commit.ts'
import { sourceTag } from '../delta/spans.ts'
import { settledEnd } from '../flush/table-position.ts'
import { commitFiles, removalOf } from '../maintenance/rewriting.ts'
import { StoreError } from '../objects/object-store.ts'
import { isOwnDataFile } from '../paths.ts'
import { isFirstShard } from '../journal/shards.ts'
import { SEARCHED_MAX, keyOf, movesOf } from './file-history.ts'
import { SourceFiles } from './source-files.ts'
import type { AppendedDependencies, AppendedShard } from './types.ts'

/** The first add action of each file, by decoded path. */
type FirstAdds = ReadonlyMap<string, VersionedCommit & { readonly add: AddFile }>

/**
 * Writes missing files of recent hand-overs again. With `undoMerges`, if the result of a merge is missing, the inputs of that merge are put
 * back into the table in its place; the caller must restore those inputs that flushes wrote. Throws StoreError, DeltaError.
 */
export async function restoreVacuumed(shard: AppendedShard, undoMerges: boolean, deps: AppendedDependencies): Promise<void> {
  const { table } = shard
  if (!mayHaveHandedOver(shard)) return
  const missing = new Set((await table.missingFiles(table.recentFiles.map(({ path }) => path))).map(decodePath))
  if (missing.size === 0) return
  const { version } = table.snapshot
  const commits: VersionedCommit[] = []
  for await (const found of readCommits(deps, table.location, version, Math.max(0, version - SEARCHED_MAX))) commits.push(found)
  const firstAdds: FirstAdds = new Map(commits.flatMap(found => found.commit.adds.map(add => [keyOf(add), { ...found, add }] as const)))
  const returning = new Map<string, AddFile>()
  const leaving = new Set<string>()
  const nowMs = deps.env.clock.now()
  for (const { commit } of commits) {
    for (const { from, to } of movesOf(commit)) {
      if (!to.some(add => missing.has(keyOf(add)) && firstAdds.get(keyOf(add))!.add === add)) continue
      const canUndo =
        from.every(({ path }) => isOwnDataFile(path)) && to.every(add => returning.has(keyOf(add)) || table.snapshot.hasFile(add.path))
      if (to[0]!.tags?.[sourceTag] !== undefined) await writeAgain(shard, to, firstAdds, deps)
      else if (undoMerges && canUndo) {
        for (const key of to.map(keyOf)) if (!returning.delete(key)) leaving.add(key)
        for (const file of from)
          returning.set(keyOf(file), { ...(firstAdds.get(keyOf(file))?.add ?? addOf(file, nowMs)), dataChange: false })
        for (const path of await table.missingFiles(from.map(file => file.path))) missing.add(decodePath(path))
      }
    }
  }
  const removes = [...leaving].flatMap(key => table.snapshot.fileByKey(key) ?? []).map(file => removalOf(file, false, nowMs))
  if (removes.length === 0 || removes.length < leaving.size) return
  await commitFiles(
    shard,
    { commitId: deps.env.uuid(), operation: 'OPTIMIZE', adds: [...returning.values()], removes, txns: [] },
    [],
    [],
    deps,
  )
}

/** Whether the shard may have handed over rows. The first shard is also responsible for hand-overs to the partitions of other shards. */
export function mayHaveHandedOver(shard: AppendedShard): boolean {
  return (shard.isSplit && isFirstShard(shard)) || shard.logs.some(log => settledEnd(shard, log) > 0)
}

async function writeAgain(shard: AppendedShard, results: readonly AddFile[], firstAdds: FirstAdds, deps: AppendedDependencies) {
  const path = results[0]!.tags![sourceTag]!
  try {
    const source = firstAdds.get(path)
    if (source === undefined) throw new Error('the commit that appended the rows was not found')
    await new SourceFiles(deps).writeAgain(shard, source.add, originOf(source.commit, source.version), results)
    deps.warn('a VACUUM without retention deleted a data file that the table needs; it was written again', {
      topic: shard.name,
      from: path,
    })
  } catch (err) {
    if (err instanceof StoreError) throw err
    const advice = 'Restore the file, or reset the consumers past it.'
    shard.table.report('a deleted data file with appended rows could not be written again', { from: path, err, advice })
  }
}
