/**
 * Encodes the values and keys of a topic to typed columns. Holds the state that all files of a leader's term share: new columns and
 * schemas.
 */
import type { DeltaTable } from '../delta/table.ts'
import { isClosing, marksIn, typingOf } from '../delta/typing.ts'
import { valueFieldsOf } from '../delta/value-columns.ts'
import type { Clock } from '../env.ts'
import type { EncodedFile } from '../parquet/encode.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { TopicLogConfig, ValuesConfig } from '../partition/types.ts'
import { parseMarks } from '../values/auto/marks.ts'
import { isCandidateMark, parsedCandidateMark } from '../values/auto/candidate-marks.ts'
import { joinedFields } from '../values/schema-growth.ts'
import type { ValueField } from '../values/schema-growth.ts'
import type { TypedValues, ValueOptions } from '../values/value-encoder.ts'
import { hasValueColumns, keyColumn } from '../values/value-fields.ts'
import { hasSchemas } from '../values/value-formats.ts'
import type { AsBytesCounts } from '../values/as-bytes-reasons.ts'
import { isUnused, namesOf } from '../delta/schema.ts'
import type { RecordNames } from '../record-names.ts'
import { GrowingColumns, encodeGrowing } from './growing-columns.ts'
import type { Aside } from './growing-columns.ts'
import { TopicSchemas } from './topic-schemas.ts'
import type { FileLookups, Layouts } from './topic-schemas.ts'

type Encoder = Pick<ParquetCodec, 'encode'>
type Request = Parameters<Encoder['encode']>[0]
export type { Aside }

/** Files in a row that may fail with their schemas. The last of them is then written without columns. */
const FAILURES_MAX = 3
const MARKS_MAX = 2000

interface EncodedShard {
  readonly name: string
  readonly config: Pick<TopicLogConfig, 'values'>
  readonly table: DeltaTable
}

export interface EncodingServices {
  readonly clock: Clock
  readonly layouts: Layouts
  warn(message: string, cause: unknown): void
}

export class TypedEncoding {
  /**
   * Whether a backfill may have new work. Set, for example, when a file adds a column or has a *mark* that no earlier file had. Marks are
   * texts that say how the rows of a file were typed (`values/auto/marks.ts`). The backfill clears this flag.
   */
  hasNews = false
  readonly #shard: EncodedShard
  readonly #workers: Encoder
  readonly #services: EncodingServices | undefined
  #schemas: TopicSchemas | undefined
  #columns: GrowingColumns | undefined
  /** The names that the first file has chosen for a table without rows. */
  #firstNames: RecordNames | undefined
  #failures = 0
  readonly #marks = new Set<string>()

  constructor(shard: EncodedShard, workers: Encoder, services?: EncodingServices) {
    this.#services = services
    this.#shard = shard
    this.#workers = workers
  }

  /**
   * The encoder for new data files. Files for the first version of a recreated, lost table store messages as bytes, because that table has
   * no columns yet.
   */
  get encoder(): Encoder {
    return this.encoderWith(work => work)
  }

  /** Undefined until a file has needed schemas. */
  get schemas(): TopicSchemas | undefined {
    return this.#schemas
  }

