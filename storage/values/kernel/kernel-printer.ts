/**
 * Has the kernel print the JSON values of decoded rows (`kernels/assembly/print/`). A thread has one instance of it, which holds the columns
 * of the rows that were printed last. A column is loaded when a template first names it. Of Avro and Protobuf, the kernel only decodes the
 * pages.
 */
import { isUtf8 } from 'node:buffer'
import type { Address, PrintHost } from '../../kernels/interface.ts'
import { FIRST_ADDRESS, Kernel, MIB, noteKernelError } from '../../kernels/kernel.ts'
import { kernels } from '../../kernels/switch.ts'
import { templateBytesMax } from '../typed-columns.ts'
import type { TypedRows } from '../typed-columns.ts'
import { formatOf, isJsonTemplate, valueFormats } from '../value-formats.ts'
import { ValueWriter } from '../value-writer.ts'
import { LoadedLeaves } from './loaded-leaves.ts'
import { TemplateNames } from './template-names.ts'

/** The most rows of one call of `print`. */
export const PRINTED_ROWS_MAX = 4096

/** Where the parts of the memory begin. */
const NAMES = FIRST_ADDRESS
const PROGRAMS = NAMES + 4 * MIB
const TEMPLATE = PROGRAMS + 2 * MIB
const ENDS = TEMPLATE + 2 * templateBytesMax
const OUTPUT = ENDS + 4 * PRINTED_ROWS_MAX
/** The kernel may write the texts of a template past this address. */
const OUTPUT_LIMIT = OUTPUT + 16 * MIB
const COLUMNS = OUTPUT_LIMIT + 2 * templateBytesMax
const MEMORY_BYTES = 160 * MIB
/** A memory cannot shrink, so one whose columns have taken more than this is replaced. */
const KEPT_BYTES_MAX = 24 * MIB
/** The reference checks one row after each so many bytes. It decodes the columns for that once more. */
const SAMPLE_BYTES = 128 * MIB

/** The entries of a template that has no program. */
const UNSEEN = 0
const DECLINED = 1

interface Thread {
  readonly kernel: Kernel
  readonly output: Uint8Array<ArrayBuffer>
  /** The number of the printer whose columns are in the memory, and the end of these columns. */
  owner: number
  used: Address
  uncheckedBytes: number
}

/** What a printer has in the memory. */
interface Loaded {
  readonly leaves: LoadedLeaves
  readonly names: TemplateNames
  /** The address of the rows' template ids, and the index of the first word of the programs by these ids. */
  readonly templateOf: Address
  readonly programOf: number
  rows: TypedRows | null
}

let thread: Thread | null = null
let printers = 0
/** The names and the output of the printer that is calling the kernel. */
let caller: { readonly names: TemplateNames; readonly writer: ValueWriter } | null = null

const host: PrintHost = {
  findPath: (parent, step, text, length) => caller!.names.findPath(parent, step, text, length),
  findSpelling: (column, text, length) => caller!.names.findSpelling(column, text, length),
  printOther(spelling, entry, nanos, at) {
    const { names, writer } = caller!
    if (at > OUTPUT_LIMIT) return 0
    const { leaf, print } = names.spellings[spelling]!
    writer.used = at - OUTPUT
    print(writer, leaf, entry, nanos)
    return writer.bytes === thread!.output ? OUTPUT + writer.used : 0
  },
}

const shared = new WeakMap<TypedRows['leaves'], { readonly rows: TypedRows; readonly printer: KernelPrinter | null }>()

/** Returns null if the kernel has nothing to print, or the rows can change. All spans of the same decoded rows share a printer. */
export function kernelPrinterOf(rows: TypedRows): KernelPrinter | null {
  const { leaves, templates, templateOf, generation } = rows
  if (!kernels.areUsed || generation !== undefined) return null
  const known = shared.get(leaves)
  if (known?.rows.templates === templates && known.rows.templateOf === templateOf) return known.printer
  const printer = templates.length > 0 ? new KernelPrinter({ ...rows, from: 0 }) : null
  shared.set(leaves, { rows, printer })
  return printer
}

/** Its row numbers are those of the leaves. */
export class KernelPrinter {
  readonly #rows: TypedRows
  readonly #number = ++printers
  readonly #writer = new ValueWriter(0)
  #loaded: Loaded | null = null
  #hasTrapped = false
  readonly #hasJson: boolean

  constructor(rows: TypedRows) {
    this.#rows = rows
    this.#hasJson = rows.templates.some(isJsonTemplate)
  }

