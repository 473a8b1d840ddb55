/**
 * Takes JSON documents apart: values go into typed columns, and what is around them becomes the template of the row.
 *
 * Most documents of a topic look alike. So the texts between two values are remembered as a tree, and a document is compared with the branch
 * that the last one took. Only where it differs is it parsed, which adds a branch.
 */
import { isUtf8 } from 'node:buffer'
import { closingQuote, everyStyle, numberStyles, readNumber, readString, stringStyles, style } from './json-text.ts'
import type { FoundNumber } from './json-text.ts'
import type { LeafColumn } from './leaf-column.ts'
import { kind } from './schema-growth.ts'
import type { FieldNode, ValueSchema } from './schema-growth.ts'
import { readTime } from './time-text.ts'
import { templateBytesMax } from './typed-columns.ts'
import type { TypedColumns } from './typed-columns.ts'

/** Most texts that are remembered. Beyond it, documents that differ are parsed each time. */
const stepsMax = 20_000
/**
 * Most fields of a file that may differ from all documents before. Parsing them takes some seconds, in which a thread does nothing else. After
 * that, only documents of known forms get columns.
 */
const learnedMax = 200_000
/** So many bytes of remembered text, or visits of columns, count as one of these fields. */
const costPerField = 128
/** Most values of a document with a template, and most fields between two of them. */
const valuesMax = 1000
/** Most texts that may follow a value. */
const branchesMax = 256
/** Most combinations of styles that are remembered for documents of one form. */
const variantsMax = 64
const two32 = 4_294_967_296

type Target = 'text' | 'json' | 'long' | 'integer' | 'double' | 'boolean' | 'time' | 'null' | 'none'

/** An object is not null, so neither are the levels of the leaves in it. */
interface LeastLevel {
  readonly column: LeafColumn
  readonly level: number
}

/** The text before a value, and where that value goes; or the text at the end of a document. */
class Step {
  readonly before: Step | null
  readonly text: Uint8Array
  /** The text four bytes at a time, which is faster to compare. The last word may overlap the one before. */
  readonly words: Int32Array
  /** Kinds of values that may follow; 0 at the end of the document. */
  readonly accepts: number
  readonly target: Target
  readonly node: FieldNode | null
  readonly column: LeafColumn | null
  /** Objects that are open behind the text. */
  readonly open: readonly FieldNode[]
  /** Objects that begin in the text. */
  readonly begun: readonly FieldNode[]
  readonly after: Step[] = []
  likely: Step | null = null
  /** At the end: ids of templates, by style, and the row group that they belong to. */
  readonly templates = new Map<string | number, number>()
  generation = -1
  /** At the end: least levels of leaves in objects of the document, and the number of leaves that were known then. */
  levels: readonly LeastLevel[] = []
  leaves = -1

  constructor(step: Pick<Step, 'before' | 'text' | 'accepts' | 'target' | 'node' | 'column' | 'open' | 'begun'>) {
    this.before = step.before
    this.text = step.text
    this.words = wordsIn(step.text)
    this.accepts = step.accepts
    this.target = step.target
    this.node = step.node
    this.column = step.column
    this.open = step.open
    this.begun = step.begun
  }
}

const nothing = new Uint8Array(0)
const nowhere = { accepts: 0, target: 'none', node: null, column: null } as const

export class DocumentReader {
  readonly #schema: ValueSchema
  readonly #columns: TypedColumns
  readonly #start = new Step({ ...nowhere, before: null, text: nothing, open: [], begun: [] })
  /** The bytes that were read last, which usually have the next document too. */
  #bytes: Uint8Array = nothing
  #view = viewOf(nothing)
  #steps = 0
  #learnedFields = 0
  /** By `FieldNode.leaf`. */
  readonly #leafColumns: LeafColumn[] = []
  /** Of the current document. */
  #fits = true
  #isChecked = false
  #values = 0
  #nulls = 0
  #styles: number = everyStyle
  readonly #styleOf = new Uint8Array(valuesMax)
  /** Styles of the documents before, for those that say nothing about theirs. */
  #stringStyle: number = style.plain
  #numberStyle: number = style.number
  readonly #number: FoundNumber = { at: 0, isPlain: true, isWhole: false, value: 0, large: null }

