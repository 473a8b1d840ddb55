/**
 * The rule for tombstones: **an erasure removes no delete while an older row of its key stays,** because the key would come back (ADR 151).
 * A delete is a tombstone or the delete event of a database. Copies of a topic have different histories, so the rule is applied to the table
 * in which the records are erased: at a request, in a derived topic, in a mirror, and after a restore.
 */
import { envelopesOf } from '../current/envelopes.ts'
import type { TableState } from '../delta/table-state.ts'
import { countOf, difference, union } from '../parquet/positions.ts'
import type { Positions } from '../parquet/positions.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { HiddenInFile } from './hidden-rows.ts'
import { visibleRows } from './rows.ts'
import { FILES_AT_ONCE, filesAt } from './search.ts'
import type { SearchDependencies } from './search.ts'

/** The table's keys are read once for this many erased records. */
export const LISTED_MAX = 100_000

/** Returns the records of `selected` that may be erased, and the number of deletes that must stay. Throws as `searchFiles`. */
export async function sparingDeletes(
  state: TableState,
  selected: Positions,
  deps: SearchDependencies,
): Promise<{ readonly positions: Positions; readonly spared: number }> {
  let positions = selected
  for (;;) {
    const { tombstones, events, followed } = await search(state, positions, { withWrites: false, withOlder: false }, deps)
    // A delete event has the values of its row, so it is erased if a later record, usually its tombstone, hides the older rows.
    const needed = difference(events, followed)
    positions = difference(positions, tombstones)
    // A tombstone that was just spared may be that record.
    if (tombstones.size > 0 && needed.size > 0) continue
    positions = difference(positions, needed)
    return { positions, spared: countOf(selected) - countOf(positions) }
  }
}

/** Returns the rows outside `selected` that precede its deletes, or any of its records, with the same key and partition. Throws as `searchFiles`. */
export async function rowsBefore(
  which: 'deletes' | 'records',
  state: TableState,
  selected: Positions,
  deps: SearchDependencies,
): Promise<Positions> {
  return (await search(state, selected, { withWrites: which === 'records', withOlder: true }, deps)).older
}

/** The sentence of a receipt about deletes that stay, if there are any. */
export function sparedGaps(spared: number): string[] {
  return spared === 0
    ? []
    : [`Tombstones that match, or delete events, but hide older records of their keys which do not: ${spared}. Erase these keys.`]
}

/** Many files can name the same deletes, so the result of each is merged as it arrives. */
async function search(
  state: TableState,
  positions: Positions,
  { withWrites, withOlder }: { readonly withWrites: boolean; readonly withOlder: boolean },
  deps: SearchDependencies,
): Promise<HiddenInFile> {
  const { store, parquet, signal } = deps
  const found: Record<keyof HiddenInFile, Positions> = { older: new Map(), tombstones: new Map(), events: new Map(), followed: new Map() }
  // Rows that another program has appended will get later offsets than all erased records.
  const files = state.files.filter(({ range }) => range.kind !== 'none')
  for await (const lists of listsOf(state, positions, withWrites, deps))
    await atOnce(FILES_AT_ONCE, files, async file => {
      signal.throwIfAborted()
      const rows = await visibleRows(store, state.location, file)
      const inFile = await parquet.findHidden({ file: rows, partition: file.partition, positions, lists, withOlder })
      for (const part of ['older', 'tombstones', 'events', 'followed'] as const) found[part] = union([found[part], inFile[part]])
    })
  return found
}

/** Yields the lists of the erased records, in groups of at most `LISTED_MAX` records. */
async function* listsOf(state: TableState, positions: Positions, withWrites: boolean, deps: SearchDependencies): AsyncGenerator<string[]> {
  const wanted = { positions, withWrites, envelopes: envelopesOf(state.metadata) }
  let [lists, limit]: [string[], number] = [[], LISTED_MAX]
  for (const file of positions.size === 0 ? [] : filesAt(state, positions))
    for (let skip = 0; ;) {
      deps.signal.throwIfAborted()
      const rows = await visibleRows(deps.store, state.location, file)
      const { list, count } = await deps.parquet.listErased({ ...wanted, file: rows, partition: file.partition, skip, limit })
      if (count > 0) lists.push(list)
      skip += count
      limit -= count
      if (limit > 0) break
      yield lists
      ;[lists, limit] = [[], LISTED_MAX]
    }
  if (lists.length > 0) yield lists
}