  /** The table must be loaded. After a swap of its columns, the columns found by earlier files are dropped. */
  get columns(): GrowingColumns {
    const epoch = typingOf(this.#shard.table.snapshot.metadata)?.epoch ?? 0
    if (this.#columns?.epoch === epoch) return this.#columns
    // The swap may be due to a schema that only another shard has seen.
    this.#schemas?.newest.forget()
    this.#columns = new GrowingColumns(() => valueFieldsOf(this.#shard.table.snapshot.metadata), epoch)
    this.#columns.note(marksIn(this.#shard.table.snapshot.allFiles()))
    return this.#columns
  }

  /** See `GrowthLimits`. The table must be loaded. */
  get hasOldRules(): boolean {
    const typing = typingOf(this.#shard.table.snapshot.metadata)
    return typing !== null && typing.rules === undefined
  }

  /** To be called after a swap. The epoch alone does not reveal every swap, because switching back to bytes resets it to 0. */
  forgetColumns(): void {
    this.#columns = undefined
  }

  /**
   * Like `encoder`, but passes each wait for the schema registry through `aside`, so that the caller can let other topics proceed
   * meanwhile. `turn` is that of `Encoding`.
   */
  encoderWith(aside: Aside, turn?: Promise<unknown>): Encoder {
    const { config, table } = this.#shard
    const { values } = config
    if (!table.isLoaded) return this.#workers
    const isClosed = this.#services !== undefined && isClosing(table.snapshot.metadata, this.#services.clock.now())
    this.hasNews ||= values !== undefined && isClosed
    return this.#named(
      request => (values === undefined || isClosed ? this.#workers.encode(request) : this.#encode(values, request, aside, turn)),
      () => turn && aside(turn),
    )
  }

  /** Undefined while the next file may choose them. */
  get #names(): RecordNames | undefined {
    const { config, table } = this.#shard
    return config.values?.hasNewLayout === true && isUnused(table.snapshot) ? this.#firstNames : namesOf(table.snapshot.metadata)
  }

  /** The first file of a table chooses the names. The others are encoded again if they have chosen others. */
  #named(encode: Encoder['encode'], inTurn: () => Promise<unknown> | undefined): Encoder {
    return {
      encode: async request => {
        const names = request.names ?? this.#names
        const file = await encode({ ...request, names, choosesNames: names === undefined })
        if (names !== undefined || file.rows === 0) return file
        await inTurn()
        this.#firstNames ??= file.names ?? ''
        return this.#firstNames === (file.names ?? '') ? file : await encode({ ...request, names: this.#names })
      },
    }
  }

  /** Returns an encoder with the options with which this file was encoded, so that the same file can be written again. */
  encoderOf({ values, names }: EncodedFile): Encoder {
    return { encode: request => this.#workers.encode({ ...request, names, ...(values && { values: values.options }) }) }
  }

  /** Returns null if the records of the topic name no schemas. */
  async lookupsFor(config: ValuesConfig, aside: Aside = work => work): Promise<FileLookups | null> {
    const services = this.#services
    if (services === undefined || !(hasSchemas(config.format) || hasSchemas(config.keyFormat))) return null
    const schemas = (this.#schemas ??= new TopicSchemas(this.#shard.name, services.layouts, () => services.clock.monotonic()))
    const lookups = schemas.forFile(config)
    return await (config.subject !== undefined || schemas.newest.isDue ? aside(lookups) : lookups)
  }

  /** Encodes values with the present columns, and keeps nothing of it. Returns null if the table has no columns. It must be loaded. */
  async trial<Result extends { readonly values: TypedValues }>(
    attempt: (options: ValueOptions) => Promise<Result>,
  ): Promise<Result | null> {
    const [{ values }, { all, epoch }] = [this.#shard.config, this.columns]
    if (values === undefined || values.format === 'bytes' || !hasValueColumns(all)) return null
    const { keyFormat: _, ...ofValues } = values
    const config = { ...ofValues, hasOldRules: this.hasOldRules, hasFixedColumns: true }
    return await encodeGrowing({ config, columns: new GrowingColumns(() => all, epoch), lookups: await this.lookupsFor(config) }, attempt)
  }

  async #encode(config: ValuesConfig, request: Request, aside: Aside, turn?: Promise<unknown>): Promise<EncodedFile> {
    const { columns, hasOldRules } = this
    const lookups = await this.lookupsFor(config, aside)
    try {
      const encoding = { config: { ...config, hasOldRules, names: request.names }, columns, lookups, aside, turn }
      const file = await encodeGrowing(encoding, values => this.#workers.encode({ ...request, values }))
      this.#failures = 0
      // Older rows may have values for a new column.
      this.hasNews ||= file.values.added.length > 0
      this.#note(parseMarks(file.marks), file.rows)
      return file
    } catch (error) {
      // Producers choose the schemas, so a schema that crashes the worker thread must not stop the topic.
      if (lookups === null || ++this.#failures < FAILURES_MAX) throw error
      const file = await this.#workers.encode(request)
      this.#services?.warn('messages could not be encoded with their schemas; queries find them only in `value`', error)
      return { ...file, hasFailedValues: config.format !== 'bytes' }
    }
  }

  #note(marks: readonly string[], rows: number): void {
    // A candidate type with few rows can wait for the next maintenance pass.
    for (const candidate of marks.flatMap(mark => parsedCandidateMark(mark) ?? []))
      this.hasNews ||= candidate.kind === 'newest' || 2 * candidate.number > rows
    // Marks of unknown ids (`u:`) are ignored: bytes that only look like schema ids would bring new marks with every file.
    const news = marks.filter(mark => !this.#marks.has(mark) && !mark.startsWith('u:') && !isCandidateMark(mark))
    if (news.length === 0) return
    this.hasNews = true
    if (this.#marks.size > MARKS_MAX) this.#marks.clear()
    for (const mark of news) this.#marks.add(mark)
  }
}

/** Counts, by reason, the values of a file that are stored as bytes although the topic has typed columns. */
export function asBytesCountsOf({ values, hasFailedValues, rows, nullCounts }: EncodedFile): AsBytesCounts {
  return hasFailedValues === true ? { failed: rows - nullCounts.value } : (values?.asBytes ?? {})
}

/** Whether values without a schema id may be meant as text or bytes: under `auto` without a subject, no value has brought the table a column. */
export function isPlain({ values }: EncodedFile): boolean {
  if (values?.options.format !== 'auto' || values.options.subject !== undefined) return false
  return [...values.options.table, ...values.added].every(({ name }) => name === keyColumn)
}

/** The typed columns of files, for the commit that adds them. */
export function columnsOf(files: readonly { readonly encoded: EncodedFile }[]): { readonly columns?: readonly ValueField[] } {
  const seen = new Set<readonly ValueField[]>()
  let columns: readonly ValueField[] | undefined
  for (const { encoded } of files) {
    for (const fields of encoded.values === undefined ? [] : [encoded.values.options.table, encoded.values.added]) {
      // Most files have the same columns.
      if (seen.has(fields)) continue
      seen.add(fields)
      columns = columns === undefined ? fields : joinedFields(columns, fields)
    }
  }
  return columns === undefined ? {} : { columns }
}
