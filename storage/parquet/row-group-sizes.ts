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
