/** What a broker and the process of a job say to each other. Paths are relative to the scratch folder of the job. */
import type { PartitionValues } from '../../storage/delta/actions.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'
import type { SqlErrorKind } from './errors.ts'

export interface ChildLimits {
  readonly memoryBytes: number
  readonly spillBytes: number
}

/** A place where a statement names a table. */
export interface TableReference {
  /** The parts of the name, without quotes. */
  readonly path: readonly string[]
  /** In the UTF-8 bytes of the statement. The range may also have the alias. */
  readonly start: number
  readonly end: number
  readonly hasAlias: boolean
}

export interface Inspection {
  readonly references: readonly TableReference[]
  /** All parts of the names that may be columns or their fields, as they are written. */
  readonly columnNames: readonly string[]
  /** Those that are no error if their table lacks them: a subquery takes a column of the query around it, and `user` is also a function. */
  readonly unsureNames: readonly string[]
  /** Whether the statement applies a JSON function to `key` or `value`, which returns null for a BLOB. */
  readonly readsBytesAsText: boolean
}

export interface CopiedFile {
  /** Only if the table is partitioned. */
  readonly partitionValues?: PartitionValues
  /** Whether the file of `vectorPath` exists. */
  readonly hasVector?: boolean
}

/** A version of a table whose files are in the scratch folder. */
export interface CopiedTable {
  /** The name of its folder and of its view. */
  readonly id: string
  readonly fields: readonly DeltaField[]
  readonly partitionColumns: readonly string[]
  readonly files: readonly CopiedFile[]
}

/** The view of a table has these columns besides those of its schema: the index of the row's file, and the row's position in that. */
export const fileColumn = '__bayou_file'
export const rowColumn = '__bayou_row'

export function dataPath(id: string, index: number): string {
  return `${id}/${String(index).padStart(7, '0')}.parquet`
}

export function vectorPath(id: string, index: number): string {
  return `${id}/${index}.vector`
}

export interface Column {
  readonly name: string
  readonly type: string
}

export interface Selected {
  readonly columns: Column[]
  readonly rowCount: number
  /** The limit at which the rows end, if there are more. */
  readonly cutAt: 'rows' | 'bytes' | null
}

/** Of the rows of a result as JSON. */
export const resultBytesMax = 16 * 1024 * 1024

export interface Calls {
  /** Throws unless the text is one query that reads only tables. */
  inspect(input: { readonly sql: string }): Inspection
  /** Creates the view of a table, without its deleted rows. */
  mount(input: CopiedTable): null
  /** Runs statements of the broker, which may read and write the scratch folder. */
  execute(input: { readonly sql: string }): null
  /** The rows precede the answer as messages. */
  select(input: { readonly sql: string; readonly limit: number }): Selected
}

export type Call = { [Name in keyof Calls]: { readonly name: Name; readonly input: Parameters<Calls[Name]>[0] } }[keyof Calls]

export type Reply =
  /** As JSON, with commas between them. */
  | { readonly rows: string }
  | { readonly result: unknown }
  | { readonly error: { readonly kind: SqlErrorKind; readonly message: string; readonly hint: string | undefined } }
