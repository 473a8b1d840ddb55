/** Runs a query, and writes its result as the data files of a Delta table, with names and types that Delta allows. */
import { rmSync } from 'node:fs'
import { basename } from 'node:path'
import type { DuckDBConnection, DuckDBType } from '@duckdb/node-api'
import { fieldOf } from '../../../storage/delta/message-fields.ts'
import type { DeltaField, DeltaType } from '../../../storage/delta/schema.ts'
import { sqlTypeKey } from '../../../storage/values/sql-types.ts'
import type { SqlType } from '../../../storage/values/sql-types.ts'
import { tablePath } from '../calls.ts'
import type { Calls, Selected } from '../calls.ts'
import { pastLimit } from '../errors.ts'
import { identifier, literal, typeText } from '../sql-text.ts'
import { parquetOptions } from './changes/write-files.ts'
import { duckdb } from './duckdb.ts'

/** How a value is stored. */
interface Stored {
  readonly type: DeltaType
  readonly sqlType?: SqlType | undefined
  readonly sql: string
  /** Whether it is or contains a value of several types. */
  readonly isMixed?: boolean
}

const { DuckDBTypeId: Id } = duckdb

/** Any other type is stored as text. HUGEINT is what `sum` makes of integers, and a value beyond BIGINT raises an error. */
const storedTypes: Partial<Record<keyof typeof Id, readonly [type: string, sqlType?: SqlType]>> = {
  BOOLEAN: ['boolean'],
  TINYINT: ['integer'],
  UTINYINT: ['integer'],
  SMALLINT: ['integer'],
  USMALLINT: ['integer'],
  INTEGER: ['integer'],
  UINTEGER: ['long'],
  BIGINT: ['long'],
  HUGEINT: ['long'],
  UBIGINT: ['decimal(20,0)'],
  FLOAT: ['float'],
  DOUBLE: ['double'],
  BLOB: ['binary'],
  DATE: ['date'],
  TIMESTAMP_TZ: ['timestamp'],
  TIMESTAMP: ['timestamp_ntz'],
  TIMESTAMP_S: ['timestamp_ntz'],
  TIMESTAMP_MS: ['timestamp_ntz'],
  TIME: ['string', 'TIME'],
  INTERVAL: ['string', 'INTERVAL'],
}

export async function writeTable(
  connection: DuckDBConnection,
  { sql, columnNames, fileBytes }: Parameters<Calls['select']>[0],
  bytesMax: number,
): Promise<Selected> {
  // A statement may run several times.
  rmSync(tablePath, { recursive: true, force: true })
  const rows = await asSubquery(connection, sql)
  const empty = await connection.run(`FROM ${rows} LIMIT 0`)
  const stored = empty.columnTypes().map((type, at) => storedAs(type, `#${at + 1}`, 0))
  const fields = fieldsOf(columnNames ?? empty.columnNames(), stored)
  const list = fields.map(({ name }, at) => `${stored[at]!.sql} AS ${identifier(name)}`)
  const options = parquetOptions(
    fields.map(field => fieldOf(field, field.name, 0)),
    'snappy',
  )
  // One thread keeps the order of rows anyway.
  await connection.run('SET preserve_insertion_order = false')
  const copy = `COPY (SELECT ${list.join(', ')} FROM ${rows}) TO ${literal(tablePath)} (${options}, FILE_SIZE_BYTES ${fileBytes}, RETURN_STATS)`
  const written = (await connection.runAndReadAll(copy)).getRows() as [path: string, rows: bigint, bytes: bigint][]
  const files = written.map(([path, count, bytes]) => ({ name: basename(path), rows: Number(count), bytes: Number(bytes) }))
  if (files.reduce((sum, { bytes }) => sum + bytes, 0) > bytesMax)
    throw pastLimit('spill', 'has a larger result than', 'sql.spill.bytes.max', bytesMax)
  const rowCount = files.reduce((sum, file) => sum + file.rows, 0)
  const mixed = fields.filter((_, at) => stored[at]!.isMixed).map(({ name }) => name)
  return { columns: [], rowCount, cutAt: null, table: { fields, mixed, files } }
}

/** The line feed ends a comment. */
async function asSubquery(connection: DuckDBConnection, sql: string): Promise<string> {
  const bytes = Buffer.from(sql)
  const semicolons = sql.includes(';') ? await connection.runAndReadAll(`SELECT start FROM sql_tokenize($1) WHERE word = ';'`, [sql]) : null
  for (const [start] of semicolons?.getRows() ?? []) bytes.write(' ', Number(start))
  return `(\n${bytes.toString()}\n)`
}

function storedAs(type: DuckDBType, value: string, depth: number): Stored {
  const item = `"item ${depth}"`
  const each = (list: string, itemType: DuckDBType): Stored => {
    const stored = storedAs(itemType, item, depth + 1)
    return { ...stored, sql: stored.sql === item ? list : `list_transform(${list}, lambda ${item}: ${stored.sql})` }
  }
  if (type.typeId === Id.LIST || type.typeId === Id.ARRAY) {
    const items = each(type.typeId === Id.LIST ? value : `(${value})[:]`, type.valueType)
    return { ...items, type: { type: 'array', elementType: items.type, containsNull: true } }
  }
  if (type.typeId === Id.MAP) {
    const [keys, values] = [each(`map_keys(${value})`, type.keyType), each(`map_values(${value})`, type.valueType)]
    const map = { type: 'map', keyType: keys.type, valueType: values.type, valueContainsNull: true } as const
    return { ...values, type: map, sql: `map(${keys.sql}, ${values.sql})` }
  }
  if (type.typeId === Id.STRUCT && type.entryCount > 0) {
    const members = type.entryTypes.map((member, at) => storedAs(member, `struct_extract_at(${value}, ${at + 1})`, depth))
    const fields = fieldsOf(type.entryNames, members)
    const entries = fields.map(({ name }, at) => `${identifier(name)}: ${members[at]!.sql}`)
    const sql = `CASE WHEN ${value} IS NOT NULL THEN {${entries.join(', ')}} END`
    return { type: { type: 'struct', fields }, sql, isMixed: members.some(({ isMixed }) => isMixed) }
  }
  // A text has no quotes, so it stays the same when its field gets a second type.
  if (type.typeId === Id.VARIANT) return { type: 'string', sql: `(${value}::JSON ->> '$')`, isMixed: true }
  if (type.alias === 'JSON') return { type: 'string', sqlType: 'JSON', sql: `${value}::VARCHAR` }
  const [name, sqlType] =
    type.typeId === Id.DECIMAL ? [`decimal(${type.width},${type.scale})`] : (storedTypes[Id[type.typeId] as keyof typeof Id] ?? ['string'])
  const target = typeText({ kind: 'primitive', name })
  return { type: name, sqlType, sql: target === type.toString() ? value : `${value}::${target}` }
}

/** Delta forbids some characters in names, and names that differ only in case. So `sum(total)` becomes `sum_total`. */
function fieldsOf(names: readonly string[], stored: readonly Stored[]): DeltaField[] {
  const taken = new Set<string>()
  return stored.map(({ type, sqlType }, at) => {
    const given = names[at] ?? ''
    const plain = (/[ ,;{}()\n\t=]/.test(given) ? given.match(/[\p{L}\p{N}_]+/gu)?.join('_') : given) || `column_${at + 1}`
    let name = plain
    for (let number = 1; taken.has(name.toLowerCase()); number++) name = `${plain}_${number}`
    taken.add(name.toLowerCase())
    return { name, type, nullable: true, metadata: sqlType === undefined ? {} : { [sqlTypeKey]: sqlType } }
  })
}
