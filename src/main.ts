/** The entry point of the program. `bin/bayou.js` runs this file on the Node version that it needs. */
import { runCli } from './cli/program.ts'
import { printableLines } from './config/printable.ts'
import { withOwnImportsResolved } from './runtime/own-imports.ts'

/** A reader may close the pipe early, as in `bayou serve --help-all | head`. The callback of a write runs before the error is emitted. */
function ignoreClosedPipe(error?: NodeJS.ErrnoException | null): void {
  if (error?.code === 'EPIPE') process.stdout.once('error', () => undefined)
}

process.exitCode = await runCli(process.argv.slice(2), {
  environment: process.env,
  out: text => process.stdout.write(printableLines(text), ignoreClosedPipe),
  error: text => process.stderr.write(printableLines(text)),
  async serve(loaded) {
    const { restartIfSmall } = await import('./runtime/small-allocator.ts')
    restartIfSmall(loaded.config.processes)
    if (loaded.config.processes > 1) {
      const { serveProcesses } = await import('./cli/processes.ts')
      return await serveProcesses(loaded.config)
    }
    const { tuneHeap } = await import('./runtime/heap-flags.ts')
    tuneHeap()
    // Loaded on demand: `bayou config` and `--help` need none of it.
    const { serve } = await withOwnImportsResolved(() => import('./cli/serve.ts'))
    const code = await serve(loaded)
    // A socket or a worker that was not closed must not keep a stopped broker alive.
    process.exit(code)
  },
  async drain({ config }, json) {
    const { drainBrokers } = await import('./cli/drain.ts')
    process.exit(await drainBrokers(config, json))
  },
  async addUser(loaded, user) {
    const { addUser } = await import('./cli/add-user.ts')
    return await addUser(loaded, user)
  },
})
