/**
 * Has the kernel put JSON documents into their columns (`kernels/assembly/read/`), with the same results as `SlotFiller`. The kernel hands
 * unusual scalars and values without a column to that class. It declines a document with a key that it does not know, or a value that does
 * not fit its column.
 */
import type { Address } from '../../kernels/interface.ts'
import type { SlotFiller } from '../json-forms/slot-filler.ts'
import type { Slots } from '../json-forms/slots.ts'
import type { TypedColumns } from '../typed-columns.ts'
import { DOCUMENT_BYTES_MAX, TRACE } from './column-kernel.ts'
import type { ColumnKernel, DocumentHost } from './column-kernel.ts'
import { ReadPlan } from './read-plan.ts'

/**
 * A plan costs about as much as the reference needs for this many bytes for each of its texts. It is made once the reference has read
 * so much, which bounds the time for plans in small files, and in those whose documents keep adding fields.
 */
const BYTES_PER_TEXT = 64

export class KernelFiller implements DocumentHost {
  readonly #slots: Slots
  readonly #filler: SlotFiller
  readonly #columns: ColumnKernel | null
  #plan: ReadPlan | null = null
  /** The bytes that the reference has read since the plan was made. */
  #declinedBytes = 0

  constructor(slots: Slots, filler: SlotFiller, { kernel }: TypedColumns) {
    this.#slots = slots
    this.#filler = filler
    this.#columns = slots.documents === 'bare' ? null : kernel
  }

  /**
   * Reads the document `bytes[start, end)` into a row, and leaves the results in the `SlotFiller`. Returns the position of the document in
   * the bytes of the trace, or 0 if the kernel has declined it and left the row empty.
   */
  fill(bytes: Uint8Array, start: number, end: number, row: number): Address {
    const columns = this.#columns
    if (columns === null || end - start > DOCUMENT_BYTES_MAX) return 0
    const copy = this.#hasPlan(columns) ? columns.copy(bytes, start, end) : 0
    if (copy !== 0 && this.#read(columns, copy, copy + end - start, row)) return copy
    this.#declinedBytes += end - start
    return 0
  }

  #hasPlan(columns: ColumnKernel): boolean {
    const { version, texts } = this.#slots
    const isValid = this.#plan !== null && this.#plan.version === version
    if (this.#declinedBytes <= texts.count * BYTES_PER_TEXT) return isValid && columns.isUsable
    this.#declinedBytes = 0
    if (!columns.start() || (isValid && this.#plan!.texts === texts.count)) return columns.isUsable
    this.#plan?.free()
    this.#plan = null
    try {
      this.#plan = new ReadPlan(this.#slots, columns)
    } catch (error) {
      columns.noteTrap(error)
    }
    return columns.isUsable
  }

  #read(columns: ColumnKernel, start: Address, end: Address, row: number): boolean {
    const { bytes: memory, words } = columns.kernel
    const filler = this.#filler
    const { trace } = filler
    filler.begin(memory, end, row)
    if (trace.words !== words) [trace.words, trace.bytes] = [words, memory]
    let result = 0
    try {
      result = columns.read(this, this.#plan!.address, start, end, row)
    } catch (error) {
      columns.noteTrap(error)
    }
    if (result === 0) this.#slots.clearRow(row)
    else if ((result & 1) !== 0) filler.noteUnprintable()
    trace.first = TRACE >> 2
    trace.end = result >> 2
    return result !== 0
  }

  readScalar(slot: number, entry: number, token: Address, repetition: number): Address {
    return this.#unlessNews(this.#filler.scalar(this.#plan!.slots[slot]!, entry, token >> 2, repetition))
  }

  readWithoutColumn(id: number, token: Address, end: Address): Address {
    const { object, member } = this.#plan!.members[id]!
    return this.#unlessNews(this.#filler.withoutColumn(object, member.field, member, token >> 2, end))
  }

  /** The reference can fill the memory too, and then moves a leaf out of it. */
  #unlessNews(end: number): Address {
    return end < 0 || this.#filler.hasNews || !this.#columns!.isUsable ? 0 : end
  }

  noteWidth(slot: number, width: number): void {
    const { node } = this.#plan!.slots[slot]!
    node.widest = Math.max(node.widest, width)
  }
}
