/** Tells whether the threads of a broker have time to spare. */
import type { Env } from '../../storage/env.ts'
import { watchCalm } from '../../storage/tasks/calm.ts'

/** The main thread is busy if it waits for events for less than this share of the time. */
const IDLE_SHARE_MIN = 0.1

/** The function returns whether the main thread has been busy since its last call, or flushes compete for the Parquet threads now. */
export function watchThreads({ clock, idleMs }: Env, workers: { readonly doEncodesCompete: boolean }): () => boolean {
  if (idleMs === undefined) return () => false
  const wasCalm = watchCalm(clock, idleMs, IDLE_SHARE_MIN)
  return () => !wasCalm() || workers.doEncodesCompete
}
