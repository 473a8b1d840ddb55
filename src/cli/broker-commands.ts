/**
 * Declares the commands that take the settings of a broker: `serve`, `config` and `drain`. `serve` and `drain` only load the settings here,
 * and leave the work to `cli.host`.
 */
import type { Command } from 'commander'
import { configJson, configTable } from '../config/print.ts'
import { slowLaneWarnings } from '../cost/budget.ts'
import { withStoreDefaults } from '../cost/providers.ts'
import { exitCodes } from './exit-codes.ts'
import type { Cli } from './host.ts'
import { addFlags, addHelpForAll, withConfig } from './settings-flags.ts'

const store = 'a path, a bucket (s3://, gs://, az://) or memory:'
const config = 'a file with settings'

export function serve(command: Command, cli: Cli): void {
  const shown = {
    listen: 'for Kafka clients (127.0.0.1:9092)',
    advertise: 'the address that clients are told',
    http: 'console, API, metrics (127.0.0.1:9644)',
    store,
    config,
    profile: 'low-latency, balanced or low-cost',
    'node.id': 'another one for each broker (0)',
    processes: 'brokers on this machine (1)',
    'log.level': 'error, warn, info or debug (info)',
    'num.partitions': 'of new topics (4)',
    'table.value.format': 'auto: fields become columns (bytes)',
    'table.flush.interval.ms': 'between commits, at most (60000)',
  }
  addHelpForAll(addFlags(command, shown))
    .addHelpText('after', '\nEach flag is also a variable: BAYOU_NODE_ID. bayou config prints all values.')
    .action(() => withConfig(command, cli, loaded => cli.host.serve(loaded)))
}

export function printConfig(command: Command, cli: Cli): void {
  const { host } = cli
  addHelpForAll(addFlags(command.option('--json', 'as JSON'), { config })).action(({ json }: { json?: boolean }) =>
    withConfig(command, cli, async given => {
      const { loaded, providers } = await withStoreDefaults(given, host.environment)
      host.out(json === true ? configJson(loaded) : configTable(loaded))
      for (const { message, settings } of [...loaded.warnings, ...slowLaneWarnings(loaded.config, providers)])
        host.error(`bayou: warning: ${message} (${settings.join(', ')})\n`)
      return exitCodes.ok
    }),
  )
}

export function drain(command: Command, cli: Cli): void {
  const shown = {
    store: 'the store of the broker',
    config,
    'node.id': 'the id of the broker',
    processes: 'also the brokers with the following ids',
    'shutdown.timeout.ms': 'how long to wait',
  }
  addFlags(command.option('--json', 'print JSON'), shown).action(({ json }: { json?: boolean }) =>
    withConfig(command, cli, loaded => cli.host.drain(loaded, json === true)),
  )
}
