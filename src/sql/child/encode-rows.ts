/** Encodes the values of rows to typed columns, in Parquet files that all have the same columns. */
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { deserialize } from 'node:v8'
import type { DuckDBBlobValue, DuckDBConnection } from '@duckdb/node-api'
import { recordCount } from '../../../protocol/records/batch.ts'
import { BatchBuilder } from '../../../protocol/records/encoder.ts'
import { BatchEncoder } from '../../../storage/parquet/encode.ts'
import type { EncodedFile } from '../../../storage/parquet/encode.ts'
import { RowColumns } from '../../../storage/parquet/row-columns.ts'
import { joinedMisses } from '../../../storage/values/missed-fields.ts'
import { wantedMax } from '../../../storage/values/schema/schema-dispatch.ts'
import { idHeaders } from '../../../storage/values/schema/schema-ids.ts'
import type { TypedValues, ValueOptions } from '../../../storage/values/value-encoder.ts'
import { joinedCounts } from '../../../storage/values/as-bytes-reasons.ts'
import type { EncodedRows, RowsToEncode } from '../calls.ts'
import { isMissedBy } from '../fields/columns.ts'
import { MemberPicker } from './picked-members.ts'

/** The most bytes of records per file. A file is held in memory until it is complete. */
const FILE_BYTES = 32 * 1024 * 1024
/** The first file of the first attempt is small: it only serves to find out which schemas the values need. */
const FIRST_FILE_BYTES = 256 * 1024
const BATCH_BYTES = 1024 * 1024
const headerName = idHeaders.value.toString()

export async function encodeRows(
  connection: DuckDBConnection,
  { sql, folder, options, isFirst, watched, picked }: RowsToEncode,
): Promise<EncodedRows> {
  await rm(folder, { recursive: true, force: true })
  await mkdir(folder)
  const columns = new RowColumns()
  const judged = new Map<string, boolean>()
  const isWatched = (field: string): boolean => judged.getOrInsertComputed(field, () => isMissedBy(watched, field))
  let values = { ...(deserialize(Buffer.from(options, 'base64')) as ValueOptions), ...(watched.length > 0 && { isWatched }) }
  const files: EncodedFile[] = []
  let encoder: BatchEncoder | null = null
  let [bytes, rowCount, isCut] = [0, 0, false]
  const finish = async (): Promise<TypedValues> => {
    const file = encoder!.finish()
    await writeFile(`${folder}/${files.length}.parquet`, file.parquet ?? [])
    files.push({ ...file, parquet: null })
    values = { ...values, added: file.values!.added, maps: file.values!.maps }
    ;[encoder, bytes] = [null, 0]
    return file.values!
  }
  for await (const batch of batchesOf(connection, sql, picked && cutter(picked))) {
    ;(encoder ??= new BatchEncoder({ compression: 'snappy', packed: true, values }, columns)).append(batch)
    // Not counted by the files: one that has to be encoded again may be without its rows.
    rowCount += recordCount(batch, 0)
    const isProbe = isFirst && files.length === 0
    if ((bytes += batch.length) < (isProbe ? FIRST_FILE_BYTES : FILE_BYTES)) continue
    isCut = (await finish()).wanted.length > 0 && isProbe
    if (isCut) break
  }
  if (encoder !== null) await finish()
  const selected = { columns: [], rowCount, cutAt: isCut ? ('bytes' as const) : null }
  if (rowCount === 0) return { ...selected, values: '{}' }

  const all = files.map(file => file.values!)
  const { options: _, ...last } = all.at(-1)!
  const hasSameColumns = all.every(({ added }) => JSON.stringify(added) === JSON.stringify(last.added))
  const joined: Omit<TypedValues, 'options'> = {
    ...last,
    isFinal: !isCut && hasSameColumns && all.every(({ isFinal }) => isFinal),
    asBytes: joinedCounts(all.map(({ asBytes }) => asBytes)),
    missed: [true, false].flatMap(kind => joinedMisses(all.map(({ missed }) => missed.filter(({ field }) => isWatched(field) === kind)))),
    wanted: [...new Set(all.flatMap(({ wanted }) => wanted))].slice(0, wantedMax),
  }
  return { ...selected, values: JSON.stringify(joined) }
}

/** Returns a function that cuts a JSON object down to some fields. In an envelope of Kafka Connect, they would be in `payload`. */
function cutter({ paths, keepsEnvelopes }: NonNullable<RowsToEncode['picked']>): (value: Uint8Array) => Uint8Array {
  const picker = new MemberPicker(paths)
  const has = (value: Uint8Array, name: string): boolean => Buffer.from(value.buffer, value.byteOffset, value.length).includes(`"${name}"`)
  return value => (keepsEnvelopes && has(value, 'schema') && has(value, 'payload') ? value : (picker.pick(value, 0, value.length) ?? value))
}

/**
 * Yields the rows of `sql` as record batches. Its columns are a row id, the value, and the header with the value's schema id. The timestamp
 * of each record carries the row id, because timestamps, unlike offsets, may come in any order.
 */
async function* batchesOf(connection: DuckDBConnection, sql: string, cut?: (value: Uint8Array) => Uint8Array): AsyncGenerator<Uint8Array> {
  const result = await connection.stream(sql)
  let baseOffset = 0
  try {
    for await (const chunk of result) {
      const ids = chunk.getColumnValues(0) as bigint[]
      const [values, headers] = [1, 2].map(column => chunk.getColumnValues(column)) as [DuckDBBlobValue[], (DuckDBBlobValue | null)[]]
      for (let row = 0; row < ids.length;) {
        const builder = new BatchBuilder({ baseOffset })
        for (; row < ids.length && builder.sizeSoFar < BATCH_BYTES; row++) {
          const header = headers[row]?.bytes
          const value = (header === undefined ? cut?.(values[row]!.bytes) : undefined) ?? values[row]!.bytes
          builder.append(builder.recordCount, Number(ids[row]), null, value, header && [{ key: headerName, value: header }])
        }
        baseOffset += builder.recordCount
        yield builder.finish()
      }
    }
  } finally {
    result.closeSync()
  }
}
