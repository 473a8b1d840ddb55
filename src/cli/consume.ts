/** `bayou consume`: prints the records of a topic without joining a group. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { ApiError } from '../http/api/contract/api-error.ts'
import type { Bytes, TopicRecord } from '../http/api/contract/records.ts'
import type { Input } from '../http/api/contract/routes.ts'
import { withoutControls } from '../config/printable.ts'
import { position, wholeNumber } from './arguments.ts'
import type { Position } from './arguments.ts'
import { usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { onBroker } from './session.ts'
import type { Session } from './session.ts'
import type { Terminal } from './terminal/terminal.ts'
import { counted, timeText } from './terminal/units.ts'

interface Options {
  readonly from?: Position
  readonly count?: number
  readonly untilEnd?: boolean
  readonly partition?: number
  readonly uncommitted?: boolean
  readonly verbose?: boolean
  readonly decode?: boolean
}

const FOLLOW = 'GET /topics/:topic/records/follow'
type Start = Pick<Input<typeof FOLLOW>, 'from' | 'offset' | 'time' | 'cursor'>

/** How long the command tries to resume after it has lost its broker. */
const RESUME_MS = 60_000
const RESUME_PAUSE_MS = 250
/** Time limit for probing the HTTP port, since a firewall may silently drop connections to it. */
const PROBE_MS = 5000
const REASONS_MAX = 10
const LAST_MAX = 10_000
const NEWLINE = Buffer.from('\n')

export function consume(command: Command, cli: Cli): void {
  command
    .argument('<topic>', 'topic to read')
    .option(
      '-f, --from <position>',
      'where to start: earliest, latest, an offset, -10 for the last ten records, a duration ago (15m) or a timestamp (default: latest)',
      position,
    )
    .option('-n, --count <number>', 'exit after this many records', wholeNumber)
    .option('-e, --until-end', 'exit at the current end offset; --from then defaults to earliest')
    .option('-p, --partition <number>', 'read only this partition (default: all)', wholeNumber)
    .option('--uncommitted', 'include records from open and aborted transactions (read_uncommitted)')
    .option('-v, --verbose', 'print the partition, offset, timestamp, key and headers before each value, separated by tabs')
    .option(
      '-d, --decode',
      'decode keys and values that have a schema, and print them as JSON (default: on for a terminal, unless --json is set)',
    )
    .option('--no-decode', 'print keys and values without decoding them')
  onBroker(command, cli, run)
}

async function run(session: Session, options: Options, topic: string): Promise<void> {
  const { terminal } = session
  const { signal } = terminal.closed
  const printing = print(session, options, topic)
  // Do not wait for a pending fetch, which may take seconds, once the output is closed. Ending the session closes its connection.
  await Promise.race([printing, new Promise(resolve => signal.addEventListener('abort', resolve))])
}

async function print(session: Session, options: Options, topic: string): Promise<void> {
  const { api, terminal, json } = session
  const { count = Infinity, untilEnd = false, partition, verbose = false } = options
  const { signal } = terminal.closed
  const reading = { topic, partition, isolation: options.uncommitted === true ? 'uncommitted' : 'committed' } as const
  let start = await startOf(session, reading, options.from)
  const decode = options.decode ?? (terminal.isTerminal && !json && (await canDecode(session, topic)))
  const reasons = new Set<string>()
  let printed = 0
  let leftOut: string | undefined
  /** The deadline for retries. 0 before the first response, so that nothing is retried; null while the stream works. */
  let resumeUntilMs: number | null = 0
  while (printed < count && !signal.aborted) {
    try {
      const limit = count === Infinity ? undefined : count - printed
      for await (const { records, cursor, warning } of api.stream(
        FOLLOW,
        { ...reading, ...start, untilEnd, limit, ...(decode && { decode }) },
        signal,
      )) {
        if (resumeUntilMs === 0 && options.from === undefined && !untilEnd)
          terminal.note('Waiting for new records. Use --from earliest to read existing records.')
        // Show progress only if the output is a file. In a pipeline, the line would mix with the output of the next program.
        terminal.progress(terminal.isFile ? () => `Read ${counted(printed, 'record')}` : null)
        if (records.length > 0) await terminal.write(json ? asJson(records, topic) : asLines(records, verbose, terminal))
        if (decode && !json) noteFailures(records, reasons, terminal)
        printed += records.length
        leftOut = warning ?? leftOut
        start = { cursor }
        resumeUntilMs = null
      }
      if (leftOut !== undefined && printed < count) terminal.warn(leftOut)
      return
    } catch (error) {
      if (signal.aborted) return
      if (resumeUntilMs === null && isTransient(error)) terminal.note(`${error.message}; retrying`)
      resumeUntilMs ??= Date.now() + RESUME_MS
      if (!isTransient(error) || Date.now() > resumeUntilMs) throw error
      await sleep(RESUME_PAUSE_MS)
    }
  }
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

function isTransient(error: unknown): error is ApiError {
  return (
    error instanceof ApiError &&
    (error.status === 503 || ['STREAM_INTERRUPTED', 'NOT_READY', 'NOT_LEADER_OR_FOLLOWER', 'HTTP_502'].includes(error.code))
  )
}

async function startOf({ api }: Session, reading: Input<'GET /topics/:topic/records'>, from: Position | undefined): Promise<Start> {
  if (from === undefined || typeof from === 'string') return { from }
  if (!('shift' in from)) return from
  if (from.shift >= 0 || from.shift < -LAST_MAX)
    throw usageError(
      `--from ${from.shift < 0 ? '' : '+'}${from.shift} is out of range: a relative offset must be between -1 and -${LAST_MAX}`,
      'For example, --from -10 reads the last ten records.',
    )
  return {
    cursor: (await api.call('GET /topics/:topic/records', { ...reading, from: 'latest', limit: -from.shift, truncate: 1 })).previous,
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
