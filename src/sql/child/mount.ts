/**
 * Creates the DuckDB view of a table. It has the columns of the Delta schema, whichever columns each file has, and leaves out the rows that
 * deletion vectors mark as deleted.
 */
import { readFile } from 'node:fs/promises'
import type { DuckDBConnection } from '@duckdb/node-api'
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { dataPath, fileColumn, isPartitionColumn, messageColumn, printedMessage, rowColumn, vectorPath } from '../calls.ts'
import type { MountedTable } from '../calls.ts'
import { identifier, literal, typeText } from '../sql-text.ts'
import { typedValue } from '../sql-types.ts'
import { duckdb } from './duckdb.ts'
import { kindOf, typeAt } from './scan/conditions.ts'
import type { LocalFiles, Part, Supply } from './scan/local-files.ts'
import type { Order } from './scan/plan.ts'
import type { Chosen, Need } from './scan/selection.ts'

/** In DuckDB 2.0.0 this optimizer fails on a filter by `file_index` below a LIMIT. A filter on a partition column is such a filter. */
export const disabledOptimizers = 'late_materialization'

const positions = [fileColumn, rowColumn].map((name): DeltaField => ({
  name,
  physicalName: name,
  type: { kind: 'primitive', name: 'long' },
}))

const message: DeltaField = { name: messageColumn, physicalName: messageColumn, type: { kind: 'primitive', name: 'binary' } }

export interface Source {
  readonly table: MountedTable
  readonly local: LocalFiles
  readonly supply: Supply
}

/** The error message for reading a column that was not fetched. */
export function unreadColumnOf({ id }: MountedTable): string {
  return `the statement reads a column of ${id} that its plan does not name`
}

export function columnsOf({ fields, hasMessages }: MountedTable): DeltaField[] {
  return [...fields, ...positions, ...(hasMessages === true ? [message] : [])]
}

export function readsMessages({ paths }: Pick<Need, 'paths'>): boolean {
  return paths.some(([column]) => column === message)
}

/** The name of the stand-in: an empty table with the columns of the view, over which statements are planned. */
export function standInOf({ id }: MountedTable): string {
  return `${id} stand-in`
}

/** Creates the view. Other views can refer to it, but reading it is an error until `showStandIn` or `showParts` replaces it. */
export async function mount(connection: DuckDBConnection, table: MountedTable): Promise<void> {
  const columns = columnsOf(table).map(({ name, type }) => `NULL::${typeText(type)} AS ${identifier(name)}`)
  const standIn = identifier(standInOf(table))
  await connection.run(`CREATE TABLE ${standIn} AS SELECT ${columns.join(', ')} LIMIT 0`)
  await show(
    connection,
    table,
    `SELECT rows.* FROM range(1) LEFT JOIN ${standIn} AS rows ON true WHERE error('only a query can read a table')`,
  )
}

export async function showStandIn(connection: DuckDBConnection, table: MountedTable): Promise<void> {
  await show(connection, table, `FROM ${identifier(standInOf(table))}`)
}

/**
 * Points the view at the chosen parts (row groups of data files). Their *excerpts*, local Parquet files with the column chunks that are
 * needed, must have been written. If the scan has an order and some parts are left out, the view has exactly the rows of the table whose
 * sort key comes before `chosen.frontier`.
 */
export async function showParts(connection: DuckDBConnection, source: Source, need: Need, chosen: Chosen): Promise<void> {
  const { table, local } = source
  const { parts, counted, isAll, frontier } = chosen
  const paths = parts.map(({ file }) => dataPath(table.id, file))
  if (counted > 0) {
    paths.push(`${table.id}/counted.parquet`)
    local.writeRows(paths.at(-1)!, counted)
  }
  if (paths.length === 0) return await showStandIn(connection, table)
  const listOf = async (name: string, texts: readonly (string | null)[]): Promise<string> => {
    const variable = `${table.id} ${name}`
    await connection.run(`SET VARIABLE ${identifier(variable)} = $1`, [duckdb.listValue(texts)], [duckdb.LIST(duckdb.VARCHAR)])
    return `getvariable(${literal(variable)})`
  }
  const byFile: ByFile = async (name, type, textOf) => {
    const texts = await listOf(name, parts.map(textOf))
    return `(${type === 'BLOB' ? `list_transform(${texts}, lambda text: encode(text))` : `${texts}::${type}[]`})[file_index::BIGINT + 1]`
  }
  const withVectors = parts.filter(({ file }) => table.files[file]!.hasVector === true)
  const needed = new Set(need.paths.map(([column]) => column!))
  if (withVectors.length > 0) for (const position of positions) needed.add(position)
  let rows = await rowsOfFiles(table, await listOf('paths', paths), needed, byFile)
  if (withVectors.length > 0)
    rows = `FROM (${rows}) ANTI JOIN ${await loadDeletedRows(connection, source, withVectors)} USING (${fileColumn}, ${rowColumn})`
  const order = isAll ? undefined : need.stop?.order
  await show(connection, table, order === undefined ? rows : `FROM (${rows}) WHERE ${before(order, frontier)}`)
}

