/** The positions of the JSON printer in the leaves of some rows, and the tree in which templates find them by their paths. */
import { LeafColumn } from '../leaf-column.ts'
import type { LeafValues } from '../leaf-column.ts'
import { isRepeatedStep } from '../repeats.ts'
import type { Repeats } from '../repeats.ts'
import { hasLevelBelow } from '../struct-levels.ts'
import { pathName } from '../value-fields.ts'

const [noBytes, noWords, noView] = [new Uint8Array(0), new Int32Array(0), new DataView(new ArrayBuffer(0))]

/** The arrays of a leaf, in an object that has the same shape for stored leaves and for those under construction. */
export class Cursor {
  readonly leaf: LeafValues
  repeats: Repeats | null = null
  levels: Uint8Array = noBytes
  words: Int32Array = noWords
  starts: Int32Array = noWords
  ends: Int32Array = noWords
  bytes: Uint8Array = noBytes
  /** A view of the strings, or else of the words. */
  view: DataView = noView
  /** The number of rows if the leaf is not repeated and has no nulls, else 0. The printer then need not look at the levels. */
  fullEnd = 0
  /** The next entry, while a list or map is printed. */
  at = 0
  /** The last template that has taken the leaf. */
  user: object | null = null
  /** The leaf's own bytes, of which `bytes` may be a copy. */
  #own: Uint8Array | null = null

  constructor(leaf: LeafValues) {
    this.leaf = leaf
  }

  /** Takes the arrays from the leaf. A leaf under construction replaces them when it grows. */
  load(): void {
    const { type, repeats, levels, words, starts, ends, bytes: own } = this.leaf
    if (levels === this.levels && own === this.#own) return
    this.#own = own
    // Strings are read in words, so the last ones need bytes behind them. That matters in a small dictionary.
    const bytes = own.length < 4096 && !(this.leaf instanceof LeafColumn) ? padded(own) : own
    const viewed = type === 'string' ? bytes : words
    this.view = new DataView(viewed.buffer, viewed.byteOffset, viewed.byteLength)
    this.repeats = repeats
    this.levels = levels
    this.words = words
    this.starts = starts
    this.ends = ends
    this.bytes = bytes
    const isFull = repeats === null && !(this.leaf instanceof LeafColumn) && !hasLevelBelow(levels, this.leaf.path.length)
    this.fullEnd = isFull ? levels.length : 0
  }

  levelAt(entry: number): number {
    return entry < this.levels.length ? this.levels[entry]! : 0
  }
}

function padded(bytes: Uint8Array): Uint8Array {
  const longer = new Uint8Array(bytes.length + 8).fill(0x20, bytes.length)
  longer.set(bytes)
  return longer
}

export const noCursor = new Cursor({
  type: 'long',
  path: [],
  repeats: null,
  levels: noBytes,
  words: noWords,
  starts: noWords,
  ends: noWords,
  bytes: noBytes,
})

/** A path of columns. All templates of the same leaves share the tree. */
export class Place {
  readonly parent: Place | null
  readonly depth: number
  /** The number of lists and maps in the path. */
  readonly repetition: number
  cursor: Cursor | null = null
  readonly #below = new Map<string, Place>()

  constructor(parent: Place | null, name = '') {
    this.parent = parent
    this.depth = parent === null ? 0 : parent.depth + 1
    this.repetition = parent === null ? 0 : parent.repetition + Number(isRepeatedStep(name))
  }

  below(name: string): Place {
    return this.#below.get(name) ?? this.#find(name)
  }

  /** Notes the place under the name as it is written too, which saves later templates its conversion. */
  #find(name: string): Place {
    const key = pathName([name])
    const place = this.#below.get(key) ?? new Place(this, name)
    this.#below.set(key, place).set(name, place)
    return place
  }
}

const trees = new WeakMap<readonly LeafValues[], { readonly root: Place; count: number }>()

/** Returns the root of the tree. */
export function placesOf(leaves: readonly LeafValues[]): Place {
  const tree = trees.get(leaves) ?? { root: new Place(null), count: 0 }
  trees.set(leaves, tree)
  // The list of a `TypedColumns` can grow.
  for (const leaf of leaves.slice(tree.count)) leaf.path.reduce((place, name) => place.below(name), tree.root).cursor = new Cursor(leaf)
  tree.count = leaves.length
  return tree.root
}
