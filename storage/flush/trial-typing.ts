/**
 * Encodes records to typed columns as a flush would, but commits nothing. Used to preview a format, and to query values stored as bytes.
 */
import type { Metadata } from '../delta/actions.ts'
import { newTable } from '../delta/schema.ts'
import { valueFieldsOf, withSwappedFields, withValueFields } from '../delta/value-columns.ts'
import type { Env } from '../env.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { ValuesConfig } from '../partition/types.ts'
import { valueSchemasIn } from '../values/auto/marks.ts'
import type { TypedValues, ValueOptions } from '../values/value-encoder.ts'
import { GrowingColumns, encodeGrowing } from './growing-columns.ts'
import { TopicSchemas } from './topic-schemas.ts'
import type { FileLookups, Layouts } from './topic-schemas.ts'

export interface TrialServices {
  readonly env: Pick<Env, 'clock'>
  readonly parquet: Pick<ParquetCodec, 'encode' | 'planColumns'>
  readonly layouts: Layouts
}

export interface Trial {
  readonly topic: string
  readonly config: ValuesConfig
  /** The table whose columns the records get; null for a new one. */
  readonly table: Metadata | null
}

export class TrialTyping {
  readonly #services: TrialServices

  constructor(services: TrialServices) {
    this.#services = services
  }

  /** Returns the metadata that a commit of the batches would leave. */
  async columnsOf(trial: Trial, batches: readonly Uint8Array[]): Promise<Metadata> {
    return (await this.typed(trial, batches)).metadata
  }

  /** Like `columnsOf`, but also returns the encoder's report on the values. */
  async typed(trial: Trial, batches: readonly Uint8Array[]): Promise<{ readonly metadata: Metadata; readonly values: TypedValues }> {
    const { file, metadata } = await this.run(trial, values => this.#services.parquet.encode({ batches, compression: 'none', values }))
    return { metadata, values: file.values }
  }

  /** Returns the metadata that a backfill for the newest schemas would leave. `marks` are those of the table's files. */
  async backfilled({ topic, config, table }: Trial & { readonly table: Metadata }, marks: readonly string[]): Promise<Metadata> {
    const lookups = await this.#lookupsFor(topic, config)
    const used = valueSchemasIn(marks)
    if (used.length === 0) return table
    await lookups.find(used)
    const options = { columns: valueFieldsOf(table), columnsMax: config.columnsMax, marks, schemas: lookups.schemas }
    const { columns, dropped } = await this.#services.parquet.planColumns(options)
    return withSwappedFields(table, columns, dropped)
  }

  /** `attempt` encodes the same records each time. */
  async run<File extends { readonly values?: TypedValues }>(
    { topic, config, table }: Trial,
    attempt: (options: ValueOptions) => Promise<File>,
  ): Promise<{ readonly file: File & { readonly values: TypedValues }; readonly metadata: Metadata }> {
    const before = table ?? newTable
    const columns = new GrowingColumns(() => valueFieldsOf(before), 0)
    const lookups = await this.#lookupsFor(topic, config)
    const file = await encodeGrowing({ config, columns, lookups }, attempt)
    return { file, metadata: withValueFields(before, columns.all) ?? before }
  }

  #lookupsFor(topic: string, config: ValuesConfig): Promise<FileLookups> {
    const { env, layouts } = this.#services
    return new TopicSchemas(topic, layouts, () => env.clock.monotonic()).forFile(config)
  }
}
