/** The inputs of `bayou produce`. Tables, and files whose records can be refused, are read through before the first record is sent. */
import { messageOrUndefined, parseWithNumbers } from '../../../storage/json/message-json.ts'
import { ApiError } from '../../http/api/contract/api-error.ts'
import type { Api } from '../../http/api/contract/routes.ts'
import type { TopicDetail } from '../../http/api/contract/topics.ts'
import { BlankLines } from '../blank-lines.ts'
import { asUtf8, linesOf } from '../lines.ts'
import { looksLikeRecord, recordsOf } from '../record-lines.ts'
import type { Entry } from '../record-lines.ts'
import type { Entries } from '../schema-input.ts'
import type { Terminal } from '../terminal/terminal.ts'
import type { CsvFiles, CsvOptions, CsvReader } from './csv-records.ts'
import { formatOf } from './formats.ts'
import type { Format, FormatOptions } from './formats.ts'
import { jsonValues } from './json-values.ts'
import { timeReader } from './record-time.ts'
import type { TimeOf } from './record-time.ts'
import { inFile, invalid } from './refusal.ts'
import type { Source } from './source.ts'
import { aheadMsOf, recentTypes } from './topic-facts.ts'

export interface InputOptions extends FormatOptions, CsvOptions {
  readonly encoding?: string
  readonly keepPartitions?: boolean
}

export interface Input {
  readonly source: Source
  readonly format: Format
  /** What `Entry.line` counts. */
  readonly unit: string
  /** Names the file. */
  readonly warn: (text: string) => void
  /** With `isDry`, it only finds faults. */
  readonly entries: (isDry?: boolean) => Entries
}

interface Surroundings {
  readonly api: Api
  readonly terminal: Terminal
  /** Null if the topic does not exist yet. */
  readonly detail: TopicDetail | null
}

const units: Readonly<Record<Format, string>> = { lines: 'line', csv: 'line', json: 'value', parquet: 'row' }

/** Throws ApiError. */
export async function checkedInputs(sources: readonly Source[], options: InputOptions, around: Surroundings): Promise<Input[]> {
  const { api, terminal, detail } = around
  const timeOf = timeReader(options.timestampColumn ?? '', options.timestampColumn === undefined ? 0 : await aheadMsOf(api, detail))
  const checking = async (source: Source, work: () => Promise<unknown>): Promise<void> => {
    terminal.progress(source.path === null && !source.isRepeatable ? null : () => `Checking ${progressOf(source)}`)
    await work().catch((error: unknown) => Promise.reject(inFile(source.path, error)))
  }
  const inputs: Input[] = []
  let csv: CsvFiles | undefined
  try {
    for (const source of sources)
      await checking(source, async () => {
        await source.open(terminal.streams.stdin)
        const format = formatOf(source, options)
        const warn = (text: string): void => terminal.warn(source.path === null ? text : `${source.path}: ${text}`)
        if (format === 'csv' ? !source.isRepeatable : format === 'parquet' && (!source.isRepeatable || source.isGzipped))
          await source.copy()
        let readCsv: CsvReader | undefined
        if (format === 'csv') {
          csv ??= new (await import('./csv-records.ts')).CsvFiles(options, await recentTypes(api, detail))
          terminal.progress(() => `Checking ${progressOf(source)}`)
          readCsv = await csv.add(() => asUtf8(source.bytes(), options.encoding), source.path, warn)
        }
        const entries = (isDry = false): Entries =>
          readCsv?.(timeOf, isDry) ?? withColumns(entriesOf(source, format, options, isDry ? null : warn), options, units[format], timeOf)
        inputs.push({ source, format, unit: units[format], warn, entries })
      })
    if (csv !== undefined) terminal.inform(csv.settle(text => terminal.warn(text)))
    for (const { source, entries } of inputs.filter(input => needsDryRun(input, options)))
      await checking(source, async () => {
        for await (const _ of entries(true));
      })
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    throw new ApiError(error.status, error.code, `${error.message}; nothing was sent`, error.hint)
  }
  return inputs
}

