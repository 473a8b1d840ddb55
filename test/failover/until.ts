/** Waits for conditions, with a limit that is generous enough for a busy machine. */
import { setTimeout as sleep } from 'node:timers/promises'

const LIMIT_MS = 150_000
const CHECK_MS = 200

/** Resolves when `holds` returns true. Rejects after the limit. */
export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + LIMIT_MS
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error(`not within ${LIMIT_MS / 1000} s: ${what}`)
    await sleep(CHECK_MS)
  }
}
