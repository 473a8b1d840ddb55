/** `bayou copy`: sends the records of one topic to another. It reads the next records while the target acknowledges the last ones. */
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import type { OutgoingRecord } from '../http/api/kafka/produce.ts'
import { weightOf } from '../display/record-json.ts'
import type { RecordOf } from '../display/record-json.ts'
import { namedValues } from './arguments.ts'
import type { Pair } from './arguments.ts'
import { usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { addReadingOptions, withReading } from './reading/reading.ts'
import type { ReadEvent, Reading, ReadingOptions } from './reading/reading.ts'
import { onBroker } from './session.ts'
import type { Session } from './session.ts'
import { counted } from './terminal/units.ts'

interface Options extends ReadingOptions {
  readonly setHeader?: readonly Pair[]
  readonly keepPartitions?: boolean
}

/** With one more event, a request stays within the limits of the HTTP API even if JSON escapes every byte. */
const REQUEST_BYTES = 750_000

export function copy(command: Command, cli: Cli): void {
  command.argument('<source>', 'topic to read').argument('<target>', 'topic to write to; it must exist')
  addReadingOptions(command, { from: 'earliest', until: 'latest' })
    .option('-H, --set-header <name=value>', 'header for every copy, in place of those with its name (repeatable)', namedValues)
    .option(
      '--keep-partitions',
      'write each record to the partition with the same number (default: on if both topics have as many partitions)',
    )
    .option('--no-keep-partitions', 'choose the partition of each record by its key')
  onBroker(command, cli, (session, options: Options, source: string) => run(session, options, source, command.processedArgs[1] as string))
}

async function run(session: Session, options: Options, source: string, target: string): Promise<void> {
  const { api, terminal, show } = session
  const partitionsOf = async (topic: string): Promise<number> => (await api.call('GET /topics/:topic', { topic })).partitions.length
  const [partitions, sourcePartitions] = [await partitionsOf(target), await partitionsOf(source)]
  // Clients hash keys in different ways, so only its own partition is known to keep a key's order.
  const { keepPartitions = partitions === sourcePartitions } = options
  if (options.keepPartitions === true && (options.partition ?? sourcePartitions - 1) >= partitions)
    throw usageError(`--keep-partitions needs more than the ${counted(partitions, 'partition')} of ${target}`)
  using writer = session.connect()
  const copyOf = copier({ ...options, keepPartitions }, partitions)
  let copied = 0
  let leftOut: string | undefined
  const send = async ({ records, cursor, warning }: ReadEvent, reading: Reading): Promise<void> => {
    const copies = records.map(copyOf)
    if (copies.length > 0) await writer.produce(target, copies)
    reading.done(cursor)
    copied += records.length
    leftOut = warning ?? leftOut
  }
  terminal.progress(() => `Copied ${counted(copied, 'record')}`)
  try {
    await withReading(session, source, { until: 'latest', ...options }, async reading => {
      const requests = requestsOf(reading)
      for (let next = await requests.next(); next.done !== true && !reading.signal.aborted;) {
        // A failed read must not end the command before the records in flight are acknowledged and committed.
        const [sent, read] = await Promise.allSettled([send(next.value, reading), requests.next()])
        if (sent.status === 'rejected') throw sent.reason
        if (read.status === 'rejected') throw read.reason
        next = read.value
      }
    })
    if (leftOut !== undefined && copied !== options.count) throw new ApiError(409, 'OPEN_TRANSACTION', leftOut)
  } catch (error) {
    if (!(error instanceof ApiError) || copied === 0) throw error
    throw new ApiError(error.status, error.code, `after ${counted(copied, 'copied record')}: ${error.message}`, error.hint)
  }
  show({ source, target, records: copied }, () => terminal.line(`Copied ${counted(copied, 'record')} from ${source} to ${target}.`))
}

/** Joins events, since each request waits for the store. */
async function* requestsOf(reading: Reading): AsyncGenerator<ReadEvent> {
  const events: ReadEvent[] = []
  const none: ReadEvent['records'] = []
  const joined = (): ReadEvent => ({
    ...events[0]!,
    ...events.at(-1)!,
    records: none.concat(...events.splice(0).map(({ records }) => records)),
  })
  let bytes = 0
  for await (const event of reading.events({ decode: false })) {
    events.push(event)
    for (const record of event.records) bytes += weightOf(record)
    if (bytes < REQUEST_BYTES) continue
    bytes = 0
    yield joined()
  }
  if (events.length > 0) yield joined()
}

function copier({ setHeader = [], keepPartitions = false }: Options, partitions: number): (record: RecordOf<Buffer>) => OutgoingRecord {
  const added = setHeader.map(([key, text]) => ({ key, value: Buffer.from(text) }))
  return ({ key, value, headers, timestamp, partition, offset, isTruncated }) => {
    if (isTruncated)
      throw new ApiError(400, 'INVALID_RECORD', `the record at offset ${offset} of partition ${partition} has too many headers`)
    return {
      key,
      value,
      headers: added.length === 0 ? headers : [...headers.filter(header => !added.some(other => other.key === header.key)), ...added],
      timestamp: timestamp < 0 ? undefined : timestamp,
      // Records without a key keep their order.
      partition: keepPartitions || key === null ? partition % partitions : undefined,
    }
  }
}
