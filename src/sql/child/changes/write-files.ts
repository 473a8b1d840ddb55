/** Writes data files of a current-state table. */
import type { DuckDBConnection, DuckDBListValue } from '@duckdb/node-api'
import { TABLE } from '../../../../storage/current/debezium/moments.ts'
import { TABLES_MAX } from '../../../../storage/current/debezium/source-tables.ts'
import type { RowFlaw } from '../../../../storage/current/table-format.ts'
import { addColumnStats } from '../../../../storage/delta/column-stats.ts'
import { topicFields } from '../../../../storage/delta/schema.ts'
import { readFooter } from '../../../../storage/parquet/byte-source.ts'
import type { DeltaField, DeltaType } from '../../../../storage/parquet/foreign/json-text.ts'
import { statsOfFooter } from '../../../../storage/parquet/format/column-stats.ts'
import { fieldIdOf, rootId } from '../../../../storage/parquet/format/field-ids.ts'
import type { RowsToWrite, WrittenFile } from '../../changes/calls.ts'
import { flawsColumn, hiddenPrefix, keyColumn, messageColumns, momentColumns, storedColumns } from '../../changes/columns.ts'
import { identifier, literal } from '../../sql-text.ts'
import { localReader } from './local-reader.ts'

const ROW_GROUP_BYTES = 32 * 1024 * 1024
/** DuckDB's defaults try dictionaries of up to a fifth of the rows, and take 50 % more time for 7 % fewer bytes. */
const [DICTIONARY_ENTRIES, ZSTD_LEVEL] = [2000, 1]

export async function writeFiles(
  connection: DuckDBConnection,
  { rows, columns, lost, pieces, isInOrder = false, compression }: RowsToWrite,
): Promise<WrittenFile[]> {
  const all = [...columns, ...storedColumns]
  const key = keyColumn.name
  // If the table has the columns of a topic, a message that is stored as bytes is in the ordinary column `value`.
  const message = topicFields.every(field => columns.some(({ name }) => name === field.name)) ? 'value' : messageColumns[0].name
  const write = async (from: string, number: number): Promise<WrittenFile[]> => {
    const path = `written ${number}.parquet`
    const copy = async (some: readonly DeltaField[]): Promise<number> => {
      const items = some.map(({ name, physicalName }) => `${identifier(name)} AS ${identifier(physicalName)}`)
      const sql = `COPY (SELECT ${items.join(', ')} FROM ${from}) TO '${path}' (${parquetOptions(some, compression)})`
      return (await connection.run(sql)).rowsChanged
    }
    if ((await copy(all)) === 0) return []
    const file = await describe(connection, path, lost, message, all)
    // The topic may have lost a nested column because an erasure has dropped the name of a member.
    const needed = all.filter(({ name, type }) => type.kind === 'primitive' || file.facts.empty?.includes(name) !== true)
    if (needed.length < all.length) await copy(needed)
    return [file]
  }
  // Nothing depends on the order within a file. It helps compression, but is not worth a sort for each change.
  if (pieces === 1) return await write(rows, 0)
  const shares = Array.from({ length: pieces - 1 }, (_, at) => (at + 1) / pieces)
  const found = await connection.runAndReadAll(`SELECT hex(unnest(quantile_disc(${key}, [${shares.join(', ')}]))) FROM ${rows}`)
  const starts = ['', ...new Set(found.getRows().map(([hex]) => hex as string))]
  const files: WrittenFile[] = []
  for (const [at, start] of starts.entries()) {
    const below = at + 1 < starts.length ? ` AND ${key} < unhex('${starts[at + 1]}')` : ''
    files.push(...(await write(`${rows} WHERE ${key} >= unhex('${start}')${below}${isInOrder ? '' : ` ORDER BY ${key}`}`, at)))
  }
  return files
}

/** The options of a COPY that writes data files with these columns. The setting `preserve_insertion_order` must be off. */
export function parquetOptions(columns: readonly DeltaField[], compression: RowsToWrite['compression']): string {
  const stored = columns.map(({ physicalName: name, type }) => ({ name, type }))
  return [
    `FORMAT parquet, COMPRESSION ${compression}${compression === 'zstd' ? `, COMPRESSION_LEVEL ${ZSTD_LEVEL}` : ''}`,
    `ROW_GROUP_SIZE_BYTES ${ROW_GROUP_BYTES}, DICTIONARY_SIZE_LIMIT ${DICTIONARY_ENTRIES}, WRITE_BLOOM_FILTER false`,
    `FIELD_IDS {${idsOf(stored, rootId)}}`,
  ].join(', ')
}

