/** The options of `bayou cost` that describe a load. */
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { cpuSecondsPerGB } from '../cost/sizing.ts'
import type { Load } from '../cost/sizing.ts'
import { wholeNumber, withChoices } from './arguments.ts'
import { usageError } from './failure.ts'

export interface LoadOptions extends Partial<Pick<Load, 'tables' | 'values' | 'retentionHours' | 'brokers'>> {
  /** Bytes a second. */
  readonly in?: number
  readonly out?: number
}

const unitBytes = new Map(Object.entries({ kB: 1e3, KB: 1e3, MB: 1e6, GB: 1e9, KiB: 1024, MiB: 1024 ** 2, GiB: 1024 ** 3 }))
const COUNT_MAX = 100_000

export function addLoadOptions(command: Command): Command {
  command.optionsGroup('Cluster sizing options (no broker required):')
  for (const option of [
    new Option('--in <rate>', 'total producer throughput, such as 100MB/s').argParser(byteRate),
    new Option('--out <rate>', 'total consumer throughput (default: same as --in)').argParser(byteRate),
    new Option('--tables <number>', 'number of topics that share the load evenly (default: 1)').argParser(count),
    withChoices(
      new Option(
        '--values <format>',
        'kind of message values: bytes for no typed columns, json for flat JSON events, or nested for JSON events with arrays (default: json)',
      ),
      Object.keys(cpuSecondsPerGB.tables),
    ),
    new Option('--retention-hours <hours>', 'how long the tables retain records (default: forever, priced after a year)').argParser(count),
    new Option('--brokers <number>', 'number of brokers to price (default: as many as the load needs)').argParser(count),
  ])
    command.addOption(option.conflicts(['metrics', 'store', 'seconds', 'url', 'broker']))
  return command
}

export function hasLoad(options: LoadOptions): boolean {
  return (options.in ?? options.out ?? options.tables ?? options.values ?? options.retentionHours ?? options.brokers) !== undefined
}

export function loadOf({
  in: rate = 0,
  out = rate,
  tables = 1,
  values = 'json',
  retentionHours = null,
  brokers = null,
}: LoadOptions): Load {
  if (rate === 0) throw usageError('sizing a cluster requires --in with a rate above 0, such as --in 100MB/s')
  return { inBytesPerSecond: rate, outBytesPerSecond: out, tables, values, retentionHours, brokers }
}

/** Returns bytes a second. The case of the unit matters, because Mb would be bits. */
export function byteRate(text: string): number {
  if (text === '0') return 0
  const [, amount, unit = ''] = /^(\d{1,15}(?:\.\d{1,15})?) ?([A-Za-z]+)(?:\/s)?$/.exec(text) ?? []
  const size = unitBytes.get(unit)
  if (size === undefined) throw new InvalidArgumentError('Expected a number with a unit (kB, MB, GB, KiB, MiB or GiB), such as 100MB/s.')
  const rate = Math.round(Number(amount) * size)
  if (rate > 1e12) throw new InvalidArgumentError('The maximum is 1000GB/s.')
  return rate
}

function count(text: string): number {
  const value = wholeNumber(text)
  if (value < 1 || value > COUNT_MAX) throw new InvalidArgumentError(`Expected an integer from 1 to ${COUNT_MAX}.`)
  return value
}
