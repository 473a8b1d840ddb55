/**
 * Finds records of a data file by their timestamps, for many partitions at once. The footer's statistics choose the row groups, and only
 * their offsets and timestamps are fetched. Rows may be in any order.
 */
import { atOnce } from '../tasks/at-once.ts'
import { readExactly } from './byte-source.ts'
import type { RangeReader } from './byte-source.ts'
import type { RowGroup } from './format/footer.ts'
import { isLarge } from './large-row-group.ts'
import { timestampCeilings } from './offset-range.ts'
import { boundsInSlice, firstRowOf, openFile, rowsOf } from './ordered-rows.ts'
import type { OpenFile } from './ordered-rows.ts'
import type { RowSpan } from './parquet-library.ts'
import { RowGroupReader } from './row-group-reader.ts'
import { offsetAt, partitionAt, timestampMsAt } from './row-view.ts'
import { isBetter } from './time-query.ts'
import type { TimedOffset, TimeQuery } from './time-query.ts'

const GROUPS_AT_ONCE = 8
/** Columns share a read if at most this many other bytes lie between them. */
const GAP_BYTES_MAX = 64 * 1024

interface Search extends TimeQuery {
  /** The row groups that may have a better record and were not scanned yet. The most promising one is last. */
  candidates: Candidate[]
  best: TimedOffset | null
}

/** A row group, with the least offset and the greatest timestamp that it can have for a search. */
interface Candidate extends TimedOffset {
  readonly search: Search
  readonly group: RowGroup
  readonly rows: RowSpan | 'by column'
}

/** Returns a result for each query. Throws ParquetFormatError, UnsupportedColumnError, and whatever the reader rejects with. */
export async function findTimes(reader: RangeReader, queries: readonly TimeQuery[]): Promise<(TimedOffset | null)[]> {
  const file = await openFile(reader)
  if (!file.footer.columns.includes('offset')) return queries.map(() => null)
  const ceilingOf = timestampCeilings(file.footer)
  const searches = queries.map(query => searchOf(file, query, ceilingOf))
  for (;;) {
    const next = searches.flatMap(search => {
      search.candidates = search.candidates.filter(candidate => isBetter(search.time, candidate, search.best))
      return search.candidates.pop() ?? []
    })
    if (next.length === 0) return searches.map(({ best }) => best)
    await atOnce(GROUPS_AT_ONCE, [...Map.groupBy(next, ({ group }) => group)], ([group, candidates]) => scan(file, group, candidates))
  }
}

function searchOf(file: OpenFile, query: TimeQuery, ceilingOf: (group: RowGroup) => number): Search {
  const search: Search = { ...query, candidates: [], best: null }
  for (const group of file.footer.rowGroups) {
    const rows = rowsOf(file, group, query.partitionColumn)
    if (rows === null || group.rows === 0) continue
    const inSlice = boundsInSlice(file, group, query.partitionColumn)
    if (Math.min(inSlice?.max ?? Infinity, group.offsets?.max ?? Infinity) < query.fromOffset) continue
    const offset = Math.max(inSlice?.min ?? 0, group.offsets?.min ?? 0)
    search.candidates.push({ search, group, rows, offset, timestampMs: ceilingOf(group) })
  }
  search.candidates.sort((a, b) => (query.time === 'newest' ? a.timestampMs - b.timestampMs : 0) || b.offset - a.offset)
  return search
}

async function scan(file: OpenFile, group: RowGroup, candidates: readonly Candidate[]): Promise<void> {
  const unplaced = candidates.filter(({ rows }) => rows === 'by column')
  const byPartition = Map.groupBy(unplaced, ({ search }): number | null | undefined => search.partitionColumn)
  const columns = new Set(['offset', 'timestamp', ...(unplaced.length > 0 ? ['partition'] : [])])
  const source = isLarge(file.footer, group) ? file.reader : await withColumns(file.reader, group, columns)
  const reader = new RowGroupReader(source, file.footer, group, { isNarrow: true, asStored: true })
  const firstRow = firstRowOf(file.footer, group)
  const record = { offset: 0, timestampMs: 0 }
  let at = 0
  await reader.readSmall(columns, view => {
    const offer = (search: Search, row: number): void => {
      record.offset = offsetAt(view, row) ?? -1
      record.timestampMs = timestampMsAt(view, row)
      if (record.offset < search.fromOffset || !isBetter(search.time, record, search.best)) return
      if (file.deleted?.has(firstRow + at + row) !== true) search.best = { ...record }
    }
    for (const { search, rows } of candidates) {
      if (rows === 'by column') continue
      const end = Math.min(view.rows, rows.start + rows.count - at)
      for (let row = Math.max(0, rows.start - at); row < end; row++) offer(search, row)
    }
    for (let row = 0; unplaced.length > 0 && row < view.rows; row++)
      for (const { search } of byPartition.get(partitionAt(view, row)) ?? []) offer(search, row)
    at += view.rows
  })
  reader.drop()
}

/** Returns a reader for these columns of a row group. If they lie together, it has fetched them with one read. */
async function withColumns(reader: RangeReader, group: RowGroup, columns: ReadonlySet<string>): Promise<RangeReader> {
  const chunks = group.chunks.filter(({ column }) => columns.has(column))
  const [from, to] = [Math.min(...chunks.map(({ start }) => start)), Math.max(...chunks.map(({ end }) => end))]
  if (chunks.reduce((gap, { start, end }) => gap - (end - start), to - from) > GAP_BYTES_MAX) return reader
  const bytes = await readExactly(reader, from, to)
  return { size: reader.size, read: async (start, end) => bytes.subarray(start - from, end - from) }
}
