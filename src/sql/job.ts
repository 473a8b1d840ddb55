/** What the work of a job can do: copy tables into its folder, and run SQL over them in its process. One call at a time. */
import { setMaxListeners } from 'node:events'
import { join } from 'node:path'
import type { Inspection, Selected } from './calls.ts'
import type { DuckDbProcess } from './child-process.ts'
import { copyFiles } from './copy.ts'
import { pastLimit } from './errors.ts'
import { Prefetch } from './prefetch.ts'
import { deleteScratch } from './scratch.ts'
import { identifier } from './sql-text.ts'
import type { Table } from './tables.ts'

export interface JobParts {
  readonly folder: string
  readonly child: DuckDbProcess
  readonly signal: AbortSignal
  readonly scanBytesMax: number
}

export class Job {
  /** Relative paths in statements begin here. It is deleted after the job. */
  readonly folder: string
  /** Aborted when the job has ended, with the reason. */
  readonly signal: AbortSignal
  readonly #parts: JobParts
  readonly #prefetch = new Prefetch()
  #tables = 0
  #scanBytes = 0
  #copying: Promise<void> = Promise.resolve()

  constructor(parts: JobParts) {
    this.folder = parts.folder
    this.signal = parts.signal
    this.#parts = parts
    // Each read of the store listens.
    setMaxListeners(0, parts.signal)
  }

  get scanBytes(): number {
    return this.#scanBytes
  }

  /** Throws SqlError if these tables do not fit beside those that are mounted. */
  assertRoomFor(tables: readonly Table[]): void {
    const { scanBytesMax } = this.#parts
    const bytes = tables.reduce((sum, table) => sum + bytesOf(table), this.#scanBytes)
    if (bytes > scanBytesMax) throw pastLimit('scan', `reads ${bytes} bytes of data files, more than`, 'sql.scan.bytes.max', scanBytesMax)
  }

  /**
   * Copies the files of a table, and returns the quoted name of a view of its rows. `fileColumn` there is an index into `table.files`, and
   * `rowColumn` the position in that file. Rejects as `copyFiles`; the job can go on after a FileGoneError.
   */
  async mount(table: Table): Promise<string> {
    this.signal.throwIfAborted()
    this.assertRoomFor([table])
    const { folder, signal } = this
    const { fields, partitionColumns } = table
    const id = `bayou table ${this.#tables++}`
    this.#copying = copyFiles(table, {
      folder,
      id,
      signal,
      prefetched: file => this.#prefetch.get(file),
      unlessEnded: read => this.unlessEnded(read),
    }).catch(async (error: unknown) => {
      await deleteScratch(join(folder, id))
      throw error
    })
    await this.#copying
    this.#scanBytes += bytesOf(table)
    const files = table.files.map(({ partitionValues, deletionVector }) => ({
      ...(partitionColumns.length > 0 && { partitionValues }),
      ...(deletionVector !== null && { hasVector: true }),
    }))
    await this.unlessEnded(this.#parts.child.call('mount', { id, fields, partitionColumns, files }))
    return identifier(id)
  }

  /** Begins to fetch files that a later `mount` may need. */
  prefetch(table: Table, sinceMs: number): void {
    this.#prefetch.add(table, sinceMs, this.signal)
  }

  /** Checks the statement of a user. */
  inspect(sql: string): Promise<Inspection> {
    return this.unlessEnded(this.#parts.child.call('inspect', { sql }))
  }

  /** For statements of the broker only: they may write into the folder. */
  async execute(sql: string): Promise<void> {
    await this.unlessEnded(this.#parts.child.call('execute', { sql }))
  }

  /** For small results. */
  async select(sql: string, limit: number): Promise<Selected & { readonly rows: unknown[][] }> {
    const selected = await this.selectJson(sql, limit)
    return { ...selected, rows: JSON.parse(`[${selected.rows.join(',')}]`) as unknown[][] }
  }

  /** A statement of a user must have passed `inspect`. Each of `rows` is the JSON of some rows, with commas between them. */
  async selectJson(sql: string, limit: number): Promise<Selected & { readonly rows: string[] }> {
    const rows: string[] = []
    return { ...(await this.unlessEnded(this.#parts.child.call('select', { sql, limit }, rows))), rows }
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

export function bytesOf({ files }: Table): number {
  return files.reduce((sum, file) => sum + Math.max(0, file.objectBytes), 0)
}
