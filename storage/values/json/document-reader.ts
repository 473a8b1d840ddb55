/**
 * Takes JSON documents apart: values go into typed columns, and what is around them becomes the template of the row.
 *
 * A document is read as a sequence of *steps*: each is the text before a value together with where that value goes, or the text at the
 * document's end. A *style* is the way in which an encoder spells strings or numbers, such as JavaScript's or Python's.
 */
import { DocumentSteps } from './document-steps.ts'
import type { BegunObject, DocumentStep, Target } from './document-steps.ts'
import { nodesBelow } from '../field-node.ts'
import type { FieldNode } from '../field-node.ts'
import { isText, isWord, letterN, letterT, repairedDocument, skipPrelude, skipSpace, skipValue } from './json-syntax.ts'
import { foundNumber, numberStyle, numberType, readNumber } from './json-numbers.ts'
import { readString, stringStyles, style } from './json-strings.ts'
import type { FoundNumber } from './json-numbers.ts'
import type { LeafColumn, LeafType } from '../leaf-column.ts'
import type { MissCounter, MissReason } from '../missed-fields.ts'
import type { ValueSchema, ValueType } from '../schema-growth.ts'
import { Prefixes } from './prefixes.ts'
import { readTime } from './time-text.ts'
import { templateBytesMax, templatesMax } from '../typed-columns.ts'
import type { TypedColumns } from '../typed-columns.ts'
import { keyOwner } from '../value-fields.ts'
import type { ValueReader } from '../value-format.ts'

const numberStyles = numberStyle.plain | numberStyle.float
const everyStyle = stringStyles | numberStyles

/** Maximum number of values in a document that gets a template. */
const valuesMax = 1000
/** Maximum number of style combinations that are remembered for documents of one form. */
const variantsMax = 64
/**
 * The bit that all marks (a template's placeholders) from the 32nd on share in `#proven`. They count as proven to print correctly only if
 * one document had values at all of them.
 */
const laterMarks = 1 << 31
const two32 = 4_294_967_296

/** Documents with the same steps. */
interface Form {
  readonly steps: readonly DocumentStep[]
  /** Ids of templates, by style. */
  readonly templates: Map<string | number, number>
}

export class DocumentReader implements ValueReader {
  wasUnreadable = false
  readonly #schema: ValueSchema
  readonly #columns: TypedColumns
  readonly #root: FieldNode
  readonly #steps: DocumentSteps
  readonly #prefixes = new Prefixes()
  /** The forms of the current row group, by a hash of their steps. */
  readonly #forms = new Map<number, Form>()
  /** For each template: the marks at which a value was printed back correctly, as bits like those of `#nulls`. */
  readonly #proven = new Int32Array(templatesMax + 1)
  #generation = 0
  #unread: MissCounter | null = null
  /** The buffer that was read last. It usually contains the next document too. */
  #bytes: Uint8Array | null = null
  #buffer: Buffer = Buffer.alloc(0)
  #view: DataView = new DataView(new ArrayBuffer(0))
  /** Number of the current document. */
  #document = 0
  /** The state of the current document, from here to `#styleOf`. */
  #start = 0
  #end = 0
  #fits = true
  #isJson: boolean | null = null
  #values = 0
  /** A bit for each value that was null. The highest stands for all from the 32nd on. */
  #nulls = 0
  #styles: number = everyStyle
  readonly #styleOf = new Uint8Array(valuesMax)
  /** The step before each value, and the last one. */
  readonly #path: DocumentStep[] = []
  /** The form of the document before, as long as the current one has taken the same steps. */
  #sameForm: Form | null = null
  readonly #begun: BegunObject[] = []
  #objects = 0
  /** The styles of earlier documents, used for a document that fits several styles. */
  #stringStyle: number = style.plain
  #numberStyle: number = numberStyle.plain
  readonly #number = foundNumber()
  readonly #skipped = foundNumber()

  /** `root`: the struct whose fields are those of the documents. */
  constructor(schema: ValueSchema, columns: TypedColumns, root: FieldNode = schema.root) {
    this.#root = root
    this.#schema = schema
    this.#columns = columns
    this.#steps = new DocumentSteps(schema, columns, root)
  }

