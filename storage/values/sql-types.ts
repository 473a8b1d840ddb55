/**
 * The SQL types that a Delta table without further features lacks. A column of such a type is stored as a simpler one, and states its SQL type
 * in its metadata. For a list or map, that is the type of the innermost values.
 */

/** The type that stores each. `TIMESTAMP` is a time without a zone, stored as if it were in UTC unless its column is local (`local-times.ts`). */
const storedTypes = { TIMESTAMP: 'timestamp', TIME: 'string', INTERVAL: 'string', JSON: 'string' } as const

/**
 * SQL reads the last two as they are stored. `plain`: the column has had values of several SQL types, such as times with and without a zone,
 * or numbers and codes. `amount`: it is a DECIMAL because its first value was an amount in quotes.
 */
export type SqlType = keyof typeof storedTypes | 'plain' | 'amount'

/** A field by the names that its producer writes, with its SQL type. The members of a list's objects are directly below that list. */
export type FieldSqlType = readonly [path: readonly string[], type: SqlType]

/** The key in the metadata of a Delta field. */
export const sqlTypeKey = 'bayou.sql.type'

/** Other programs can write anything into the metadata of a field. */
export function sqlTypeIn(metadata: Readonly<Record<string, unknown>> | undefined): SqlType | undefined {
  const type = metadata?.[sqlTypeKey]
  return type === 'plain' || type === 'amount' || (typeof type === 'string' && Object.hasOwn(storedTypes, type))
    ? (type as SqlType)
    : undefined
}

/** Whether SQL casts the values of a leaf. A column may have changed its type since it got its SQL type. */
export function isCast(type: SqlType | undefined, leafType: string): type is keyof typeof storedTypes {
  return type !== undefined && type !== 'plain' && type !== 'amount' && storedTypes[type] === leafType
}

export function isTimeType(type: string | undefined): type is 'TIMESTAMP' | 'TIME' | 'INTERVAL' {
  return type === 'TIMESTAMP' || type === 'TIME' || type === 'INTERVAL'
}

export function joinedSqlType(a: SqlType | undefined, b: SqlType | undefined): SqlType | undefined {
  return a === undefined || b === undefined || a === b ? (a ?? b) : 'plain'
}
