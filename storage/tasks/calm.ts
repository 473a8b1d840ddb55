/** Tells whether the event loop has time to spare, and lets background work wait until a burst of requests is over. */
import type { Clock, Env } from '../env.ts'

/** Longer than a write to the store, so that the wait for one is not taken for the end of the burst. */
const WINDOW_MS = 150
const IDLE_SHARE_MIN = 0.5

/** Returns a function that says whether the event loop was idle for this share of the time since the last call, or true without `idleMs`. */
export function watchCalm(clock: Clock, idleMs: Env['idleMs'], idleShareMin: number = IDLE_SHARE_MIN): () => boolean {
  if (idleMs === undefined) return () => true
  let last = { atMs: clock.monotonic(), idleMs: idleMs() }
  return () => {
    const before = last
    last = { atMs: clock.monotonic(), idleMs: idleMs() }
    return last.idleMs - before.idleMs >= idleShareMin * (last.atMs - before.atMs)
  }
}

/** Resolves when the event loop has been mostly idle for a moment, when `isUrgent` returns true, or after about `msMax`. */
export async function whenCalm({ clock, idleMs }: Env, msMax: number, isUrgent: () => boolean): Promise<void> {
  const untilMs = clock.monotonic() + msMax
  if (idleMs === undefined) return
  const wasCalm = watchCalm(clock, idleMs)
  while (clock.monotonic() < untilMs && !isUrgent()) {
    await clock.sleep(WINDOW_MS)
    if (wasCalm()) return
  }
}