  get #hasFailed(): boolean {
    return this.#hasTrapped || kernels.hasFault
  }

  /**
   * Begins an output in the memory of the kernel, and returns its writer, which prints the rows that `print` leaves out. The output is valid
   * until any printer begins the next one. Returns null if the kernel cannot be used.
   */
  begin(): ValueWriter | null {
    if (!this.#hasFailed && thread?.owner !== this.#number) this.#attempt(() => this.#load())
    if (this.#hasFailed || thread === null) return null
    this.#writer.use(thread.output)
    return this.#writer
  }

  /** The rows for the writer of `begin`, and as long as its output is valid. Their leaves are those that the kernel has decoded. */
  get rows(): TypedRows {
    const loaded = this.#loaded!
    const leafOf = (leaf: TypedRows['leaves'][number]): typeof leaf => (leaf.stored === undefined ? leaf : loaded.leaves.of(leaf).values)
    if (loaded.rows === null && !this.#hasFailed)
      this.#attempt(() => (loaded.rows = { ...this.#rows, leaves: this.#rows.leaves.map(leafOf) }))
    return this.#hasFailed ? this.#rows : loaded.rows!
  }

  /**
   * Appends the values of the rows from `from` on, until `to`, a row that the kernel declines, or an output of `bytesEnough`. Their ends go to
   * `ends`, from `firstEnd` on. Returns the next row.
   */
  print(from: number, to: number, bytesEnough: number, ends: Int32Array, firstEnd: number): number {
    const writer = this.#writer
    if (this.#hasFailed || writer.bytes !== thread!.output) return from
    const start = writer.used
    const range = [from, to, bytesEnough, ends, firstEnd] as const
    const next = this.#attempt(() => (this.#hasJson ? this.#printRows(...range) : this.#printLayouts(...range))) ?? from
    const end = next > from ? ends[firstEnd + next - from - 1]! : start
    if (end > thread!.output.length) kernels.noteFault('the printer has written past its output')
    else if (next > from && (thread!.uncheckedBytes += end - start) >= SAMPLE_BYTES) this.#check(from, start, ends[firstEnd]!)
    // Another thread can find a fault at any time, so this asks only once.
    const hasFailed = this.#hasFailed
    writer.used = hasFailed ? start : end
    return hasFailed ? from : next
  }

  #printRows(from: number, to: number, bytesEnough: number, ends: Int32Array, firstEnd: number): number {
    const { exports, words } = thread!.kernel
    const ids = this.#rows.templateOf
    const { names, templateOf, programOf } = this.#loaded!
    const end = Math.min(to, ids.length)
    let row = from
    caller = { names, writer: this.#writer }
    for (let used = this.#writer.used; row < end && used < bytesEnough; used = ends[firstEnd + row - from - 1]!) {
      if (!this.#hasProgram(ids[row]!)) break
      const [start, enough] = [OUTPUT + used, OUTPUT + bytesEnough]
      const count = exports.printRows(row, end, templateOf, programOf * 4, OUTPUT, start, enough, OUTPUT_LIMIT, ENDS) - row
      if (count === 0) break
      for (let i = 0; i < count; i++) ends[firstEnd + row - from + i] = words[ENDS / 4 + i]!
      row += count
    }
    return row
  }

  #printLayouts(from: number, to: number, bytesEnough: number, ends: Int32Array, firstEnd: number): number {
    const [writer, { output }, { rows }] = [this.#writer, thread!, this]
    let row = from
    while (row < to && writer.used < bytesEnough && writer.print(rows, row) && writer.bytes === output)
      ends[firstEnd + row++ - from] = writer.used
    // A row that has outgrown the output is left to the caller.
    if (writer.bytes !== output) writer.use(output)
    return row
  }

  /** Compares the value `[start, end)` of a row with that of the reference. */
  #check(row: number, start: number, end: number): void {
    thread!.uncheckedBytes = 0
    const reference = new ValueWriter(end - start)
    if (!reference.print(this.#rows, row) || !reference.equals(this.#writer.bytes, start, end))
      kernels.noteFault('the printer and the reference differ')
  }

  /** Returns undefined after a fault. */
  #attempt<T>(work: () => T): T | undefined {
    try {
      return work()
    } catch (error) {
      noteKernelError('printer', error)
      this.#hasTrapped = true
      return undefined
    } finally {
      caller = null
      if (thread !== null) thread.used = Math.max(thread.used, this.#loaded?.leaves.used ?? 0)
    }
  }

  /** Makes the kernel forget the columns of the printer before. */
  #load(): void {
    this.#loaded = null
    if (thread === null || thread.used - COLUMNS > KEPT_BYTES_MAX) {
      const kernel = Kernel.start(MEMORY_BYTES, { 'print-host': host })
      const output = kernel && new Uint8Array(kernel.bytes.buffer, OUTPUT, OUTPUT_LIMIT - OUTPUT)
      thread = output && { kernel, output, owner: 0, used: COLUMNS, uncheckedBytes: thread?.uncheckedBytes ?? SAMPLE_BYTES }
      if (thread === null) return
    }
    const { kernel } = thread
    const { templateOf, templates } = this.#rows
    thread.owner = this.#number
    kernel.exports.beginColumns(NAMES, PROGRAMS)
    const leaves = new LoadedLeaves(kernel, COLUMNS, templateOf.length)
    const programOf = leaves.copy(new Int32Array(templates.length + 1)) / 4
    this.#loaded = {
      leaves,
      names: new TemplateNames(kernel, this.#rows, leaves),
      templateOf: leaves.copy(templateOf),
      programOf,
      rows: null,
    }
    this.#forgetPrograms()
  }

  #forgetPrograms(): void {
    const { exports, words } = thread!.kernel
    const { programOf } = this.#loaded!
    exports.beginPrograms(PROGRAMS, TEMPLATE, this.#rows.leaves.length)
    words.fill(UNSEEN, programOf, programOf + this.#rows.templates.length + 1)
  }

  #hasProgram(id: number): boolean {
    const { words } = thread!.kernel
    const at = this.#loaded!.programOf + id
    if (id > 0 && words[at] === UNSEEN) words[at] = this.#newProgram(this.#rows.templates[id - 1]!) || DECLINED
    return words[at]! > DECLINED
  }

  #newProgram(template: Uint8Array): Address {
    const { exports, bytes } = thread!.kernel
    if (template.length > templateBytesMax || !isJsonTemplate(template) || !isUtf8(template)) return 0
    if (exports.hasSpaceFor(template.length) === 0) this.#forgetPrograms()
    if (exports.hasSpaceFor(template.length) === 0) return 0
    const end = TEMPLATE + template.length
    bytes.set(template, TEMPLATE)
    bytes[end] = bytes[end + 1] = 0
    return exports[formatOf(template) === valueFormats.jsonform ? 'formProgram' : 'markProgram'](TEMPLATE, end, this.#loaded!.names.root)
  }
}