async function show(connection: DuckDBConnection, { id }: MountedTable, rows: string): Promise<void> {
  await connection.run(`CREATE OR REPLACE VIEW ${identifier(id)} AS ${rows}`)
}

/** Returns a SQL expression whose value depends on the part that a row comes from. `name` must be unique among these expressions. */
type ByFile = (name: string, type: string, textOf: (part: Part) => string | null) => Promise<string>

/** The columns of the files are read as c0, c1, …, so that none hides `file_index` or `file_row_number`. */
async function rowsOfFiles(table: MountedTable, paths: string, needed: ReadonlySet<DeltaField>, byFile: ByFile): Promise<string> {
  const { files } = table
  // The schema must not be empty.
  const schema = [`'bayou, no field': {name: 'none', type: 'INTEGER', default_value: NULL}`]
  const valueOf = async (field: DeltaField, index: number): Promise<string> => {
    const { name, physicalName, type } = field
    if (!needed.has(field)) return `error(${literal(unreadColumnOf(table))})::${typeText(type)}`
    if (name === fileColumn) return await byFile('file', 'BIGINT', ({ file }) => String(file))
    if (name === rowColumn) return `${await byFile('row', 'BIGINT', ({ groups }) => String(groups[0]!.firstRow))} + file_row_number`
    if (name === messageColumn) {
      const stored = `c${table.fields.findIndex(other => other.name === 'value')}`
      return `coalesce(${stored}, ${printedMessage}(${literal(table.id)}, file_index::INTEGER, file_row_number::INTEGER))`
    }
    // Source: Delta PROTOCOL, "Partition Value Serialization". An empty text is null.
    if (isPartitionColumn(table, field))
      return await byFile(`c${index}`, typeText(type), ({ file }) => files[file]!.partitionValues?.[physicalName] || null)
    const stored = table.storedFields?.[index] ?? field
    schema.push(
      `${literal(physicalName)}: {name: 'c${index}', type: ${literal(typeText(stored.type, 'physicalName'))}, default_value: NULL}`,
    )
    const value = renamed(whole(`c${index}`, type), stored.type, 0)
    return stored === field ? value : typedValue(stored, value)
  }
  const columns: string[] = []
  for (const [index, field] of columnsOf(table).entries()) columns.push(`${await valueOf(field, index)} AS ${identifier(field.name)}`)
  return `SELECT ${columns.join(', ')} FROM read_parquet(${paths}, hive_partitioning = false, schema = MAP {${schema.join(', ')}})`
}

function before({ path, isDescending }: Order, frontier: bigint | null): string {
  const key = path.map(({ name }, depth) => (depth === 0 ? identifier(name) : `[${literal(name)}]`)).join('')
  if (frontier === null) return `${key} IS NOT NULL`
  const kind = kindOf(typeAt(path))
  const number = kind === 'integer' ? key : kind === 'date' ? `${key} - DATE '1970-01-01'` : `epoch_us(${key})`
  // Infinite times have no number.
  const infinite = kind === 'integer' ? '' : `WHEN isinf(${key}) THEN ${key} = '${isDescending ? '' : '-'}infinity' `
  return `CASE ${infinite}WHEN true THEN ${number} ${isDescending ? '>' : '<'} ${frontier} END`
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

/** Returns the name of a table with the positions of the deleted rows. */
async function loadDeletedRows(connection: DuckDBConnection, { table: { id }, supply }: Source, parts: readonly Part[]): Promise<string> {
  const { DeletedRows } = await import('../../../storage/parquet/deleted-rows.ts')
  await supply({ kind: 'vectors', id, files: parts.map(({ file }) => file) })
  const name = `${id} deleted`
  await connection.run(`CREATE OR REPLACE TABLE ${identifier(name)} (${fileColumn} BIGINT, ${rowColumn} BIGINT)`)
  const appender = await connection.createAppender(name)
  for (const { file, fileRows, groups } of parts) {
    const deleted = new DeletedRows(await readFile(vectorPath(id, file)), fileRows)
    for (let row = groups[0]!.firstRow, end = groups.at(-1)!.firstRow + groups.at(-1)!.rows; row < end; row++) {
      if (!deleted.has(row)) continue
      appender.appendBigInt(BigInt(file))
      appender.appendBigInt(BigInt(row))
      appender.endRow()
    }
  }
  appender.closeSync()
  return identifier(name)
}
