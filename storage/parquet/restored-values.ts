/** Makes the values of messages from the typed columns of a row group, some rows at a time. */
import { PRINTED_ROWS_MAX, kernelPrinterOf } from '../values/kernel/kernel-printer.ts'
import type { KernelPrinter } from '../values/kernel/kernel-printer.ts'
import { idEnd } from '../values/schema/schema-ids.ts'
import { ValueWriter } from '../values/value-writer.ts'
import type { TypedRows } from '../values/typed-columns.ts'
import { isValid } from './arrow-views.ts'
import type { BytesView } from './arrow-views.ts'
import type { RowView } from './row-view.ts'

/** Target size of a part: small enough to still be in the CPU cache when it is copied into a batch. */
const partBytes = 256 * 1024

export class RestoredValues {
  readonly #typed: TypedRows
  readonly #stored: RowView
  readonly #kernel: KernelPrinter | null
  /** The writer for rows that the kernel cannot be used for. */
  #writer: ValueWriter | null

  /**
   * `stored`: the other columns of the same rows. `before`: an earlier instance whose buffer is reused; it must not be used afterwards.
   * Only samples of what the kernel prints are checked, so `usesKernel` is not for values that will be stored.
   */
  constructor(typed: TypedRows, stored: RowView, before: RestoredValues | null = null, usesKernel = false) {
    this.#typed = typed
    this.#stored = stored
    this.#kernel = usesKernel ? kernelPrinterOf(typed) : null
    this.#writer = before === null ? null : before.#writer
  }

  /** Returns the values of the rows [from, to), or of only the first rows if they exceed a part. The view is valid until the next call of any instance. */
  read(from: number, to: number): BytesView {
    const inKernel = this.#kernel?.begin() ?? null
    const writer = inKernel ?? (this.#writer ??= new ValueWriter(partBytes + partBytes / 4))
    const end = Math.min(to, from + PRINTED_ROWS_MAX)
    const offsets = new Int32Array(end - from + 1)
    const bits = new Uint8Array((end - from + 7) >> 3).fill(0xff)
    const first = this.#typed.from
    writer.used = 0
    let row = from
    let nulls = 0
    let nextStored = from
    while (row < end && writer.used < partBytes) {
      if (nextStored <= row) nextStored = firstValid(this.#stored.value, row, end)
      const isKernels = inKernel !== null && nextStored > row
      const next = isKernels ? this.#kernel!.print(first + row, first + nextStored, partBytes, offsets, row - from + 1) - first : row
      if (next > row) {
        row = next
        continue
      }
      const at = row - from
      const typed = isKernels ? { ...this.#kernel!.rows, from: first } : this.#typed
      if (!printValue(writer, typed, this.#stored, row++)) {
        bits[at >> 3]! ^= 1 << (at & 7)
        nulls++
      }
      offsets[at + 1] = writer.used
    }
    const length = row - from
    const validity = nulls === 0 ? null : { bits, from: 0 }
    return { kind: 'bytes', length, validity, offsets: offsets.subarray(0, length + 1), bytes: writer.bytes }
  }
}

/** The first of the rows [from, end) that is not null, or `end`. */
function firstValid(column: BytesView | null, from: number, end: number): number {
  if (column === null) return end
  const { validity } = column
  if (validity === null) return from
  for (let row = from; row < end;) {
    const bit = validity.from + row
    if (validity.bits[bit >> 3] === 0) row += 8 - (bit & 7)
    else if (isValid(validity, row)) return row
    else row++
  }
  return end
}

/** Appends the value that consumers get for a row. Returns false if it has none. */
function printValue(writer: ValueWriter, typed: TypedRows | null, stored: RowView, row: number): boolean {
  const { value } = stored
  if (value !== null && isValid(value.validity, row)) {
    writer.append(value.bytes, value.offsets[row]!, value.offsets[row + 1]!)
    return true
  }
  return typed !== null && (writer.print(typed, row) || writer.printColumns(typed, row, mayHaveKeySchema(stored, row)))
}

/**
 * Whether the row's key may have a schema. If not, a struct `keyFields` is a field of the value, as in JSON tables from before keys had
 * columns.
 */
function mayHaveKeySchema({ key, headers }: RowView, row: number): boolean {
  if (key === null || !isValid(key.validity, row)) return false
  return idEnd(key.bytes, key.offsets[row]!, key.offsets[row + 1]!) >= 0 || (headers !== null && isValid(headers.validity, row))
}
