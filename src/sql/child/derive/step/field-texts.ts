/**
 * Passes the producer's text of some fields to the statement of a derived topic, for JSON paths and for `unnest` (ADR 24). The texts of a
 * record are the value of one row in a Parquet file, which lies beside the file with its typed fields.
 */
import { RangeCopier } from '../../../../../protocol/records/copy.ts'
import { isText, wellFormed } from '../../../../../storage/values/json/json-syntax.ts'
import { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import { elementName, elementSeparator, separator, textsName } from '../../../derive/plan.ts'
import type { SourceShape } from '../../../derive/plan.ts'
import { literal } from '../../../sql-text.ts'
import { FieldLocator, NoteTaker, append } from '../json/field-locator.ts'
import type { Documents, DocumentFailure } from './documents.ts'
import { withLastValues } from '../../last-values.ts'
import { Field } from '../json/member-finder.ts'
import { relationOf } from '../relations.ts'
import type { StepRecords } from './step-records.ts'
import { writeValues } from './typed-records.ts'

const SUFFIX = ' texts'

export class FieldTexts {
  /** The records whose texts are not known, by row number. */
  readonly failed = new Map<number, DocumentFailure>()
  readonly #out = new PrintedBytes()
  /** The texts of a record lie between the bound with its row number and the next one. */
  readonly #bounds: Int32Array

  /** `isParsed`: whether the statement has JSON functions. */
  constructor({ texts = [], anyCase }: SourceShape, records: StepRecords, documents: Documents, isParsed: boolean) {
    const root = new Field('', { anyCase: new Set(anyCase) })
    const [out, reader, copier] = [this.#out, new FieldLocator(root, new NoteTaker()), new RangeCopier()]
    const fields = texts.map(text => text && reader.root.at(text.path))
    const bounds: number[] = []
    const add = (start: number, end: number): void => {
      const other = isParsed ? withLastValues(reader.bytes, start, end) : null
      out.reserve(end - start)
      if (other === null) append(out, copier, reader.bytes, start, end)
      else out.append(other, 0, other.length)
    }
    const paths = texts.filter(text => text !== null)
    const read = documents.readerOf(reader, paths, () => true, isParsed)
    const print = (failure: DocumentFailure | undefined): DocumentFailure | undefined => {
      if (typeof failure === 'string') return failure
      for (let at = 0; at < fields.length; at++) {
        const field = fields[at]!
        if (at > 0) out.ascii(separator)
        if (field === null || !reader.has(field)) continue
        if (reader.hasControl(field)) return 'malformed'
        const { form } = texts[at]!
        if (form === 'json') add(field.start, field.end)
        else if (!reader.findElements(field, bounds)) failure = [...(failure ?? []), texts[at]!]
        if (form === 'count') out.ascii(String(bounds.length / 2))
        for (let index = 0; form === 'elements' && index < bounds.length; index += 2) {
          if (index > 0) out.ascii(elementSeparator)
          add(bounds[index]!, bounds[index + 1]!)
        }
      }
      return failure
    }
    this.#bounds = new Int32Array(records.count + 1)
    records.forEach((record, row) => {
      if (row >= records.count) return false
      const start = out.used
      const failure = paths.length > 0 && record.valueStart >= 0 ? print(read(record, row, false)) : undefined
      if (failure !== undefined) this.failed.set(row, failure)
      if (!isText(out.bytes, start, out.used)) {
        const repaired = wellFormed(out.bytes.subarray(start, out.used))
        out.used = start
        out.append(repaired, 0, repaired.length)
      }
      this.#bounds[row + 1] = out.used
      return true
    })
  }

  /** Writes the texts of the records whose typed fields are in `file`. */
  writeBeside(file: string, rows: readonly number[]): void {
    writeValues(file + SUFFIX, this.#out.bytes, this.#bounds, rows)
  }
}

/** Adds the columns `textsName` and `elementName` to a SELECT of all rows of a file. `file` is SQL for its path, or null for no rows. */
export function withTexts(rows: string, file: string | null, count: number): string {
  const texts = Array.from(
    { length: count },
    (_, at) => `'${at}': nullif(split_part(decode("value"), ${literal(separator)}, ${at + 1}), '')`,
  )
  const values = relationOf({ fields: [], own: ['value'] }, file && `${file} || ${literal(SUFFIX)}`)
  return `SELECT *, NULL::VARCHAR AS ${elementName} FROM (${rows}) POSITIONAL JOIN (SELECT {${texts.join(', ')}} AS ${textsName} FROM (${values}))`
}
