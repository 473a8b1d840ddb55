/**
 * Collects the marks of a data file that is being written, for its footer. Marks are short texts that say how the file's rows were typed,
 * and so whether it needs a backfill (`values/auto/marks.ts`).
 */
import {
  foreignMark,
  isUncounted,
  parseMarks,
  printMarks,
  thinnedMark,
  typingKey,
  uncountedMark,
  unmarkedMark,
  untypedMark,
} from '../values/auto/marks.ts'
import { parsedCandidateMark, printCandidateMarks } from '../values/auto/candidate-marks.ts'
import type { CandidateMark } from '../values/auto/candidate-types.ts'
import { isLackMark, withFewLacks } from '../values/lack-marks.ts'
import { isOwnFooter, ownValueOf } from './format/footer.ts'
import type { ParquetFooter } from './format/footer.ts'
import { hasTemplates, typedSchemaOf } from './format/typed-reader.ts'

/** Returns the marks of a file's rows. A file without marks may have been written by any program. */
export function marksOf(footer: ParquetFooter): string[] {
  const marks = parseMarks(ownValueOf(footer, typingKey) ?? undefined)
  return marks.length > 0 ? marks : [untypedMark, ...(typedSchemaOf(footer).leaves.length > 0 ? [foreignMark] : [])]
}

export class FileMarks {
  readonly #marks = new Set<string>()
  readonly #candidates: CandidateMark[] = []
  #sourceRows = 0

  add(marks: readonly string[]): void {
    for (const mark of marks) {
      const candidate = parsedCandidateMark(mark)
      if (candidate === null) this.#marks.add(mark)
      else this.#candidates.push(candidate)
    }
  }

  /** To be called for each file from which some or all rows are copied. */
  addSource(footer: ParquetFooter): void {
    const marks = marksOf(footer)
    this.add(isUncounted(marks.join(' ')) ? [...marks, uncountedMark] : marks)
    if (!isOwnFooter(footer) && hasTemplates(footer) && marks.includes(untypedMark)) this.#marks.add(unmarkedMark)
    this.#sourceRows += footer.rows
  }

  /**
   * Returns the marks as text for the footer of a file with `rows` rows. Undefined if no row was typed with `auto`, and no value lacks a
   * column.
   */
  textFor(rows: number): string | undefined {
    if ([...this.#marks].every(mark => mark === untypedMark || mark === foreignMark)) return undefined
    const share = rows < this.#sourceRows ? rows / this.#sourceRows : 1
    const thinned = share < 1 && this.#marks.values().some(isLackMark) ? [thinnedMark] : []
    return printMarks([...withFewLacks(this.#marks), ...thinned, ...printCandidateMarks(this.#candidates, share)])
  }
}
