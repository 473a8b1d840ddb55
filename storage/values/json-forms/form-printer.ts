/** Prints documents from their columns, in a form (`form.ts`). */
import { quote } from '../json/json-syntax.ts'
import { copyPlain, plainSlack } from '../json/plain-text.ts'
import { KnownText, knownText } from '../known-text.ts'
import { levelAt } from '../leaf-column.ts'
import type { LeafValues } from '../leaf-column.ts'
import type { PrintedBytes } from '../printed-bytes.ts'
import { continuesList, firstEntry, listStep, mapStep, repetitionOf } from '../repeats.ts'
import { KeptView } from '../short-ranges.ts'
import { pathName } from '../value-fields.ts'
import type { ValuePrinter } from '../value-format.ts'
import { formIn } from './form.ts'
import type { DocumentForm, Form, Punctuation } from './form.ts'
import { scalarPrinter } from './scalar-printers.ts'
import type { ScalarPrinter } from './scalar-printers.ts'

const stepsMax = 64
/** A template can repeat its text for each of millions of elements. */
const printedBytesMax = 1 << 30

/** Returns null if the template is invalid. */
export function formPrinter(template: Uint8Array, leaves: readonly LeafValues[]): FormPrinter | null {
  try {
    return new FormPrinter(formIn(template), leaves)
  } catch (error) {
    // What is no form lacks a part that the constructor uses.
    if (error instanceof SyntaxError || error instanceof TypeError) return null
    throw error
  }
}

interface Cursor {
  readonly leaf: LeafValues
  at: number
}

interface Member {
  /** The text before the value, at the beginning of the object and after another member. */
  readonly first: KnownText
  readonly later: KnownText
  readonly part: Part
  readonly otherwise: KnownText | null
}

/** How a part is printed. A `text` is a scalar that is usually copied between quotes. */
const way = { text: 0, scalar: 1, object: 2, items: 3 } as const
type Way = (typeof way)[keyof typeof way]

const nothing = textOf('', '')
const nullText = textOf('null', '')

/** A value of a form, with its columns. One class for all kinds, so that the code that prints them stays fast. */
class Part {
  readonly way: Way
  /** None if the file lacks the column. */
  readonly cursors: readonly Cursor[]
  /** The first of them, which says whether the value is null. */
  readonly witness: Cursor | null
  readonly depth: number
  /** Of a scalar. */
  print: ScalarPrinter | null = null
  nanos: Cursor | null = null
  readonly strings = new KeptView()
  /** Of an object. */
  members: readonly Member[] = []
  anchor: Cursor | null = null
  /** Of a list, or of a map if there are `keys`. */
  keys: Part | null = null
  item: Part | null = null
  repetition = 0
  open = nothing
  comma = nothing
  colon = nothing
  close = nothing
  empty = nothing

  constructor(how: Way, cursors: readonly Cursor[], depth: number) {
    this.way = how
    this.cursors = cursors
    this.witness = cursors[0] ?? null
    this.depth = depth
  }
}

const absent = new Part(way.scalar, [], 0)

export class FormPrinter implements ValuePrinter {
  readonly leaves: readonly LeafValues[]
  /** Those that no part has taken. */
  readonly #leaves: Map<string, LeafValues>
  readonly #before: KnownText
  readonly #after: KnownText
  readonly #root: Part
  #usedMax = 0

  constructor({ prefix = '', before, after, root }: DocumentForm, leaves: readonly LeafValues[]) {
    this.#leaves = new Map(leaves.map(leaf => [pathName(leaf.path), leaf]))
    this.#before = new KnownText(Buffer.concat([Buffer.from(checked(prefix), 'hex'), Buffer.from(checked(before ?? ''))]))
    this.#after = textOf(after, '')
    if (!('members' in root)) throw new TypeError('a document is an object')
    this.#root = this.#part(root, [])
    this.leaves = this.#root.cursors.map(({ leaf }) => leaf)
  }

  print(out: PrintedBytes, row: number): void {
    if (!this.printWithin(out, row, printedBytesMax)) throw new RangeError(`a template prints more than ${printedBytesMax} bytes for a row`)
  }

  /** Returns false, soon, if the document has more than `bytesMax` bytes. */
  printWithin(out: PrintedBytes, row: number, bytesMax: number): boolean {
    this.#usedMax = out.used + bytesMax
    const { cursors } = this.#root
    for (let i = 0; i < cursors.length; i++) cursors[i]!.at = firstEntry(cursors[i]!.leaf.repeats, row)
    if (this.#before.length > 0) out.text(this.#before)
    this.#printValue(out, this.#root)
    if (this.#after.length > 0) out.text(this.#after)
    return out.used <= this.#usedMax
  }

  /** Prints a value that is not null, and moves the cursors behind it. */
  #printValue(out: PrintedBytes, part: Part): void {
    if (part.way === way.object) return this.#printObject(out, part)
    if (part.way === way.items) return this.#printItems(out, part)
    const { witness, nanos } = part
    const { leaf } = witness!
    const entry = witness!.at++
    if (part.way === way.text && printPlain(out, leaf, entry, part.strings)) return
    const at = nanos === null ? 0 : nanos.at++
    const rest = nanos !== null && levelAt(nanos.leaf, at) === part.depth ? (nanos.leaf.words[at * 2]! >>> 0) % 1000 : 0
    part.print!(out, leaf, entry, rest)
  }

  #printObject(out: PrintedBytes, { members, anchor, close, empty }: Part): void {
    let isEmpty = true
    for (let i = 0; i < members.length; i++) {
      const { first, later, part, otherwise } = members[i]!
      const isNull = skipsNull(part)
      if (isNull && otherwise === null) continue
      out.text(isEmpty ? first : later)
      isEmpty = false
      if (isNull) out.text(otherwise!)
      else this.#printValue(out, part)
    }
    if (anchor !== null) anchor.at++
    out.text(isEmpty ? empty : close)
  }

