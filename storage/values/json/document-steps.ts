/**
 * Parses the texts between the values of JSON documents, and remembers them as *steps*. What may follow a value depends only on its field,
 * so optional fields and changing orders add few texts. A document is first compared with the text that came last time, and is parsed only
 * if no remembered text matches.
 */
import { FieldNode } from '../field-node.ts'
import { braceClose, braceOpen, colon, comma, isWord, kind, kinds, parsedString, quote, skipPrelude, skipSpace } from './json-syntax.ts'
import { foundNumber, numberType, readNumber } from './json-numbers.ts'
import { closingQuote } from './json-strings.ts'
import { KnownText } from '../known-text.ts'
import type { LeafColumn } from '../leaf-column.ts'
import type { MissCounter } from '../missed-fields.ts'
import type { ValueSchema, ValueType } from '../schema-growth.ts'
import type { TypedColumns } from '../typed-columns.ts'

/** Maximum number and total bytes of the remembered texts. Further texts are parsed each time. */
const stepsMax = 50_000
const textBytesMax = 4 * 1024 * 1024
/** Maximum number of remembered texts that may follow one value. */
const branchesMax = 256

export type Target = 'text' | 'json' | 'long' | 'integer' | 'double' | 'boolean' | 'time' | 'null' | 'none'

/** A place in documents: the beginning, or right after the value of a field. */
export class Place {
  /** The innermost object that is open; null at the beginning. */
  readonly object: FieldNode | null
  readonly steps: DocumentStep[] = []
  likely: DocumentStep | null = null

  constructor(object: FieldNode | null) {
    this.object = object
  }
}

/** An object that has a struct column, and the rows that contain the object. */
export interface BegunObject {
  readonly node: FieldNode
  readonly rows: number[]
}

/** The text before a value, and where that value goes; or the text at the end of a document. */
export interface DocumentStep {
  /** Above 0 if the step is remembered. Otherwise `text` is a part of the current document. */
  id: number
  text: Uint8Array
  /** The length of `text`. Fields and plain arrays are faster to read than typed arrays. */
  readonly length: number
  /** `text` as 32-bit words, copied from `KnownText.words`. Comparing them through that class would cost 5 % of a flush. */
  words: readonly number[]
  /** Kinds of values that may follow; 0 at the end of the document. */
  readonly accepts: number
  readonly target: Target
  readonly node: FieldNode | null
  readonly column: LeafColumn | null
  /**
   * Whether a template can find the column by the names of the fields. False if the column, or a struct above it, is not named after its
   * field.
   */
  readonly hasMark: boolean
  /** Set if the value is stored in no column. */
  readonly miss: MissCounter | null
  /** Objects that begin in the text. */
  readonly begun: readonly BegunObject[]
  /** The place after the value. */
  readonly place: Place
}

export class DocumentSteps {
  readonly start = new Place(null)
  readonly #schema: ValueSchema
  readonly #columns: TypedColumns
  readonly #root: FieldNode
  /** The places after the value of each column, and after the values without a column in each object. */
  readonly #behindColumn = new Map<FieldNode, Place>()
  readonly #behindOthers = new Map<FieldNode, Place>()
  readonly #objects = new Map<FieldNode, BegunObject>()
  /** By `FieldNode.leaf`. */
  readonly #leafColumns: LeafColumn[] = []
  readonly #number = foundNumber()
  #steps = 0
  #textBytes = 0

  constructor(schema: ValueSchema, columns: TypedColumns, root: FieldNode) {
    this.#root = root
    this.#schema = schema
    this.#columns = columns
    for (const node of schema.leaves) this.#column(node)
  }

  /** Returns the remembered step that matches the document at `at`, or null. */
  known(place: Place, view: DataView, at: number, end: number): DocumentStep | null {
    const { likely } = place
    if (likely !== null && isNext(likely, view, at, end)) return likely
    for (const step of place.steps) {
      if (step === likely || !isNext(step, view, at, end)) continue
      place.likely = step
      return step
    }
    return null
  }

