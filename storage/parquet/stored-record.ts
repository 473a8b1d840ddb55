/** Presents a row of a data file as the record that consumers get, so that the encoder of typed columns can read it again. */
import { levelAt } from '../values/leaf-column.ts'
import type { LeafValues } from '../values/leaf-column.ts'
import { PrintedBytes } from '../values/printed-bytes.ts'
import type { RecordParts } from '../values/schema/schema-ids.ts'
import { isInSchemaStruct } from '../values/value-fields.ts'
import { isValid } from './arrow-views.ts'
import type { BytesView } from './arrow-views.ts'
import { RestoredValues } from './restored-values.ts'
import { timestampMsAt } from './row-view.ts'
import type { RowView } from './row-view.ts'

export class StoredRecord implements RecordParts {
  bytes: Uint8Array = new Uint8Array(0)
  timestamp = -1
  keyStart = -1
  keyEnd = -1
  valueStart = -1
  valueEnd = -1
  headerCount = 0
  headerKeyStart = -1
  headerKeyEnd = -1
  headerValueStart = -1
  headerValueEnd = -1
  /** The schema with which the value was read when the row was written. */
  schemaId: number | undefined = undefined
  readonly #out = new PrintedBytes()
  /** Start and end of the key and of the value of each header. */
  readonly #headers: number[] = []
  #header = 0
  #view: RowView | null = null
  #values: RestoredValues | null = null
  /** The values that were restored last, which begin with the row `from`. */
  #part: { readonly values: BytesView; readonly from: number } | null = null
  #ids: LeafValues | undefined = undefined

  get value(): Uint8Array {
    return this.bytes.subarray(this.valueStart, this.valueEnd)
  }

  /** Selects the rows for `read`. `view` must have its typed columns as they are stored, not message values restored from them. */
  open(view: RowView): void {
    this.#view = view
    this.#part = null
    this.#values = view.typed && new RestoredValues(view.typed, view, this.#values)
    this.#ids = view.typed?.leaves.find(({ path, type }) => type === 'long' && isInSchemaStruct(path))
  }

  read(row: number): void {
    const view = this.#view!
    const out = this.#out
    out.used = 0
    this.timestamp = timestampMsAt(view, row)
    this.keyStart = this.#append(view.key, row)
    this.keyEnd = out.used
    this.#readHeaders(view, row)
    const { value } = view
    // All parts must lie in one array, so the value is copied unless it is the only one.
    if (this.#values === null && this.keyStart < 0 && this.headerCount === 0 && value !== null && isValid(value.validity, row)) {
      this.valueStart = value.offsets[row]!
      this.valueEnd = value.offsets[row + 1]!
      this.bytes = value.bytes
    } else {
      this.valueStart = this.#values === null ? this.#append(value, row) : this.#appendRestored(this.#values, row)
      this.valueEnd = out.used
      this.bytes = out.bytes
    }
    const ids = this.#ids
    const at = (view.typed?.from ?? 0) + row
    this.schemaId = ids !== undefined && levelAt(ids, at) === ids.path.length ? ids.words[at * 2] : undefined
  }

  /** Replaces the value of the row that was read last by a JSON object of its columns. */
  readFromColumns(row: number): void {
    const view = this.#view!
    this.valueStart = this.#append(new RestoredValues(view.typed!, { ...view, value: null }, this.#values).read(row, row + 1), 0)
    this.#part = null
    this.valueEnd = this.#out.used
    this.bytes = this.#out.bytes
  }

  nextHeader(): boolean {
    if (this.#header === this.headerCount) return false
    const at = 4 * this.#header++
    this.headerKeyStart = this.#headers[at]!
    this.headerKeyEnd = this.#headers[at + 1]!
    this.headerValueStart = this.#headers[at + 2]!
    this.headerValueEnd = this.#headers[at + 3]!
    return true
  }

  rewindHeaders(): void {
    this.#header = 0
  }

  /** If the rows are read in their order, the next ones are restored too. */
  #appendRestored(values: RestoredValues, row: number): number {
    const end = this.#part === null ? -1 : this.#part.from + this.#part.values.length
    if (row >= end || row < this.#part!.from) this.#part = { values: values.read(row, row === end ? this.#view!.rows : row + 1), from: row }
    return this.#append(this.#part!.values, row - this.#part!.from)
  }

  #readHeaders({ headers, headerKey, headerValue }: RowView, row: number): void {
    this.#header = this.headerCount = 0
    if (headers === null || !isValid(headers.validity, row)) return
    for (let i = headers.offsets[row]!; i < headers.offsets[row + 1]!; i++) {
      const at = 4 * this.headerCount++
      this.#headers[at] = this.#append(headerKey, i)
      this.#headers[at + 1] = this.#out.used
      this.#headers[at + 2] = this.#append(headerValue, i)
      this.#headers[at + 3] = this.#out.used
    }
  }

  /** Returns where the bytes begin, or -1 for NULL. */
  #append(column: BytesView | null, row: number): number {
    if (column === null || !isValid(column.validity, row)) return -1
    const start = this.#out.used
    this.#out.append(column.bytes, column.offsets[row]!, column.offsets[row + 1]!)
    return start
  }
}
