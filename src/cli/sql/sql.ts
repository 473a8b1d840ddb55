/** `bayou sql`: runs one query on a broker. The broker ends the query when the connection closes, as it does after Ctrl-C. */
import { createReadStream } from 'node:fs'
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../../http/api/contract/api-error.ts'
import { csvOf } from '../../http/api/contract/sql-text.ts'
import { rowsMax } from '../../http/api/contract/sql.ts'
import type { SqlResult } from '../../http/api/contract/sql.ts'
import { printable, withoutControls } from '../../config/printable.ts'
import { acceptSqlComments, timeOf } from '../arguments.ts'
import { usageError } from '../failure.ts'
import type { Cli } from '../host.ts'
import { onBroker } from '../session.ts'
import type { Session } from '../session.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { counted } from '../terminal/units.ts'
import { printResult } from './result-table.ts'
import { statementOf } from './statement.ts'

interface SqlOptions {
  readonly file?: string
  readonly since?: number
  readonly limit: number
  readonly csv?: boolean
  readonly spreadsheet?: boolean
}

export function sql(command: Command, cli: Cli): void {
  command
    .argument('[statement]', 'a single SQL query in DuckDB syntax (default: read from standard input)')
    .option('-f, --file <path>', 'read the statement from a file')
    .option(
      '--since <time>',
      'query only records from the last 15m, 2h, 7d, etc., or since a timestamp such as 2026-12-01T00:00:00Z',
      since,
    )
    .option('--limit <rows>', 'maximum number of rows to print, up to 100000', limit, 1000)
    .addOption(new Option('--csv', 'print CSV (default: on when the output is a pipe or a file)').conflicts('json'))
    .addOption(
      new Option('--spreadsheet', 'print CSV for spreadsheets, with text escaped so that it cannot run as a formula').conflicts('json'),
    )
  acceptSqlComments(command)
  onBroker(command, cli, (session, options: SqlOptions, statement?: string) => run(session, options, statement, cli))
}

function since(text: string): number {
  const time = timeOf(text)
  if (time === null)
    throw new InvalidArgumentError('Expected a duration (15m, 2h, 7d) or a timestamp with a time zone (2026-12-01T00:00:00Z).')
  return time
}

function limit(text: string): number {
  if (!/^0*[1-9]\d*$/.test(text) || Number(text) > rowsMax) throw new InvalidArgumentError(`Expected an integer from 1 to ${rowsMax}.`)
  return Number(text)
}

async function run({ api, terminal, show }: Session, options: SqlOptions, argument: string | undefined, { host }: Cli): Promise<void> {
  const statement = await readStatement(argument, options.file, terminal)
  if (statement.trim() === '') throw usageError('no SQL statement was given', 'For example: bayou sql "SELECT count(*) FROM orders"')
  const { signal } = terminal.closed
  terminal.progress(() => 'Running the query; press Ctrl-C to cancel')
  let result: SqlResult
  try {
    result = await api.call('POST /sql', { sql: statement, since: options.since, limit: options.limit }, signal)
  } catch (error) {
    if (signal.aborted) return
    if (!(error instanceof ApiError && error.code === 'NO_SUCH_ROUTE')) throw error
    throw new ApiError(error.status, error.code, 'this broker does not support SQL queries', 'Upgrade the broker.')
  }
  show(result, () => print(result, options, terminal))
  await terminal.flushed()
  if (signal.aborted) return
  // Warnings go to the standard error even if it is not a terminal, so that scripts see them too.
  for (const warning of [...result.warnings, ...(result.truncated ? [cutText(result.rows.length, options.limit)] : [])])
    host.error(`bayou: warning: ${printable(warning)}\n`)
}

async function readStatement(argument: string | undefined, file: string | undefined, terminal: Terminal): Promise<string> {
  if (argument !== undefined && file !== undefined) throw usageError('pass a statement or --file, not both')
  if (file !== undefined && file !== '-') return await statementOf(createReadStream(file), file)
  if (argument !== undefined && argument !== '-') return argument.replace(/^\uFEFF/, '')
  const { stdin } = terminal.streams
  terminal.progress(null)
  if (stdin.isTTY === true) terminal.note('Type a statement, then press Enter and Ctrl-D.')
  return await statementOf(stdin, 'standard input')
}

function print(result: SqlResult, { csv, spreadsheet }: SqlOptions, terminal: Terminal): void {
  if (csv === true || spreadsheet === true || !terminal.isTerminal) {
    const text = csvOf(result, spreadsheet === true ? 'spreadsheet' : 'program')
    return void terminal.write(terminal.isTerminal ? text.split(/\r?\n/).map(withoutControls).join('\n') : text)
  }
  const isCut = printResult(terminal, result)
  const versions = result.tables.flatMap(({ name, version }) => (version === null ? [] : [`, ${name} at version ${version}`]))
  const summary = `${counted(result.rows.length, 'row')} in ${(result.elapsedMs / 1000).toFixed(2)} s${versions.join('')}.`
  terminal.note(isCut ? `${summary} Long values are truncated; use --csv or --json to print them in full.` : summary)
}

function cutText(rows: number, most: number): string {
  const cut = `the result was truncated after ${counted(rows, 'row')}`
  if (rows < most) return `${cut}, because it reached the maximum result size. Select fewer columns.`
  return most < rowsMax
    ? `${cut}. Use --limit to get up to ${rowsMax} rows.`
    : `${cut}. To get more rows, read the table through the Iceberg catalog.`
}
