/** `bayou consume`: prints the records of a topic. */
import { isUtf8 } from 'node:buffer'
import { Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import { jsonOf } from '../display/record-json.ts'
import type { RecordOf } from '../display/record-json.ts'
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
const LF = 0x0a

export function consume(command: Command, cli: Cli): void {
  addReadingOptions(command.argument('<topic>', 'topic to read'), {
    from: 'latest; earliest with --until, --where or --group',
    until: 'never',
  })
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
  let skipsExisting = (from ?? until ?? options.where ?? group) === undefined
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
function noteFailures(records: readonly RecordOf<Buffer>[], reasons: Set<string>, terminal: Terminal): void {
  for (const { partition, offset, decodedValue } of records) {
    const reason = decodedValue?.error ?? null
    if (reason === null || reasons.has(reason) || reasons.size >= REASONS_MAX) continue
    reasons.add(reason)
    terminal.note(`Cannot decode the value at partition ${partition}, offset ${offset}: ${reason}`)
  }
}

function asJson(records: readonly RecordOf<Buffer>[], topic: string): string {
  const lines = records.map(({ partition, offset, timestamp, key, value, headers: all, decodedKey, decodedValue }) => {
    const headers = all.map(header => ({ key: header.key, value: jsonOf(header.value) }))
    return JSON.stringify({
      topic,
      partition,
      offset,
      timestamp,
      key: jsonOf(key),
      value: jsonOf(value),
      headers,
      decodedKey,
      decodedValue,
    })
  })
  return `${lines.map(withoutControls).join('\n')}\n`
}

/** A pipe or a file gets the bytes of each value. A terminal gets control characters escaped, and bytes that are no text in hex. */
function asLines(records: readonly RecordOf<Buffer>[], verbose: boolean, terminal: Terminal): Buffer {
  const { isTerminal } = terminal
  const prefixOf = ({ partition, offset, timestamp, key, decodedKey, headers }: RecordOf<Buffer>): string => {
    const fields = [
      partition,
      offset,
      timeText(timestamp),
      decodedKey?.json ?? textOf(key),
      headers.map(one => `${one.key}=${textOf(one.value)}`).join(','),
    ]
    return fields.map(field => `${terminal.styled({ text: String(field), style: 'dim' })}\t`).join('')
  }
  const prefixes = verbose ? records.map(prefixOf) : []
  const values = records.map(({ value, decodedValue }) =>
    isTerminal ? withoutControls(decodedValue?.json ?? textOf(value)) : (decodedValue?.json ?? value ?? ''),
  )
  const bytesMax = [...prefixes, ...values].reduce((sum, part) => sum + 1 + part.length * (typeof part === 'string' ? 3 : 1), 0)
  const out = Buffer.allocUnsafe(bytesMax)
  let end = 0
  values.forEach((value, at) => {
    if (verbose) end += out.write(prefixes[at]!, end)
    if (typeof value !== 'string') out.set(value, end)
    end += typeof value === 'string' ? out.write(value, end) : value.length
    out[end++] = LF
  })
  return out.subarray(0, end)
}

function textOf(bytes: Buffer | null): string {
  return bytes === null ? '' : isUtf8(bytes) ? bytes.toString() : `0x${bytes.toString('hex')}`
}
