/** `bayou table`: the Delta table of a topic, its commits and its files. */
import { Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import type { Table } from '../contract/tables.ts'
import { duckdbSecret, duckdbSelect, polarsScan, sparkRead, sparkStream } from '../contract/table-places.ts'
import { wholeNumber } from './arguments.ts'
import { subcommandsOf } from './help.ts'
import type { Cli } from './host.ts'
import { onBroker } from './session.ts'
import type { Session } from './session.ts'
import { printCredentials } from './table-credentials.ts'
import { bytesText, counted, secondsText, timeText } from './terminal/units.ts'

const pauseLimits: Readonly<Record<NonNullable<Table['streamPause']>['limit'], string>> = {
  maximum: '',
  setting: ', as the settings of the broker, the topic or the table allow',
  retention: ', until records expire',
  budget: ' at this traffic; for more, set table.deleted.file.retention.ms and table.log.retention.ms',
  deletion: ', because rows were deleted at that age',
}

export function table(command: Command, cli: Cli): void {
  const sub = subcommandsOf(command, { topic: 'topic name' })
  onBroker(
    command
      .command('describe', { isDefault: true })
      .argument('<topic>', 'topic name')
      .description("show the table's location, columns, freshness and size (the default subcommand)")
      .option('--credentials', 'print temporary read-only credentials for this table, as shell export statements')
      .addOption(new Option('--current', "print credentials for the topic's current-state table instead").implies({ credentials: true })),
    cli,
    (session, options: { credentials?: boolean; current?: boolean }, topic: string) =>
      options.credentials === true ? printCredentials(session, topic, options.current === true) : describe(session, options, topic),
  )
  onBroker(
    sub('history <topic>', "list the table's commits and their writers, newest first").option(
      '-n, --limit <number>',
      'maximum number of commits to list (default: 20)',
      wholeNumber,
    ),
    cli,
    history,
  )
  onBroker(
    sub('files <topic>', "list the table's data files, newest first").option(
      '-n, --limit <number>',
      'maximum number of files to list (default: 100)',
      wholeNumber,
    ),
    cli,
    files,
  )
  onBroker(
    sub('version <topic>', 'print the first table version that contains an offset (the inverse of bayou offsets)')
      .requiredOption('--offset <number>', 'offset to look up (required)', wholeNumber)
      .option('-p, --partition <number>', 'partition that the offset belongs to (default: 0)', wholeNumber),
    cli,
    version,
  )
  onBroker(
    sub('accept <topic>', "declare the flaws of the topic's current-state table to be false alarms, so that queries read it again"),
    cli,
    accept,
  )
}

async function describe({ api, terminal, json, show }: Session, _: object, topic: string): Promise<void> {
  const found = await api.call('GET /topics/:topic/table', { topic })
  const { location, freshness, typing, current, notices, streamPause: pause } = found
  const flaws = (title: string, all: readonly string[]) =>
    all.length > 0 && { [title]: { text: all.join('. Also, '), style: 'yellow' as const } }
  const preview = json || found.isAttached ? null : await api.call('GET /topics/:topic/table/preview', { topic }).catch(nullIfRefused)
  const waiting = `${counted(freshness.unflushedRecords, 'record')} not in the table yet, for ${secondsText(freshness.lagMs / 1000)}`
  show(found, () => {
    terminal.fields({
      Location: location,
      ...(found.endpoint !== null && { Endpoint: found.endpoint }),
      Writer: found.isAttached ? 'another program (attached)' : 'Bayou',
      Version: found.version,
      Committed: timeText(found.committedAt),
      Freshness:
        freshness.trouble === null
          ? freshness.unflushedRecords === 0
            ? { text: 'up to date', style: 'green' }
            : { text: waiting, style: 'yellow' }
          : { text: freshness.trouble, style: 'red' },
      ...(typing !== null && { Typing: typingText(typing, found.bytes) }),
      ...flaws('Columns lack values', found.columnFlaws),
      ...flaws(
        'Notice',
        notices.map(({ text }) => text),
      ),
      Rows: found.rows,
      Files: `${found.files} (${bytesText(found.bytes)})`,
      ...(current !== null && {
        'Current state': current.location,
        'Current rows': current.rows,
        'Current as of': timeText(current.committedAt),
      }),
      ...flaws('Current state differs', found.currentFlaws),
      ...(location.startsWith('s3://') && { 'Readers need': 'credentials, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY' }),
      DuckDB: `${duckdbSecret(found) ?? ''} ${duckdbSelect(found)};`.trimStart(),
      Polars: polarsScan(found),
      Spark: sparkRead(found),
      'Spark stream': sparkStream(found),
      ...(pause !== null && { 'Stream may pause': `for ${secondsText(pause.ms / 1000)}${pauseLimits[pause.limit]}` }),
    })
    terminal.section(
      ['COLUMN', 'TYPE'],
      found.columns.map(({ name, type }) => [name, type]),
    )
    terminal.section(
      ['FIELD WITHOUT A COLUMN', 'REASON', 'VALUES'],
      found.fieldsWithoutColumn.map(({ field, reason, values }) => [field, reason, values]),
    )
    if (preview === null || Object.keys(preview.configs).length === 0) return
    terminal.section(
      ['COLUMN WITH AUTO', 'TYPE'],
      preview.columns.map(({ name, type }) => [name, type]),
    )
    const flags = Object.entries(preview.configs).map(([name, value]) => `-c ${name}=${value}`)
    terminal.line()
    terminal.line(`The messages are ${preview.formats.join(' and ')}. To create these columns, including for existing rows, run:`)
    terminal.line({ text: `bayou topics alter ${topic} ${flags.join(' ')}`, style: 'cyan' })
  })
}

/** Ignores a refused preview. Unlike the description, it needs the right to read records. */
function nullIfRefused(error: unknown): null {
  if (error instanceof ApiError) return null
  throw error
}

function typingText(
  { files, rows, bytes, problem }: NonNullable<Table['typing']>,
  all: number,
): { text: string; style: 'green' | 'yellow' | 'red' } {
  if (files === 0) return { text: 'all rows have their columns', style: 'green' }
  const left = `${counted(rows, 'row')} in ${counted(files, 'file')} (${bytesText(bytes)})`
  if (problem !== null) return { text: `${left} are not typed: ${problem}`, style: 'red' }
  return { text: `${Math.floor((100 * Math.max(0, all - bytes)) / all)} % done; still to be typed: ${left}`, style: 'yellow' }
}

async function accept({ api, terminal, show }: Session, _: object, topic: string): Promise<void> {
  const result = await api.call('POST /topics/:topic/table/accept', { topic })
  show(result, () => {
    for (const flaw of result.accepted) terminal.line(`Accepted: ${flaw}`)
    if (result.accepted.length === 0) terminal.line(`current.${topic} has no flaw that can be accepted.`)
  })
}

async function history({ api, terminal, show }: Session, { limit }: { limit?: number }, topic: string): Promise<void> {
  const result = await api.call('GET /topics/:topic/table/history', { topic, limit })
  show(result, () =>
    terminal.table(
      ['VERSION', 'TIME', 'OPERATION', 'ROWS', 'ADDED', 'REMOVED', 'WRITER'],
      result.commits.map(one => [
        String(one.version),
        timeText(one.timestamp),
        one.operation,
        one.rowsAdded,
        one.filesAdded,
        one.filesRemoved,
        one.writer,
      ]),
    ),
  )
}

async function files({ api, terminal, show }: Session, { limit }: { limit?: number }, topic: string): Promise<void> {
  const result = await api.call('GET /topics/:topic/table/files', { topic, limit })
  show(result, () => {
    terminal.table(
      ['WRITTEN', 'ROWS', 'BYTES', 'PATH'],
      result.files.map(({ path, rows, bytes, modifiedAt }) => [timeText(modifiedAt), rows, bytes, path]),
    )
    if (result.total > result.files.length) terminal.note(`The table has ${counted(result.total, 'file')}. Use --limit to list more.`)
  })
}

async function version(
  { api, terminal, show }: Session,
  { offset, partition }: { offset: number; partition?: number },
  topic: string,
): Promise<void> {
  const result = await api.call('GET /topics/:topic/table/version', { topic, offset, partition })
  show(result, () => terminal.line(String(result.version)))
}
