/** Prints JSON values back from their columns and compares them, because the reader trusts its proofs (`json-forms/proofs.ts`). */
import type { RecordParts } from './schema/schema-ids.ts'
import type { TypedColumns } from './typed-columns.ts'
import { isJsonTemplate } from './value-formats.ts'
import { ValueWriter } from './value-writer.ts'

/** The first value of a file is checked, and one more after each so many bytes. */
const sampleBytes = 1024 * 1024

export class SampledCheck {
  readonly #columns: TypedColumns
  readonly #step: number
  readonly #writer = new ValueWriter(1024)
  #bytesLeft = 0

  constructor(columns: TypedColumns, checksAll: boolean) {
    this.#columns = columns
    this.#step = checksAll ? 0 : sampleBytes
  }

  /** Whether the record is a sample, and its row, which must have a template, does not reproduce its value. */
  fails({ bytes, valueStart, valueEnd }: RecordParts, row: number): boolean {
    if ((this.#bytesLeft -= valueEnd - valueStart) > 0) return false
    this.#bytesLeft = this.#step
    const columns = this.#columns
    // The readers of Avro and Protobuf use no such proofs.
    if (!isJsonTemplate(columns.templates[columns.templateOf[row]! - 1]!)) return false
    this.#writer.used = 0
    return !this.#writer.print(columns, row) || !this.#writer.equals(bytes, valueStart, valueEnd)
  }
}
