/**
 * Makes room for one entry in a map or set of at most `sizeMax`. The oldest hundredth goes at once, because an iteration has to pass all
 * entries that were deleted since the engine last rebuilt the table.
 */
export function forgetOldest<K>(entries: Map<K, unknown> | Set<K>, sizeMax: number): void {
  if (entries.size < sizeMax) return
  for (const key of entries.keys().take(Math.ceil(sizeMax / 100))) entries.delete(key)
}
