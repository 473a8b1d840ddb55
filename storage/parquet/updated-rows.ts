/**
 * Finds the rows that are stored as bytes and whose columns another program has updated. The Delta log does not name them, so each such
 * message is put into columns again, and these are compared with the stored ones.
 */
import { unmarkedMark } from '../values/auto/marks.ts'
import { isDecimal } from '../values/decimal-type.ts'
import { doubleAt, printValue } from '../values/json/template.ts'
import { longOf } from '../values/layout/leaf-cursor.ts'
import { levelAt } from '../values/leaf-column.ts'
import type { LeafValues } from '../values/leaf-column.ts'
import { PrintedBytes } from '../values/printed-bytes.ts'
import { firstEntry } from '../values/repeats.ts'
import { leavesByPath } from '../values/typed-columns.ts'
import { ValueEncoder } from '../values/value-encoder.ts'
import type { ValueOptions } from '../values/value-encoder.ts'
import { isInKeyStruct, isInSchemaStruct, pathName, withoutTypeSuffix } from '../values/value-fields.ts'
import { marksOf } from './file-marks.ts'
import { isOwnFooter } from './format/footer.ts'
import type { ParquetFooter } from './format/footer.ts'
import { lengthAt } from './row-view.ts'
import type { RowView } from './row-view.ts'
import type { StoredRecord } from './stored-record.ts'

/** Whether another program has written some rows of the file anew. */
export function mayHaveUpdates(footer: ParquetFooter): boolean {
  return !isOwnFooter(footer) || marksOf(footer).includes(unmarkedMark)
}

/** Columns also differ from their message if a schema or a release has changed since they were filled. These say what counts as an update. */
export interface Edits {
  /** Whether the file comes from an update. The log may no longer say so, so JSON, which has no defaults, is compared anyway. */
  readonly isUpdated: boolean
  /** Whether the format has changed. Another hint can make another time or decimal of the same field. */
  readonly hasOtherFormat: boolean
  /**
   * Whether the fields were in their columns before the update. If not, a NULL proves nothing, and its row keeps the message, which may have
   * the only copy of that field.
   */
  readonly isFilled: boolean
}

/** The encoder's budget of work is that of one file, so it is replaced from time to time. */
const ROWS_PER_ENCODER = 1000

export class UpdatedRows {
  readonly #options: ValueOptions
  readonly #edits: Edits
  #encoder: ValueEncoder | null = null
  #rows = 0

  constructor(options: ValueOptions, edits: Edits) {
    this.#edits = edits
    this.#options = { ...options, isBackfill: true }
  }

  /**
   * Whether a column holds something else than the message's field. `record` has read the row. A row whose columns are all NULL counts as
   * one that was never typed, and columns that the message does not fill may belong to other programs.
   */
  has({ typed, value }: RowView, row: number, record: StoredRecord): boolean {
    if (typed?.hasTemplates !== true || lengthAt(value, row) < 0) return false
    const { isUpdated, hasOtherFormat, isFilled } = this.#edits
    if (!isUpdated && record.schemaId !== undefined) return false
    if (this.#encoder === null || this.#rows === ROWS_PER_ENCODER) [this.#encoder, this.#rows] = [new ValueEncoder(this.#options), 0]
    const at = this.#rows++
    this.#encoder.take(record, at, record.schemaId)
    const [stored, filled] = [leavesByPath(typed.leaves), leavesByPath(this.#encoder.columns.leaves)]
    let [isTyped, differs] = [false, false]
    for (const fresh of this.#encoder.columns.leaves) {
      const old = stored.get(pathName(fresh.path))
      const isWidened = old?.type === 'long' && fresh.type === 'double'
      if (old === undefined || (old.type !== fresh.type && !isWidened) || isInKeyStruct(old.path)) continue
      const [before, after] = [valuesOf(fresh, at, isWidened), valuesOf(old, typed.from + row, isWidened)]
      if (before.length === 0) continue
      isTyped ||= after.length > 0
      if (hasOtherFormat && (old.type === 'timestamp' || isDecimal(old.type))) continue
      if (isInSchemaStruct(old.path) || (before.length === after.length && before.every((text, i) => text === after[i]))) continue
      // A value that did not fit its column is in another one, such as `amount_double`, or in none.
      const isUnfit = isWidened && !before.every(text => Number.isSafeInteger(Number(text)))
      const isElsewhere = (leaf: LeafValues): boolean =>
        leaf.path.some((name, i) => name !== old.path[i] && withoutTypeSuffix(name) === withoutTypeSuffix(old.path[i] ?? '')) &&
        valuesOf(leaf, typed.from + row, false).length > valuesOf(filled.get(pathName(leaf.path)), at, false).length
      if (after.length >= before.length) differs = true
      else if (isNanosColumn(fresh, filled) || typed.leaves.some(isElsewhere)) continue
      else if (!isFilled || isUnfit) return false
      else differs ||= isUpdated
    }
    return isTyped && differs
  }
}

/** Such a column is NULL in the rows from before the first time with nanoseconds. */
function isNanosColumn({ path }: LeafValues, leaves: ReadonlyMap<string, LeafValues>): boolean {
  const [, time] = /^(.+)_nanos(?:_\d+)?$/.exec(path.at(-1)!) ?? []
  return time !== undefined && leaves.get(pathName([...path.slice(0, -1), time]))?.type === 'timestamp'
}

const printed = new PrintedBytes(256)

/** The values that a row has in a leaf, as text and without NULL. */
function valuesOf(leaf: LeafValues | undefined, row: number, asDouble: boolean): string[] {
  if (leaf === undefined) return []
  const { repeats, words, type } = leaf
  const [first, end] = [firstEntry(repeats, row), firstEntry(repeats, row + 1)]
  const values: string[] = []
  for (let entry = first; entry < end; entry++) {
    if (levelAt(leaf, entry) !== leaf.path.length) continue
    if (type === 'double') values.push(String(doubleAt(words, entry)))
    else if (asDouble) values.push(String(Number(longOf(words[entry * 2]!, words[entry * 2 + 1]!))))
    else {
      printed.used = 0
      printValue(printed, leaf, entry, 0)
      values.push(Buffer.from(printed.bytes.buffer, printed.bytes.byteOffset, printed.used).toString())
    }
  }
  return values
}