export function progressOf({ path, share }: Source): string {
  return `${path ?? 'the input'}${share === null ? '' : `, ${Math.floor(100 * share)}%`}`
}

function needsDryRun({ source, format }: Input, { timestampColumn, keyColumn, encoding, records }: InputOptions): boolean {
  if (!source.isRepeatable) return false
  if (format === 'csv') return timestampColumn !== undefined
  return format !== 'lines' || source.isGzipped || (timestampColumn ?? keyColumn ?? encoding ?? records) !== undefined
}

/** `warn` is null in a dry run. */
async function* entriesOf(source: Source, format: Format, options: InputOptions, warn: Input['warn'] | null): Entries {
  const { encoding, records = false, keepPartitions = false, keySeparator, keyColumn, timestampColumn } = options
  if (records) return yield* recordsOf(linesOf(source.bytes(), undefined, encoding), keepPartitions)
  if (format === 'lines') return yield* lineEntries(linesOf(source.bytes(), undefined, encoding), keySeparator, warn ?? (() => undefined))
  const values =
    format === 'json'
      ? jsonValues(asUtf8(source.bytes(), encoding))
      : (await import('./parquet-rows.ts')).parquetRows(source, warn === null ? [keyColumn, timestampColumn] : null)
  let line = 0
  for await (const some of values) yield some.map(value => ({ key: null, value, bytes: value.length, line: ++line }))
}

async function* lineEntries(input: AsyncIterable<Buffer[]>, keySeparator: string | undefined, warn: Input['warn']): Entries {
  const separator = keySeparator === undefined ? null : Buffer.from(keySeparator.replaceAll(String.raw`\t`, '\t'))
  const blanks = new BlankLines(warn)
  let line = 0
  const entryOf = (text: Buffer): Entry & { value: Buffer } => {
    if (line === 0 && looksLikeRecord(text))
      warn('line 1 looks like bayou consume --json output, but is sent as a value; use --records to send such lines as complete records')
    const at = separator === null ? -1 : text.indexOf(separator)
    const [key, value] = at === -1 ? [null, text] : [text.subarray(0, at), text.subarray(at + separator!.length)]
    return { key, value, bytes: text.length, line: ++line }
  }
  for await (const lines of input) yield blanks.filter(lines.map(entryOf))
  blanks.finish()
}

/** Takes keys and timestamps from the fields of JSON objects. */
async function* withColumns(input: Entries, { keyColumn, timestampColumn }: InputOptions, unit: string, timeOf: TimeOf): Entries {
  if (keyColumn === undefined && timestampColumn === undefined) return yield* input
  const completed = (entry: Entry): Entry => {
    const [text, place] = [String(entry.value), `${unit} ${entry.line}`]
    const object = messageOrUndefined(text) as Record<string, unknown> | null | undefined
    if (typeof object !== 'object' || object === null) throw invalid(`${place} is no JSON object`)
    const timestamp = timestampColumn === undefined ? undefined : timeOf(object[timestampColumn], place)
    if (keyColumn === undefined) return { ...entry, timestamp }
    // `JSON.parse` rounds long numbers.
    const isExact = typeof object[keyColumn] !== 'number' || Number.isSafeInteger(object[keyColumn])
    const field = isExact ? object[keyColumn] : (parseWithNumbers(text, String) as typeof object)[keyColumn]
    if (field !== null && typeof field !== 'string' && typeof field !== 'number' && typeof field !== 'boolean')
      throw invalid(`${place} has no text or number in the column ${keyColumn}`, `Available columns: ${Object.keys(object).join(', ')}`)
    const key = field === null ? null : String(field)
    if (key?.isWellFormed() === false) throw invalid(`${place} has no valid Unicode in the column ${keyColumn}`)
    return { ...entry, key, timestamp, bytes: entry.bytes + Buffer.byteLength(key ?? '') }
  }
  for await (const entries of input) yield entries.map(completed)
}
