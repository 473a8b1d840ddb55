/** `bayou attach`: asks a running broker to make a topic of a table that another program writes. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { Cli } from './host.ts'
import { addCommonOptions, inSession } from './session.ts'
import type { CommonOptions, SessionHost } from './session.ts'

export interface AttachOptions extends CommonOptions {
  readonly topic?: string
  readonly key?: string
  readonly value?: string
  readonly timestamp?: string
  readonly from?: string
  /** -1 stands for `num.partitions`. */
  readonly partitions: number
}

export function attach(command: Command, cli: Cli): void {
  command
    .argument('<table>', 'path or URL of the Delta table')
    .option('--topic <name>', "topic name (default: the name of the table's directory)")
    .option('--key <columns>', 'record key: a column, a field path such as user.id, or a comma-separated list of these')
    .option('--value <format>', 'record value: json for all columns as a JSON object, or column:NAME for a single column (default: json)')
    .option(
      '--timestamp <column>',
      'column or field path that holds the record timestamp; ISO 8601 strings are accepted (default: the time the row was written)',
    )
    .option('--from <position>', 'where to start: earliest, latest (new rows only) or version:NUMBER (default: earliest)')
    .option('--partitions <number>', 'number of partitions; records are distributed by key', Number, 1)
  addCommonOptions(command).action(async (table: string, options: AttachOptions) => cli.exit(await attachTable(table, options, cli.host)))
}

/** Prints the outcome and returns the exit code. `table`: an address as `bayou.attach.table` has it, or a relative path of a folder that exists. */
export function attachTable(table: string, options: AttachOptions, host: SessionHost): Promise<number> {
  const address = /^[a-z0-9]+:/i.test(table) || !existsSync(`${table}/_delta_log`) ? table : resolve(table)
  const name = options.topic ?? address.split('/').findLast(part => part !== '') ?? ''
  const { key, value, timestamp, from, partitions } = options
  const configs = Object.entries({ table: address, key, value, timestamp, from }).flatMap(([config, given]) =>
    given === undefined ? [] : [[`bayou.attach.${config}`, given] as const],
  )
  return inSession(host, options, async ({ api, terminal, show }) => {
    terminal.progress(() => `Reading the log of ${address}`)
    const topic = await api.call('POST /topics', {
      name,
      partitions: partitions === -1 ? undefined : partitions,
      configs: Object.fromEntries(configs),
    })
    for (const warning of topic.warnings ?? []) terminal.warn(warning)
    show({ ...topic, table: address }, () => host.out(`Attached the table ${address} as the topic ${name}.\n`))
  })
}