  #printItems(out: PrintedBytes, part: Part): void {
    const { keys, item, repetition } = part
    const witness = part.witness!
    if (levelAt(witness.leaf, witness.at) === part.depth) {
      skip(part)
      return out.text(part.empty)
    }
    let separator = part.open
    do {
      out.text(separator)
      separator = part.comma
      if (keys !== null) {
        this.#printOrNull(out, keys)
        out.text(part.colon)
      }
      this.#printOrNull(out, item!)
    } while (continuesList(witness.leaf.repeats!, witness.at, repetition) && out.used <= this.#usedMax)
    out.text(part.close)
  }

  #printOrNull(out: PrintedBytes, part: Part): void {
    if (skipsNull(part)) out.text(nullText)
    else this.#printValue(out, part)
  }

  #part(form: Form, path: readonly string[]): Part {
    if (path.length > stepsMax) throw new TypeError('a form is too deep')
    if ('spelling' in form) return this.#scalar(checked(form.spelling), form.nanos, path)
    if ('members' in form) return this.#object(form, path)
    if ('element' in form) return itemsPart(form, path, null, this.#part(form.element, [...path, listStep, 'element']))
    const keys = this.#scalar(checked(form.keys), undefined, [...path, mapStep, 'key'])
    return keys === absent ? absent : itemsPart(form, path, keys, this.#part(form.values, [...path, mapStep, 'value']))
  }

  #cursor(path: readonly string[]): Cursor | null {
    const leaf = this.#leaves.get(pathName(path))
    this.#leaves.delete(pathName(path))
    return leaf === undefined ? null : { leaf, at: 0 }
  }

  #scalar(spelling: string, nanosColumn: string | undefined, path: readonly string[]): Part {
    const cursor = this.#cursor(path)
    if (cursor === null) return absent
    const beside = nanosColumn === undefined ? null : this.#cursor([...path.slice(0, -1), nanosColumn])
    const nanos = beside?.leaf.type === 'long' ? beside : null
    const isText = cursor.leaf.type === 'string' && nanos === null && (spelling === 'plain' || spelling === 'ascii')
    const part = new Part(isText ? way.text : way.scalar, nanos === null ? [cursor] : [cursor, nanos], path.length)
    part.print = scalarPrinter(cursor.leaf.type, spelling)
    part.nanos = nanos
    return part
  }

  #object(form: Extract<Form, { members: unknown }>, path: readonly string[]): Part {
    const members = form.members.map(({ key, column, form: inner, otherwise }) => ({
      first: textOf(form.open, '{', key),
      later: textOf(form.comma, ',', key),
      part: inner === undefined ? absent : this.#part(inner, [...path, checked(column)]),
      otherwise: otherwise === undefined ? null : textOf(otherwise, ''),
    }))
    const anchor = form.anchor === undefined ? null : this.#cursor([...path, ...form.anchor])
    const cursors = members.flatMap(({ part }) => part.cursors)
    const part = new Part(way.object, anchor === null ? cursors : [anchor, ...cursors], path.length)
    part.members = members
    part.anchor = anchor
    part.close = textOf(form.close, '}')
    part.empty = textOf(form.empty, '{}')
    return part
  }
}

function itemsPart(form: Punctuation, path: readonly string[], keys: Part | null, item: Part): Part {
  const cursors = [...(keys?.cursors ?? []), ...item.cursors]
  if (cursors.length === 0) return absent
  const brackets = keys === null ? '[]' : '{}'
  const part = new Part(way.items, cursors, path.length)
  part.keys = keys
  part.item = item
  part.repetition = repetitionOf(path) + 1
  part.open = textOf(form.open, brackets[0]!)
  part.comma = textOf(form.comma, ',')
  part.colon = textOf(form.colon, ':')
  part.close = textOf(form.close, brackets[1]!)
  part.empty = textOf(form.empty, brackets)
  return part
}

/** Returns false, and appends nothing, unless the string is one for `copyPlain`. */
function printPlain(out: PrintedBytes, { bytes, starts, ends }: LeafValues, entry: number, strings: KeptView): boolean {
  const start = starts[entry]!
  const end = ends[entry]!
  if (!(end + plainSlack <= bytes.length)) return false
  out.reserve(end - start + 2 + plainSlack)
  const { view, used } = out
  if (copyPlain(strings.of(bytes), start, end, view, used + 1) < end) return false
  view.setUint8(used, quote)
  view.setUint8(used + 1 + end - start, quote)
  out.used = used + 2 + end - start
  return true
}

/** Whether the next value is null. Then the cursors move behind it. */
function skipsNull(part: Part): boolean {
  const { witness } = part
  if (witness !== null && levelAt(witness.leaf, witness.at) >= part.depth) return false
  skip(part)
  return true
}

function skip({ cursors }: Part): void {
  for (let i = 0; i < cursors.length; i++) cursors[i]!.at++
}

function textOf(text: string | undefined, usual: string, key?: string): KnownText {
  return knownText(checked(text ?? usual) + checked(key ?? ''))
}

function checked(text: unknown): string {
  if (typeof text !== 'string') throw new TypeError('a form lacks a text')
  return text
}
