/** `bayou apply`: applies a file of declarations, and prints the differences. */
import { createReadStream } from 'node:fs'
import type { Command } from 'commander'
import { messageOf } from '../../storage/tasks/message-of.ts'
import { readText } from '../config/text-file.ts'
import { FILE_BYTES_MAX } from '../declarations/declarations.ts'
import type { Difference } from '../contract/declarations.ts'
import { exitCodes } from './exit-codes.ts'
import { usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { onBroker } from './session.ts'
import type { Session } from './session.ts'
import type { Terminal } from './terminal/terminal.ts'

export function apply(command: Command, cli: Cli): void {
  const once = (path: string, earlier: string | undefined): string =>
    earlier === undefined ? path : command.error('error: apply takes one file at a time; run it once for each file')
  command
    .requiredOption('-f, --file <path>', 'YAML or JSON declarations file, or - for standard input (required)', once)
    .option('--dry-run', 'validate the file and print the changes without applying them')
  onBroker(command, cli, run)
}

async function run({ api, terminal, show }: Session, { file, dryRun }: { file: string; dryRun?: boolean }): Promise<number> {
  const text = await readText(file === '-' ? terminal.streams.stdin : createReadStream(file), FILE_BYTES_MAX).catch((error: unknown) => {
    throw usageError(`cannot read ${file}: ${messageOf(error)}`)
  })
  const result = await api.call('POST /declarations', { text, dryRun })
  const { differences, unchanged, notes } = result
  const applied = differences.filter(({ isApplied }) => isApplied).length
  const refused = differences.filter(({ problem }) => problem !== null).length
  const left = differences.length - applied - refused
  show(result, () => {
    for (const difference of differences) print(difference, terminal)
    const counts = [`${applied} applied`, left > 0 && `${left} to apply`, refused > 0 && `${refused} refused`, `${unchanged} unchanged`]
    terminal.line(`${counts.filter(count => count !== false).join(', ')}.`)
    for (const note of notes) terminal.line(`note: ${note}`)
  })
  return refused > 0 ? exitCodes.failed : exitCodes.ok
}

function print({ kind, name, line, isNew, changes, problem, warnings }: Difference, terminal: Terminal): void {
  const [sign, style] = problem !== null ? (['!', 'red'] as const) : isNew ? (['+', 'green'] as const) : (['~', 'yellow'] as const)
  terminal.line({ text: `${sign} ${kind} ${name}`.trimEnd(), style })
  const details = [...changes, ...warnings.map(warning => `note: ${warning}`), ...(problem === null ? [] : [`line ${line}: ${problem}`])]
  for (const detail of details.flatMap(one => one.split('\n'))) terminal.line(`    ${detail}`)
}
