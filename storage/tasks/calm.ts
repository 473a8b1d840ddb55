/** Lets background work wait until a burst of requests is over. */
import type { Env } from '../env.ts'

/** Longer than a write to the store, so that the wait for one is not taken for the end of the burst. */
const WINDOW_MS = 150
const IDLE_SHARE_MIN = 0.5

/** Resolves when the event loop has been mostly idle for a moment, when `isUrgent` returns true, or after about `msMax`. */
export async function whenCalm({ clock, idleMs }: Env, msMax: number, isUrgent: () => boolean): Promise<void> {
  const untilMs = clock.monotonic() + msMax
  if (idleMs === undefined) return
  while (clock.monotonic() < untilMs && !isUrgent()) {
    const before = { atMs: clock.monotonic(), idleMs: idleMs() }
    await clock.sleep(WINDOW_MS)
    if (idleMs() - before.idleMs >= IDLE_SHARE_MIN * (clock.monotonic() - before.atMs)) return
  }
}
