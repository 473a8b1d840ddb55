/** The values of a leaf's decoded pages, and some rows of them. The pages of different columns begin at different rows. */
import { copyShort, shortMax } from '../../values/short-ranges.ts'
import { isValid } from '../arrow-views.ts'
import type { Validity } from '../arrow-views.ts'
import { release } from '../release.ts'
import type { ChunkCut } from './footer.ts'

export interface LeafValues {
  readonly length: number
  /** One bit per slot, which is a row or an element of a list. Null if no slot is null. */
  readonly validity: Validity | null
  readonly words: Int32Array
  /** String i ends at `offsets[i + 1]`. It begins at `starts[i]`, which is `offsets` unless strings are shared. */
  readonly offsets: Int32Array
  readonly starts: Int32Array
  readonly bytes: Uint8Array
  /** Null if the leaf has no such levels. */
  readonly definition: Uint8Array | null
  readonly repetition: Uint8Array | null
  /** Number of levels. */
  readonly entries: number
  /** For lists: all levels are 0, so no row has a list. */
  readonly isVoid: boolean
}

/**
 * Returns the rows of `cut`, without a copy. Entries whose definition level is below `itemAt` have no slot. Throws RangeError if the pages
 * have other rows than their index says.
 */
export function rowsOfLeaf(leaf: LeafValues, cut: ChunkCut, itemAt: number): LeafValues {
  const { definition, repetition, validity, words, offsets, starts } = leaf
  const [from, to, rows] = repetition === null ? [cut.start, cut.start + cut.count, leaf.entries] : entriesOfRows(repetition, cut)
  if (rows !== cut.rows) throw new RangeError('the pages and their index differ in their rows')
  const first = itemAt === 0 ? from : slotsIn(definition!.subarray(0, from), itemAt)
  const end = itemAt === 0 ? to : first + slotsIn(definition!.subarray(from, to), itemAt)
  const step = words.length / Math.max(1, leaf.entries)
  const ends = offsets.subarray(first, end + 1)
  return {
    ...leaf,
    length: end - first,
    entries: to - from,
    validity: validity === null ? null : { bits: validity.bits, from: validity.from + first },
    words: words.subarray(first * step, end * step),
    offsets: ends,
    starts: starts === offsets ? ends : starts.subarray(first, end),
    definition: definition?.subarray(from, to) ?? null,
    repetition: repetition?.subarray(from, to) ?? null,
  }
}

/** The first entry of the cut's rows, the entry after them, and the number of all rows. */
function entriesOfRows(repetition: Uint8Array, { start, count }: ChunkCut): [number, number, number] {
  if (repetition[0] !== 0) throw new RangeError('a list begins in its middle')
  let [from, to, rows] = [0, repetition.length, 0]
  for (let entry = 0; entry < repetition.length; entry++) {
    if (repetition[entry] !== 0) continue
    if (rows === start) from = entry
    if (rows++ === start + count) to = entry
  }
  return [from, to, rows]
}

function slotsIn(definition: Uint8Array, itemAt: number): number {
  let slots = 0
  for (let entry = 0; entry < definition.length; entry++) if (definition[entry]! >= itemAt) slots++
  return slots
}

/**
 * Copies strings that are shared with a dictionary, so that each begins where the one before it ends. Returns null if they have more than
 * `bytesMax`.
 */
export function withOwnStrings(leaf: LeafValues, bytesMax: number): LeafValues | null {
  const { length, validity, starts, offsets: ends } = leaf
  if (starts === ends) return leaf
  const offsets = new Int32Array(length + 1)
  for (let slot = 0, sum = 0; slot < length; slot++) {
    if (isValid(validity, slot)) sum += ends[slot + 1]! - starts[slot]!
    if (sum > bytesMax) return null
    offsets[slot + 1] = sum
  }
  const bytes = new Uint8Array(offsets[length]!)
  const [from, to] = [new DataView(leaf.bytes.buffer, leaf.bytes.byteOffset, leaf.bytes.length), new DataView(bytes.buffer)]
  for (let slot = 0; slot < length; slot++) {
    const size = offsets[slot + 1]! - offsets[slot]!
    if (size > shortMax) bytes.set(leaf.bytes.subarray(starts[slot], starts[slot]! + size), offsets[slot])
    else if (size > 0) copyShort(to, offsets[slot]!, from, starts[slot]!, size)
  }
  release(leaf.bytes)
  return { ...leaf, offsets, starts: offsets, bytes }
}
