/**
 * Decodes values that are stored as bytes into typed columns for one query, with the encoder that flushes use. The encoder runs in the
 * child process of the query.
 */
import { serialize } from 'node:v8'
import type { Metadata } from '../../../storage/delta/actions.ts'
import { newTable } from '../../../storage/delta/schema.ts'
import type { Trial } from '../../../storage/flush/trial-typing.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import type { TypedValues, ValueOptions } from '../../../storage/values/value-encoder.ts'
import { fileColumn, rowColumn } from '../calls.ts'
import type { RowsToEncode, Scope } from '../calls.ts'
import type { Job } from '../job.ts'
import { identifier, literal, typeText } from '../sql-text.ts'
import { fieldsOf } from '../tables.ts'
import type { ColumnPlace } from './columns.ts'
import { idHeaderIn } from './topic-view.ts'
import type { FieldServices } from './topic-view.ts'

export interface DecodedRows extends Pick<TypedValues, 'asBytes' | 'missed'> {
  /** A relation with `fields`. Its `value` is NULL where the columns have the whole message. */
  readonly rows: string
  readonly fields: readonly DeltaField[]
  readonly rowCount: number
  readonly metadata: Metadata
}

/** SQL expressions that identify a row by its file and its position: for the row itself, and for the row that is decoded from it. */
export const rowId = `(${fileColumn}::BIGINT * ${2 ** 32} + ${rowColumn})`
export const decodedId = 'epoch_us("timestamp") // 1000'

export const idHeader = idHeaderIn('"headers"')

export interface RowsToDecode extends Pick<RowsToEncode, 'picked'> {
  /** A SQL relation with the `rowId` of some rows, their value, which is not NULL, and their `idHeader`. */
  readonly from: string
  readonly limit?: number | undefined
  readonly scope?: Scope
  readonly watched?: readonly ColumnPlace[]
}

export async function decodeRows(
  job: Job,
  { from, limit = 2 ** 40, scope = 'all', watched = [], picked }: RowsToDecode,
  trial: Trial,
  { typing }: FieldServices,
): Promise<DecodedRows> {
  const folder = `bayou decoded ${crypto.randomUUID()}`
  const sql = `FROM ${from} LIMIT ${limit}`
  let calls = 0
  const { keyFormat: _, ...config } = trial.config
  const attempt = async (options: ValueOptions): Promise<{ rows: number; values: TypedValues }> => {
    const encoded = await job.encodeRows({
      sql,
      limit,
      scope,
      folder,
      watched,
      picked,
      options: serialize(options).toString('base64'),
      isFirst: calls++ === 0,
    })
    return { rows: encoded.rowCount, values: { ...(JSON.parse(encoded.values) as TypedValues), options } }
  }
  const isEmpty = (await job.select(`SELECT 1 FROM ${from} LIMIT 1`, 1, scope)).rowCount === 0
  const { file, metadata } = isEmpty
    ? { metadata: trial.table ?? newTable }
    : await job.unlessEnded(typing.run({ ...trial, config }, attempt))
  const fields = fieldsOf(metadata)
  const schema = fields.map(
    ({ name, type }) => `${literal(name)}: {name: ${literal(name)}, type: ${literal(typeText(type))}, default_value: NULL}`,
  )
  const rows = isEmpty
    ? `SELECT ${fields.map(({ name, type }) => `NULL::${typeText(type)} AS ${identifier(name)}`).join(', ')} LIMIT 0`
    : `FROM read_parquet(${literal(`${folder}/*`)}, hive_partitioning = false, schema = MAP {${schema.join(', ')}})`
  await job.execute(`CREATE VIEW ${identifier(folder)} AS ${rows}`)
  return {
    rows: identifier(folder),
    fields,
    metadata,
    rowCount: file?.rows ?? 0,
    asBytes: file?.values.asBytes ?? {},
    missed: file?.values.missed ?? [],
  }
}
