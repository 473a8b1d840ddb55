/** The port for formats of values: bytes to typed columns with a template, and back. The formats are listed in `value-formats.ts`. */
import type { LeafValues } from './leaf-column.ts'
import type { PrintedBytes } from './printed-bytes.ts'
import type { ValueSchema } from './schema-growth.ts'
import type { TypedColumns } from './typed-columns.ts'

export interface ValueFormat {
  /** The reader for the values of one file. It adds the columns that it needs to `schema`. Formats that need a schema have none. */
  reader?(schema: ValueSchema, columns: TypedColumns): ValueReader
  /** The printer for rows of `leaves` with this template, or null if it is invalid: other programs can write anything there. */
  printer(template: Uint8Array, leaves: readonly LeafValues[]): ValuePrinter | null
}

export interface ValueReader {
  /**
   * Puts the value `bytes[start, end)` into row `row`, and sets its template. Returns whether columns and template are all that is needed to
   * write the same bytes again. If not, the columns have what fits. `bytes[start, body)` is the id of a schema, which goes into the template.
   */
  read(bytes: Uint8Array, start: number, end: number, row: number, body?: number): boolean
  /** Whether the last value was not in the format at all. Then all columns of its row are null. */
  readonly wasUnreadable?: boolean
  /** Whether this template is sure to reproduce the last value. Otherwise the caller prints the value and compares. */
  isProven(template: number): boolean
  /** Records that this template has reproduced the last value. */
  noteProof(template: number): void
}

export interface ValuePrinter {
  /** The leaves of the file that it prints from. */
  readonly leaves: readonly LeafValues[]
  /** Appends the value of a row. */
  print(out: PrintedBytes, row: number): void
}
