/** Runs several test files in this process, each as a suite that has its own hooks and reports their CPU time. */
import { existsSync, readFileSync } from 'node:fs'
import { after, describe, mock, test } from 'node:test'
import { pathToFileURL } from 'node:url'

/** A quick file should take 3 s. The rest is room for a slower or busy machine. */
const SLOW_SECONDS = 12
/** Only ends a file that hangs. */
const TIMEOUT_MS = 600_000

/** A file is loaded when the one before it has ended. Its imports do not count, since the first file pays those of the others. */
export function runInTurn(folder: string, files: readonly string[], slowSeconds = SLOW_SECONDS): void {
  test(folder, async t => {
    for (const file of files) {
      const restore = saveGlobals()
      await describe(file, { timeout: TIMEOUT_MS }, async () => {
        await import(pathToFileURL(file).href)
        const started = cpuSeconds()
        after(() => {
          const seconds = cpuSeconds() - started
          const advice = seconds > slowSeconds ? ', which is slow: make it quicker, or name it *.slow.ts' : ''
          t.diagnostic(`${file} took ${seconds.toFixed(1)} s of CPU time${advice}`)
        })
      })
      restore()
    }
  })
}

/** Returns a function that takes back what a file did to the variables, the working directory and mocked methods. */
function saveGlobals(): () => void {
  const [variables, directory] = [{ ...process.env }, process.cwd()]
  return () => {
    mock.reset()
    process.chdir(directory)
    for (const name of Object.keys(process.env)) if (!(name in variables)) delete process.env[name]
    Object.assign(process.env, variables)
  }
}

/** Of all threads, and on Linux also of the child processes that have ended. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  const own = (user + system) / 1e6
  if (!existsSync('/proc/self/stat')) return own
  // proc(5): the fields 16 and 17, in hundredths of a second. The name in parentheses is field 2.
  const [childrenUser, childrenSystem] = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)!.split(' ').slice(13, 15)
  return own + (Number(childrenUser) + Number(childrenSystem)) / 100
}
