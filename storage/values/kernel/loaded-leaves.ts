/** Brings the leaves of decoded rows into the memory of the kernel's printer: it has the kernel decode their pages, or else copies their arrays. */
import type { Address } from '../../kernels/interface.ts'
import { MemoryFullError, SLACK_BYTES } from '../../kernels/kernel.ts'
import type { Kernel } from '../../kernels/kernel.ts'
import { wordsOf } from '../leaf-column.ts'
import type { LeafPages, LeafValues } from '../leaf-column.ts'
import { isMapKey, repetitionOf } from '../repeats.ts'

export interface LoadedLeaf {
  /** Valid until other rows are loaded. */
  readonly values: LeafValues
  readonly column: Address
}

export class LoadedLeaves {
  /** By the id of their column. */
  readonly all: LoadedLeaf[] = []
  /** The end of the memory that is in use. */
  used: Address
  readonly #kernel: Kernel
  readonly #rows: number
  readonly #bySource = new Map<LeafValues, LoadedLeaf>()

  /** Takes the memory from `start` on. The kernel may print the first `rows` rows. */
  constructor(kernel: Kernel, start: Address, rows: number) {
    this.#kernel = kernel
    this.#rows = rows
    this.used = start
  }

  /** Throws MemoryFullError, and ParquetFormatError on damaged pages. */
  of(leaf: LeafValues): LoadedLeaf {
    let loaded = this.#bySource.get(leaf)
    if (loaded === undefined) {
      loaded = (leaf.stored === undefined ? null : this.#decoded(leaf, leaf.stored)) ?? this.#copied(leaf)
      this.#bySource.set(leaf, loaded)
      this.all.push(loaded)
    }
    return loaded
  }

  /** Throws MemoryFullError. */
  copy({ buffer, byteOffset, byteLength }: ArrayBufferView): Address {
    const at = this.#take(byteLength)
    if (byteLength > 0) this.#kernel.bytes.set(new Uint8Array(buffer, byteOffset, byteLength), at)
    return at
  }

  #take(bytes: number): Address {
    const at = this.used
    if (at + bytes + 2 * SLACK_BYTES > this.#kernel.bytes.length) throw new MemoryFullError()
    this.used += (bytes + SLACK_BYTES) & ~7
    return at
  }

  #copied(values: LeafValues): LoadedLeaf {
    const { type, levels, words, starts, ends, bytes, repeats } = values
    const firstEntries = repeats && new Int32Array(Math.max(this.#rows, repeats.rows)).fill(repeats.entries)
    firstEntries?.set(repeats!.firstEntries.subarray(0, repeats!.rows))
    const arrays = [levels, words, starts, ends, bytes, repeats?.levels, firstEntries].map(array => (array ? this.copy(array) : 0))
    const entries = Math.min(levels.length, repeats?.entries ?? Infinity)
    return { values, column: this.#kernel.exports.newColumn(this.all.length, Number(type === 'long'), entries, ...(arrays as Arrays)) }
  }

  /** Returns null if the kernel declines the pages. */
  #decoded({ type, path }: LeafValues, { rows, entries, pages }: LeafPages): LoadedLeaf | null {
    const { exports, bytes: memory } = this.#kernel
    const { buffer } = memory
    const before = this.used
    const [step, repetitionMax] = [wordsOf(type), repetitionOf(path)]
    const bytesOf = (count: number): Uint8Array => new Uint8Array(buffer, this.#take(count), count)
    const wordsFor = (count: number): Int32Array => (count === 0 ? noWords : new Int32Array(buffer, this.#take(count * 4), count))
    const strings = step === 0 ? entries : 0
    const [levels, words, starts, ends] = [bytesOf(entries), wordsFor(entries * step), wordsFor(strings), wordsFor(strings)]
    const repeats = repetitionMax === 0 ? null : { levels: bytesOf(entries), entries, firstEntries: wordsFor(rows + 1), rows }
    const arrays = [levels, words, starts, ends, undefined, repeats?.levels, repeats?.firstEntries].map(array => array?.byteOffset ?? 0)
    const column = exports.newColumn(this.all.length, Number(type === 'long'), entries, ...(arrays as Arrays))
    exports.beginLeaf(column, type === 'boolean' ? 1 : step * 4, path.length - Number(isMapKey(path)), repetitionMax)
    const isDecoded = pages.every(({ isDictionary, entries: count, encoding, plainBytes, writeTo }) => {
      const at = this.#take(plainBytes)
      writeTo(memory, at)
      if (!isDictionary) return exports.decodePage(at, at + plainBytes, count, encoding) !== 0
      return count <= plainBytes && exports.decodeDictionary(at, at + plainBytes, count, this.#take(count * 8)) !== 0
    })
    if (isDecoded && exports.endLeaf(rows, path.length) !== 0)
      return { values: { type, path, repeats, levels, words, starts, ends, bytes: new Uint8Array(buffer) }, column }
    this.used = before
    return null
  }
}

/** The addresses of levels, words, starts, ends, bytes, repetition levels and first entries. */
type Arrays = [Address, Address, Address, Address, Address, Address, Address]

const noWords = new Int32Array(0)
