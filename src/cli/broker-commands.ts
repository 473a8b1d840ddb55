/**
 * Declares the commands that take the settings of a broker: `serve`, `config` and `drain`. `serve` and `drain` only load the settings here,
 * and leave the work to `cli.host`.
 */
import type { Command } from 'commander'
import { ConfigError, forStart } from '../config/load.ts'
import { printable } from '../config/printable.ts'
import { configJson, configTable } from '../config/print.ts'
import { slowLaneWarnings } from '../cost/budget.ts'
import { withStoreDefaults } from '../cost/providers.ts'
import { exitCodes } from './exit-codes.ts'
import type { Cli } from './host.ts'
import { addFlags, addHelpForAll, withConfig } from './settings-flags.ts'

const store = 'object store: a path, a bucket (s3://, gs://, az://) or memory: (default: ./bayou-data)'
const config = 'configuration file with broker settings'

export function serve(command: Command, cli: Cli): void {
  const shown = {
    listen: 'Kafka listener (default: 127.0.0.1:9092)',
    advertise: 'address given to clients (default: --listen)',
    http: 'console/API/metrics (default: 127.0.0.1:9644)',
    store,
    config,
    profile: 'preset: low-latency, balanced or low-cost',
    'node.id': 'unique broker id (default: 0)',
    processes: 'brokers to run on this machine (default: 1)',
    'log.level': 'error, warn, info or debug (default: info)',
    'num.partitions': 'partitions per new topic (default: 1)',
    'table.flush.interval.ms': 'maximum time between commits (default: 60000)',
  }
  addHelpForAll(addFlags(command, shown))
    .summary(command.description())
    .description(
      `${command.description()}. Each flag is also an environment variable, such as BAYOU_NODE_ID. bayou config prints all values.`,
    )
    .action(() => withConfig(command, cli, loaded => cli.host.serve(forStart(loaded))))
}

export function printConfig(command: Command, cli: Cli): void {
  const { host } = cli
  addHelpForAll(addFlags(command.option('--json', 'print the result as JSON'), { config })).action(({ json }: { json?: boolean }) =>
    withConfig(command, cli, async given => {
      const { loaded, providers } = await withStoreDefaults(given, host.environment)
      host.out(json === true ? configJson(loaded) : configTable(loaded))
      for (const { message, settings } of [...loaded.warnings, ...slowLaneWarnings(loaded.config, providers)])
        host.error(`bayou: warning: ${message} (${settings.join(', ')})\n`)
      const { problems, notes } = await (await import('../start/preflight.ts')).preflight(loaded)
      for (const note of notes) host.error(`bayou: note: ${printable(note)}\n`)
      if (problems.length > 0) throw new ConfigError(problems)
      return exitCodes.ok
    }),
  )
}

export function drain(command: Command, cli: Cli): void {
  const shown = {
    store: 'object store that the broker uses (default: ./bayou-data)',
    config,
    'node.id': 'id of the broker to drain (default: 0)',
    processes: 'number of brokers to drain, with consecutive ids starting at --node-id (default: 1)',
    'shutdown.timeout.ms': 'maximum time to wait for the topics to move (default: 25000)',
  }
  addFlags(command.option('--json', 'print the result as JSON'), shown).action(({ json }: { json?: boolean }) =>
    withConfig(command, cli, loaded => cli.host.drain(loaded, json === true)),
  )
}
