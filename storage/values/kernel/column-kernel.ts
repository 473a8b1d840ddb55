/** The instance of the kernels in whose memory the typed columns of one file are filled. All readers of that file share it. */
import { RangeCopier } from '../../../protocol/records/copy.ts'
import { Arena } from '../../kernels/arena.ts'
import type { Address, ReadHost } from '../../kernels/interface.ts'
import { FIRST_ADDRESS, Kernel, MIB, SLACK_BYTES, noteKernelError } from '../../kernels/kernel.ts'
import { kernelFaults, kernels } from '../../kernels/switch.ts'
import type { LeafColumn } from '../leaf-column.ts'
import { CachedView } from '../short-ranges.ts'
import { zoneCode } from './spellings.ts'

/** Where the parts of the memory begin. The reference reads a document that is too long for its part, or whose trace is. */
export const DOCUMENT = FIRST_ADDRESS
export const DOCUMENT_BYTES_MAX = 8 * MIB - SLACK_BYTES
export const TRACE = DOCUMENT + 8 * MIB
export const TRACE_END = TRACE + 16 * MIB
const BATCH = TRACE_END + SLACK_BYTES
const BATCH_BYTES_MAX = 4 * MIB
const MEMORY_BYTES = 256 * MIB
/** A memory cannot shrink, so one whose columns have taken more than this serves no further file. */
const KEPT_BYTES_MAX = 64 * MIB
const IDLE_MAX = 2

/** What the kernel calls for the document that it is reading. */
export type DocumentHost = Omit<ReadHost, 'growLeaf' | 'findZone'>

const idle: Kernel[] = []
let caller: ColumnKernel | null = null
const host: ReadHost = {
  growLeaf: (leaf, entries, rows, bytes) => caller!.growLeaf(leaf, entries, rows, bytes),
  readScalar: (slot, entry, token, repetition) => caller!.document!.readScalar(slot, entry, token, repetition),
  readWithoutColumn: (member, token, end) => caller!.document!.readWithoutColumn(member, token, end),
  noteWidth: (slot, width) => caller!.document!.noteWidth(slot, width),
  findZone: (text, length) => zoneCode(caller!.kernel.bytes.toString('latin1', text, text + length)),
}

export class ColumnKernel {
  document: DocumentHost | null = null
  #kernel: Kernel | null = null
  #arena: Arena | null = null
  readonly #leaves: LeafColumn[] = []
  readonly #copier = new RangeCopier()
  readonly #view = new CachedView()
  #batch: Uint8Array | null = null
  /** Whether the memory has a copy of `#batch`. */
  #hasBatch = false
  #hasTrapped = false

  /** Whether the columns may be wrong, so that the reference has to fill them again. The fault may have shown in another file. */
  get hasFault(): boolean {
    return this.#hasTrapped || (this.isStarted && kernels.hasFault)
  }

  /** Whether the columns are in the memory of a kernel. */
  get isStarted(): boolean {
    return this.#kernel !== null
  }

  get kernel(): Kernel {
    return this.#kernel!
  }

  get arena(): Arena {
    return this.#arena!
  }

  /** Starts the kernel if need be. Returns false if it cannot be used. */
  start(): boolean {
    if (this.#kernel === null && kernels.areUsed) {
      this.#kernel = idle.pop() ?? Kernel.start(MEMORY_BYTES, { 'read-host': host })
      this.#arena = this.#kernel && new Arena(this.#kernel.bytes.buffer, BATCH + BATCH_BYTES_MAX + SLACK_BYTES)
    }
    return this.isUsable
  }

  get isUsable(): boolean {
    return this.#arena !== null && !this.#arena.isFull && !this.hasFault
  }

  /** Moves a leaf into the memory, unless it is there. Returns its address, which is valid only while `isUsable` holds. */
  addressOf(leaf: LeafColumn): Address {
    if (leaf.address === 0 && this.isUsable) leaf.moveInto(this.arena, this.#leaves.push(leaf) - 1)
    return leaf.address
  }

  /** Says that the next documents are in these bytes, which do not change until the next call. They are then copied at once. */
  expect(batch: Uint8Array | null): void {
    this.#batch = batch !== null && batch.length <= BATCH_BYTES_MAX ? batch : null
    this.#hasBatch = false
  }

  /** Returns the address of a copy of `bytes[start, end)`, which has at most `DOCUMENT_BYTES_MAX`. */
  copy(bytes: Uint8Array, start: number, end: number): Address {
    const memory = this.kernel.bytes
    if (bytes !== this.#batch) {
      this.#copier.copy(memory, this.#view.of(memory), DOCUMENT, bytes, start, end - start)
      return DOCUMENT
    }
    if (!this.#hasBatch) memory.set(bytes, BATCH)
    this.#hasBatch = true
    return BATCH + start
  }

  /** Has the kernel read a document that is in its memory. Returns the end of the trace, or 0. */
  read(document: DocumentHost, plan: Address, start: Address, end: Address, row: number): Address {
    // oxlint-disable-next-line typescript/no-this-alias -- for the calls of the kernel
    if (caller !== this) caller = this
    if (this.document !== document) this.document = document
    return this.#kernel!.exports.readDocument(plan, start, end, row, TRACE, TRACE_END)
  }

  growLeaf(leaf: number, entries: number, rows: number, bytes: number): number {
    this.#leaves[leaf]!.reserve(entries, rows, bytes)
    return Number(this.isUsable)
  }

  /** Throws the error again unless it is a trap. */
  noteTrap(error: unknown): void {
    noteKernelError('reader', error)
    this.#hasTrapped = true
  }

  /** Frees the memory for the next file. The leaves that were in it must not be used afterwards. */
  release(): void {
    if (this.#arena?.isFull === true) kernelFaults.publish('the memory of the reader is full')
    if (this.isUsable && this.arena.usedBytes <= KEPT_BYTES_MAX && idle.length < IDLE_MAX) idle.push(this.kernel)
    this.#kernel = this.#arena = null
    if (caller === this) caller = null
  }
}
