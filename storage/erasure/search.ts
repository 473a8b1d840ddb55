/**
 * Searches the files of a table. Keys are compared as in the topic's current-state table, so the keys of database change events are
 * compared without their schema.
 */
import { atOnce } from '../tasks/at-once.ts'
import { envelopesOf } from '../current/envelopes.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { TableState } from '../delta/table-state.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { KeyRule } from '../current/debezium/database-keys.ts'
import type { WantedKeys, WantedRows } from './find-rows.ts'
import { keyRules } from './keyed-hashes.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { hasPosition } from '../parquet/positions.ts'
import type { Positions, Run } from '../parquet/positions.ts'
import { visibleRows } from './rows.ts'

export interface SearchDependencies {
  readonly store: ObjectStore
  readonly parquet: Pick<ParquetCodec, 'findRows' | 'listErased' | 'findHidden'>
  readonly signal: AbortSignal
  /** Limit on the runs (ranges of consecutive offsets) that are collected. A result with more runs than this is incomplete. */
  readonly runsMax?: number
}

export interface Matches {
  readonly runs: Run[]
  rows: number
  /** How many of `rows` were appended by another program and have no offsets yet. */
  unplaced: number
  /** The files that have the rows. */
  readonly files: TableFile[]
  readonly fingerprints: string[]
}

export const FILES_AT_ONCE = 4

/** Throws StoreError, FileGoneError, and the errors of files that cannot be read. */
export async function searchFiles(
  { location, files }: Pick<TableState, 'location' | 'files'>,
  wanted: WantedRows,
  { store, parquet, signal, runsMax = Infinity }: SearchDependencies,
): Promise<Matches> {
  const matches: Matches = { runs: [], rows: 0, unplaced: 0, files: [], fingerprints: [] }
  await atOnce(FILES_AT_ONCE, files, async file => {
    signal.throwIfAborted()
    const found = await parquet.findRows({ file: await visibleRows(store, location, file), wanted, partition: file.partition })
    if (found.matching === 0) return
    // Offsets that another program wrote into its appended rows are not their real offsets.
    const isAppended = file.range.kind === 'none'
    matches.files.push(file)
    matches.rows += found.matching
    matches.unplaced += isAppended ? found.matching : found.unplaced
    if (!isAppended && matches.runs.length <= runsMax) for (const run of found.runs) matches.runs.push(run)
    for (const fingerprint of found.fingerprints) matches.fingerprints.push(fingerprint)
  })
  return matches
}

/**
 * `known`: the key rule of the topic's current-state table. Without it, the rule is inferred from the files that contain the keys. Throws
 * as `searchFiles`.
 */
export async function searchKeys(
  state: TableState,
  keysBy: (rule: KeyRule) => WantedKeys,
  deps: SearchDependencies,
  known?: KeyRule,
): Promise<Matches> {
  const { location, metadata } = state
  const search = (files: readonly TableFile[], { isDatabase, keysHaveIds }: KeyRule): Promise<Matches> =>
    searchFiles({ location, files }, { keys: keysBy({ isDatabase, keysHaveIds }) }, deps)
  if (known !== undefined) return await search(state.files, known)
  const { files, rows } = await search(state.files, keyRules.valuesWithIds)
  const exact = await search(files, keyRules.bytes)
  if (exact.rows === rows) return exact
  const shows = async (sign: keyof KeyRule): Promise<boolean> => {
    for (const file of files) if ((await searchFiles({ location, files: [file] }, { sign }, deps)).rows > 0) return true
    return false
  }
  const isDatabase = envelopesOf(metadata).length > 0 || (await shows('isDatabase'))
  return isDatabase ? await search(files, { isDatabase, keysHaveIds: await shows('keysHaveIds') }) : exact
}

/** The files that may have records at the positions. */
export function filesAt(state: TableState, positions: Positions): TableFile[] {
  return state.files.filter(file => {
    if (file.range.kind !== 'known') return file.range.kind === 'unknown'
    if (!file.isShared) return hasPosition(positions, file.partition ?? -1, file.first, file.last)
    const slices = state.fileSlices(file)
    return slices.length === 0 || slices.some(slice => hasPosition(positions, slice.partition, slice.firstOffset, slice.lastOffset))
  })
}
