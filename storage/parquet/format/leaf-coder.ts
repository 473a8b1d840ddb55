/**
 * The loops that make pages of a typed leaf: by the kernel (`kernels/assembly/pages/encode.ts`) if the leaf is in its memory, or else by the
 * reference. Now and then both run, and a difference is a fault of the kernel.
 */
import { isDeepStrictEqual } from 'node:util'
import type { Address } from '../../kernels/interface.ts'
import { kernels } from '../../kernels/switch.ts'
import { DOCUMENT, TRACE_END } from '../../values/kernel/column-kernel.ts'
import type { ColumnKernel } from '../../values/kernel/column-kernel.ts'
import { wordsOf } from '../../values/leaf-column.ts'
import type { LeafColumn } from '../../values/leaf-column.ts'
import { boundsOf } from './bounds.ts'
import type { Bounds } from './bounds.ts'
import { dictionaryBytesMax, dictionaryLimit, dictionaryOf } from './dictionary.ts'
import type { Dictionary } from './dictionary.ts'
import { PageBuffer } from './page-buffer.ts'

/** Between two documents, the memory for a document and its trace is free. It takes the entries, and then the result. */
const ENTRIES = DOCUMENT
const ENTRIES_MAX = Math.floor((TRACE_END - DOCUMENT) / 16)
/** With fewer entries, the reference is as quick. */
const ENTRIES_MIN = 64
/** A prime, so that the checks fall on different columns. */
const CALLS_PER_CHECK = 61
let calls = 0

export class LeafCoder {
  readonly #leaf: LeafColumn
  readonly #kernel: ColumnKernel | null

  constructor(leaf: LeafColumn, kernel: ColumnKernel | null) {
    this.#leaf = leaf
    this.#kernel = kernel
  }

  /** The indexes are valid until the next call of `dictionaryOf` or `writeDeltas`. */
  dictionaryOf(entries: Int32Array): Dictionary | null {
    const byReference = (): Dictionary | null => dictionaryOf(this.#leaf, entries)
    const byKernel = ({ kernel: { exports, words } }: ColumnKernel, out: Address): Dictionary | null => {
      const [limit, first] = [dictionaryLimit(entries.length), out / 4]
      const count = exports.findDistinct(this.#leaf.address, ENTRIES, entries.length, limit, dictionaryBytesMax, out, out + limit * 4)
      if (count < 0) return null
      return {
        entries: Array.from(words.subarray(first, first + count)),
        indexes: words.subarray(first + limit, first + limit + entries.length),
      }
    }
    // Either may give up on strings whose hashes collide.
    return this.#either(entries, byKernel, byReference, (a, b) => a === null || b === null || isDeepStrictEqual(a, b))
  }

  boundsOf(entries: Int32Array): Bounds | null {
    const leaf = this.#leaf
    const byKernel = ({ kernel: { exports, words } }: ColumnKernel, out: Address): Bounds | null => {
      exports.findStringBounds(leaf.address, ENTRIES, entries.length, out)
      return boundsOf(leaf, words.slice(out / 4, out / 4 + 2))
    }
    return leaf.type === 'string' ? this.#either(entries, byKernel, () => boundsOf(leaf, entries)) : boundsOf(leaf, entries)
  }

  /** Writes integers of one or two words, or the lengths of strings, in DELTA_BINARY_PACKED. */
  writeDeltas(entries: Int32Array, page: PageBuffer): void {
    const step = wordsOf(this.#leaf.type)
    const byKernel = ({ kernel: { exports, bytes } }: ColumnKernel, out: Address): Uint8Array => {
      const end = exports.writeDeltas(this.#leaf.address, step === 0 ? 2 : step - 1, ENTRIES, entries.length, out)
      return new Uint8Array(bytes.buffer, out, end - out)
    }
    const byReference = (): Uint8Array => {
      deltas.clear()
      deltas.deltas(step === 0 ? lengthsAt(this.#leaf, entries) : wordsAt(this.#leaf.words, step, entries), 0, entries.length, step === 2)
      return deltas.bytes()
    }
    page.raw(this.#either(entries, byKernel, byReference))
  }

  #either<T>(
    entries: Int32Array,
    byKernel: (kernel: ColumnKernel, out: Address) => T,
    byReference: () => T,
    agree: (a: T, b: T) => boolean = isDeepStrictEqual,
  ): T {
    const columns = this.#kernel
    if (columns?.isUsable !== true || this.#leaf.address === 0 || entries.length < ENTRIES_MIN || entries.length > ENTRIES_MAX)
      return byReference()
    columns.kernel.words.set(entries, ENTRIES / 4)
    try {
      const result = byKernel(columns, ENTRIES + entries.length * 4)
      if (calls++ % CALLS_PER_CHECK !== 0 || agree(result, byReference())) return result
      kernels.noteFault('the writer of pages and the reference differ')
    } catch (error) {
      columns.noteTrap(error)
    }
    return byReference()
  }
}

const deltas = new PageBuffer()

function lengthsAt({ starts, ends }: LeafColumn, entries: Int32Array): Int32Array {
  const lengths = new Int32Array(entries.length)
  for (let i = 0; i < entries.length; i++) lengths[i] = ends[entries[i]!]! - starts[entries[i]!]!
  return lengths
}

/** Gathers the values of `entries` (ascending) into one contiguous array. Each value has `step` words, one or two. */
export function wordsAt(words: Int32Array, step: number, entries: Int32Array): Int32Array {
  const { length } = entries
  const first = entries[0] ?? 0
  if (entries.at(-1) === first + length - 1) return words.subarray(first * step, (first + length) * step)
  const values = new Int32Array(length * step)
  for (let i = 0; i < length; i++) {
    values[i * step] = words[entries[i]! * step]!
    if (step === 2) values[i * 2 + 1] = words[entries[i]! * 2 + 1]!
  }
  return values
}
