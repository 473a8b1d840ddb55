/** `bayou consume`: prints the records of a topic. */
import { Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../http/api/contract/api-error.ts'
import type { Bytes, TopicRecord } from '../http/api/contract/records.ts'
import { withoutControls } from '../config/printable.ts'
import type { Cli } from './host.ts'
import { addReadingOptions, withReading } from './reading/reading.ts'
import type { Reading, ReadingOptions } from './reading/reading.ts'
import { onBroker } from './session.ts'
import type { Session } from './session.ts'
import type { Terminal } from './terminal/terminal.ts'
import { counted, timeText } from './terminal/units.ts'

interface Options extends ReadingOptions {
  readonly verbose?: boolean
  readonly decode?: boolean
}

/** Time limit for probing the HTTP port, since a firewall may silently drop connections to it. */
const PROBE_MS = 5000
const REASONS_MAX = 10
const NEWLINE = Buffer.from('\n')

export function consume(command: Command, cli: Cli): void {
  addReadingOptions(command.argument('<topic>', 'topic to read'), { from: 'latest; earliest with --until or --group', until: 'never' })
    .addOption(new Option('-e, --until-end', 'the same as --until latest').implies({ until: 'latest' }))
    .option('-v, --verbose', 'print the partition, offset, timestamp, key and headers before each value, separated by tabs')
    .option(
      '-d, --decode',
      'decode keys and values that have a schema, and print them as JSON (default: on for a terminal, unless --json is set)',
    )
    .option('--no-decode', 'print keys and values without decoding them')
  onBroker(command, cli, (session, options: Options, topic: string) =>
    withReading(session, topic, options, reading => print(session, reading, options, topic)),
  )
}

async function print(session: Session, reading: Reading, options: Options, topic: string): Promise<void> {
  const { terminal, json } = session
  const { from, until, group, count = Infinity, verbose = false } = options
  const decode = options.decode ?? (terminal.isTerminal && !json && (await canDecode(session, topic)))
  const reasons = new Set<string>()
  let printed = 0
  let leftOut: string | undefined
  let skipsExisting = (from ?? until ?? group) === undefined
  for await (const { records, cursor, warning } of reading.events({ decode })) {
    if (skipsExisting) terminal.note('Waiting for new records. Use --from earliest to read existing records.')
    skipsExisting = false
    // Show progress only if the output is a file. In a pipeline, the line would mix with the output of the next program.
    terminal.progress(terminal.isFile ? () => `Read ${counted(printed, 'record')}` : null)
    if (records.length > 0) await terminal.write(json ? asJson(records, topic) : asLines(records, verbose, terminal))
    if (terminal.closed.signal.aborted) return
    reading.done(cursor)
    if (decode && !json) noteFailures(records, reasons, terminal)
    printed += records.length
    leftOut = warning ?? leftOut
  }
  if (leftOut !== undefined && printed < count) terminal.warn(leftOut)
}

/** Whether the HTTP port can supply schemas. It may not be configured, or may refuse the caller. */
async function canDecode({ api }: Session, topic: string): Promise<boolean> {
  try {
    await api.call('GET /topics/:topic/subject', { topic }, AbortSignal.timeout(PROBE_MS))
    return true
  } catch (error) {
    if (error instanceof ApiError || (error as Error).name === 'AbortError') return false
    throw error
  }
}

/**
 * Reports why values were not decoded, each reason once. Keys are left out, because binary numbers look like the ids of unknown schemas.
 */
function noteFailures(records: readonly TopicRecord[], reasons: Set<string>, terminal: Terminal): void {
  for (const { partition, offset, decodedValue } of records) {
    const reason = decodedValue?.error ?? null
    if (reason === null || reasons.has(reason) || reasons.size >= REASONS_MAX) continue
    reasons.add(reason)
    terminal.note(`Cannot decode the value at partition ${partition}, offset ${offset}: ${reason}`)
  }
}

function asJson(records: readonly TopicRecord[], topic: string): string {
  const lines = records.map(({ partition, offset, timestamp, key, value, headers, decodedKey, decodedValue }) =>
    JSON.stringify({ topic, partition, offset, timestamp, key, value, headers, decodedKey, decodedValue }),
  )
  return `${lines.map(withoutControls).join('\n')}\n`
}

/** A pipe or a file gets the bytes of each value. A terminal gets control characters escaped, and bytes that are no text in hex. */
function asLines(records: readonly TopicRecord[], verbose: boolean, terminal: Terminal): Buffer {
  const bytesOf = (value: Bytes): Buffer => {
    if (terminal.isTerminal) return Buffer.from(withoutControls(textOf(value)))
    return typeof value === 'string' ? Buffer.from(value) : Buffer.from(value?.base64 ?? '', 'base64')
  }
  const prefixOf = ({ partition, offset, timestamp, key, decodedKey, headers }: TopicRecord): Buffer => {
    const fields = [
      partition,
      offset,
      timeText(timestamp),
      textOf(decodedKey?.json ?? key),
      headers.map(one => `${one.key}=${textOf(one.value)}`).join(','),
    ]
    return Buffer.from(fields.map(field => `${terminal.styled({ text: String(field), style: 'dim' })}\t`).join(''))
  }
  return Buffer.concat(
    records.flatMap(record => [...(verbose ? [prefixOf(record)] : []), bytesOf(record.decodedValue?.json ?? record.value), NEWLINE]),
  )
}

function textOf(value: Bytes): string {
  return value === null || typeof value === 'string' ? (value ?? '') : `0x${Buffer.from(value.base64, 'base64').toString('hex')}`
}
