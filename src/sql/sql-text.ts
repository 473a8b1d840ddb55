/** Names, texts and Delta types in DuckDB's SQL. */
import type { DeltaField, DeltaType } from '../../storage/parquet/foreign/json-text.ts'

export function identifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

/** DuckDB ignores the case of ASCII letters in names, even in quotes, and of no others. */
export function folded(name: string): string {
  return name.replace(/[A-Z]+/g, letters => letters.toLowerCase())
}

/** Without a column of that name, DuckDB reads these as functions that describe its session. */
export const SESSION_NAMES: readonly string[] = [
  'user',
  'current_user',
  'session_user',
  'current_role',
  'current_catalog',
  'current_schema',
]

export function literal(text: string | null): string {
  if (text === null) return 'NULL'
  const quoted = `'${text.replaceAll("'", "''")}'`
  // NUL would end the statement.
  return text.includes('\0') ? `(${quoted.replaceAll('\0', "' || chr(0) || '")})` : quoted
}

const primitives: Readonly<Record<string, string>> = {
  string: 'VARCHAR',
  binary: 'BLOB',
  byte: 'TINYINT',
  short: 'SMALLINT',
  long: 'BIGINT',
  timestamp: 'TIMESTAMP WITH TIME ZONE',
  timestamp_ntz: 'TIMESTAMP',
  void: 'INTEGER',
}

/**
 * Returns a Delta type in SQL. Names of primitives are not escaped, so the type must come from `fieldOf`, which checks a column of a Delta
 * schema and admits only known names.
 */
export function typeText(type: DeltaType, naming: keyof Pick<DeltaField, 'name' | 'physicalName'> = 'name'): string {
  switch (type.kind) {
    case 'primitive':
      return primitives[type.name] ?? type.name.toUpperCase().replaceAll(/\s/g, '')
    case 'array':
      return `${typeText(type.element, naming)}[]`
    case 'map':
      return `MAP(${typeText(type.key, naming)}, ${typeText(type.value, naming)})`
    case 'struct':
      return `STRUCT(${type.fields.map(field => `${identifier(field[naming])} ${typeText(field.type, naming)}`).join(', ')})`
  }
}
