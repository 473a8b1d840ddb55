/**
 * Finds the tombstones that have to stay because an older row of their key is elsewhere in the table. The keys of the tombstones in
 * question are kept in a `KeyOffsets`, a hash table in shared memory, which here maps each key to the time of its tombstone instead of an
 * offset.
 */
import { readFooter } from './byte-source.ts'
import type { RangeReader } from './byte-source.ts'
import { DeletedRows } from './deleted-rows.ts'
import { KeyOffsets } from './key-offsets.ts'
import { RowGroupReader, spansOf } from './row-group-reader.ts'
import { isTombstone, keyAt, offsetAt, partitionAt, timestampMsAt } from './row-view.ts'
import type { RowView } from './row-view.ts'
import { topicFooter } from './format/footer.ts'

export type TombstoneSearch = {
  /** Memory of the `KeyOffsets`. */
  readonly keys: SharedArrayBuffer
} & (
  | {
      /** Notes the keys of tombstones, as many as fit. */
      readonly step: 'collect'
    }
  | {
      /**
       * Marks the keys that have a row with a value, if that row is not newer than the tombstone or lies below its partition's log start.
       */
      readonly step: 'mark'
      /** For each file: its partition, or null if it is shared; and whether it may have tombstones, for which values must be read. */
      readonly about: readonly { readonly partition: number | null; readonly hasTombstones: boolean }[]
      readonly logStarts: ReadonlyMap<number, number>
    }
)

/** Stored instead of the time for a key whose tombstones must stay. */
export const NEEDED = Number.MAX_SAFE_INTEGER - 1

/** Clamps a timestamp to what the map can store. The map has no negative values, but a record without a timestamp has -1. */
export function timeOf(timestampMs: number): number {
  return Math.min(NEEDED - 1, Math.max(0, timestampMs))
}

/** Whether the search has looked for the key, and found no older row. */
export function isCleared(map: KeyOffsets, key: Uint8Array): boolean {
  const time = map.get(key)
  return time >= 0 && time !== NEEDED
}

/**
 * Runs one step of the search, and returns the number of keys that it noted or marked. Throws ParquetFormatError, UnsupportedColumnError,
 * and whatever a reader rejects with.
 */
export async function searchTombstones(files: readonly RangeReader[], search: TombstoneSearch): Promise<number> {
  const map = new KeyOffsets(search.keys)
  let count = 0
  for (const [index, file] of files.entries()) {
    if (search.step === 'collect') {
      await forEachKey(file, true, (view, row, key) => {
        const size = map.size
        if (isTombstone(view, row)) map.put(key, timeOf(timestampMsAt(view, row)))
        count += map.size - size
      })
      continue
    }
    const { partition, hasTombstones } = search.about[index]!
    await forEachKey(file, hasTombstones, (view, row, key) => {
      const time = map.get(key)
      if (time < 0 || time === NEEDED || (hasTombstones && isTombstone(view, row))) return
      const isHistory = offsetAt(view, row)! < (search.logStarts.get(partition ?? partitionAt(view, row) ?? -1) ?? 0)
      if (!isHistory && timeOf(timestampMsAt(view, row)) > time) return
      map.put(key, NEEDED)
      count++
    })
  }
  return count
}

const keyColumns: ReadonlySet<string> = new Set(['partition', 'offset', 'timestamp', 'key'])
const keyAndValueColumns: ReadonlySet<string> = new Set([...keyColumns, 'value'])

/** Visits the records that have a key, in the order of the file. */
async function forEachKey(
  file: RangeReader,
  withValues: boolean,
  visit: (view: RowView, row: number, key: Uint8Array) => void,
): Promise<void> {
  const footer = await readFooter(file, topicFooter)
  const deleted = file.deletionVector === undefined ? null : new DeletedRows(file.deletionVector, footer.rows)
  let groupStart = 0
  for (const group of footer.rowGroups) {
    const reader = new RowGroupReader(file, footer, group, { isNarrow: true, asStored: true })
    try {
      for (const span of spansOf(group)) {
        await reader.read(withValues ? keyAndValueColumns : keyColumns, span, true, (view, first) => {
          for (let row = 0; row < view.rows; row++) {
            const key = keyAt(view, row)
            if (key !== null && offsetAt(view, row) !== null && deleted?.has(groupStart + first + row) !== true) visit(view, row, key)
          }
        })
      }
    } finally {
      reader.drop()
    }
    groupStart += group.rows
  }
}
