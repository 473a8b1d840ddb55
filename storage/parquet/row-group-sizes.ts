/** Where the writer ends row groups. Plans of merges need this without the writer's code. */
export const rowGroupRowsDefault = 128 * 1024
export const rowGroupBytesDefault = 8 * 1024 * 1024
/**
 * A row group ends at a partition boundary once it has this share of its full size, so that readers of one partition decode little else.
 */
export const borderShare = 1 / 16
export const borderBytes = rowGroupBytesDefault * borderShare
/** Memory of a decoded row besides its key, value and headers. */
export const rowBytes = 32

/** Joining row groups below this share of the full size makes a table smaller and its replays quicker. */
const keptShareMin = 0.35

/** Whether a merge keeps a row group, instead of dividing it or joining it with others. */
export function isWorthKeeping(rows: number, payloadBytes: number, full: { rowGroupRows?: number; rowGroupBytes?: number }): boolean {
  const share = Math.max(rows / (full.rowGroupRows ?? rowGroupRowsDefault), payloadBytes / (full.rowGroupBytes ?? rowGroupBytesDefault))
  return share >= keptShareMin && share < 2
}
