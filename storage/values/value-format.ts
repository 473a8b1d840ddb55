/** The port for printing values from their typed columns and templates. The formats are listed in `value-formats.ts`. */
import type { LeafValues } from './leaf-column.ts'
import type { PrintedBytes } from './printed-bytes.ts'

export interface ValueFormat {
  /** The printer for rows of `leaves` with this template, or null if it is invalid: other programs can write anything there. */
  printer(template: Uint8Array, leaves: readonly LeafValues[]): ValuePrinter | null
}

export interface ValuePrinter {
  /** The leaves of the file that it prints from. */
  readonly leaves: readonly LeafValues[]
  /** Appends the value of a row. Returns false, and appends nothing, if another program has written what the schema cannot hold. */
  print(out: PrintedBytes, row: number): boolean | void
}