  /** The columns stay empty if the value is not a JSON object. */
  read(bytes: Uint8Array, start: number, end: number, row: number, body = start): boolean {
    this.#begin(bytes, body, end)
    if (body > start || this.#prefixes.id !== 0) this.#prefixes.set(bytes, start, body)
    this.wasUnreadable = !this.#walk(bytes, body, end, row)
    if (!this.wasUnreadable) return this.#finish(row)
    const repaired = repairedDocument(bytes, body, end)
    if (repaired !== null) {
      const keys = this.#root.byField.get(keyOwner)?.name
      for (const leaf of this.#columns.leaves) if (leaf.path[0] !== keys) leaf.clearRow(row)
      this.wasUnreadable = !this.fill(repaired, 0, repaired.length, row)
      if (!this.wasUnreadable) return false
    }
    this.#columns.clearRow(row)
    if (end > start) (this.#unread ??= this.#schema.missed.counter('*', 'message')).values++
    return false
  }

  /**
   * Puts a document into the columns, without a template. Other columns of the row are not changed. Returns false if it is not an object.
   */
  fill(bytes: Uint8Array, start: number, end: number, row: number): boolean {
    this.#begin(bytes, start, end)
    if (this.#isValid()) return this.#walk(bytes, start, end, row)
    const repaired = repairedDocument(bytes, start, end)
    return repaired !== null && this.fill(repaired, 0, repaired.length, row)
  }

  /** Follows the document's steps and stores its values. Returns false if it is not a JSON object. */
  #walk(bytes: Uint8Array, start: number, end: number, row: number): boolean {
    const steps = this.#steps
    let place = steps.start
    for (let at = start; at >= 0; this.#values++) {
      const step = steps.known(place, this.#view, at, end) ?? (this.#isValid() ? steps.learn(place, this.#buffer, at, end) : null)
      if (step === null) break
      if (this.#path[this.#values] !== step) this.#deviate(step)
      if (step.begun.length > 0) this.#enter(step.begun, row)
      if (step.accepts === 0) {
        for (let i = 0; i < this.#objects; i++) this.#begun[i]!.rows.push(row)
        return true
      }
      place = step.place
      place.object!.countField()
      at = this.#take(step, bytes, at + step.length, end, row)
    }
    return false
  }

  /**
   * Whether the current document is sure to print back correctly. Plainly spelled values do so by construction, once an earlier document
   * has shown that their marks in the template refer to the right columns.
   */
  isProven(template: number): boolean {
    return this.#number.isPlain && ((~this.#nulls | laterMarks) & ~this.#proven[template]!) === 0
  }

  noteProof(template: number): void {
    this.#proven[template]! |= ~this.#nulls
  }

  #begin(bytes: Uint8Array, start: number, end: number): void {
    if (bytes !== this.#bytes) {
      this.#bytes = bytes
      this.#buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    }
    this.#document++
    this.#start = start
    this.#end = end
    this.#fits = true
    this.#isJson = null
    this.#values = 0
    this.#objects = 0
    this.#styles = everyStyle
    this.#nulls = 0
    this.#number.isPlain = true
    this.#root.width = 0
  }

  /** Checks the whole document. A damaged one must not add columns or change their types. */
  #isValid(): boolean {
    if (this.#isJson === null) {
      const bytes = this.#bytes!
      const close = skipValue(bytes, skipPrelude(bytes, this.#start, this.#end), this.#end, this.#skipped, 0)
      this.#isJson = close >= 0 && skipSpace(bytes, close, this.#end) === this.#end && isText(bytes, this.#start, close)
    }
    return this.#isJson
  }

  #deviate(step: DocumentStep): void {
    this.#sameForm = null
    if (this.#values <= valuesMax) this.#path[this.#values] = step
    else this.#fits = false
  }

  #enter(begun: readonly BegunObject[], row: number): void {
    for (const object of begun) {
      this.#visit(object.node, row)
      object.node.width = 0
      object.node.parent!.countField()
      this.#begun[this.#objects++] = object
    }
  }

  #visit(node: FieldNode, row: number): void {
    if (node.lastDocument === this.#document) this.#forget(node, row)
    node.lastDocument = this.#document
  }

  /** Forgets the value of a field that comes again, since JSON parsers take the last one. */
  #forget(node: FieldNode, row: number): void {
    const nodes = new Set([node, ...nodesBelow(node)])
    for (const { leaf, type, path } of nodes) if (leaf >= 0) this.#columns.leaf(type as LeafType, path).clearRow(row)
    const begun = this.#begun.slice(0, this.#objects).filter(object => !nodes.has(object.node))
    this.#begun.splice(0, this.#objects, ...begun)
    this.#objects = begun.length
    this.#fits = false
  }

  /** Stores the value at `at` and returns its end, or -1 if it is not valid JSON. */
  #take({ target, node, column, hasMark, miss }: DocumentStep, bytes: Uint8Array, at: number, end: number, row: number): number {
    let styles: number = everyStyle
    const number = this.#number
    const byte = bytes[at]!
    if (!hasMark) this.#fits = false
    if (node !== null) this.#visit(node, row)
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
        if (number.isRounded) this.#miss(node!, 'number', 'string')
        else column!.setDouble(row, number.value)
        break
      case 'long':
      case 'integer':
        readNumber(bytes, at, end, number)
        to = number.at
        if (number.isWhole && (target === 'long' || number.value === (number.value | 0))) setWhole(column!, row, number)
        else this.#miss(node!, 'number', numberType(number))
        break
      case 'boolean':
        to = isWord(bytes, at, end, 'true') ? at + 4 : isWord(bytes, at, end, 'false') ? at + 5 : -1
        column!.setWord(row, byte === letterT ? 1 : 0)
        break
      case 'time':
        to = skipValue(bytes, at, end, number, 0)
        number.isPlain = false
        if (to < 0 || !readTime(bytes, at + 1, to - 1, column!, row)) this.#miss(node!, 'type', null)
        break
      case 'json':
        to = skipValue(bytes, at, end, number, 0)
        if (to > 0 && !isText(bytes, at, to)) return -1
        if (to > 0) column!.setBytes(row, bytes, at, to)
        break
      case 'null':
      case 'none':
        if (!this.#isValid()) return -1
        to = skipValue(bytes, at, end, number, 0)
        this.#fits = false
        if (miss !== null) miss.values++
        break
      default:
        return target satisfies never
    }
    this.#styleOf[this.#values] = styles
    this.#styles &= styles
    if ((styles & stringStyles) === 0 || (styles & numberStyles) === 0) this.#fits = false
    return to
  }

  /** Records that a value is left out of its column. `wanted` is the type that would hold it. */
  #miss(node: FieldNode, reason: MissReason, wanted: ValueType): void {
    this.#fits = false
    if (!this.#isValid()) return
    this.#schema.widen(node, wanted)
    this.#schema.missOf(node.parent!, node.owner!, reason).values++
  }

  #finish(row: number): boolean {
    if (!this.#fits) return false
    const styles = this.#styles
    const isUniform = (styles & stringStyles) !== 0 && (styles & numberStyles) !== 0
    if (isUniform) {
      if ((styles & this.#stringStyle) === 0) this.#stringStyle = lowest(styles & stringStyles)
      if ((styles & this.#numberStyle) === 0) this.#numberStyle = lowest(styles & numberStyles)
    }
    const prefix = this.#prefixes.id
    const variant = isUniform ? this.#stringStyle | this.#numberStyle | (prefix << 8) : `${prefix} ${this.#letters().join()}`
    const form = this.#knownForm()
    const id = form?.templates.get(variant) ?? this.#addTemplate(form, variant)
    this.#columns.setTemplate(row, id)
    return id !== 0
  }

  #knownForm(): Form | null {
    if (this.#generation !== this.#columns.generation) {
      this.#generation = this.#columns.generation
      this.#forms.clear()
      this.#sameForm = null
      this.#proven.fill(0)
    } else if (this.#sameForm !== null) return this.#sameForm
    const form = this.#forms.get(this.#hash())
    if (form === undefined || form.steps.length !== this.#values + 1) return null
    for (let i = 0; i < form.steps.length; i++) if (form.steps[i] !== this.#path[i]) return null
    return (this.#sameForm = form)
  }

  #hash(): number {
    let hash = 0
    for (let i = 0; i <= this.#values; i++) hash = (Math.imul(hash, 1_000_003) + this.#path[i]!.id) & 0x3fffffff
    return hash
  }

  /** Returns the id of the template of the current document, or 0 if there are too many. */
  #addTemplate(known: Form | null, variant: string | number): number {
    if (this.#columns.templates.length >= templatesMax) return 0
    const steps = this.#path.slice(0, this.#values + 1)
    const id = this.#columns.templateId(templateOf(this.#prefixes.head, steps, this.#letters()))
    const form = known ?? { steps, templates: new Map<string | number, number>() }
    if (form.templates.size < variantsMax) form.templates.set(variant, id)
    if (this.#forms.size < templatesMax * 2 && steps.every(step => step.id > 0)) this.#forms.set(this.#hash(), form)
    return id
  }

  /** Returns the style bits of each value, preferring the styles of earlier documents. */
  #letters(): number[] {
    return Array.from(this.#styleOf.subarray(0, this.#values), styles => {
      const strings = (styles & this.#stringStyle) !== 0 ? this.#stringStyle : lowest(styles & stringStyles)
      const numbers = (styles & this.#numberStyle) !== 0 ? this.#numberStyle : lowest(styles & numberStyles)
      return strings | numbers
    })
  }
}

/** Returns the text of a template: `head`, then the text of each step, followed by a mark for its value (`template.ts` lists the marks). */
function templateOf(head: Uint8Array, steps: readonly DocumentStep[], styles: readonly number[]): Uint8Array {
  const parts = [head, ...steps.flatMap(({ text, target }, i) => (i < styles.length ? [text, markOf(target, styles[i]!)] : [text]))]
  const length = parts.reduce((sum, part) => sum + part.length, 0)
  return new Uint8Array(Buffer.concat(parts, Math.min(length, templateBytesMax + 1)))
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
  if (target === 'double') return (styles & numberStyle.float) !== 0 ? marks.float : marks.plain
  if (target !== 'text') return marks.plain
  return (styles & style.ascii) !== 0 ? marks.ascii : (styles & style.html) !== 0 ? marks.html : marks.plain
}

function lowest(bits: number): number {
  return bits & -bits
}

export function setWhole(column: LeafColumn, row: number, { value, large }: FoundNumber): void {
  if (column.type === 'integer') column.setWord(row, value)
  else if (large !== null) {
    column.setWords(row, Number(BigInt.asIntN(32, large)), Number(large >> 32n))
  } else {
    const high = Math.floor(value / two32)
    column.setWords(row, (value - high * two32) | 0, high)
  }
}
