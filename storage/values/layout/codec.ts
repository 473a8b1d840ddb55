/**
 * What the codecs of Avro and Protobuf have in common. A *layout* is what a schema says about the bytes of a value, and a *column layout*
 * maps it onto the columns of one table. A *codec* is a column layout compiled into a tree of *parts*. Each part reads its bytes into leaf
 * columns (*leaves*), and prints the same bytes from them. Each format builds its own trees.
 */
import { isText } from '../json/json-syntax.ts'
import type { LeafType, LeafValues } from '../leaf-column.ts'
import { PrintedBytes } from '../printed-bytes.ts'
import type { ColumnPath } from '../value-fields.ts'
import type { ColumnField, ColumnLayout, GroupType } from './column-layout.ts'
import type { EnumType, Layout, LayoutType } from './layout.ts'
import { LeafCursor } from './leaf-cursor.ts'
import type { Part } from './leaf-cursor.ts'
import { leafTypeOf } from './leaf-types.ts'
import type { LeafKind } from './leaf-types.ts'
import { Symbols } from './symbols.ts'
import { narrowLeaf, needsConversion, widened } from './wider-leaves.ts'
import { WireInput, overLimit, valueLimits } from './wire-input.ts'

export type { Part }

export interface WireFormat {
  /** Skips a value of the layout's root type. Throws `malformed` or `overLimit`. */
  skip(input: WireInput, layout: Layout): void
  /** The bytes, in hex, of an empty value of the type. */
  zeroOf(layout: Layout, type: LayoutType): string
  compile(site: Site, root: GroupType, path: ColumnPath): Codec
}

/** A style is a way to write the same value; libraries differ in it. Its name is a word of the template. */
export interface Codec {
  /** Reads `site.input` to its end. Returns false if the value has unknown fields. Throws `malformed` or `overLimit`. */
  read(row: number): boolean
  /** Prints the row that `site.open` has selected. */
  print(): void
  /** The styles of well-known libraries. The first is that of a new codec. */
  readonly styles: readonly string[]
  /** Further styles that the values so far suggest. */
  observedStyles(): readonly string[]
  /** The fields that the current style does not print, and that its template marks as `absent`. */
  readonly unprinted?: readonly ColumnField[] | undefined
  /** Returns false if there is no such style. */
  setStyle(style: string): boolean
}

/** How one part writes its values, if producers differ in that (`declared/conversions.ts`). */
export interface Spelling {
  readonly usual: string
  /** The spelling that is printed. */
  choice: string
  /** A spelling that fits the last value read. */
  observed: string
}

/** A branch of a union, with the path of its column. */
interface Branch {
  readonly path: ColumnPath
  /** Whether any value that was read has had it. */
  isUsed: boolean
}

/** What the parts of one codec share. */
export class Site {
  readonly input = new WireInput()
  out: PrintedBytes = new PrintedBytes(0)
  readonly leaves: LeafCursor[] = []
  /** The spellings of the parts that have one, in the order in which the parts were made. Templates rely on that order. */
  readonly spellings: Spelling[] = []
  /** The columns that could not hold a value of the current row, each with the reason. */
  readonly lost = new Map<ColumnPath, 'number' | 'type'>()
  readonly branches: Branch[] = []
  /** Needed to skip parts that are not decoded. A codec that only prints has a layout without types. */
  readonly layout: Layout
  readonly #enums: readonly EnumType[]
  readonly #symbols: Symbols[] = []
  readonly #leafOf: (type: LeafType, path: ColumnPath) => LeafValues
  #items = 0
  #isExact = false

  constructor(layout: Layout, { enums }: Pick<ColumnLayout, 'enums'>, leafOf: (type: LeafType, path: ColumnPath) => LeafValues) {
    this.layout = layout
    this.#enums = enums
    this.#leafOf = leafOf
  }

