/** `bayou produce`: sends the records of files, or of the standard input as they come. One request is in flight; what arrives meanwhile forms the next. */
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import { topicSchemasOf } from '../contract/topic-schemas.ts'
import type { OutgoingRecord } from '../http/api/kafka/produce.ts'
import { pairs, repeated, wholeNumber, withChoices } from './arguments.ts'
import type { Pair } from './arguments.ts'
import type { Client } from './client/client.ts'
import { usageError } from './failure.ts'
import { dateOrders } from './files/csv-readings.ts'
import { escapeForms } from './files/csv-escapes.ts'
import { filesOf } from './files/folders.ts'
import { formats } from './files/formats.ts'
import { checkedInputs, progressOf } from './files/inputs.ts'
import type { Input, InputOptions } from './files/inputs.ts'
import { inFile } from './files/refusal.ts'
import { Source } from './files/source.ts'
import type { Cli } from './host.ts'
import { JsonCheck } from './json-check.ts'
import type { Entry } from './record-lines.ts'
import { SchemaCheck, encoded, encodersOf } from './schema-input.ts'
import type { Entries } from './schema-input.ts'
import { onBroker } from './session.ts'
import type { Session } from './session.ts'
import { bytesText, counted } from './terminal/units.ts'

interface Options extends InputOptions {
  readonly key?: string
  readonly header?: readonly Pair[]
  readonly partition?: number
  readonly message?: string
}

/** A request stays within the limits of the HTTP API even if JSON escapes every byte. */
const REQUEST_BYTES = 1_000_000
const RECORD_OVERHEAD = 100
const HEADER_OVERHEAD = 20

export function produce(command: Command, cli: Cli): void {
  command
    .argument('<topic>', 'topic to write to')
    .argument('[files...]', 'CSV, TSV, JSON Lines, JSON or Parquet files, also gzipped, or folders of them (default: standard input)')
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
        'format',
        'keySeparator',
      ]),
    )
    .addOption(
      new Option('--keep-partitions', 'write each record to the partition given in its line; implies --records')
        .implies({ records: true })
        .conflicts('partition'),
    )
    .addOption(withChoices(new Option('--format <name>', 'format of the input (default: by the file name and the first bytes)'), formats))
    .option('--encoding <name>', 'code page of text that is not UTF-8, such as windows-1252', encodingName)
    .addOption(ofColumns('--key-column <column>', 'also use this column as the record key'))
    .addOption(ofColumns('--timestamp-column <column>', 'also use this column as the record timestamp'))
    .option('--infer-types', "do not set the topic's type hints to the types of the files")
    .addOption(new Option('--csv', 'same as --format csv').conflicts('keySeparator'))
    .addOption(ofCsv('--delimiter <string>', 'field delimiter (default: detect comma, semicolon, tab or pipe)'))
    .addOption(
      ofCsv('--columns <names>', 'comma-separated column names, for input without a header row').argParser(text =>
        text.split(',').map(name => name.trim()),
      ),
    )
    .addOption(ofCsv('--header-line <number>', 'line of the header row; the lines above it are skipped').argParser(wholeNumber))
    .addOption(ofCsv('--decimal <char>', 'decimal separator ("." or ","), for ambiguous numbers').choices(['.', ',']))
    .addOption(withChoices(ofCsv('--date-order <order>', 'order of day, month and year, for ambiguous dates'), dateOrders))
    .addOption(withChoices(ofCsv('--escapes <form>', 'where a backslash escapes the next character'), escapeForms))
    .addOption(ofCsv('--null <text>', 'cell that stands for a missing value in any column (repeatable)').argParser(repeated))
    .addOption(ofCsv('--text <column>', 'send this column as text even if it has numbers or dates (repeatable)').argParser(repeated))
  onBroker(command, cli, (session, options: Options, topic: string) => run(session, options, topic, command.args.slice(1)))
}

function ofCsv(flags: string, description: string): Option {
  return new Option(flags, `CSV: ${description}`).implies({ csv: true }).conflicts('keySeparator')
}

function ofColumns(flags: string, description: string): Option {
  return new Option(flags, description).conflicts(['keySeparator', 'records'])
}

function encodingName(text: string): string {
  try {
    return new TextDecoder(text).encoding
  } catch {
    throw new InvalidArgumentError('Expected a name from the WHATWG Encoding standard, such as windows-1252, shift_jis or utf-16le.')
  }
}

