/** Figures for the manual come from a machine that does nothing else. */
import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

/** The load average of the last minute. */
const LOAD_MAX = 0.3
const WAIT_MINUTES_MAX = 10

/** Rejects if the machine stays busy. */
export async function untilIdle(): Promise<void> {
  const endMs = performance.now() + WAIT_MINUTES_MAX * 60_000
  const isBusy = (): boolean => loadavg()[0]! > LOAD_MAX
  if (isBusy()) console.error(`waiting until the load average is at most ${LOAD_MAX}; --now begins at once`)
  while (isBusy()) {
    if (performance.now() > endMs) throw new Error(`the machine is still busy after ${WAIT_MINUTES_MAX} minutes`)
    await sleep(5000)
  }
}
