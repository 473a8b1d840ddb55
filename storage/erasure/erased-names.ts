/**
 * The keys of a JSON object may be personal data, as in `{"points":{"redfox":5}}`. So an erasure drops the columns inside objects in which
 * only its rows had values. The leader remembers these columns in memory, because no stored document of an erasure may name them.
 */
import type { TableFile } from '../delta/snapshot.ts'
import { isTyped } from '../delta/typing.ts'
import { valueFieldsOf } from '../delta/value-columns.ts'
import type { MaintenanceDependencies } from '../maintenance/job.ts'
import type { RewrittenShard } from '../maintenance/rewriting.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import { jsonMark, parseMarks, valueSchemasIn } from '../values/auto/marks.ts'
import { isRepeatedStep } from '../values/repeats.ts'
import { isInKeyStruct, pathName } from '../values/value-fields.ts'
import type { ColumnPath } from '../values/value-fields.ts'

/** Maximum number of footers that one call of `unfilled` reads. */
const FILES_MAX = 256

export class ErasedNames {
  readonly #table: RewrittenShard['table']
  readonly #parquet: MaintenanceDependencies['parquet']
  /** By `pathName`. */
  readonly #suspects = new Map<string, ColumnPath>()
  /** The keys of the files that fill none of the suspects. */
  readonly #searched = new Set<string>()

  constructor(table: RewrittenShard['table'], parquet: MaintenanceDependencies['parquet']) {
    this.#table = table
    this.#parquet = parquet
  }

  /** To be called for each file with rows to erase, before it is replaced. */
  async note(file: TableFile, input: ParquetInput): Promise<void> {
    const marks = parseMarks(file.marks)
    const columns = valueFieldsOf(this.#table.snapshot.metadata)
    const isChanges = ['op', 'source'].every(wanted => columns.some(({ name }) => name === wanted))
    // A schema or a database has chosen the names of other columns.
    if (!marks.includes(jsonMark) || valueSchemasIn(marks).length > 0 || isChanges) return
    const inferred = new Set(columns.flatMap(({ name, isDeclared }) => (isDeclared === true ? [] : name)))
    for (const path of await this.#parquet.filledLeaves({ file: input }))
      if (inferred.has(path[0]!) && columnOf(path).length > 1 && !isInKeyStruct(path)) this.#suspects.set(pathName(path), path)
    this.#searched.clear()
  }

  /** Returns the columns that have lost their last value, or null if more files must be searched. Call it when the rows are gone. */
  async unfilled(open: (file: TableFile) => Promise<ParquetInput>): Promise<ColumnPath[] | null> {
    const files = [...this.#table.snapshot.allFiles()].filter(file => isTyped(file) && !this.#searched.has(file.key))
    // The successors of the erased files are the newest, and usually fill all suspects.
    for (const file of files.toReversed().slice(0, FILES_MAX)) {
      if (this.#suspects.size === 0) break
      for (const path of await this.#parquet.filledLeaves({ file: await open(file) })) this.#suspects.delete(pathName(path))
      this.#searched.add(file.key)
    }
    if (this.#suspects.size > 0 && files.length > FILES_MAX) return null
    const paths = Array.from(this.#suspects.values(), columnOf)
    this.#suspects.clear()
    return paths
  }
}

/** The path of the innermost field: that of a leaf without the steps into lists and maps at its end. */
function columnOf(path: ColumnPath): ColumnPath {
  return isRepeatedStep(path.at(-2) ?? '') ? columnOf(path.slice(0, -2)) : path
}
