/** The inputs of `bayou produce`. Tables, and files whose records can be refused, are read through before the first record is sent. */
import { messageOrUndefined, parseWithNumbers } from '../../../storage/json/message-json.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { TopicDetail } from '../../contract/topics.ts'
import { BlankLines } from '../blank-lines.ts'
import type { Client } from '../client/client.ts'
import { asUtf8, linesOf } from '../lines.ts'
import { looksLikeRecord, recordsOf } from '../record-lines.ts'
import type { Entry } from '../record-lines.ts'
import type { Entries } from '../schema-input.ts'
import type { Terminal } from '../terminal/terminal.ts'
import type { CsvFiles, CsvOptions } from './csv-records.ts'
import { folderFieldsOf, numericTextsOf, withFields } from './folders.ts'
import { formatOf } from './formats.ts'
import type { Format, FormatOptions } from './formats.ts'
import { jsonValues } from './json-values.ts'
import { timeReader } from './record-time.ts'
import type { TimeOf } from './record-time.ts'
import { inFile, invalid } from './refusal.ts'
import type { Source } from './source.ts'
import { aheadMsOf, recentTypes } from './topic-facts.ts'
import { FileTypes, carryTypes } from './topic-types.ts'

export interface InputOptions extends FormatOptions, CsvOptions {
  readonly encoding?: string
  readonly keepPartitions?: boolean
  readonly encode?: boolean
  readonly inferTypes?: boolean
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
  readonly api: Client
  readonly terminal: Terminal
  readonly topic: string
  /** Null if the topic does not exist yet. */
  readonly detail: TopicDetail | null
}

interface ColumnOptions {
  readonly keyColumn?: string | undefined
  readonly timestampColumn?: string | undefined
}

const units: Readonly<Record<Format, string>> = { lines: 'line', csv: 'line', json: 'value', parquet: 'row' }

/** Throws ApiError. */
export async function checkedInputs(sources: readonly Source[], options: InputOptions, around: Surroundings): Promise<Input[]> {
  const { api, terminal, topic, detail } = around
  const timeOf = timeReader(options.timestampColumn ?? '', options.timestampColumn === undefined ? 0 : await aheadMsOf(api, detail))
  const checking = async (source: Source, work: () => Promise<unknown>): Promise<void> => {
    terminal.progress(source.path === null && !source.isRepeatable ? null : () => `Checking ${progressOf(source)}`)
    await work().catch((error: unknown) => Promise.reject(inFile(source.path, error)))
  }
  const inputs: Input[] = []
  let csv: CsvFiles | undefined
  // A schema states the types of encoded values.
  const types = options.inferTypes === true || options.encode === true ? null : new FileTypes()
  const areLinesKept = options.format === 'lines' || options.records === true || options.keySeparator !== undefined
  const folderFields = folderFieldsOf(sources.map(({ path }) => (areLinesKept ? null : path)))
  try {
    for (const [at, source] of sources.entries())
      await checking(source, async () => {
        await source.open(terminal.streams.stdin)
        const format = formatOf(source, options)
        const before = inputs.at(-1)
        if (source.folder !== null && before?.source.folder === source.folder && before.format !== format)
          throw invalid(`its format is ${format}, but that of ${before.source.path} is ${before.format}`, 'Name the files to load.')
        const warn = (text: string): void => terminal.warn(source.path === null ? text : `${source.path}: ${text}`)
        if (format === 'csv' ? !source.isRepeatable : format === 'parquet' && (!source.isRepeatable || source.isGzipped))
          await source.copy()
        const fields = folderFields[at]!
        let columns: readonly string[] | null = null
        let read = (isDry: boolean): Entries => entriesOf(source, format, options, isDry ? null : warn, isDry ? types : null)
        let taken: ColumnOptions = options
        if (format === 'parquet') columns = await (await import('./parquet-rows.ts')).parquetColumns(source)
        if (format === 'csv') {
          csv ??= new (await import('./csv-records.ts')).CsvFiles(options, await recentTypes(api, detail))
          terminal.progress(() => `Checking ${progressOf(source)}`)
          const file = await csv.add(() => asUtf8(source.bytes(), options.encoding), source.path, warn, [...fields.keys()])
          columns = file.names
          read = isDry => file.read(timeOf, isDry && fields.size === 0)
          // The reader of CSV takes a key or a time from its own columns.
          const unlessOwn = (name: string | undefined): string | undefined => (file.names.includes(name!) ? undefined : name)
          taken = { keyColumn: unlessOwn(options.keyColumn), timestampColumn: unlessOwn(options.timestampColumn) }
        }
        const entries = (isDry = false): Entries => withColumns(withFields(read(isDry), fields, columns), taken, units[format], timeOf)
        inputs.push({ source, format, unit: units[format], warn, entries })
      })
    const named = new Set(folderFields.flatMap(fields => [...fields.keys()]))
    if (named.size > 0) terminal.inform(`the names of folders give the fields ${[...named].join(', ')}`)
    if (csv !== undefined) terminal.inform(csv.settle(text => terminal.warn(text)))
    for (const { source, entries } of inputs.filter(input => needsDryRun(input, options)))
      await checking(source, async () => {
        for await (const _ of entries(true));
      })
    // A hint would change the column of the records that a topic has.
    if ((detail?.records ?? 0) === 0)
      for (const name of [...numericTextsOf(folderFields), ...(csv?.numericTexts ?? [])]) types?.texts.add(name)
    const hints = types === null || types.byPath.size + types.texts.size === 0 ? [] : await carryTypes(api, topic, detail, types)
    if (hints.length > 0) terminal.inform(`${topic} has got the type hints ${hints.map(hint => hint.join(':')).join(', ')}`)
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    throw new ApiError(error.status, error.code, `${error.message.replace(/\.$/, '')}; nothing was sent`, error.hint)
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

/** `warn` is null in a dry run. `types` gets those of a Parquet file. */
async function* entriesOf(
  source: Source,
  format: Format,
  options: InputOptions,
  warn: Input['warn'] | null,
  types: FileTypes | null,
): Entries {
  const { encoding, records = false, keepPartitions = false, keySeparator, keyColumn, timestampColumn } = options
  if (records) return yield* recordsOf(linesOf(source.bytes(), undefined, encoding), keepPartitions)
  if (format === 'lines') return yield* lineEntries(linesOf(source.bytes(), undefined, encoding), keySeparator, warn ?? (() => undefined))
  const only = [keyColumn, timestampColumn].filter(name => name !== undefined)
  const values =
    format === 'json'
      ? jsonValues(asUtf8(source.bytes(), encoding))
      : (await import('./parquet-rows.ts')).parquetRows(source, warn === null ? only : null, types)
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
async function* withColumns(input: Entries, { keyColumn, timestampColumn }: ColumnOptions, unit: string, timeOf: TimeOf): Entries {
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
