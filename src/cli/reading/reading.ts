/** What `consume` and `copy` share: the options that select records, and the stream of those records. */
import type { Command } from 'commander'
import type { ApiError } from '../../contract/api-error.ts'
import type { FollowEvent } from '../../http/api/kafka/follow.ts'
import { position, wholeNumber } from '../arguments.ts'
import type { Position } from '../arguments.ts'
import type { FollowInput as Request } from '../client/client.ts'
import { usageError } from '../failure.ts'
import type { Session } from '../session.ts'
import { timeText } from '../terminal/units.ts'
import { GroupProgress } from './group-progress.ts'
import { Retries } from './retries.ts'

export interface ReadingOptions {
  readonly from?: Position
  readonly until?: Position
  readonly where?: string
  readonly count?: number
  readonly partition?: number
  readonly group?: string
  readonly uncommitted?: boolean
}

export type ReadEvent = FollowEvent<Buffer>

export interface Reading {
  /** Ends at the end of the selection, or when `signal` aborts. It survives the restart of a broker. */
  events(options: { readonly decode: boolean }): AsyncGenerator<ReadEvent>
  /** Says that all records before the cursor of an event are dealt with. The group, if there is one, then commits it. */
  done(cursor: string): void
  /** Aborted when the output is closed, a commit has failed, or the user has interrupted a command that has a group. */
  readonly signal: AbortSignal
}

const OUT_OF_ORDER =
  'the timestamps are out of order: the group has stopped at a record that is too new, and gets the older ones after it with a later --until. Leave out --group for the exact window'
const LAST_MAX = 10_000

export function addReadingOptions(command: Command, defaults: { readonly from: string; readonly until: string }): Command {
  return command
    .option(
      '-f, --from <position>',
      `where to start: earliest, latest, an offset, -10 for the last ten records, a duration ago (15m) or a timestamp (default: ${defaults.from})`,
      position,
    )
    .option(
      '-u, --until <position>',
      `stop before this offset, leave out the records from this time on, or stop at latest, the current end (default: ${defaults.until})`,
      position,
    )
    .option('-w, --where <condition>', 'read only the records that meet this SQL condition, up to the current end; needs the HTTP port')
    .option('-n, --count <number>', 'exit after this many records', wholeNumber)
    .option('-p, --partition <number>', 'read only this partition (default: all)', wholeNumber)
    .option('-g, --group <id>', "start at this consumer group's offsets, and commit the progress to it")
    .option('--uncommitted', 'include records from open and aborted transactions (read_uncommitted)')
}

/** Calls `work`, and then waits for the last commit of the group. Throws ApiError. */
export async function withReading(
  session: Session,
  topic: string,
  options: ReadingOptions,
  work: (reading: Reading) => Promise<void>,
): Promise<void> {
  const { from, where, count, partition, group, until = where === undefined ? undefined : 'latest' } = options
  if (where !== undefined && options.uncommitted === true)
    throw usageError('--where cannot be used with --uncommitted: SQL sees only committed records')
  const since = typeof from === 'object' && 'time' in from ? from.time : undefined
  const isolation = options.uncommitted === true ? 'uncommitted' : 'committed'
  const end = endOf(until)
  // One offset cannot say that some of the records after it are done, so a later command would repeat them.
  const stop = group !== undefined && end.untilTime !== undefined && { stopAtTime: true }
  const request: Request = { topic, partition, isolation, since, where, ...end, ...stop }
  for (const [flag, wanted] of Object.entries({ '--from': from, '--until': until })) await checkOffset(session, request, flag, wanted)
  using progress = group === undefined ? null : new GroupProgress(session, { group, topic, partition })
  const start = progress === null ? await startOf(session, request, from) : { cursor: await progress.begin(from) }
  const signal = AbortSignal.any([session.terminal.closed.signal, ...(progress === null ? [] : [progress.signal])])
  try {
    await work({
      events: ({ decode }) => eventsOf(session, { ...request, limit: count, ...(decode && { decode }) }, start, signal),
      done: cursor => progress?.advance(cursor),
      signal,
    })
  } finally {
    await progress?.finish()
  }
}

/** Refuses an offset that no partition has reached. It is usually a Unix time. */
export function offsetBeyondEnd(flag: string, offset: number, end: number): ApiError {
  return usageError(
    `${flag} ${offset} is beyond the end of every partition; the highest end offset is ${end}`,
    `Write @${offset} for a Unix time, or latest for the end.`,
  )
}

async function checkOffset({ api }: Session, { topic, partition }: Request, flag: string, wanted: Position | undefined): Promise<void> {
  if (typeof wanted !== 'object' || !('offset' in wanted)) return
  const { partitions } = await api.call('GET /topics/:topic', { topic })
  const ends = partitions.flatMap(one => (one.partition === (partition ?? one.partition) ? [one.endOffset ?? Infinity] : []))
  const end = ends.reduce((most, one) => Math.max(most, one), 0)
  if (ends.length > 0 && wanted.offset > end) throw offsetBeyondEnd(flag, wanted.offset, end)
}

function endOf(until: Position | undefined): Partial<Request> {
  if (until === undefined || until === 'latest') return { untilEnd: until === 'latest' }
  if (until === 'earliest' || 'shift' in until) throw usageError('--until must be an offset, a duration ago, a timestamp or latest')
  if ('offset' in until) return { untilEnd: true, untilOffset: until.offset }
  if (until.time > Date.now())
    throw usageError(`--until ${timeText(until.time)} is in the future`, 'Use --until latest for the current end.')
  return { untilEnd: true, untilTime: until.time }
}

async function startOf({ api }: Session, { topic, partition, isolation }: Request, from: Position | undefined): Promise<Partial<Request>> {
  if (from === undefined || typeof from === 'string') return { from }
  if (!('shift' in from)) return from
  if (from.shift >= 0 || from.shift < -LAST_MAX)
    throw usageError(
      `--from ${from.shift < 0 ? '' : '+'}${from.shift} is out of range: a relative offset must be between -1 and -${LAST_MAX}`,
      'For example, --from -10 reads the last ten records.',
    )
  const last = { topic, partition, isolation, from: 'latest', limit: -from.shift, truncate: 1 } as const
  return { cursor: (await api.call('GET /topics/:topic/records', last)).previous }
}

async function* eventsOf(session: Session, request: Request, start: Partial<Request>, signal: AbortSignal): AsyncGenerator<ReadEvent> {
  const { api, terminal } = session
  let { limit } = request
  const retries = new Retries(terminal)
  // A pending fetch may take seconds. Closing its connection ends it.
  signal.addEventListener('abort', () => api[Symbol.dispose]())
  while (limit !== 0 && !signal.aborted) {
    try {
      for await (const event of api.follow({ ...request, ...start, limit }, signal)) {
        if (signal.aborted) return
        for (const warning of event.sqlWarnings ?? []) terminal.warn(warning)
        yield event
        limit &&= limit - event.records.length
        start = { cursor: event.cursor }
        retries.noteSuccess()
      }
      break
    } catch (error) {
      if (signal.aborted) return
      await retries.after(error)
    }
  }
  if (request.stopAtTime !== true || limit === 0) return
  for await (const { records } of eventsOf(session, { ...request, stopAtTime: false, limit: 1 }, start, signal))
    if (records.length > 0) terminal.warn(OUT_OF_ORDER)
}
