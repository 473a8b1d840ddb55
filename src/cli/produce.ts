/** `bayou produce`: sends the lines of the standard input as they come, or its rows of CSV. One request is in flight; lines that arrive meanwhile form the next. */
import { isUtf8 } from 'node:buffer'
import { Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../http/api/contract/api-error.ts'
import type { Bytes, NewRecord } from '../http/api/contract/records.ts'
import { topicSchemasOf } from '../http/api/contract/topic-schemas.ts'
import { pairs, wholeNumber } from './arguments.ts'
import type { Pair } from './arguments.ts'
import { BlankLines } from './blank-lines.ts'
import type { Client } from './client/client.ts'
import { csvRecords } from './csv-records.ts'
import type { CsvOptions } from './csv-records.ts'
import { usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { JsonCheck } from './json-check.ts'
import { linesOf, wholeOf } from './lines.ts'
import { looksLikeRecord, recordsOf } from './record-lines.ts'
import type { Entry } from './record-lines.ts'
import { SchemaCheck, encoded, requiredSchemas } from './schema-input.ts'
import type { Entries } from './schema-input.ts'
import { onBroker } from './session.ts'
import type { Session } from './session.ts'
import { bytesText, counted } from './terminal/units.ts'

interface Options extends CsvOptions {
  readonly csv?: boolean
  readonly key?: string
  readonly keySeparator?: string
  readonly header?: readonly Pair[]
  readonly partition?: number
  readonly records?: boolean
  readonly keepPartitions?: boolean
  readonly encode?: boolean
  readonly message?: string
}

/** CSV is read whole before the first row is sent. */
const CSV_BYTES_MAX = 1024 ** 3
/** A request stays within the limits of the HTTP API even if JSON escapes every byte. */
const REQUEST_BYTES = 1_000_000
const RECORD_OVERHEAD = 100
const HEADER_OVERHEAD = 20

export function produce(command: Command, cli: Cli): void {
  command
    .argument('<topic>', 'topic to write to')
    .option('-k, --key <key>', 'key for every record that has no key of its own')
    .option('-K, --key-separator <string>', String.raw`split each line into a key and a value at this separator; use \t for a tab`)
    .option('-H, --header <name=value>', 'header to add to every record (repeatable)', pairs)
    .option(
      '-p, --partition <number>',
      'partition to write to (default: chosen by key; records without a key all go to one partition, in order)',
      wholeNumber,
    )
    .option('--encode', "serialize JSON input with the topic's schemas (Avro, Protobuf or JSON Schema)")
    .option('--no-encode', 'send the input unchanged, and do not warn if the topic has a schema')
    .addOption(
      new Option('--message <name>', 'Protobuf message type to encode values as (default: the first in the schema)').implies({
        encode: true,
      }),
    )
    .addOption(
      new Option('--records', 'read each line as a complete record, in the format of bayou consume --json').conflicts([
        'csv',
        'keySeparator',
      ]),
    )
    .addOption(
      new Option('--keep-partitions', 'write each record to the partition given in its line; implies --records')
        .implies({ records: true })
        .conflicts('partition'),
    )
    .addOption(new Option('--csv', 'read CSV with a header row, and send each row as a JSON object').conflicts('keySeparator'))
    .addOption(ofCsv('--delimiter <string>', 'field delimiter (default: detect comma, semicolon, tab or pipe)'))
    .addOption(
      ofCsv('--columns <names>', 'comma-separated column names, for input without a header row').argParser(text =>
        text.split(',').map(name => name.trim()),
      ),
    )
    .addOption(ofCsv('--decimal <char>', 'decimal separator ("." or ","), for ambiguous numbers').choices(['.', ',']))
    .addOption(ofCsv('--text <column>', 'send this column as text even if it looks numeric (repeatable)').argParser(collected))
    .addOption(ofCsv('--key-column <column>', 'also use this column as the record key'))
  onBroker(command, cli, run)
}

function ofCsv(flags: string, description: string): Option {
  return new Option(flags, `CSV: ${description}`).implies({ csv: true }).conflicts('keySeparator')
}

function collected(value: string, before: readonly string[] | undefined): string[] {
  return [...(before ?? []), value]
}

async function run({ api, terminal, show }: Session, options: Options, topic: string): Promise<void> {
  const { stdin } = terminal.streams
  if (options.keySeparator === '') throw usageError('--key-separator must not be empty')
  if (options.delimiter === '') throw usageError('--delimiter must not be empty')
  // Finds a wrong address before the first line comes. The broker may create the topic with that line.
  const detail = await api.call('GET /topics/:topic', { topic }).catch((error: unknown) => {
    if (!(error instanceof ApiError) || error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    return null
  })
  const warn = (text: string): void => terminal.warn(text)
  const blanks = new BlankLines(warn)
  const schemas = options.encode === false ? null : await topicSchemasOf(api, topic, detail)
  let input = inputOf(stdin, options, blanks, terminal)
  if (options.encode === true) input = encoded(input, api, requiredSchemas(topic, schemas!, options.message), unitOf(options))
  const schemaCheck = options.encode === undefined ? new SchemaCheck(topic, schemas!, warn) : null
  const sender = new Sender(api, topic, options, () => stdin.destroy())
  const sent = (): string => `${counted(sender.records, 'record')} (${bytesText(sender.bytes)})`
  terminal.progress(stdin.isTTY === true ? null : () => `Sent ${sent()}`)
  if (stdin.isTTY === true) {
    // Someone who types is warned before the first line.
    if (options.records !== true) schemaCheck?.add([{ key: options.key ?? null, value: Buffer.from('{}') }], sender.headers)
    terminal.note('Type one record per line. Press Ctrl-D to finish.')
  }
  const check = new JsonCheck(api, topic, warn)
  const sendsLines = ![options.csv, options.records, options.encode].includes(true)
  try {
    for await (const entries of input) {
      schemaCheck?.add(entries, sender.headers)
      await sender.add(entries)
      if (sendsLines) await check.add(entries, () => sender.drained())
    }
  } catch (error) {
    throw error instanceof ApiError ? error : new ApiError(500, 'INPUT_FAILED', `cannot read the input: ${(error as Error).message}`)
  } finally {
    // If the sender has failed, its error replaces the one above, because that failure is what closed the input.
    await sender.finish()
  }
  check.finish()
  blanks.finish()
  show({ topic, records: sender.records, bytes: sender.bytes }, () => terminal.note(`Sent ${sent()} to ${topic}.`))
}

function unitOf({ csv }: Options): string {
  return csv === true ? 'row' : 'line'
}

/** Reads the input in the format that the options name, and applies `--key`. */
async function* inputOf(input: AsyncIterable<Buffer>, options: Options, blanks: BlankLines, terminal: Session['terminal']): Entries {
  const warn = (text: string): void => terminal.warn(text)
  const { key, csv = false, records = false, keepPartitions = false } = options
  const all = records ? recordsOf(input, keepPartitions) : csv ? rowsOf(input, options, terminal) : entriesOf(input, options, blanks, warn)
  for await (const entries of all) yield key === undefined ? entries : entries.map(entry => ({ ...entry, key: entry.key ?? key }))
}

async function* entriesOf(
  input: AsyncIterable<Buffer>,
  { keySeparator }: Options,
  blanks: BlankLines,
  warn: (text: string) => void,
): Entries {
  const separator = keySeparator === undefined ? null : Buffer.from(keySeparator.replaceAll(String.raw`\t`, '\t'))
  let line = 0
  const entryOf = (text: Buffer): Entry & { value: Buffer } => {
    if (line === 0 && looksLikeRecord(text))
      warn('line 1 looks like bayou consume --json output, but is sent as a value; use --records to send such lines as complete records')
    const at = separator === null ? -1 : text.indexOf(separator)
    const [key, value] = at === -1 ? [null, text] : [text.subarray(0, at), text.subarray(at + separator!.length)]
    return { key, value, bytes: text.length, line: ++line }
  }
  for await (const lines of linesOf(input)) yield blanks.filter(lines.map(entryOf))
}

async function* rowsOf(input: AsyncIterable<Buffer>, options: Options, terminal: Session['terminal']): AsyncGenerator<Entry[]> {
  const whole = await wholeOf(input, CSV_BYTES_MAX)
  let line = 0
  for await (const records of csvRecords(whole, options, terminal.warn.bind(terminal), terminal.inform.bind(terminal)))
    yield records.map(({ key, value }) => ({ key, value, bytes: value.length + Buffer.byteLength(key ?? ''), line: ++line }))
}

class Sender {
  /** Acknowledged lines, and their bytes. */
  records = 0
  bytes = 0
  /** The headers of all records. */
  readonly headers: { key: string; value: string }[]
  readonly #api: Client
  readonly #topic: string
  readonly #options: Options
  readonly #onFailure: () => void
  readonly #overhead: number
  /** Requests that wait; only the last one can grow. */
  readonly #queue: { readonly lines: Entry[]; weight: number }[] = []
  #lastLine = 0
  #inFlight: Promise<void> | null = null
  #failure: Error | null = null
  #keylessPartition: number | undefined

  constructor(api: Client, topic: string, options: Options, onFailure: () => void) {
    const { key = '', header = [] } = options
    this.#api = api
    this.#topic = topic
    this.#options = options
    this.#onFailure = onFailure
    this.headers = header.map(([name, value]) => ({ key: name, value }))
    this.#overhead = header.reduce(
      (sum, pair) => sum + HEADER_OVERHEAD + Buffer.byteLength(pair.join('')),
      RECORD_OVERHEAD + Buffer.byteLength(key),
    )
  }

  /** Queues the lines. Resolves when the queue has space for more. */
  async add(lines: readonly Entry[]): Promise<void> {
    for (const line of lines) {
      const weight = line.bytes + this.#overhead + HEADER_OVERHEAD * (line.headers?.length ?? 0)
      if ((this.#queue.at(-1)?.weight ?? Infinity) + weight > REQUEST_BYTES) this.#queue.push({ lines: [], weight: 0 })
      const request = this.#queue.at(-1)!
      request.lines.push(line)
      request.weight += weight
    }
    if (this.#inFlight === null) this.#sendNext()
    while (this.#queue.length > 1 && this.#inFlight !== null) await this.#inFlight
  }

  /** Resolves when no request is left, also after a failure. */
  async drained(): Promise<void> {
    while (this.#inFlight !== null) await this.#inFlight
  }

  /** Resolves when all lines are acknowledged. */
  async finish(): Promise<void> {
    await this.drained()
    if (!(this.#failure instanceof ApiError)) return this.#failure === null ? undefined : Promise.reject(this.#failure)
    const { status, code, message, hint } = this.#failure
    const state = this.records === 0 ? '' : `; the first ${counted(this.#lastLine, unitOf(this.#options))} of the input were acknowledged`
    throw new ApiError(status, code, message + state, hint)
  }

  /** A request that fails is not repeated, because it may have been written. */
  #sendNext(): void {
    const request = this.#failure === null ? this.#queue.shift() : undefined
    this.#inFlight =
      request === undefined
        ? null
        : this.#send(request.lines)
            .catch((error: unknown) => {
              this.#failure = error as Error
              this.#onFailure()
            })
            .then(() => this.#sendNext())
  }

  async #send(lines: readonly Entry[]): Promise<void> {
    const records = lines.map(line => this.#recordOf(line))
    const result = await this.#api.call('POST /topics/:topic/records', { topic: this.#topic, records })
    this.#keylessPartition ??= result.records[records.findIndex(({ key }) => key === null)]?.partition
    this.records += lines.length
    this.#lastLine = lines.at(-1)!.line
    for (const { bytes } of lines) this.bytes += bytes
  }

  #recordOf(line: Entry): NewRecord {
    const key = Buffer.isBuffer(line.key) ? jsonOf(line.key) : line.key
    return {
      key,
      value: line.value && jsonOf(line.value),
      headers: line.headers === undefined ? this.headers : [...line.headers, ...this.headers],
      partition: this.#options.partition ?? line.partition ?? (key === null ? this.#keylessPartition : undefined),
      timestamp: line.timestamp,
    }
  }
}

function jsonOf(bytes: Buffer): Bytes {
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') }
}
