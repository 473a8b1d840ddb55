/**
 * The test runner follows every promise with an async hook, to tell which test an uncaught error belongs to. That is about a quarter of the
 * CPU time of a simulation. Without the hook, such an error fails the file instead of the test. The runner also needs the hook to put tests
 * into their `describe`, so it stays where files share a process, as in `npm test`.
 */
import { createHook } from 'node:async_hooks'
import type { AsyncHook } from 'node:async_hooks'

const enabled: AsyncHook[] = []

// The runner enables its hook with the first test, and does not export it.
if (process.argv[1]?.endsWith('.slow.ts') === true) {
  const prototype = Object.getPrototypeOf(createHook({})) as AsyncHook
  const enable = Reflect.get(prototype, 'enable')
  prototype.enable = function () {
    prototype.enable = enable
    enabled.push(this)
    return enable.call(this)
  }
}

/** In a `*.slow.ts` file, disables the runner's hook for the rest of the process. */
export function stopTrackingPromises(): void {
  if (enabled.pop()?.disable() === undefined) return
  // The runner prints no stack for an error without a test.
  for (const event of ['uncaughtException', 'unhandledRejection']) process.on(event, error => console.error(error))
}