async function describe(
  connection: DuckDBConnection,
  path: string,
  lost: readonly string[],
  message: string,
  columns: readonly DeltaField[],
): Promise<WrittenFile> {
  const stored = new Map(columns.map(({ name, physicalName }) => [name, physicalName]))
  const list = [
    `lower(hex(min(${keyColumn.name})))`,
    `min(${momentColumns[2].name})::DOUBLE`,
    `count(${identifier(stored.get(message)!)})::DOUBLE`,
    `list(DISTINCT ${flawsColumn.name}) FILTER (${flawsColumn.name} IS NOT NULL)`,
    'count(*)::DOUBLE',
    ...['min', 'max'].map(end => `${end}(coalesce(${momentColumns[TABLE]!.name}, 0))::DOUBLE`),
    ...lost.map(name => `count(${identifier(stored.get(name)!)}) > 0`),
  ]
  const found = await connection.runAndReadAll(`SELECT ${list.join(', ')} FROM read_parquet(${literal(path)}, hive_partitioning = false)`)
  const row = found.getRows()[0] as [string, number, number, DuckDBListValue | null, number, number, number, ...boolean[]]
  const [key, oldestMs, values, lists, numRecords, table, lastTable, ...isFilled] = row
  const flaws = [...new Set((lists?.items ?? []).flatMap(text => JSON.parse(text as string) as RowFlaw[]))]
  await using file = await localReader(path)
  // No statistics for hidden columns, nor for these names: a table snapshot would mistake them for the record columns of a topic.
  const isStated = (name: string): boolean =>
    !name.startsWith(hiddenPrefix) && !['partition', 'offset', 'timestamp'].some(part => name === part || name === stored.get(part))
  const stated = statsOfFooter(await readFooter(file)).filter(({ path: [name] }) => isStated(name!))
  const stats = { numRecords, minValues: {}, maxValues: {}, nullCount: {} }
  addColumnStats(stated, stats.minValues, stats.maxValues, stats.nullCount)
  const empty = lost.filter((_, at) => !isFilled[at])
  const tables = lastTable === 0 ? {} : { tables: table === lastTable ? { [table]: oldestMs } : await oldestByTable(connection, path) }
  return { path, stats: JSON.stringify(stats), facts: { key, oldestMs, ...tables, values, flaws, ...(empty.length > 0 && { empty }) } }
}

/** Returns the least record timestamp in the file for each table of the source database, by the id of that table. */
async function oldestByTable(connection: DuckDBConnection, path: string): Promise<Record<number, number>> {
  const list = `coalesce(${momentColumns[TABLE]!.name}, 0)::DOUBLE, min(${momentColumns[2].name})::DOUBLE`
  const from = `read_parquet(${literal(path)}, hive_partitioning = false)`
  const found = await connection.runAndReadAll(`SELECT ${list} FROM ${from} GROUP BY 1 ORDER BY 2, 1 LIMIT ${TABLES_MAX}`)
  return Object.fromEntries(found.getRows() as [number, number][])
}

/** Assigns Parquet field ids as in the table of a topic, so that the Iceberg catalog can serve the files. */
function idsOf(fields: readonly Pick<DeltaField, 'name' | 'type'>[], parentId: number): string {
  const entries = fields.map(({ name, type }) => {
    const id = fieldIdOf(parentId, name)
    return `${identifier(name)}: ${type.kind === 'primitive' ? id : `{__duckdb_field_id: ${id}, ${idsOf(childrenOf(type), id)}}`}`
  })
  return entries.join(', ')
}

function childrenOf(type: Exclude<DeltaType, { kind: 'primitive' }>): readonly Pick<DeltaField, 'name' | 'type'>[] {
  if (type.kind === 'struct') return type.fields
  const parts = type.kind === 'array' ? { element: type.element } : { key: type.key, value: type.value }
  return Object.entries(parts).map(([name, part]) => ({ name, type: part }))
}