async function run({ api, terminal, show }: Session, options: Options, topic: string, paths: readonly string[]): Promise<void> {
  const { keySeparator, delimiter, format = 'lines' } = options
  if (keySeparator === '') throw usageError('--key-separator must not be empty')
  if (keySeparator !== undefined && format !== 'lines') throw usageError(`--key-separator cannot be used with --format ${format}`)
  if (delimiter !== undefined && !/^[^"\r\n]+$/.test(delimiter)) throw usageError('--delimiter must not be empty, a quote or a line end')
  if (paths.indexOf('-') !== paths.lastIndexOf('-')) throw usageError('the standard input can be read only once')
  // Finds a wrong address before the first line comes. The broker may create the topic with that line.
  const detail = await api.call('GET /topics/:topic', { topic }).catch((error: unknown) => {
    if (!(error instanceof ApiError) || error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    return null
  })
  const schemas = options.encode === false ? null : await topicSchemasOf(api, topic, detail)
  const encoders = options.encode === true ? await encodersOf(api, topic, schemas!, options.message) : null
  const schemaCheck = options.encode === undefined ? new SchemaCheck(topic, schemas!, text => terminal.warn(text)) : null
  await using cleanup = new AsyncDisposableStack()
  const sources: Source[] = []
  for (const path of paths.length > 0 ? paths : ['-']) {
    const files = path === '-' ? [null] : await filesOf(path)
    for (const file of files) sources.push(cleanup.use(new Source(file, file === null || file === path ? null : path)))
  }
  const sender = new Sender(api, topic, options)
  const sent = (): string => `${counted(sender.records, 'record')} (${bytesText(sender.bytes)})`
  const isTyped = terminal.streams.stdin.isTTY === true && sources.some(({ path }) => path === null)
  if (isTyped) {
    // Someone who types is warned before the first line.
    if (options.records !== true) schemaCheck?.add([{ key: options.key ?? null, value: Buffer.from('{}') }], sender.headers)
    terminal.note('Type one record per line. Press Ctrl-D to finish.')
  }
  for (const input of await checkedInputs(sources, options, { api, terminal, topic, detail })) {
    const { source, unit, warn } = input
    terminal.progress(isTyped ? null : () => `Sent ${sent()}${source.isRepeatable ? ` of ${progressOf(source)}` : ''}`)
    const keyed = withKey(input.entries(), options.key)
    const check = input.format === 'lines' && options.records !== true && encoders === null ? new JsonCheck(api, topic, warn) : null
    await sender.send(input, encoders === null ? keyed : encoded(keyed, encoders, unit), async entries => {
      schemaCheck?.add(entries, sender.headers)
      await sender.add(entries)
      await check?.add(entries, () => sender.drained())
    })
    check?.finish()
  }
  show({ topic, records: sender.records, bytes: sender.bytes }, () => terminal.note(`Sent ${sent()} to ${topic}.`))
}

/** Applies `--key`. */
async function* withKey(input: Entries, key: string | undefined): Entries {
  for await (const entries of input) yield key === undefined ? entries : entries.map(entry => ({ ...entry, key: entry.key ?? key }))
}

class Sender {
  /** Acknowledged lines, and their bytes. */
  records = 0
  bytes = 0
  /** The headers of all records. */
  readonly headers: OutgoingRecord['headers']
  readonly #api: Client
  readonly #topic: string
  readonly #options: Options
  readonly #overhead: number
  /** Requests that wait; only the last one can grow. */
  readonly #queue: { readonly lines: Entry[]; weight: number }[] = []
  #source: Source | undefined
  #lastLine = 0
  #inFlight: Promise<void> | null = null
  #failure: Error | null = null
  #keylessPartition: number | undefined

  constructor(api: Client, topic: string, options: Options) {
    const { key = '', header = [] } = options
    this.#api = api
    this.#topic = topic
    this.#options = options
    this.headers = header.map(([name, value]) => ({ key: name, value: Buffer.from(value) }))
    this.#overhead = header.reduce(
      (sum, pair) => sum + HEADER_OVERHEAD + Buffer.byteLength(pair.join('')),
      RECORD_OVERHEAD + Buffer.byteLength(key),
    )
  }

  /** Resolves when all records of an input are acknowledged. `take` must call `add`. An error says how far the input has come. */
  async send({ source, unit }: Input, input: Entries, take: (entries: readonly Entry[]) => Promise<void>): Promise<void> {
    const isFirst = this.#source === undefined
    ;[this.#source, this.#lastLine] = [source, 0]
    let fault: ApiError | null = null
    try {
      for await (const entries of input) {
        await take(entries)
        if (this.#failure !== null) break
      }
    } catch (error) {
      fault = inFile(source.path, error)
    }
    await this.drained()
    // A failure of a request is the cause, because it has closed the input.
    const failure = this.#failure ?? fault
    if (failure === null) return
    if (!(failure instanceof ApiError)) throw failure
    const earlier = isFirst ? '' : ', and all earlier files'
    const state = `; the first ${counted(this.#lastLine, unit)} of ${source.path ?? 'the input'} were acknowledged${earlier}`
    throw new ApiError(failure.status, failure.code, failure.message + (this.records === 0 ? '' : state), failure.hint)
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

  /** A request that fails is not repeated, because it may have been written. */
  #sendNext(): void {
    const request = this.#failure === null ? this.#queue.shift() : undefined
    this.#inFlight =
      request === undefined
        ? null
        : this.#send(request.lines)
            .catch((error: unknown) => {
              this.#failure = error as Error
              this.#source?.stop()
            })
            .then(() => this.#sendNext())
  }

  async #send(lines: readonly Entry[]): Promise<void> {
    const records = lines.map(line => this.#recordOf(line))
    const result = await this.#api.produce(this.#topic, records)
    this.#keylessPartition ??= result.records[records.findIndex(({ key }) => key === null)]?.partition
    this.records += lines.length
    this.#lastLine = lines.at(-1)!.line
    for (const { bytes } of lines) this.bytes += bytes
  }

  #recordOf(line: Entry): OutgoingRecord {
    const key = typeof line.key === 'string' ? Buffer.from(line.key) : line.key
    return {
      key,
      value: line.value,
      headers: line.headers === undefined ? this.headers : [...line.headers, ...this.headers],
      partition: this.#options.partition ?? line.partition ?? (key === null ? this.#keylessPartition : undefined),
      timestamp: line.timestamp,
    }
  }
}
