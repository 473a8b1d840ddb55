/** Remembers the types of the JSON fields that statements have named, so that a repeated one examines only the new files of its topic. */
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { fileColumn } from '../calls.ts'
import { holds } from './json-fields.ts'
import type { JsonColumn } from './json-fields.ts'
import type { TopicView } from './topic-view.ts'

interface Known {
  readonly columns: readonly JsonColumn[]
  /** The files whose values are all plain JSON objects that fit the columns. */
  readonly files: ReadonlySet<string>
}

const ENTRIES_MAX = 32
const FILES_MAX = 20_000
const NEW_FILES_MAX = 1000

/** By table and paths, the least recently used first. */
const entries = new Map<string, Known>()

export class KnownFields {
  readonly #view: TopicView
  /** Null unless the statement is about all rows of the table. */
  readonly #key: string | null

  constructor(view: TopicView, paths: readonly (readonly string[])[]) {
    const { table, filter, rows, selectFrom } = view
    const isWhole =
      view.values?.format !== 'auto' &&
      view.auto.subject === undefined &&
      filter === 'true' &&
      selectFrom !== undefined &&
      !rows.startsWith('(') &&
      table.files.length <= FILES_MAX
    this.#view = view
    this.#key = isWhole ? JSON.stringify([table.state?.metadata.id, paths]) : null
  }

  /** Returns the remembered columns if they hold those that `examine` finds in the new files. It gets a SQL condition for their rows. */
  async recall(examine: (filter: string) => Promise<readonly JsonColumn[] | null>): Promise<readonly JsonColumn[] | null> {
    const known = this.#key === null ? undefined : entries.get(this.#key)
    if (known === undefined) return null
    const { files } = this.#view.table
    const added = files.flatMap((file, index) => (known.files.has(idOf(file)) ? [] : index))
    // The members of a struct, or the mixed kinds of a field, may be those of rows that were deleted or erased.
    const isStale = files.length - added.length < known.files.size && !known.columns.every(isScalar)
    if (isStale || added.length > NEW_FILES_MAX) return null
    const found = added.length === 0 ? [] : await examine(`${fileColumn} IN (${added.join(', ')})`)
    if (found === null || !holds(known.columns, found)) return null
    this.remember(known.columns)
    return known.columns
  }

  remember(columns: readonly JsonColumn[]): void {
    if (this.#key === null) return
    entries.delete(this.#key)
    entries.set(this.#key, { columns, files: new Set(this.#view.table.files.map(idOf)) })
    if (entries.size > ENTRIES_MAX) entries.delete(entries.keys().next().value!)
  }
}

function isScalar({ structure }: JsonColumn): boolean {
  return typeof structure === 'string' && structure !== 'JSON'
}

function idOf({ key, deletionVector }: TableFile): string {
  return deletionVector === null ? key : `${key} ${deletionVector.pathOrInlineDv}`
}
