/** Says by the Delta log which files may have messages, stored as bytes, with values that their columns lack. */
import { columnFlawsIn } from '../../../storage/delta/column-flaws.ts'
import { unpackStats } from '../../../storage/delta/column-stats.ts'
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { typingOf } from '../../../storage/delta/typing.ts'
import { eachInSteps } from '../../../storage/tasks/time-slices.ts'
import type { Steps } from '../../../storage/tasks/time-slices.ts'
import { countedMark, parseMarks, unmarkedMark } from '../../../storage/values/auto/marks.ts'
import { parsedLack } from '../../../storage/values/lack-marks.ts'
import type { Lack } from '../../../storage/values/lack-marks.ts'
import { fileColumn } from '../calls.ts'
import { NARROW_FIELDS_MAX } from '../wide-structs.ts'
import { storedName } from '../../../storage/record-names.ts'
import { isMissedBy, leavesOf, messageColumns } from './columns.ts'
import type { ColumnPlace } from './columns.ts'
import type { TopicView } from './topic-view.ts'

/** A message that SQL cannot read any better than the table has done. */
const FINAL = new Set(['moved', 'malformed', 'repeated', 'unknown-field', 'keys', 'ids'])

export class LackingFiles {
  /** The indexes of the files, by their marks. Null stands for those whose marks do not say what they lack. */
  readonly #byMarks = new Map<string | null, { readonly lacks: readonly Lack[] | null; readonly indexes: number[] }>()
  #fileCount = 0
  /** The changes to a current-state table do not tell their files. */
  #knowsFiles = true;

  static *of(view: TopicView): Steps<LackingFiles> {
    const found = new LackingFiles()
    const { table, progress, roots } = view
    // The messages of a wide table are stored as bytes because their template is too long, and decoding them takes too much memory.
    if (roots.length === 0 || (leavesOf(messageColumns(table.fields)).length > NARROW_FIELDS_MAX && isComplete(view))) return found
    found.#knowsFiles = view.records !== null
    const stale = new Set(progress?.stale)
    const isFull = new Map<string, boolean>()
    yield* eachInSteps(table.files, file => {
      const index = found.#fileCount++
      const isKnown = progress !== null && !stale.has(file) && isFull.getOrInsertComputed(file.marks ?? '', () => hasFullMarks(file))
      if (!isKnown && !mayHaveBytes(file)) return
      const lacksOf = (): Lack[] | null => (isKnown ? parseMarks(file.marks).flatMap(mark => parsedLack(mark) ?? []) : null)
      found.#byMarks.getOrInsertComputed(isKnown ? file.marks! : null, () => ({ lacks: lacksOf(), indexes: [] })).indexes.push(index)
    })
    return found
  }

  /** These return a SQL condition for the rows of the files, or null if there are none. */
  get ofAnyField(): string | null {
    return this.#having(({ reason }) => !FINAL.has(reason))
  }

  get ofFieldsWithoutColumn(): string | null {
    return this.#having(({ reason }) => !FINAL.has(reason) && reason !== 'type' && reason !== 'number')
  }

  get withMalformed(): string | null {
    return this.#having(({ reason }) => reason === 'malformed')
  }

  get isMarkedMalformed(): boolean {
    return this.#byMarks.values().some(({ lacks }) => lacks?.some(({ reason }) => reason === 'malformed') === true)
  }

  /** A full table may also lack another spelling of a field that has a column. */
  of(places: readonly ColumnPlace[]): string | null {
    return this.#having(({ reason, field }) => !FINAL.has(reason) && (field === undefined || isMissedBy(places, field)))
  }

  #having(counts: (lack: Lack) => boolean): string | null {
    const indexes = [...this.#byMarks.values()].flatMap(({ lacks, indexes: some }) => ((lacks?.some(counts) ?? true) ? some : []))
    return indexes.length === 0
      ? null
      : indexes.length === this.#fileCount || !this.#knowsFiles
        ? 'true'
        : `${fileColumn} IN (${indexes.join(', ')})`
  }
}

/** Whether the marks of a file list all that its columns lack. Those of the first releases and of other programs do not. */
export function hasFullMarks({ marks }: TableFile): boolean {
  return parseMarks(marks).includes(countedMark) && !parseMarks(marks).includes(unmarkedMark)
}

export function valuesOf({ records = Infinity, nullValues = 0 }: TableFile): number {
  return records - nullValues
}

/** The files of a current-state table count their values differently. */
function mayHaveBytes(file: TableFile): boolean {
  const { columnStats, records, isMisstated, current, names = '' } = file
  return (
    valuesOf(file) > 0 &&
    (isMisstated || current !== undefined || unpackStats(columnStats)([storedName(names, 'value')], 'string').nulls !== records)
  )
}

/** Whether the log of the topic's table says that every value is in its column. */
function isComplete({ table: { state }, progress }: TopicView): boolean {
  if (state === null || progress?.files !== 0) return false
  return typingOf(state.metadata)?.isComplete === true && columnFlawsIn(state).length === 0
}
