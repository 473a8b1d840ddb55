/**
 * `bayou serve --processes N`: runs N brokers of one cluster on this machine, each with its own node id and ports, and starts those again
 * that end. They cannot share a port, because a client that connects to a leader must reach that process.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { processFlags } from '../config/process-flags.ts'
import type { Config } from '../config/settings.ts'
import { createLogger } from '../logging/logging.ts'
import type { Logger } from '../logging/logging.ts'
import { BROKERS_VARIABLE } from '../runtime/container-use.ts'
import { realEnv } from '../runtime/real-env.ts'
import { exitCodes } from './exit-codes.ts'

/** The pause before a restart doubles while the starts fail. */
const RESTART_MS = 250
const RESTART_MAX_MS = 30_000

/** Runs until all brokers have stopped. Returns the first exit code that is not 0, if there is one. */
export async function serveProcesses(config: Config): Promise<number> {
  process.env[BROKERS_VARIABLE] = String(config.processes)
  const supervisor = new Supervisor(createLogger(config))
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => supervisor.stop(signal))
  await Promise.all(Array.from({ length: config.processes }, (_, index) => supervisor.keepRunning(index, processFlags(config, index))))
  return supervisor.exitCode
}

class Supervisor {
  exitCode: number = exitCodes.ok
  readonly #log: Logger
  readonly #children = new Set<ChildProcess>()
  readonly #stopping = new AbortController()

  constructor(log: Logger) {
    this.#log = log
  }

  stop(signal: NodeJS.Signals): void {
    this.#stopping.abort()
    for (const child of this.#children) child.kill(signal)
  }

  /** Stops all brokers if this one fails at its first start, or if another process has taken its node id. */
  async keepRunning(index: number, flags: readonly string[]): Promise<void> {
    const { signal } = this.#stopping
    for (let pauseMs = 0; !signal.aborted;) {
      const { code, wasReady } = await this.#run(flags)
      if (signal.aborted || (pauseMs === 0 && !wasReady) || code === exitCodes.fenced) {
        this.exitCode ||= code
        if (signal.aborted) return
        const why = code === exitCodes.fenced ? 'another process took the node.id of one' : 'one could not start'
        this.#log.error({ process: index, code }, `all broker processes are stopped, because ${why}`)
        this.stop('SIGTERM')
        return
      }
      pauseMs = wasReady ? RESTART_MS : Math.min(2 * pauseMs, RESTART_MAX_MS)
      this.#log.warn({ process: index, code, pauseMs }, 'a broker process has ended and is started again')
      await realEnv.clock.sleep(pauseMs, signal)
    }
  }

  async #run(flags: readonly string[]): Promise<{ readonly code: number; readonly wasReady: boolean }> {
    const child = fork(process.argv[1]!, [...withoutFlags(process.argv.slice(2), flags), ...flags])
    let wasReady = false
    child.once('message', () => (wasReady = true))
    this.#children.add(child)
    const [code] = (await once(child, 'exit').catch(() => [null])) as [number | null]
    this.#children.delete(child)
    return { code: code ?? exitCodes.failed, wasReady }
  }
}

/** Leaves out the flags that `replacing` has too, with their values, because a list that is given twice is refused. */
function withoutFlags(args: readonly string[], replacing: readonly string[]): string[] {
  const names = new Set(replacing.filter(text => text.startsWith('--')))
  return args.filter((text, at) => !names.has(text.split('=')[0]!) && !names.has(args[at - 1] ?? ''))
}
