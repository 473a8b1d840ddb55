/** Creates the view of a copied table: the columns of its Delta schema, whatever each file has, without the rows of deletion vectors. */
import { readFile } from 'node:fs/promises'
import type { DuckDBConnection } from '@duckdb/node-api'
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { dataPath, fileColumn, rowColumn, vectorPath } from '../calls.ts'
import type { CopiedTable } from '../calls.ts'
import { SqlError } from '../errors.ts'
import { identifier, literal, typeText } from '../sql-text.ts'

/** In DuckDB 2.0.0 it fails on a filter by `file_index`, as for a partition column, below a LIMIT. */
export const disabledOptimizers = 'late_materialization'

export async function mount(connection: DuckDBConnection, table: CopiedTable): Promise<void> {
  await assertNamesMatchIds(connection, table)
  const { id, files } = table
  let rows = files.length === 0 ? noRows(table) : rowsOfFiles(table)
  if (files.some(file => file.hasVector)) {
    const deleted = await loadDeletedRows(connection, table)
    rows = `FROM (${rows}) ANTI JOIN ${deleted} USING (${fileColumn}, ${rowColumn})`
  }
  await connection.run(`CREATE VIEW ${identifier(id)} AS ${rows}`)
}

function noRows({ fields }: CopiedTable): string {
  const columns = fields.map(({ name, type }) => `NULL::${typeText(type)} AS ${identifier(name)}`)
  return `SELECT ${columns.join(', ')}, 0::UBIGINT AS ${fileColumn}, 0::BIGINT AS ${rowColumn} WHERE false`
}

/** The columns of the files are read as c0, c1, …, so that none hides `file_index` or `file_row_number`. */
function rowsOfFiles({ id, fields, partitionColumns, files }: CopiedTable): string {
  const schema: string[] = []
  const columns = fields.map(({ name, physicalName, type }, index) => {
    const stored = `{name: 'c${index}', type: ${literal(typeText(type, 'physicalName'))}, default_value: NULL}`
    schema.push(`${literal(physicalName)}: ${stored}`)
    if (!partitionColumns.some(column => column.toLowerCase() === name.toLowerCase()))
      return `${renamed(whole(`c${index}`, type), type, 0)} AS ${identifier(name)}`
    // Source: Delta PROTOCOL, "Partition Value Serialization". An empty text is null.
    const values = files.map(({ partitionValues }) => literal(partitionValues?.[physicalName] || null))
    const list = `[${values.join(', ')}]::VARCHAR[]`
    const typed = typeText(type) === 'BLOB' ? `list_transform(${list}, lambda text: encode(text))` : `${list}::${typeText(type)}[]`
    return `(${typed})[file_index::BIGINT + 1] AS ${identifier(name)}`
  })
  const source = `read_parquet(${allFiles(id)}, hive_partitioning = false, schema = MAP {${schema.join(', ')}})`
  return `SELECT ${columns.join(', ')}, file_index AS ${fileColumn}, file_row_number AS ${rowColumn} FROM ${source}`
}

/** DuckDB sorts the names, which have the order of the indexes. */
function allFiles(id: string): string {
  return literal(`${id}/*.parquet`)
}

/** Keeps DuckDB from reading single fields of the column: 2.0.0 fails at that if the files differ in their fields. */
function whole(column: string, type: DeltaType): string {
  return type.kind === 'primitive' && type.name !== 'variant' ? column : `(CASE WHEN ${column} IS NOT NULL THEN ${column} END)`
}

/** With column mapping, the fields of structs have other names in the files. */
function renamed(value: string, type: DeltaType, depth: number): string {
  if (type.kind === 'primitive' || typeText(type) === typeText(type, 'physicalName')) return value
  const item = `item${depth}`
  if (type.kind === 'array') return `list_transform(${value}, lambda ${item}: ${renamed(item, type.element, depth + 1)})`
  if (type.kind === 'map') {
    const entry = `{key: ${renamed(`${item}['key']`, type.key, depth + 1)}, value: ${renamed(`${item}['value']`, type.value, depth + 1)}}`
    return `map_from_entries(list_transform(map_entries(${value}), lambda ${item}: ${entry}))`
  }
  const fields = type.fields.map(
    field => `${identifier(field.name)}: ${renamed(`${value}[${literal(field.physicalName)}]`, field.type, depth)}`,
  )
  return `CASE WHEN ${value} IS NOT NULL THEN {${fields.join(', ')}} END`
}

/** Columns are found by name. With column mapping by id, a file may have another name for one, which would read as null. */
async function assertNamesMatchIds(connection: DuckDBConnection, { id, fields, files }: CopiedTable): Promise<void> {
  const byId = new Map(fields.flatMap(withNested).flatMap(field => (field.id === undefined ? [] : [[field.id, field] as const])))
  if (byId.size === 0 || files.length === 0) return
  const stored = await connection.runAndReadAll(
    `SELECT DISTINCT field_id, name FROM parquet_schema(${allFiles(id)}) WHERE field_id NOT NULL`,
  )
  for (const [fieldId, name] of stored.getRows()) {
    const field = byId.get(Number(fieldId))
    if (field !== undefined && field.physicalName !== name)
      throw new SqlError('unsupported', `a data file has the column "${field.name}" under its id, but not under its physical name`)
  }
}

function withNested(field: DeltaField): DeltaField[] {
  const below = (type: DeltaType): DeltaField[] => {
    if (type.kind === 'struct') return type.fields.flatMap(withNested)
    return type.kind === 'array' ? below(type.element) : type.kind === 'map' ? [...below(type.key), ...below(type.value)] : []
  }
  return [field, ...below(field.type)]
}

/** Returns the name of a table with the positions of the deleted rows. */
async function loadDeletedRows(connection: DuckDBConnection, { id, files }: CopiedTable): Promise<string> {
  const { DeletedRows } = await import('../../../storage/parquet/deleted-rows.ts')
  const name = `${id}_deleted`
  await connection.run(`CREATE TABLE ${identifier(name)} (${fileColumn} UBIGINT, ${rowColumn} BIGINT)`)
  const appender = await connection.createAppender(name)
  for (const [index, { hasVector }] of files.entries()) {
    if (hasVector !== true) continue
    const footer = await connection.runAndReadAll('SELECT num_rows FROM parquet_file_metadata($1)', [dataPath(id, index)])
    const rows = Number(footer.value(0, 0))
    const deleted = new DeletedRows(await readFile(vectorPath(id, index)), rows)
    for (let row = 0; row < rows; row++) {
      if (!deleted.has(row)) continue
      appender.appendUBigInt(BigInt(index))
      appender.appendBigInt(BigInt(row))
      appender.endRow()
    }
  }
  appender.closeSync()
  return identifier(name)
}
