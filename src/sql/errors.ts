/** The errors of SQL queries. The child process of a query throws these, too. */

/** A whole statement to run instead of a refused one. */
export interface Suggestion {
  readonly label: string
  readonly sql: string
}

export type SqlErrorKind =
  /** DuckDB has refused the statement, or the statement is no query. */
  | 'invalid'
  /** A table has something that SQL cannot read. */
  | 'unsupported'
  /** The result is known to lack rows or values, or a name in the statement is ambiguous. */
  | 'incomplete'
  | 'timeout'
  | 'memory'
  | 'scan'
  | 'spill'
  | 'result'
  | 'busy'
  /** DuckDB is not installed, or SQL is turned off. */
  | 'unavailable'
  /** The process or its scratch folder has failed. */
  | 'failed'
  /** The process has ended, or DuckDB has failed while it evaluated records. The input may be the cause. */
  | 'crashed'

export class SqlError extends Error {
  override readonly name = 'SqlError'
  readonly kind: SqlErrorKind
  /** What the user can do about the error. */
  readonly hint: string | undefined
  readonly suggestions: readonly Suggestion[]

  constructor(kind: SqlErrorKind, message: string, hint?: string, suggestions: readonly Suggestion[] = []) {
    super(message)
    this.kind = kind
    this.hint = hint
    this.suggestions = suggestions
  }
}

/** Returns the error for an exceeded limit. `what` is a phrase such as `runs longer than`. */
export function pastLimit(kind: SqlErrorKind, what: string, setting: string, value: number, detail: string | null = null): SqlError {
  return new SqlError(
    kind,
    `the query ${what} ${setting} (${value})${detail === null ? '' : `: ${detail}`}`,
    `Read fewer records with "since", or raise ${setting}. For larger work, use an engine of your own on the Iceberg catalog at /iceberg.`,
  )
}

export function pastMemory(memoryBytes: number): SqlError {
  return pastLimit('memory', 'needs more memory than', 'sql.memory.bytes', memoryBytes)
}

/** For a trial of a query that may be refused. */
export function undefinedIfInvalid(error: unknown): undefined {
  if (!(error instanceof SqlError) || error.kind !== 'invalid') throw error
}
