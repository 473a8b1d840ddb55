/** The bytes of the files that have left a table, by the time of their removal. They are in the store until a vacuum. */

const SLOT_MS = 5 * 60_000
/** Thirty days, if files are removed all the time. Beyond that, the oldest slot is forgotten. */
const SLOTS_MAX = 8640

export class RemovedBytes {
  /** Bytes by the end of their slot, Unix milliseconds. */
  readonly slots = new Map<number, number>()

  add(atMs: number, bytes: number): void {
    const { slots } = this
    const slot = Math.ceil(atMs / SLOT_MS) * SLOT_MS
    slots.set(slot, (slots.get(slot) ?? 0) + bytes)
    if (slots.size > SLOTS_MAX) slots.delete(slots.keys().next().value!)
  }

  /** Also forgets what was removed earlier. */
  bytesSince(sinceMs: number): number {
    let sum = 0
    for (const [slot, bytes] of this.slots) {
      if (slot < sinceMs) this.slots.delete(slot)
      else sum += bytes
    }
    return sum
  }
}