  /** Parses the step, which may add columns, and remembers it if there is space. Returns null if the document is not a JSON object. */
  learn(place: Place, bytes: Buffer, at: number, end: number): DocumentStep | null {
    const step = this.#parse(place, bytes, at, end)
    if (step === null || this.#steps >= stepsMax || this.#textBytes + step.text.length > textBytesMax) return step
    // Keys without a column may never come again, and must leave space for the others.
    if (place.steps.length >= (step.node === null && step.accepts !== 0 ? branchesMax / 4 : branchesMax)) return step
    step.id = ++this.#steps
    step.text = new Uint8Array(step.text)
    step.words = new KnownText(step.text).words
    this.#textBytes += step.text.length
    place.steps.push(step)
    place.likely = step
    return step
  }

  #parse(from: Place, bytes: Buffer, start: number, end: number): DocumentStep | null {
    const begun: BegunObject[] = []
    let object = from.object ?? this.#root
    let state: 'value read' | 'object begun' | 'comma read' = 'value read'
    let at = start
    if (from.object === null) {
      at = skipPrelude(bytes, start, end)
      if (at >= end || bytes[at++] !== braceOpen) return null
      state = 'object begun'
    }
    for (;;) {
      at = skipSpace(bytes, at, end)
      const byte = at < end ? bytes[at]! : 0
      if (byte === braceClose && state !== 'comma read') {
        state = 'value read'
        at = skipSpace(bytes, at + 1, end)
        if (object === this.#root) return at === end ? this.#step(bytes.subarray(start, end), begun, object, null, null, theEnd) : null
        object = object.parent!
        continue
      }
      if (state === 'value read') {
        if (byte !== comma) return null
        at++
        state = 'comma read'
        continue
      }
      const close = byte === quote ? closingQuote(bytes, at, end) : -1
      const field = close < 0 ? null : parsedString(bytes, at, close + 1)
      if (field === null) return null
      at = skipSpace(bytes, close + 1, end)
      if (at >= end || bytes[at] !== colon) return null
      at = skipSpace(bytes, at + 1, end)
      const found = at < end ? kinds[bytes[at]!]! : 0
      if (found === 0) return null
      const type = this.#typeOf(found, bytes, at, end)
      const child = this.#schema.child(object, field, type)
      // The field has no column and null implies no type, so the null becomes part of the template's text.
      if (child === null) {
        if (!isWord(bytes, at, end, 'null')) return null
        at += 4
        state = 'value read'
        continue
      }
      const node = child instanceof FieldNode ? child : null
      if (found === kind.object && node?.type === 'struct') {
        at++
        object = node
        begun.push(this.#object(node))
        state = 'object begun'
        continue
      }
      const way = node === null ? null : wayInto(node, found)
      if (way === null && node !== null) this.#schema.widen(node, type)
      const miss = way !== null ? null : this.#schema.missOf(object, field, child instanceof FieldNode ? 'type' : child)
      return this.#step(bytes.subarray(start, at), begun, object, node, miss, way ?? { accepts: found, target: 'none' })
    }
  }

  #step(
    text: Uint8Array,
    begun: BegunObject[],
    object: FieldNode,
    node: FieldNode | null,
    miss: MissCounter | null,
    way: Way,
  ): DocumentStep {
    const places = node === null ? this.#behindOthers : this.#behindColumn
    let place = places.get(node ?? object)
    if (place === undefined) places.set(node ?? object, (place = new Place(object)))
    const column = node !== null && node.leaf >= 0 ? this.#column(node) : null
    let hasMark = true
    for (let above = node; above !== null; above = above.parent) if (above.isRenamed) hasMark = false
    const { accepts, target } = way
    return { id: 0, text, length: text.length, words: [], accepts, target, node, column, hasMark, miss, begun, place }
  }

  #typeOf(found: number, bytes: Uint8Array, at: number, end: number): ValueType {
    if (found === kind.null) return null
    if (found !== kind.number) return found === kind.object ? 'struct' : found === kind.boolean ? 'boolean' : 'string'
    readNumber(bytes, at, end, this.#number)
    return numberType(this.#number)
  }

  #column(node: FieldNode): LeafColumn {
    return (this.#leafColumns[node.leaf] ??= this.#columns.leaf(node.type as LeafColumn['type'], node.path))
  }

  #object(node: FieldNode): BegunObject {
    let object = this.#objects.get(node)
    if (object === undefined) this.#objects.set(node, (object = { node, rows: this.#columns.rowsWithObject(node.path) }))
    return object
  }
}

type Way = Pick<DocumentStep, 'accepts' | 'target'>

const theEnd: Way = { accepts: 0, target: 'none' }

/**
 * Returns how a column stores a value of the kind `found`, and which kinds it stores in the same way. Null if it cannot store the value.
 */
function wayInto(node: FieldNode, found: number): Way | null {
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

function isNext({ text, length, words, accepts }: DocumentStep, view: DataView, at: number, end: number): boolean {
  const to = at + length
  if (accepts === 0 ? to !== end : to >= end || (kinds[view.getUint8(to)]! & accepts) === 0) return false
  const last = words.length - 1
  for (let i = 0; i < last; i++) if (words[i] !== view.getInt32(at + i * 4, true)) return false
  if (last >= 0) return words[last] === view.getInt32(to - 4, true)
  for (let i = 0; i < length; i++) if (text[i] !== view.getUint8(at + i)) return false
  return true
}
