/**
 * The rule for keys with a state: **an erasure makes no earlier record of a key its newest, unless the request says so** (ADR 27). A delete
 * is a tombstone or the delete event of a database. Copies of a topic have different histories, so the rule is applied to the table in which
 * the records are erased: at a request, in a derived topic, in a mirror, and after a restore.
 */
import { envelopesOf } from '../current/envelopes.ts'
import type { KeyIds } from '../current/table-format.ts'
import type { TableState } from '../delta/table-state.ts'
import { countOf, difference, intersection, runsOf, union } from '../parquet/positions.ts'
import type { Positions } from '../parquet/positions.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { ErasureOrder } from './documents.ts'
import type { HiddenInFile, ListOptions } from './hidden-rows.ts'
import { visibleRows } from './rows.ts'
import { FILES_AT_ONCE, filesAt } from './search.ts'
import type { SearchDependencies } from './search.ts'
import { RUNS_MAX } from './selection.ts'

/** The table's keys are read once for this many erased records. */
export const LISTED_MAX = 100_000

type Dependencies = SearchDependencies & { readonly keyIds?: KeyIds | undefined }

export interface Settled {
  /** The records to erase. */
  readonly positions: Positions
  /** The number of selected deletes that stay. */
  readonly spared: number
  /** The records that stay, of keys whose newest record is erased. */
  readonly revived: Positions
}

/**
 * Decides what a copy of a topic erases for `selected`. If the request's choice is unknown, no deleted key returns. `revived` is empty
 * unless the copy `hasCurrentTable`. Throws as `searchFiles`.
 */
export async function settleKeys(
  state: TableState,
  selected: Positions,
  { earlier, unspared = new Map(), hasCurrentTable }: Pick<ErasureOrder, 'earlier' | 'unspared'> & { readonly hasCurrentTable: boolean },
  deps: Dependencies,
): Promise<Settled> {
  const positions =
    earlier === undefined ? union([await withoutNeededDeletes(state, selected, deps), intersection(unspared, selected)]) : selected
  const older: Positions = earlier === 'erase' || hasCurrentTable ? await earlierRecords(state, positions, 'all', deps) : new Map()
  if (earlier === 'erase') return { positions: union([positions, older]), spared: 0, revived: new Map() }
  // If there are too many to list, all records from the first of them on are applied again.
  const isListed = runsOf(older).drop(RUNS_MAX).next().done === true
  const revived = isListed ? older : new Map(Array.from(older, ([partition, [first]]) => [partition, [first!, Number.MAX_SAFE_INTEGER]]))
  return { positions, spared: countOf(selected) - countOf(positions), revived }
}

/**
 * Returns the other records of the keys whose newest record is selected. That record must be a delete, or one of `writes`. Throws as
 * `searchFiles`.
 */
export async function earlierRecords(
  state: TableState,
  selected: Positions,
  writes: ListOptions['writes'],
  deps: Dependencies,
): Promise<Positions> {
  const found = await search(state, selected, { writes, withOlder: false }, deps)
  const newest = difference(union([found.tombstones, found.events, found.writes]), found.followed)
  return difference(await rowsBefore(state, newest, deps), selected)
}

/** Returns the rows outside `selected` that precede one of its records with the same key. Throws as `searchFiles`. */
export async function rowsBefore(state: TableState, selected: Positions, deps: Dependencies): Promise<Positions> {
  return (await search(state, selected, { writes: 'all', withOlder: true }, deps)).older
}

async function withoutNeededDeletes(state: TableState, selected: Positions, deps: Dependencies): Promise<Positions> {
  const { followed, ...found } = await search(state, selected, { writes: 'none', withOlder: false }, deps)
  const [tombstones, events] = [difference(found.tombstones, followed), difference(found.events, followed)]
  // A delete event has the values of its row, so it is erased if its tombstone stays and hides the older rows.
  if (tombstones.size > 0 && events.size > 0) return await withoutNeededDeletes(state, difference(selected, tombstones), deps)
  return difference(selected, union([tombstones, events]))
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
  { writes, withOlder }: Pick<ListOptions, 'writes'> & { readonly withOlder: boolean },
  deps: Dependencies,
): Promise<HiddenInFile> {
  const { store, parquet, signal, keyIds } = deps
  const found: Record<keyof HiddenInFile, Positions> = {
    older: new Map(),
    tombstones: new Map(),
    events: new Map(),
    writes: new Map(),
    followed: new Map(),
  }
  // Rows that another program has appended will get later offsets than all erased records.
  const files = state.files.filter(({ range }) => range.kind !== 'none')
  for await (const lists of listsOf(state, positions, writes, deps))
    await atOnce(FILES_AT_ONCE, files, async file => {
      signal.throwIfAborted()
      const rows = await visibleRows(store, state.location, file)
      const inFile = await parquet.findHidden({ file: rows, partition: file.partition, positions, lists, withOlder, keyIds })
      for (const part of ['older', 'tombstones', 'events', 'writes', 'followed'] as const) found[part] = union([found[part], inFile[part]])
    })
  return found
}

/** Yields the lists of the erased records, in groups of at most `LISTED_MAX` records. */
async function* listsOf(
  state: TableState,
  positions: Positions,
  writes: ListOptions['writes'],
  deps: Dependencies,
): AsyncGenerator<string[]> {
  const wanted = { positions, writes, keyIds: deps.keyIds, envelopes: envelopesOf(state.metadata) }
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
