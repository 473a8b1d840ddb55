/** Limits that several parts of storage share (P8). Limits of a single part are defined with that part, as in lane/limits.ts. */

/**
 * Timestamps of records lie within ± this many milliseconds (the year 2255), so that they are safe integers in microseconds, as tables keep
 * them, everywhere: in rows, in statistics and in look-ups by time.
 */
export const timestampMsMax = Math.floor(Number.MAX_SAFE_INTEGER / 1000)

/**
 * Offsets are below this limit: at a million records a second, a partition reaches it after three years. A file whose statistics say
 * otherwise is wrong (`maintenance/old-formats/misstated-files.ts`). Timestamps in microseconds have been above the limit since 1973, so
 * they cannot be mistaken for offsets.
 */
export const offsetLimit = 1e14

/** The size of all parts of a multipart upload but the last, which may be smaller. S3 demands at least 5 MiB, and R2 equal sizes. */
export const partBytes = 8 * 1024 * 1024
