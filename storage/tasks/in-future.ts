/** The clocks of two healthy machines differ by less. */
const CLOCKS_DIFFER_MS = 60_000

/** Whether the time of a past event comes from a clock that was ahead. Work must not wait for such a time. */
export function isInFuture(atMs: number, nowMs: number): boolean {
  return atMs > nowMs + CLOCKS_DIFFER_MS
}