  constructor(schema: ValueSchema, columns: TypedColumns) {
    this.#schema = schema
    this.#columns = columns
    for (const node of schema.leaves) columns.leaf(node.type as LeafColumn['type'], node.path)
  }

  /**
   * Puts the document `bytes[start, end)` into row `row`. Returns whether columns and template are all that is needed to write the same bytes
   * again. If not, the columns have what fits, or nothing if it is no JSON object.
   */
  read(bytes: Uint8Array, start: number, end: number, row: number): boolean {
    if (bytes !== this.#bytes) {
      this.#bytes = bytes
      this.#view = viewOf(bytes)
    }
    this.#fits = true
    this.#isChecked = false
    this.#values = 0
    this.#styles = everyStyle
    this.#nulls = 0
    this.#number.isPlain = true
    let at = start
    let step = this.#start
    for (;;) {
      const next = this.#next(step, at, end) ?? this.#learned(step, bytes, start, at, end)
      if (next === null) break
      at += next.text.length
      if (next.accepts === 0) return this.#finish(next, row)
      at = this.#take(next, bytes, at, end, row)
      if (at < 0 || ++this.#values === valuesMax) break
      step = next
    }
    this.#columns.clearRow(row)
    return false
  }

  /** Whether the last document had only values whose spelling leaves no doubt. */
  get isPlain(): boolean {
    return this.#number.isPlain
  }

  /** A bit for each value of the last document that was null. The highest stands for all from the 32nd on. */
  get nulls(): number {
    return this.#nulls
  }

  #next(step: Step, at: number, end: number): Step | null {
    const { likely } = step
    if (likely !== null && isNext(likely, this.#view, at, end)) return likely
    for (const next of step.after) {
      if (next === likely || !isNext(next, this.#view, at, end)) continue
      step.likely = next
      return next
    }
    return null
  }

  /** Parses what follows a value, and remembers it. Returns null if the document is no JSON object. */
  #learned(step: Step, bytes: Uint8Array, start: number, at: number, end: number): Step | null {
    if (!this.#isChecked) {
      this.#isChecked = true
      // Otherwise the fields of a damaged document would become columns.
      const close = skipValue(bytes, skipSpace(bytes, start, end), end, this.#number, 0)
      if (close < 0 || skipSpace(bytes, close, end) !== end) return null
    }
    if (this.#learnedFields >= learnedMax) return null
    const next = this.#learn(step, bytes, at, end)
    if (next === null || next.accepts === 0) this.#learnedFields++
    if (next === null || this.#steps >= stepsMax || step.after.length >= branchesMax) return next
    this.#steps++
    this.#learnedFields += Math.floor(next.text.length / costPerField)
    step.after.push(next)
    step.likely = next
    return next
  }

  /** Stores the value at `at` and returns its end, or -1 if it is no JSON. */
  #take({ target, node, column }: Step, bytes: Uint8Array, at: number, end: number, row: number): number {
    let styles: number = everyStyle
    const number = this.#number
    const byte = bytes[at]!
    if (byte === letterN && target !== 'none') {
      this.#styleOf[this.#values] = everyStyle
      this.#nulls |= 1 << Math.min(this.#values, 31)
      return isWord(bytes, at, end, 'null') ? at + 4 : -1
    }
    let to: number
    switch (target) {
      case 'text':
        styles = readString(bytes, at, end, column!, row, number) | numberStyles
        to = number.at
        break
      case 'double':
        styles = readNumber(bytes, at, end, number) | stringStyles
        to = number.at
        column!.setDouble(row, number.value)
        break
      case 'long':
      case 'integer':
        readNumber(bytes, at, end, number)
        to = number.at
        if (number.isWhole && (target === 'long' || number.value === (number.value | 0))) setWhole(column!, row, number)
        else {
          this.#fits = false
          if (to > 0) this.#schema.widen(node!, kind.number, false)
        }
        break
      case 'boolean':
        to = isWord(bytes, at, end, 'true') ? at + 4 : isWord(bytes, at, end, 'false') ? at + 5 : -1
        column!.setWord(row, byte === letterT ? 1 : 0)
        break
      case 'time':
        to = skipValue(bytes, at, end, number, 0)
        number.isPlain = false
        if (to < 0 || !readTime(bytes, at + 1, to - 1, column!, row)) this.#fits = false
        break
      case 'json':
        to = skipValue(bytes, at, end, number, 0)
        if (to > 0 && !isText(bytes, at, to)) return -1
        if (to > 0) column!.setBytes(row, bytes, at, to)
        break
      case 'null':
      case 'none':
        to = skipValue(bytes, at, end, number, 0)
        this.#fits = false
        break
      default:
        return target satisfies never
    }
    this.#styleOf[this.#values] = styles
    this.#styles &= styles
    if ((styles & stringStyles) === 0 || (styles & numberStyles) === 0) this.#fits = false
    return to
  }

  #finish(end: Step, row: number): boolean {
    if (end.leaves !== this.#schema.leaves.length) this.#findLevels(end)
    for (const { column, level } of end.levels) if ((column.levels[row] ?? 0) < level) column.setNull(row, level)
    if (!this.#fits) return false
    if (end.generation !== this.#columns.generation) {
      end.generation = this.#columns.generation
      end.templates.clear()
    }
    const styles = this.#styles
    const isUniform = (styles & stringStyles) !== 0 && (styles & numberStyles) !== 0
    if (isUniform) {
      if ((styles & this.#stringStyle) === 0) this.#stringStyle = lowest(styles & stringStyles)
      if ((styles & this.#numberStyle) === 0) this.#numberStyle = lowest(styles & numberStyles)
    }
    const variant = isUniform ? this.#stringStyle | this.#numberStyle : this.#letters().join()
    let id = end.templates.get(variant)
    if (id === undefined) {
      id = this.#columns.templateId(templateOf(end, this.#letters()))
      if (end.templates.size < variantsMax) end.templates.set(variant, id)
    }
    this.#columns.setTemplate(row, id)
    return id !== 0
  }

  /** The style of each value as a bit: that of the documents before if possible. */
  #letters(): number[] {
    return Array.from(this.#styleOf.subarray(0, this.#values), styles => {
      const strings = (styles & this.#stringStyle) !== 0 ? this.#stringStyle : lowest(styles & stringStyles)
      const numbers = (styles & this.#numberStyle) !== 0 ? this.#numberStyle : lowest(styles & numberStyles)
      return strings | numbers
    })
  }

  #findLevels(end: Step): void {
    end.leaves = this.#schema.leaves.length
    const begun = new Set(end.begun)
    const levels: LeastLevel[] = []
    const visit = (object: FieldNode, level: number): void => {
      this.#learnedFields += object.children.size / costPerField
      for (const node of object.children.values()) {
        if (node.type === 'struct') visit(node, begun.has(node) ? node.path.length : level)
        else if (node.leaf >= 0) levels.push({ column: this.#column(node), level })
      }
    }
    for (const object of begun) if (object.path.length === 1) visit(object, 1)
    end.levels = levels
  }

  #column(node: FieldNode): LeafColumn {
    return (this.#leafColumns[node.leaf] ??= this.#columns.leaf(node.type as LeafColumn['type'], node.path))
  }

  /** Parses from the end of a value to the next one. Returns null if this is no JSON object, or if there are too many fields in between. */
  #learn(before: Step, bytes: Uint8Array, start: number, end: number): Step | null {
    let { open } = before
    const begun: FieldNode[] = []
    let at = skipSpace(bytes, start, end)
    let state: 'value read' | 'object begun' | 'comma read' = 'value read'
    if (before.before === null) {
      if (at >= end || bytes[at] !== braceOpen) return null
      at++
      open = [this.#schema.root]
      state = 'object begun'
    }
    for (let fields = 0; ;) {
      at = skipSpace(bytes, at, end)
      const byte = at < end ? bytes[at]! : 0
      if (byte === braceClose && state !== 'comma read') {
        open = open.slice(0, -1)
        state = 'value read'
        at = skipSpace(bytes, at + 1, end)
        if (open.length > 0) continue
        if (at !== end) return null
        const all = [...new Set([...begun, ...objectsOf(before)])]
        return new Step({ ...nowhere, before, text: new Uint8Array(bytes.subarray(start, end)), open, begun: all })
      }
      if (state === 'value read') {
        if (byte !== comma) return null
        at++
        state = 'comma read'
        continue
      }
      const close = byte === quote ? closingQuote(bytes, at, end) : -1
      const field = close < 0 ? null : parsedString(bytes, at, close + 1)
      if (field === null || ++fields > valuesMax) return null
      this.#learnedFields++
      at = skipSpace(bytes, close + 1, end)
      if (at >= end || bytes[at] !== colon) return null
      at = skipSpace(bytes, at + 1, end)
      const found = at < end ? kinds[bytes[at]!]! : 0
      if (found === 0) return null
      if (found === kind.number) readNumber(bytes, at, end, this.#number)
      const isWhole = found === kind.number && this.#number.isWhole
      const node = this.#schema.child(open.at(-1)!, field, found, isWhole)
      if (found === kind.object && node?.type === 'struct') {
        at++
        open = [...open, node]
        begun.push(node)
        state = 'object begun'
        continue
      }
      // Nothing is known about the field, so the template has its null.
      if (found === kind.null && node === null) {
        if (!isWord(bytes, at, end, 'null')) return null
        at += 4
        state = 'value read'
        continue
      }
      const way = node === null || isRepeated(before, node) ? null : wayInto(node, found)
      if (way === null && node !== null) this.#schema.widen(node, found, isWhole)
      const column = node !== null && way !== null && node.leaf >= 0 ? this.#column(node) : null
      const { accepts, target } = way ?? { accepts: found, target: 'none' as const }
      return new Step({ before, text: new Uint8Array(bytes.subarray(start, at)), accepts, target, node, column, open, begun })
    }
  }
}

/** Which values a column takes if it takes this one. */
function wayInto(node: FieldNode, found: number): Pick<Step, 'accepts' | 'target'> | null {
  const { type } = node
  if (type === 'string') {
    return (found & (kind.string | kind.null)) !== 0
      ? { accepts: kind.string | kind.null, target: 'text' }
      : { accepts: kind.number | kind.boolean | kind.object | kind.array, target: 'json' }
  }
  if (type === 'boolean') return (found & (kind.boolean | kind.null)) === 0 ? null : { accepts: kind.boolean | kind.null, target: type }
  if (type === 'long' || type === 'integer' || type === 'double') {
    return (found & (kind.number | kind.null)) === 0 ? null : { accepts: kind.number | kind.null, target: type }
  }
  if ((type === 'timestamp' || type === 'date') && found === kind.string) return { accepts: kind.string, target: 'time' }
  return found === kind.null ? { accepts: kind.null, target: 'null' } : null
}

/** Whether the document has had a value for this column already. */
function isRepeated(last: Step, node: FieldNode): boolean {
  for (let step: Step | null = last; step !== null; step = step.before) if (step.node === node) return true
  return false
}

function objectsOf(last: Step): FieldNode[] {
  const objects: FieldNode[] = []
  for (let step: Step | null = last; step !== null; step = step.before) objects.push(...step.begun)
  return objects
}

function isNext({ text, words, accepts }: Step, view: DataView, at: number, end: number): boolean {
  const to = at + text.length
  if (accepts === 0 ? to !== end : to >= end || (kinds[view.getUint8(to)]! & accepts) === 0) return false
  const last = words.length - 1
  for (let i = 0; i < last; i++) if (words[i] !== view.getInt32(at + i * 4, true)) return false
  if (last >= 0) return words[last] === view.getInt32(to - 4, true)
  for (let i = 0; i < text.length; i++) if (text[i] !== view.getUint8(at + i)) return false
  return true
}

/** See `Step.words`; none for a text of less than four bytes. */
function wordsIn(text: Uint8Array): Int32Array {
  const view = viewOf(text)
  const words = new Int32Array(text.length < 4 ? 0 : Math.ceil(text.length / 4))
  for (let i = 0; i < words.length; i++) words[i] = view.getInt32(Math.min(i * 4, text.length - 4), true)
  return words
}

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length)
}

/** The text of a template; see `template.ts`. */
function templateOf(end: Step, styles: readonly number[]): Uint8Array {
  const parts: Uint8Array[] = [end.text]
  let at = styles.length
  let length = end.text.length
  for (let step = end.before!; step.before !== null; step = step.before) {
    const mark = markOf(step.target, styles[--at]!)
    length += mark.length + step.text.length
    parts.push(mark, step.text)
    if (length > templateBytesMax) break
  }
  return new Uint8Array(Buffer.concat(parts.toReversed()))
}

const marks = {
  plain: Buffer.from('?'),
  ascii: Buffer.from('?a'),
  html: Buffer.from('?h'),
  float: Buffer.from('?f'),
  json: Buffer.from('?j'),
}

function markOf(target: Target, styles: number): Uint8Array {
  if (target === 'json') return marks.json
  if (target === 'double') return (styles & style.float) !== 0 ? marks.float : marks.plain
  if (target !== 'text') return marks.plain
  return (styles & style.ascii) !== 0 ? marks.ascii : (styles & style.html) !== 0 ? marks.html : marks.plain
}

function lowest(bits: number): number {
  return bits & -bits
}

function setWhole(column: LeafColumn, row: number, { value, large }: FoundNumber): void {
  if (column.type === 'integer') column.setWord(row, value)
  else if (large !== null) {
    column.setWords(row, Number(BigInt.asIntN(32, large)), Number(large >> 32n))
  } else {
    const high = Math.floor(value / two32)
    column.setWords(row, (value - high * two32) | 0, high)
  }
}

// ---- JSON -----------------------------------------------------------------------------------------------------------------------

const quote = 0x22
const comma = 0x2c
const colon = 0x3a
const braceOpen = 0x7b
const braceClose = 0x7d
const bracketClose = 0x5d
const letterN = 0x6e
const letterT = 0x74
const nestingMax = 100

/** The kind of a value by its first byte, 0 if no value begins with it. */
const kinds = new Uint8Array(256)
for (const [bytes, found] of [
  ['"', kind.string],
  ['-0123456789', kind.number],
  ['tf', kind.boolean],
  ['n', kind.null],
  ['{', kind.object],
  ['[', kind.array],
] as const) {
  for (const byte of bytes) kinds[byte.charCodeAt(0)] = found
}

function skipSpace(bytes: Uint8Array, start: number, end: number): number {
  let at = start
  while (at < end && (bytes[at] === 0x20 || bytes[at] === 0x0a || bytes[at] === 0x0d || bytes[at] === 0x09)) at++
  return at
}

function isWord(bytes: Uint8Array, at: number, end: number, word: string): boolean {
  if (at + word.length > end) return false
  for (let i = 0; i < word.length; i++) if (bytes[at + i] !== word.charCodeAt(i)) return false
  return true
}

/** Returns the end of the value at `start`, or -1 if it is no JSON. */
function skipValue(bytes: Uint8Array, start: number, end: number, number: FoundNumber, nesting: number): number {
  switch (start < end ? kinds[bytes[start]!]! : 0) {
    case kind.string: {
      const close = closingQuote(bytes, start, end)
      return close < 0 ? -1 : close + 1
    }
    case kind.number:
      readNumber(bytes, start, end, number)
      return number.at
    case kind.boolean:
      return isWord(bytes, start, end, 'true') ? start + 4 : isWord(bytes, start, end, 'false') ? start + 5 : -1
    case kind.null:
      return isWord(bytes, start, end, 'null') ? start + 4 : -1
    case kind.object:
    case kind.array:
      return nesting === nestingMax ? -1 : skipItems(bytes, start, end, number, nesting)
    default:
      return -1
  }
}

function skipItems(bytes: Uint8Array, start: number, end: number, number: FoundNumber, nesting: number): number {
  const isObject = bytes[start] === braceOpen
  const close = isObject ? braceClose : bracketClose
  let at = skipSpace(bytes, start + 1, end)
  if (bytes[at] === close && at < end) return at + 1
  for (;;) {
    if (isObject) {
      const keyEnd = at < end && bytes[at] === quote ? closingQuote(bytes, at, end) : -1
      if (keyEnd < 0) return -1
      at = skipSpace(bytes, keyEnd + 1, end)
      if (at >= end || bytes[at] !== colon) return -1
      at = skipSpace(bytes, at + 1, end)
    }
    at = skipValue(bytes, at, end, number, nesting + 1)
    if (at < 0) return -1
    at = skipSpace(bytes, at, end)
    if (at >= end) return -1
    if (bytes[at] === close) return at + 1
    if (bytes[at] !== comma) return -1
    at = skipSpace(bytes, at + 1, end)
  }
}

function isText(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at]! >= 0x80) return isUtf8(bytes.subarray(at, end))
  return true
}

function parsedString(bytes: Uint8Array, start: number, end: number): string | null {
  if (!isText(bytes, start, end)) return null
  try {
    return JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString()) as string
  } catch {
    return null
  }
}
