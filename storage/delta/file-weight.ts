/**
 * The weight of a data file is what it counts in the budgets of merges and reads: its size, or more if its rows compress unusually well. The
 * add action of such a file has a tag with the size of its decoded rows. A file without the tag counts with its size; if it is merged, the
 * result gets the tag.
 */
import type { AddFile } from './actions.ts'
import type { TableFile } from './table-file.ts'

/** The largest file that a merge builds in memory. Heavier files are not merged again. */
export const mergedBytesMax = 64 * 1024 * 1024

const unpackedKey = 'bayou.unpacked'
/** A file weighs at least this part of its decoded rows. So a file of `mergedBytesMax` has at most 2 GiB of them. */
const EXPANSION_MAX = 32
/** Files with fewer bytes of decoded rows do no harm, whatever their ratio. */
const TAGGED_BYTES_MIN = 1024 * 1024

export function weightTags(bytes: number, unpackedBytes: number): Readonly<Record<string, string>> {
  return unpackedBytes > Math.max(bytes * EXPANSION_MAX, TAGGED_BYTES_MIN) ? { [unpackedKey]: String(unpackedBytes) } : {}
}

/** How many times larger the decoded rows are than the file. Undefined if the file has no tag, or the ratio is at most `EXPANSION_MAX`. */
export function expansionOf({ tags, size }: AddFile): number | undefined {
  const expansion = Number(tags?.[unpackedKey]) / size
  return Number.isFinite(expansion) && expansion > EXPANSION_MAX ? expansion : undefined
}

export function weightOf({ bytes, expansion = EXPANSION_MAX }: TableFile): number {
  return Math.ceil((bytes * expansion) / EXPANSION_MAX)
}
