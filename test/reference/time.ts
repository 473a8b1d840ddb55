/** The common beat of the clients, and waits that may run out. */
import { setTimeout as sleep } from 'node:timers/promises'

/** Clients send at each even second, so their records share writes to the store, and a fault at that moment meets requests in flight. */
export const nextBeat = (): Promise<void> => sleep(2001 - (Date.now() % 2000))

/** Returns whether the condition came to hold in time. */
export async function holdsWithin(seconds: number, holds: () => boolean | Promise<boolean>): Promise<boolean> {
  for (const endMs = performance.now() + seconds * 1000; !(await holds()); await sleep(250)) {
    if (performance.now() > endMs) return false
  }
  return true
}

/** Adds a line to scene.log. */
export const note = (text: string): void => console.log(new Date().toISOString(), text)
