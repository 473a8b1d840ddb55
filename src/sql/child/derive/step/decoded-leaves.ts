/** Replaces the bytes in the columns of decoded fields (`src/sql/derive/decoded-fields.ts`) by their JSON, before DuckDB reads them. */
import type { AsBytesReason } from '../../../../../storage/values/as-bytes-reasons.ts'
import { isUnresolved } from '../../../../../storage/values/documents/document-printer.ts'
import type { DocumentPrinter } from '../../../../../storage/values/documents/document-printer.ts'
import { printBase64 } from '../../../../../storage/values/documents/leaf-json.ts'
import { levelAt } from '../../../../../storage/values/leaf-column.ts'
import type { LeafColumn } from '../../../../../storage/values/leaf-column.ts'
import { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import { firstEntry } from '../../../../../storage/values/repeats.ts'
import type { Column } from '../../../fields/columns.ts'
import type { Typing } from './documents.ts'

/** Calls `fail` for each row of the file that has no JSON for a value of the leaf, with null if only a number or time in it is to blame. */
export function decodeLeaf(
  leaf: LeafColumn,
  { fields }: Column,
  { records, rows, documents }: Typing,
  fail: (row: number, reason: AsBytesReason | null) => void,
): void {
  const [bytes, out, parts] = [leaf.bytes.slice(0, leaf.used), new PrintedBytes(1024), new Map<unknown, DocumentPrinter | null>()]
  let row = 0
  // A text has the same arrays as bytes, and only its type in the file differs.
  Object.assign(leaf, { type: 'string', used: 0 })
  records.forEach((record, ofStep) => {
    if (ofStep !== rows[row]) return row < rows.length
    for (let entry = firstEntry(leaf.repeats, row); entry < firstEntry(leaf.repeats, row + 1); entry++) {
      if (levelAt(leaf, entry) < leaf.depth) continue
      const [printer, start, end] = [documents.printerOf(record, ofStep), leaf.starts[entry]!, leaf.ends[entry]!]
      if (!parts.has(printer)) parts.set(printer, printer?.partAt(fields, out) ?? null)
      const part = parts.get(printer)
      out.used = 0
      const fault = part?.print(bytes, start, end) ?? null
      if (fault !== null || part?.lost.every(isUnresolved) === false) fail(row, fault)
      // Another version of the schema may have plain bytes in the field.
      if (out.used === 0) printBase64(out, bytes, start, end)
      leaf.setBytes(entry, out.bytes, 0, out.used)
    }
    return ++row < rows.length
  })
}
