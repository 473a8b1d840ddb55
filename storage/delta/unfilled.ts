/**
 * A file is *unfilled* if a column is NULL in it although a backfill would find a value for it in the message. When another program has
 * copied its rows, such a NULL must not pass for an update. The copy has no marks, so the snapshot keeps those that tell.
 */
import { isOwnDataFile } from '../paths.ts'
import { expectedGaps, foreignMark, isGap, parseMarks, parsedWish, partsOf, untypedMark } from '../values/auto/marks.ts'
import { parsedLack } from '../values/lack-marks.ts'
import type { Metadata } from './actions.ts'
import { typingOf } from './typing.ts'
import type { MarkedFile } from './typing.ts'
import { valueFieldsOf } from './value-columns.ts'

/** Returns the marks of a file of Bayou that `isUnfilled` needs. */
export function unfilledMarksOf({ key, marks }: MarkedFile): string[] {
  if (!isOwnDataFile(key)) return []
  const all = parseMarks(marks ?? untypedMark)
  // Rows of other programs count as untyped, whatever their columns have.
  const hasUntypedRows = (mark: string): boolean => mark === untypedMark && !all.includes(foreignMark)
  return all.filter(mark => hasUntypedRows(mark) || isGap(mark) || parsedWish(mark) !== null || isMisfit(mark))
}

/** `marks` are results of `unfilledMarksOf`. */
export function isUnfilled(marks: readonly string[], metadata: Metadata): boolean {
  const gaps = expectedGaps(marks, valueFieldsOf(metadata))
  return marks.some(mark => {
    const [key, value] = partsOf(mark)
    // The columns of release 0.10.0 took neither numbers in quotes nor local times.
    return isGap(mark) ? gaps[key] !== value : !isMisfit(mark) || typingOf(metadata)?.rules === undefined
  })
}

function isMisfit(mark: string): boolean {
  return parsedLack(mark)?.reason === 'type'
}
