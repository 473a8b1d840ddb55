/** `bayou serve` in the process of the test, which saves CPU time. It cannot be killed or paused, and has no metrics of the process. */
import { runCli } from '../../src/cli/program.ts'
import { createLogger } from '../../src/logging/logging.ts'
import { launch } from '../../src/start/launch.ts'
import type { LaunchedBroker } from '../../src/start/launch.ts'
import { freshStore, serveArguments } from './broker.ts'
import type { TestBroker, TestBrokerOptions } from './broker.ts'
import { reusedWorkers } from './reused-workers.ts'

export type EmbeddedBroker = Pick<TestBroker, 'address' | 'http' | 'store' | 'log' | 'stop'>

/** `env` is only read for settings. `stop` returns 0 after an orderly stop. */
export async function startEmbeddedBroker(options: Omit<TestBrokerOptions, 'program' | 'readyMs'> = {}): Promise<EmbeddedBroker> {
  const store = options.store ?? (await freshStore())
  const log: Record<string, unknown>[] = []
  let output = ''
  let launched: LaunchedBroker | undefined
  await runCli(serveArguments(store, options), {
    environment: { ...process.env, ...options.env },
    out: text => (output += text),
    error: text => (output += text),
    async serve(loaded) {
      const logger = createLogger(loaded.config, { write: line => log.push(JSON.parse(line) as Record<string, unknown>) })
      launched = await launch(loaded, { log: logger, hasProcessMetrics: false, nameOf: String, openWorkers: reusedWorkers })
      return 0
    },
  } as Parameters<typeof runCli>[1])
  const broker = launched
  if (broker === undefined) throw new Error(`the broker did not start: ${output}`)
  const { endpoints, http } = broker.addresses
  return {
    address: `127.0.0.1:${endpoints[0]!.address.port}`,
    http: `http://127.0.0.1:${http?.port}`,
    store,
    log,
    stop: () => broker.stop().then(({ error, isInTime }) => (error === null && isInTime ? 0 : 1)),
  }
}
