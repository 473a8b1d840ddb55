/**
 * Decodes values that are stored as bytes into typed columns for one query, with the encoder that flushes use. The encoder runs in the
 * child process of the query.
 */
import { serialize } from 'node:v8'
import type { Trial } from '../../../storage/flush/trial-typing.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import { idHeaders } from '../../../storage/values/schema/schema-ids.ts'
import { declaredColumnsMax } from '../../../storage/values/schema-growth.ts'
import type { TypedValues, ValueOptions } from '../../../storage/values/value-encoder.ts'
import { fileColumn, rowColumn } from '../calls.ts'
import type { Scope } from '../calls.ts'
import type { Job } from '../job.ts'
import { identifier, literal, typeText } from '../sql-text.ts'
import { fieldsOf } from '../tables.ts'
import { leavesOf, messageColumns } from './columns.ts'
import type { ColumnPlace } from './columns.ts'
import type { FieldServices } from './topic-view.ts'

export interface DecodedRows extends Pick<TypedValues, 'asBytes' | 'missed'> {
  /** A relation with `fields`. Its `value` is NULL where the columns have the whole message. */
  readonly rows: string
  readonly fields: readonly DeltaField[]
  readonly rowCount: number
  /** Whether the column limit is reached, so that a schema can get no further column. */
  readonly isFull: boolean
  /** Whether `missed` names a field for watched columns that lack values, however many others it counts as `*`. */
  readonly namesWatched: boolean
}

/** A SQL expression that identifies a row by its file and its position. */
const rowId = `(${fileColumn}::BIGINT * ${2 ** 32} + ${rowColumn})`
export const idHeader = `list_filter("headers", lambda header: header['key'] = ${literal(idHeaders.value.toString())})[-1]['value']`

/** Returns a SQL join of the rows of `from`, as `t`, with their decoded rows, as `d`. */
export function joinedWith({ rows }: DecodedRows, from: string, kind: 'INNER' | 'LEFT'): string {
  return `(SELECT *, ${rowId} AS "(id)" FROM ${from}) t ${kind} JOIN ${rows} d ON t."(id)" = epoch_us(d."timestamp") // 1000`
}

export interface RowsToDecode {
  /** The SQL after FROM. It must yield at least one row of a topic's table, and each row must have a value. */
  readonly from: string
  readonly limit?: number
  readonly scope?: Scope
  readonly watched?: readonly ColumnPlace[]
}

export async function decodeRows(
  job: Job,
  { from, limit = 2 ** 40, scope = 'all', watched = [] }: RowsToDecode,
  trial: Trial,
  { typing }: FieldServices,
): Promise<DecodedRows> {
  const folder = `bayou decoded ${crypto.randomUUID()}`
  const sql = `SELECT ${rowId}, "value", ${idHeader} FROM ${from} LIMIT ${limit}`
  let calls = 0
  const { keyFormat: _, ...config } = trial.config
  const attempt = async (options: ValueOptions): Promise<{ rows: number; values: TypedValues }> => {
    const encoded = await job.encodeRows({
      sql,
      limit,
      scope,
      folder,
      watched,
      options: serialize(options).toString('base64'),
      isFirst: calls++ === 0,
    })
    return { rows: encoded.rowCount, values: { ...(JSON.parse(encoded.values) as TypedValues), options } }
  }
  const { file, metadata } = await job.unlessEnded(typing.run({ ...trial, config }, attempt))
  const fields = fieldsOf(metadata)
  const schema = fields.map(
    ({ name, type }) => `${literal(name)}: {name: ${literal(name)}, type: ${literal(typeText(type))}, default_value: NULL}`,
  )
  await job.execute(
    `CREATE VIEW ${identifier(folder)} AS FROM read_parquet(${literal(`${folder}/*`)}, hive_partitioning = false, schema = MAP {${schema.join(', ')}})`,
  )
  const leaves = leavesOf(messageColumns(fields))
  const leavesMax = config.format === 'auto' ? declaredColumnsMax : config.columnsMax
  const { asBytes, missed } = file.values
  return {
    rows: identifier(folder),
    fields,
    rowCount: file.rows,
    asBytes,
    missed,
    namesWatched: watched.length > 0,
    isFull: leaves.length >= leavesMax - 1,
  }
}
