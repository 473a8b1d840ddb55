/** Returns the first error of a class among `error` and its causes, or null. */
export function findCause<T extends Error>(error: unknown, type: new (...args: never[]) => T): T | null {
  if (error instanceof type) return error
  return error instanceof Error ? findCause(error.cause, type) : null
}
