/** The sizes by which the schedules, the backlog and the cache decide how long batches wait for their flush, and where (ADR 10). */

/** A flush of so many bytes is worth its requests. */
export const WORTHWHILE_FLUSH_BYTES = 4 * 1024 * 1024
/** From this size on, reading a batch back from its lane costs less than the early flushes that would keep it in memory. */
export const LARGE_BATCH_BYTES = 8 * 1024
/** The large batches that wait for a worthwhile flush may take this many times the limit of the backlog. */
export const GATHERED_PER_LIMIT = 4