  leaf(type: LeafKind, path: ColumnPath): LeafCursor {
    const leaf = new LeafCursor(this.#leafOf(leafTypeOf(type), path))
    if (leaf.values.levels.length > 0) this.leaves.push(leaf)
    return leaf
  }

  /** Makes a part with one leaf, whose column may have a wider type. */
  scalar(type: LeafKind, path: ColumnPath, make: (leaf: LeafCursor) => Part): Part {
    const leaf = this.leaf(type, path)
    if (type === 'utf8') return this.#checkedText(make(leaf), path)
    if (!needsConversion(leaf.values.type, leafTypeOf(type))) return make(leaf)
    const narrow = new LeafCursor(narrowLeaf(leafTypeOf(type)))
    return widened(make(narrow), narrow, leaf, this.input, this.#isExact, () => this.lose(path))
  }

  branch(path: ColumnPath): Branch {
    const branch = { path, isUsed: false }
    this.branches.push(branch)
    return branch
  }

  /** Makes a part whose DOUBLE columns lose an integer instead of rounding it. */
  exact(make: () => Part): Part {
    const before = this.#isExact
    this.#isExact = true
    const part = make()
    this.#isExact = before
    return part
  }

  /** `part` reads a length and so many bytes. */
  #checkedText(part: Part, path: ColumnPath): Part {
    const { input } = this
    const read: Part['read'] = (row, repetition) => {
      const { at } = input
      input.varint()
      const start = input.at
      input.at = at
      part.read(row, repetition)
      if (!isText(input.bytes, start, input.at)) this.lose(path, 'type')
    }
    return { ...part, read }
  }

  /** Makes a part that stores `value` for each row, and neither reads nor prints bytes of it. */
  constant(value: Uint8Array, make: (site: Site) => Part): Part {
    const site = new Site(this.layout, { enums: this.#enums }, this.#leafOf)
    const { leaves, read } = make(site)
    this.leaves.push(...leaves)
    return {
      leaves,
      read: (row, repetition) => {
        site.input.open(value, 0, value.length)
        this.input.spend(value.length >> 4)
        read(row, repetition)
      },
      print: () => {},
    }
  }

  symbols(index: number): Symbols {
    return (this.#symbols[index] ??= new Symbols(this.#enums[index]!))
  }

  /** Records that a column got NULL or a rounded number in place of a value that it cannot hold. */
  lose(path: ColumnPath, reason: 'number' | 'type' = 'number'): void {
    this.lost.set(path, reason)
    this.input.doubt()
  }

  /** Prepares printing a row. */
  open(out: PrintedBytes, row: number): void {
    this.out = out
    this.#items = 4 * valueLimits.items
    const { leaves } = this
    for (let i = 0; i < leaves.length; i++) leaves[i]!.open(row)
  }

  /** Counts the work of printing, which an edited template can multiply. Throws `overLimit`. */
  spend(items: number): void {
    if (items > this.#items) throw overLimit
    this.#items -= items
  }

  clearRow(row: number): void {
    for (const { column } of this.leaves) column.clearRow(row)
  }
}

/**
 * Returns the leaf whose levels say whether a part is null, and how long its lists are. It prefers one with data, since a file may lack
 * some leaves.
 */
export function guideOf(leaves: readonly LeafCursor[]): LeafCursor {
  return leaves.find(({ values }) => values.levels.length > 0) ?? leaves[0]!
}

/** The leaves that have entries. A printer need not move the others. */
export function withEntries(leaves: readonly LeafCursor[]): LeafCursor[] {
  return leaves.filter(({ values }) => values.levels.length > 0)
}

export function setNulls(leaves: readonly LeafCursor[], row: number, repetition: number, level: number): void {
  for (let i = 0; i < leaves.length; i++) leaves[i]!.setNull(row, repetition, level)
}

export function skipEntries(leaves: readonly LeafCursor[]): void {
  for (let i = 0; i < leaves.length; i++) leaves[i]!.skip()
}

/** Stores an enum symbol. A long one counts as several items, since a single byte of the value expands to its whole text. */
export function setSymbol(input: WireInput, leaf: LeafCursor, row: number, repetition: number, text: Uint8Array): void {
  input.spend(text.length >> 4)
  const { column } = leaf
  const entry = column.entry(row, repetition)
  const at = column.begin(entry, text.length)
  const { bytes } = column
  for (let i = 0; i < text.length; i++) bytes[at + i] = text[i]!
  column.end(entry, at + text.length)
}
