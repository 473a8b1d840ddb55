/**
 * The interface through which a job mounts tables and runs SQL over them in its child process. Only one call may be in progress at a time.
 */
import { setMaxListeners } from 'node:events'
import { statSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { topicFields } from '../../storage/delta/schema.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import { templateColumn } from '../../storage/parquet/format/typed-chunks.ts'
import { STEP_ITEMS } from '../../storage/tasks/time-slices.ts'
import { dataPath, resultPath, vectorPath } from './calls.ts'
import type { Ask, Calls, EncodedRows, Inspection, MountedFile, ResultForm, RowsToEncode, Scope, Selected } from './calls.ts'
import type { ChangeCall, ChangeCalls } from './changes/calls.ts'
import type { DuckDbProcess } from './child-process.ts'
import { TableCopy, assertCopyable } from './copy.ts'
import type { DeriveCall, DeriveCalls } from './derive/calls.ts'
import { SqlError } from './errors.ts'
import type { SchemaChange, SchemaHistory } from './fields/schema-change.ts'
import { identifier } from './sql-text.ts'
import { typedField } from './sql-types.ts'
import { mountedFileOf } from './tables.ts'
import type { Table } from './tables.ts'

const fixedColumns = [...topicFields.map(({ name }) => name), templateColumn]

export interface JobParts {
  readonly folder: string
  readonly child: Pick<DuckDbProcess, 'call'>
  readonly signal: AbortSignal
  readonly scanBytesMax: number
}

export class Job {
  /** Relative paths in statements begin here. It is emptied after the job. */
  readonly folder: string
  /** Aborted when the job has ended, with the reason. */
  readonly signal: AbortSignal
  isOpeningTables = false
  readonly #parts: JobParts
  readonly #copies = new Map<string, TableCopy>()
  #copying: Promise<void> = Promise.resolve()

  constructor(parts: JobParts) {
    this.folder = parts.folder
    this.signal = parts.signal
    this.#parts = parts
    // Each read of the store adds a listener to the signal.
    setMaxListeners(0, parts.signal)
  }

  get scanBytes(): number {
    return this.#copies.values().reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** The bytes of a large result that have been written so far. */
  get resultBytes(): number {
    return statSync(join(this.folder, resultPath), { throwIfNoEntry: false })?.size ?? 0
  }

  /** How far the job has come, for the error of its time limit. Null if it reads no table. */
  get progress(): string | null {
    if (this.isOpeningTables) return 'its tables are still being flushed or loaded, so try again'
    const sum = (count: (copy: TableCopy) => number): number => this.#copies.values().reduce((all, copy) => all + count(copy), 0)
    if (this.#copies.size === 0) return null
    return `it has read ${this.scanBytes} bytes, from ${sum(({ keys }) => keys.size)} of ${sum(({ table }) => table.files.length)} files`
  }

  /** What has been read of all versions of a table, and of its current-state table if that is given. */
  readOf({ store, location }: Table, current?: { readonly location: string } | null): { files: number; bytes: number } {
    const locations = [location, current?.location]
    const copies = [...this.#copies.values()].filter(({ table }) => table.store === store && locations.includes(table.location))
    return { files: new Set(copies.flatMap(({ keys }) => [...keys])).size, bytes: copies.reduce((sum, { bytes }) => sum + bytes, 0) }
  }

  /**
   * Returns the quoted name of a view of the rows of a table. The view has two extra columns: `__delta_bayou_file` (`fileColumn`) is an
   * index into `table.files`, and `__delta_bayou_row` (`rowColumn`) the position in that file. Nothing is read until a `select` needs it.
   * With `isTyped`, columns have the SQL types that their metadata states. With `hasMessages`, there is also `messageColumn`. Throws DeltaError.
   */
  async mount(table: Table, { isTyped = false, hasMessages = false } = {}): Promise<string> {
    const { folder, signal } = this
    const { fields, partitionColumns } = table
    const columns = isTyped ? { fields: fields.map(typedField), storedFields: fields } : { fields }
    const id = `bayou table ${this.#copies.size}`
    this.#copies.set(id, new TableCopy(table, { folder, id, signal, unlessEnded: read => this.unlessEnded(read) }))
    const mountedFile = (file: TableFile): MountedFile => {
      assertCopyable(file)
      return mountedFileOf(file, table)
    }
    const filesFrom = (at: number): MountedFile[] => table.files.slice(at, at + STEP_ITEMS).map(mountedFile)
    await this.unlessEnded(
      this.#parts.child.call('mount', { id, ...columns, partitionColumns, fixedColumns, hasMessages, files: filesFrom(0) }),
    )
    for (let at = STEP_ITEMS; at < table.files.length; at += STEP_ITEMS)
      await this.unlessEnded(this.#parts.child.call('addFiles', filesFrom(at)))
    return identifier(id)
  }

  /**
   * Copies the complete files of a table, and returns their paths. Rejects with FileGoneError, StoreError, DeltaError, or the reason of the
   * signal.
   */
  async download(table: Table): Promise<{ readonly path: string; readonly vectorPath?: string }[]> {
    const { folder, signal } = this
    const { files } = table
    const id = `bayou table ${this.#copies.size}`
    this.#copies.set(id, new TableCopy(table, { folder, id, signal, unlessEnded: read => this.unlessEnded(read) }))
    for (const file of files) assertCopyable(file)
    await mkdir(join(folder, id))
    const ranges = files.map(({ objectBytes }, index) => [index, 0, objectBytes, 0] as const)
    await (this.#copying = this.#supply({ id, kind: 'excerpts', ranges, bytesLeft: 0, largest: [] }))
    await (this.#copying = this.#supply({ id, kind: 'vectors', files: [...files.keys()] }))
    return files.map(({ deletionVector }, index) => ({
      path: dataPath(id, index),
      ...(deletionVector !== null && { vectorPath: vectorPath(id, index) }),
    }))
  }

  /** Writes the result of a statement into a Parquet file. Fetches data and rejects as `selectJson` does. */
  async save(sql: string, path: string): Promise<void> {
    const supply = (ask: Ask): Promise<void> => (this.#copying = this.#supply(ask))
    await this.unlessEnded(this.#parts.child.call('save', { sql, path }, { rows: [], supply }))
  }

  changes<Name extends keyof ChangeCalls>(name: Name, input: Parameters<ChangeCalls[Name]>[0]): Promise<ReturnType<ChangeCalls[Name]>> {
    return this.unlessEnded(this.#parts.child.call('changes', { name, input } as ChangeCall)) as Promise<ReturnType<ChangeCalls[Name]>>
  }

  derive<Name extends keyof DeriveCalls>(name: Name, input: Parameters<DeriveCalls[Name]>[0]): Promise<ReturnType<DeriveCalls[Name]>> {
    return this.unlessEnded(this.#parts.child.call('derive', { name, input } as DeriveCall)) as Promise<ReturnType<DeriveCalls[Name]>>
  }

  /** Checks the statement of a user. */
  inspect(sql: string): Promise<Inspection> {
    return this.unlessEnded(this.#parts.child.call('inspect', { sql }))
  }

  /** Asks about a statement, without reading any table. */
  ask<Name extends 'withParameters' | 'isVolatile' | 'mentions' | 'plan' | 'uses'>(
    name: Name,
    input: Parameters<Calls[Name]>[0],
  ): Promise<ReturnType<Calls[Name]>> {
    return this.unlessEnded(this.#parts.child.call(name, input))
  }

  /** For statements of the broker only: they may write into the folder, and cannot read the rows of tables. */
  async execute(sql: string): Promise<void> {
    await this.unlessEnded(this.#parts.child.call('execute', { sql }))
  }

  /** Encodes the values that a statement selects into typed columns. Fetches data and rejects as `selectJson` does. */
  encodeRows(input: RowsToEncode): Promise<EncodedRows> {
    const supply = (ask: Ask): Promise<void> => (this.#copying = this.#supply(ask))
    return this.unlessEnded(this.#parts.child.call('encodeRows', input, { rows: [], supply }))
  }

  compareSchemas(history: SchemaHistory): Promise<SchemaChange[]> {
    return this.unlessEnded(this.#parts.child.call('compareSchemas', history))
  }

  /** Like `selectJson`, but parses the rows. Only for small results. */
  async select(sql: string, limit: number, scope: Scope = 'all'): Promise<Selected & { readonly rows: unknown[][] }> {
    const selected = await this.selectJson(sql, limit, scope)
    return { ...selected, rows: JSON.parse(`[${selected.rows.join(',')}]`) as unknown[][] }
  }

  /**
   * Runs a SELECT. Fetches the columns and row groups that it needs, unless an earlier statement has. A statement of a user must have
   * passed `inspect`. Each of `rows` is the JSON of some rows, with commas between them. Also rejects with the errors of copying:
   * FileGoneError, StoreError and DeltaError. The job can go on after a FileGoneError.
   */
  async selectJson(
    sql: string,
    limit: number,
    scope: Scope = 'query',
    form: ResultForm = {},
  ): Promise<Selected & { readonly rows: string[] }> {
    const rows: string[] = []
    const supply = (ask: Ask): Promise<void> => (this.#copying = this.#supply(ask))
    return { ...(await this.unlessEnded(this.#parts.child.call('select', { sql, limit, scope, ...form }, { rows, supply }))), rows }
  }

  async #supply(ask: Ask): Promise<void> {
    this.signal.throwIfAborted()
    const { scanBytesMax } = this.#parts
    if ('ranges' in ask) {
      const asked = ask.ranges.reduce((sum, [, start, end]) => sum + Math.max(0, end - start), 0)
      const bytes = this.scanBytes + Math.max(asked, ask.bytesLeft)
      if (bytes > scanBytesMax) throw pastScan(bytes, scanBytesMax, ask.largest)
    }
    await this.#copies.get(ask.id)!.supply(ask)
  }

  /** To be awaited before going through the files of a table. If it has many, other requests run first. */
  async pauseFor({ files, log }: Table): Promise<void> {
    if (files.length > STEP_ITEMS) await this.unlessEnded(log.clock.sleep(0))
  }

  /** Settles as `work` does, or rejects as soon as the job has ended. */
  unlessEnded<T>(work: Promise<T>): Promise<T> {
    const { signal } = this
    return new Promise((resolve, reject) => {
      const end = (): void => reject(signal.reason as Error)
      if (signal.aborted) end()
      signal.addEventListener('abort', end)
      void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', end))
    })
  }

  /** Resolves when no copy writes to the folder. */
  async whenIdle(): Promise<void> {
    await Promise.allSettled([this.#copying])
  }
}

function pastScan(bytes: number, bytesMax: number, largest: readonly (readonly [name: string, bytes: number])[]): SqlError {
  const columns = largest.map(([name, size]) => `${identifier(name)} has ${size} bytes`).join(', ')
  return new SqlError(
    'scan',
    `the query needs at least ${bytes} bytes of its tables, more than sql.scan.bytes.max (${bytesMax})`,
    `${columns === '' ? '' : `Name fewer columns (${columns}). `}Read fewer files: with "since", with a LIMIT, or with a WHERE that compares ` +
      'timestamp, "offset" or a field that grows with a constant. Or raise sql.scan.bytes.max. For larger work, use an engine of your own on ' +
      'the Iceberg catalog at /iceberg.',
  )
}
