/**
 * Puts values or keys of one layout into typed columns. A *layout* is what an Avro or Protobuf schema says about the bytes of a value. A
 * *style* is one of the ways in which libraries write the same value; the template names it.
 */
import type { FieldNode } from '../field-node.ts'
import type { ItemBudget } from '../item-budget.ts'
import type { MissCounter } from '../missed-fields.ts'
import { PrintedBytes } from '../printed-bytes.ts'
import { isRepeatedStep, listStep, mapStep } from '../repeats.ts'
import type { ValueSchema } from '../schema-growth.ts'
import { templateBytesMax, templatesMax } from '../typed-columns.ts'
import type { TypedColumns } from '../typed-columns.ts'
import type { ColumnPath } from '../value-fields.ts'
import { Site } from './codec.ts'
import type { Codec } from './codec.ts'
import { printColumnLayout } from './column-layout.ts'
import type { ColumnLayout } from './column-layout.ts'
import { layoutTemplate } from './layout-template.ts'
import type { Layout } from './layout.ts'
import { place } from './placement.ts'
import { isSameShort } from '../short-ranges.ts'
import { wireFormats } from './wire-formats.ts'
import { WireInput, faultOf } from './wire-input.ts'
import type { Fault } from './wire-input.ts'

/**
 * Why a value has to be stored as bytes. With a `Fault` the row has no typed columns; otherwise they hold the fields that fit.
 * - `columns`: a field has no column, or there is no space for the template
 * - `unknown-field`: a Protobuf message has a field that its schema lacks
 * - `encoding`: the columns would print other bytes
 */
export type LayoutAsBytesReason = Fault | 'columns' | 'unknown-field' | 'encoding'

/** Beyond this many templates of a layout in a row group, only the styles of well-known libraries get further ones. */
const observedTemplatesMax = 64

const checked = new WireInput()
const noBytes = new Uint8Array(0)
/** The buffer for test prints, shared by all readers of a thread. */
let printed = new PrintedBytes()
const printedBytesKept = 4 * 1024 * 1024

/**
 * Returns why `bytes[start, end)`, without a prefix, is not a valid value of the layout, or null if it is valid. A flush passes `budget`,
 * which bounds the work on its file; strings that are not valid UTF-8 are then accepted.
 */
export function checkValue(layout: Layout, bytes: Uint8Array, start: number, end: number, budget?: ItemBudget): Fault | null {
  checked.open(bytes, start, end, budget?.isUsedUp)
  checked.checksText = budget === undefined
  try {
    wireFormats[layout.format].skip(checked, layout)
    return checked.at === end ? null : 'malformed'
  } catch (error) {
    return faultOf(error)
  } finally {
    budget?.count(checked.spent, end - start)
    checked.open(noBytes, 0, 0)
  }
}

interface Compiled {
  readonly site: Site
  readonly codec: Codec
  readonly placed: ColumnLayout
  /** The printed column layout, with which each template ends. Null if no template is possible. */
  readonly text: string | null
}

/** Reads the values of one layout in one file. The first value that decodes adds the columns to `schema`. */
export class LayoutReader {
  readonly #layout: Layout
  readonly #schema: ValueSchema
  readonly #columns: TypedColumns
  readonly #parent: () => FieldNode | null
  #compiled: Compiled | null = null
  #isKnown = true
  /** The style and prefix of the last value that had a template. */
  #style = '0'
  #prefix: Uint8Array = noBytes
  /** The template id for that style and prefix; 0 if it has to be looked up. */
  #template = 0
  /** The templates of the current row group, by prefix and style. */
  readonly #templates = new Map<string, number>()
  #generation = 0
  readonly #counters = { number: new WeakMap<ColumnPath, MissCounter>(), type: new WeakMap<ColumnPath, MissCounter>() }

  /** `parent` returns the struct that holds the columns, or null if there is none. It is called when the columns are added. */
  constructor(layout: Layout, schema: ValueSchema, columns: TypedColumns, parent: () => FieldNode | null = () => schema.root) {
    this.#layout = layout
    this.#schema = schema
    this.#columns = columns
    this.#parent = parent
  }

