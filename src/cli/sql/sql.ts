/** `bayou sql`: runs one query on a broker. The broker ends the query when the connection closes, as it does after Ctrl-C. */
import { createReadStream } from 'node:fs'
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { jsonOrUndefined } from '../../../storage/json/json-or-undefined.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Input } from '../../contract/routes.ts'
import { csvLines, csvOf } from '../../contract/sql-text.ts'
import type { CsvReader } from '../../contract/sql-text.ts'
import { rowsMax } from '../../contract/sql.ts'
import type { SqlResult } from '../../contract/sql.ts'
import { withoutControls } from '../../config/printable.ts'
import { acceptSqlComments, timeOf } from '../arguments.ts'
import { usageError } from '../failure.ts'
import type { Cli } from '../host.ts'
import { onBroker } from '../session.ts'
import type { Session } from '../session.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { counted, secondsText } from '../terminal/units.ts'
import { printResult } from './result-table.ts'
import { statementOf } from './statement.ts'

interface SqlOptions {
  readonly file?: string
  readonly param?: Params
  readonly since?: number
  readonly limit?: number
  readonly allowIncomplete?: boolean
  readonly csv?: boolean
  readonly spreadsheet?: boolean
}

type Query = Input<'POST /sql/export'>
type Params = Extract<NonNullable<Query['params']>, Record<string, unknown>>
type Printed = Pick<SqlResult, 'truncated' | 'warnings'> & { readonly rowCount: number }

export function sql(command: Command, cli: Cli): void {
  command
    .argument('[statement]', 'a single SQL query in DuckDB syntax (default: read from standard input)')
    .option('-f, --file <path>', 'read the statement from a file')
    .option('--param <name=value>', 'text for the parameter $name, or for the first ? as 1=value; name:=5 passes JSON (repeatable)', param)
    .option(
      '--since <time>',
      'query only records from the last 15m, 2h, 7d, etc., or since a timestamp such as 2026-12-01T00:00:00Z',
      since,
    )
    .option('--limit <rows>', 'maximum number of rows to print (default: all; 1000 on a terminal)', limit)
    .option('--allow-incomplete', 'print a result that is known to be incomplete, with warnings, instead of failing')
    .addOption(new Option('--csv', 'print CSV (default: on when the output is a pipe or a file)').conflicts('json'))
    .addOption(
      new Option('--spreadsheet', 'print CSV for spreadsheets, with text escaped so that it cannot run as a formula').conflicts('json'),
    )
  acceptSqlComments(command)
  onBroker(command, cli, run)
}

function param(text: string, others: Params = {}): Params {
  const [, name, isJson, value] = /^\$?([\p{L}\p{N}_]+)(:)?=(.*)$/su.exec(text) ?? []
  if (name === undefined) throw new InvalidArgumentError('Expected NAME=TEXT or NAME:=JSON, such as country=fr or limit:=5.')
  if (Object.hasOwn(others, name)) throw new InvalidArgumentError(`The parameter ${name} is given twice.`)
  const parsed = isJson === undefined ? value : jsonOrUndefined(value!)
  if (parsed === undefined) throw new InvalidArgumentError('Expected JSON after :=, such as 5, true, null or ["fr","de"].')
  return { ...others, [name]: parsed as Params[string] }
}

function since(text: string): number {
  const time = timeOf(text)
  if (time === null)
    throw new InvalidArgumentError('Expected a duration (15m, 2h, 7d) or a timestamp with a time zone (2026-12-01T00:00:00Z).')
  return time
}

function limit(text: string): number {
  if (!/^0*[1-9]\d{0,11}$/.test(text)) throw new InvalidArgumentError('Expected a positive integer.')
  return Number(text)
}

async function run(session: Session, options: SqlOptions, argument: string | undefined): Promise<void> {
  const { terminal } = session
  const statement = await readStatement(argument, options.file, terminal)
  if (statement.trim() === '') throw usageError('no SQL statement was given', 'For example: bayou sql "SELECT count(*) FROM orders"')
  const { signal } = terminal.closed
  terminal.progress(() => 'Running the query; press Ctrl-C to cancel')
  const query = {
    sql: statement,
    params: options.param,
    since: options.since,
    limit: options.limit,
    allowIncomplete: options.allowIncomplete,
  }
  const printed = await (terminal.isTerminal ? showResult : exportResult)(session, query, options).catch((error: unknown) => {
    if (!signal.aborted) throw error
  })
  await terminal.flushed()
  if (printed === undefined || signal.aborted) return
  for (const warning of printed.warnings) terminal.warn(warning)
  if (!printed.truncated) return
  const cut = `the result was truncated after ${counted(printed.rowCount, 'row')}`
  if (printed.rowCount === options.limit) return terminal.warn(`${cut}, as --limit says`)
  throw new ApiError(422, 'SQL_RESULT_LIMIT', cut, 'A pipe or a file gets all rows. On a terminal, --limit shows up to 100000.')
}

/** A terminal gets a result of limited size, which is laid out as a whole. */
async function showResult({ api, terminal, show }: Session, query: Query, options: SqlOptions): Promise<Printed> {
  const result = await api.call('POST /sql', { ...query, limit: query.limit && Math.min(query.limit, rowsMax) }, terminal.closed.signal)
  show(result, () => print(result, options, terminal))
  return { ...result, rowCount: result.rows.length }
}

/** A pipe or a file gets the rows as they arrive. */
async function exportResult({ api, terminal, json }: Session, query: Query, options: SqlOptions): Promise<Printed> {
  const reader = readerOf(options)
  let head!: Omit<SqlResult, 'rows'>
  let rowCount = 0
  for await (const { result, rows } of api.stream('POST /sql/export', query, terminal.closed.signal)) {
    head = result ?? head
    const { columns } = head
    if (!json) await terminal.write((result === undefined ? csvLines : csvOf)({ columns, rows }, reader))
    else if (result !== undefined) await terminal.write(withoutControls(`${JSON.stringify(result).slice(0, -1)},"rows":[`))
    else await terminal.write((rowCount === 0 ? '' : ',') + withoutControls(JSON.stringify(rows).slice(1, -1)))
    rowCount += rows.length
    terminal.progress(terminal.isFile ? () => `Wrote ${counted(rowCount, 'row')}` : null)
  }
  if (json) await terminal.write(']}\n')
  return { ...head, rowCount }
}

function readerOf({ spreadsheet }: SqlOptions): CsvReader {
  return spreadsheet === true ? 'spreadsheet' : 'program'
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

function print(result: SqlResult, options: SqlOptions, terminal: Terminal): void {
  if (options.csv === true || options.spreadsheet === true)
    return void terminal.write(csvOf(result, readerOf(options)).split(/\r?\n/).map(withoutControls).join('\n'))
  const isCut = printResult(terminal, result)
  const versions = result.tables.flatMap(({ name, version, refreshedAt }) => {
    if (refreshedAt !== undefined) return `, ${name} as of ${secondsText(Math.max(0, Date.now() - refreshedAt) / 1000)} ago`
    return version === null ? [] : `, ${name} at version ${version}`
  })
  const summary = `${counted(result.rows.length, 'row')} in ${(result.elapsedMs / 1000).toFixed(2)} s${versions.join('')}.`
  terminal.note(isCut ? `${summary} Long values are truncated; use --csv or --json to print them in full.` : summary)
}
