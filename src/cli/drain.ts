/** `bayou drain`: asks the brokers that run with these settings to give their topics to the others, through the journal, and waits for that. */
import { drain, ledCount } from '../../storage/cluster/drain.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { openExistingStore } from '../../storage/objects/open-store.ts'
import { within } from '../../storage/tasks/timeout.ts'
import type { Config } from '../config/settings.ts'
import { storeOptions } from '../config/store-settings.ts'
import { ApiError } from '../contract/api-error.ts'
import { realEnv } from '../runtime/real-env.ts'
import { exitCodeOf, usageError } from './failure.ts'
import { Terminal } from './terminal/terminal.ts'

const POLL_MS = 200

/** Returns the exit code, within `shutdown.timeout.ms`. Requests to the store may still run then, so the caller must end the process. */
export function drainBrokers(config: Config, json = false): Promise<number> {
  return exitCodeOf(
    () => drainInTime(config, json),
    json,
    text => process.stderr.write(text),
  )
}

async function drainInTime(config: Config, json: boolean): Promise<void> {
  const nodeId = config['node.id']
  if (nodeId === 'auto')
    throw usageError(
      'cannot tell which broker to drain, because node.id is auto. Pass its id with --node-id and --processes 1, or send it SIGTERM',
    )
  const over = new AbortController()
  const terminal = new Terminal(process, process.env)
  terminal.progress(() => 'Moving topics')
  const draining = run(config, nodeId, over.signal, message => {
    terminal.progress(null)
    terminal.line(json ? JSON.stringify({ message }) : message)
  }).then(
    () => null,
    (error: unknown) => (error instanceof StoreError ? `cannot access the store: ${error.message}` : String(error)),
  )
  const problem = await within(realEnv.clock, config['shutdown.timeout.ms'], draining)
  over.abort()
  terminal.progress(null)
  if (problem === null) return
  const late = `not all topics were moved within shutdown.timeout.ms (${config['shutdown.timeout.ms']} ms). Retry with a higher --shutdown-timeout-ms`
  throw new ApiError(500, 'NOT_DRAINED', problem ?? late)
}

async function run(config: Config, nodeId: number, signal: AbortSignal, say: (message: string) => void): Promise<void> {
  const journal = await Journal.open(await openExistingStore(config.store, realEnv, storeOptions(config)), realEnv)
  const live = liveIncarnations(journal.state)
  const own = live.filter(({ brokerId }) => brokerId >= nodeId && brokerId < nodeId + config.processes)
  if (own.length === 0) return say(`no broker with node id ${nodeId} is running on this store`)
  if (own.length === live.length) return say('there is no other broker to take over the topics')
  const pause = async (): Promise<void> => {
    await realEnv.clock.sleep(POLL_MS, signal)
    await journal.poll().catch(() => 0)
  }
  await Promise.all(own.map(({ incarnation }) => drain(journal, incarnation, pause, signal)))
  if (signal.aborted) return
  for (const { brokerId, incarnation } of own)
    say(
      `broker ${brokerId} ${ledCount(journal.state, incarnation) === 0 ? 'leads no topics' : 'still leads topics, because no other broker is available'}`,
    )
}