  /** The dotted names of the branches of unions that no value has had. */
  get unusedBranches(): Set<string> {
    const unused = this.#compiled?.site.branches.filter(({ isUsed }) => !isUsed) ?? []
    return new Set(unused.map(({ path }) => fieldOf(this.#schema.mainPathOf(path)).replaceAll('.*', '')))
  }

  /** For keys: puts `bytes[start, end)`, without a prefix, into the columns of `row`. A fault leaves other columns of the row as they are. */
  fill(bytes: Uint8Array, start: number, end: number, row: number): Fault | null {
    const budget = this.#columns.items
    if (this.#compiled === null) {
      const fault = checkValue(this.#layout, bytes, start, end, budget)
      const parent = fault === null ? this.#parent() : null
      if (parent === null) return fault
      this.#compiled = this.#compile(parent)
    }
    const { site, codec } = this.#compiled
    site.input.open(bytes, start, end, budget.isUsedUp)
    try {
      this.#isKnown = codec.read(row)
      if (site.lost.size > 0) for (const [path, reason] of site.lost) this.#counterOf(path, reason).values++
      return null
    } catch (error) {
      site.clearRow(row)
      return faultOf(error)
    } finally {
      if (site.lost.size > 0) site.lost.clear()
      budget.count(site.input.spent, end - start)
    }
  }

  /**
   * For values: calls `fill` for `bytes[body, end)`, and sets the row's template. `bytes[start, body)` is the prefix, with the schema id
   * and the message indexes. Returns null if the template reproduces these bytes.
   */
  read(bytes: Uint8Array, start: number, body: number, end: number, row: number): LayoutAsBytesReason | null {
    const fault = this.fill(bytes, body, end, row)
    if (fault !== null) return fault
    const compiled = this.#compiled
    if (compiled === null || compiled.text === null) return 'columns'
    if (!this.#isKnown) return 'unknown-field'
    if (this.#generation !== this.#columns.generation) {
      this.#generation = this.#columns.generation
      this.#templates.clear()
      this.#template = 0
    }
    if (!hasPrefix(bytes, start, body, this.#prefix)) {
      this.#prefix = Uint8Array.from(bytes.subarray(start, body))
      this.#template = 0
    }
    // The first value of a template is always printed and compared.
    const isProven = this.#template !== 0 && compiled.site.input.isPlain
    if (!isProven && !comesBack(compiled, bytes, body, end, row) && !this.#findStyle(compiled, bytes, body, end, row)) return 'encoding'
    this.#template ||= this.#templateId(compiled)
    this.#columns.setTemplate(row, this.#template)
    return this.#template === 0 ? 'columns' : null
  }

  /** A value that a query lacks counts for the query's column, also if the other values of its field go beside that. */
  #counterOf(path: ColumnPath, reason: 'number' | 'type'): MissCounter {
    const known = this.#counters[reason].get(path)
    if (known !== undefined) return known
    const main = reason === 'type' || this.#layout.queried !== undefined ? this.#schema.mainPathOf(path) : path
    const isItem = reason === 'type' && path.some(isRepeatedStep) && main.every((name, at) => name === path[at])
    const counter = this.#schema.missed.counter(fieldOf(main), reason, isItem)
    this.#counters[reason].set(path, counter)
    return counter
  }

  #compile(parent: FieldNode): Compiled {
    const layout = this.#layout
    const format = wireFormats[layout.format]
    const placed = place(layout, this.#schema, parent, type => format.zeroOf(layout, type))
    const site = new Site(layout, placed, (type, path) => this.#columns.leaf(this.#schema.typeAt(path) ?? type, path))
    const text = placed.isComplete ? printColumnLayout(placed) : null
    return {
      site,
      placed,
      codec: format.compile(site, placed.root, parent.path),
      text: text !== null && text.length < templateBytesMax ? text : null,
    }
  }

  /** Switches to a style that reproduces the row's bytes. Returns false if there is none. */
  #findStyle(compiled: Compiled, bytes: Uint8Array, body: number, end: number, row: number): boolean {
    const { codec } = compiled
    const fits = (style: string): boolean => style !== this.#style && codec.setStyle(style) && comesBack(compiled, bytes, body, end, row)
    const hasRoom = (style: string): boolean => this.#templates.size < observedTemplatesMax || this.#templates.has(this.#keyOf(style))
    const style = codec.styles.find(fits) ?? codec.observedStyles().filter(hasRoom).find(fits)
    if (style === undefined) {
      codec.setStyle(this.#style)
      return false
    }
    this.#style = style
    this.#template = 0
    return true
  }

  #templateId({ codec: { unprinted = [] }, placed, text }: Compiled): number {
    const key = this.#keyOf(this.#style)
    const known = this.#templates.get(key)
    if (known !== undefined || this.#columns.templates.length >= templatesMax) return known ?? 0
    const [style, layout] =
      unprinted.length === 0 ? [this.#style, text!] : [this.#style.replace(/(-\d+)+/, ''), printColumnLayout(placed, unprinted)]
    const id = this.#columns.templateId(layoutTemplate(this.#layout.format, this.#prefix, style, layout))
    if (this.#templates.size < templatesMax) this.#templates.set(key, id)
    return id
  }

  #keyOf(style: string): string {
    return `${this.#prefix.join()} ${style}`
  }
}

function comesBack({ site, codec }: Compiled, bytes: Uint8Array, start: number, end: number, row: number): boolean {
  if (printed.bytes.length > printedBytesKept) printed = new PrintedBytes()
  printed.used = 0
  site.open(printed, row)
  try {
    codec.print()
  } catch (error) {
    faultOf(error)
    return false
  }
  const { used } = printed
  if (used !== end - start) return false
  if (used > 512) return Buffer.compare(printed.bytes.subarray(0, used), bytes.subarray(start, end)) === 0
  return isSameShort(printed.view, site.input.view, start, used)
}

/**
 * Returns the dotted field name for a column path, with `*` for the keys of a map. Values that got no column are counted under this name.
 */
function fieldOf(path: ColumnPath): string {
  return path.flatMap((name, i) => (isRepeatedStep(name) || path[i - 1] === listStep ? [] : path[i - 1] === mapStep ? '*' : name)).join('.')
}

function hasPrefix(bytes: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean {
  if (prefix.length !== end - start) return false
  for (let i = 0; i < prefix.length; i++) if (prefix[i] !== bytes[start + i]) return false
  return true
}
