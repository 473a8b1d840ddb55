/** The context in which a feature serves a caller inside a broker. */
import type { Caller } from '../callers/caller.ts'
import type { SqlRunner } from '../sql/runner.ts'
import type { TableAccess } from '../topics/table-access.ts'
import type { Context } from './context.ts'
import type { LocalConnection, LocalParts } from './local-connection.ts'

export interface CallParts extends LocalParts {
  readonly tables: TableAccess
  readonly sql: SqlRunner
  /** Aborted when the broker begins to stop. */
  readonly stopping: AbortSignal
}

export interface CallContext extends Context {
  readonly kafka: LocalConnection
  readonly parts: CallParts
  readonly caller: Caller
}
