/**
 * Completes an erasure that a restore or a mirror repeats, for the history that this copy of the topic has (ADR 27). A restore also finds
 * records by their fingerprints, which are keyed hashes of keys and records (ADR 27).
 */
import { lossStampOf } from '../current/losses.ts'
import { decodePath } from '../delta/actions.ts'
import { readCommits } from '../delta/load.ts'
import { sourceTag, spansOf } from '../delta/spans.ts'
import type { TableState } from '../delta/table-state.ts'
import type { Env } from '../env.ts'
import type { KeyRule } from '../current/debezium/database-keys.ts'
import type { HashedKeys } from './find-rows.ts'
import { nameOfRule } from './keyed-hashes.ts'
import { countOf, intersection, positionsBetween, positionsOf, runsOf, union } from '../parquet/positions.ts'
import type { Positions, Run } from '../parquet/positions.ts'
import type { CurrentMaintainer } from './current-table.ts'
import { rowsBefore, settleKeys, sparedGaps } from './deletes.ts'
import type { ErasureOrder, FingerprintSearch } from './documents.ts'
import { readFingerprints } from './fingerprints.ts'
import type { Fingerprints } from './fingerprints.ts'
import { filesAt, searchFiles, searchKeys } from './search.ts'
import type { SearchDependencies } from './search.ts'

type Dependencies = SearchDependencies & { readonly env: Env }
type Wanted = FingerprintSearch & Fingerprints

/**
 * Runs the fingerprint searches that the order of an erasure lists, and returns the order with the positions to erase. The table must
 * have the records of the backup, and its appended rows must have their offsets. Throws StoreError, FileGoneError, and the errors of files
 * that cannot be read.
 */
export async function searchRepeated(
  { searches = [], ...order }: ErasureOrder,
  state: TableState,
  current: CurrentMaintainer | null,
  deps: Dependencies,
): Promise<ErasureOrder> {
  const wanted: Wanted[] = []
  const gaps = [...(order.gaps ?? [])]
  for (const search of searches) {
    const fingerprints = await readFingerprints(deps.store, search)
    if (fingerprints !== null) wanted.push({ ...search, ...fingerprints })
    else gaps.push(`Records that only the fingerprints of the erasure ${search.id} would find: these were deleted. Repeat it.`)
  }
  const found = [order.positions]
  let unplaced = 0
  const passOf = ({ secret, from, below, appendedFrom }: Wanted): string => JSON.stringify([secret, from, below, appendedFrom])
  for (const same of Map.groupBy(wanted, passOf).values()) {
    const { secret, from, below, appendedFrom } = same[0]!
    const appended = appendedFrom === undefined ? [] : await inheritedRows(state, appendedFrom, deps)
    const within = (starts: readonly number[]): Positions => positionsOf([...runsOf(positionsBetween(starts, below)), ...appended])
    const hasUnplaced = (file: TableState['files'][number]): boolean => appendedFrom !== undefined && file.range.kind === 'none'
    const partOf = (scope: Positions): TableState => ({ ...state, files: [...filesAt(state, scope), ...state.files.filter(hasUnplaced)] })
    if (same.some(({ keys }) => keys.bytes.length > 0)) {
      const scope = within([])
      const keysBy = (rule: KeyRule): HashedKeys => ({
        rule,
        secret,
        fingerprints: same.flatMap(({ keys }) => keys[nameOfRule(rule)]),
      })
      const rows = await current?.findRows(keysBy)
      const records = await searchKeys(partOf(scope), keysBy, deps, rows?.rule)
      found.push(intersection(positionsOf(records.runs.concat(rows?.runs ?? [])), scope))
      unplaced += records.unplaced
    }
    const records = same.flatMap(one => one.records)
    if (records.length > 0) {
      const scope = within(from)
      const matches = await searchFiles(partOf(scope), { records, secret }, deps)
      found.push(intersection(positionsOf(matches.runs), scope))
      unplaced += matches.unplaced
    }
  }
  if (unplaced > 0)
    gaps.push(`Erased rows that another program has appended, and that get no offsets: ${unplaced}. Delete them with that program.`)
  // The source of a mirror has erased all records of these keys that it still had.
  if (order.condition === 'key') found.push(await rowsBefore(state, order.positions, deps))
  const hasCurrentTable = (await current?.withLog(log => log.read())) != null
  const { positions, spared, revived } = await settleKeys(state, union(found), { ...order, hasCurrentTable }, deps)
  const lossStamp = lossStampOf(state, { id: order.topicId, partitions: order.ends.length })
  return { ...order, positions, revived, lossStamp, records: countOf(positions), gaps: [...gaps, ...sparedGaps(spared)] }
}

/** Returns the offsets assigned to the backup's appended rows. Rows appended from `version` on are new, and are left out. */
async function inheritedRows({ location, version: newest }: TableState, version: number, deps: Dependencies): Promise<Run[]> {
  const runs: Run[] = []
  if (version > newest) return runs
  const newFiles = new Set<string>()
  for await (const { commit } of readCommits(deps, location, version, newest))
    for (const add of commit.adds) {
      const source = add.tags?.[sourceTag]
      if (typeof source === 'string' && !newFiles.has(source)) for (const span of spansOf(add)) runs.push(span)
      else if (commit.removes.length === 0) newFiles.add(decodePath(add.path))
    }
  return runs
}
