/**
 * Prints JSON documents from their columns by a *form* (`form.ts`), a template that says how an encoder writes each field. The columns say
 * which fields and elements a document has. This is the reference for `kernels/assembly/print/`.
 */
import { levelAt } from '../leaf-column.ts'
import type { LeafValues } from '../leaf-column.ts'
import type { PrintedBytes } from '../printed-bytes.ts'
import { continuesList, firstEntry, listStep, mapStep, repetitionOf } from '../repeats.ts'
import { leavesByPath } from '../typed-columns.ts'
import { pathName } from '../value-fields.ts'
import type { ColumnPath } from '../value-fields.ts'
import type { ValuePrinter } from '../value-format.ts'
import { formIn } from './form.ts'
import type { DocumentForm, Form, Punctuation } from './form.ts'
import { scalarPrinter } from './scalar-printers.ts'

const pathLengthMax = 64

/** Returns null if the template is invalid. */
export function formPrinter(template: Uint8Array, leaves: readonly LeafValues[]): ValuePrinter | null {
  try {
    return printerOf(formIn(template), leaves)
  } catch (error) {
    // A malformed form is not JSON, or lacks a part that the printer uses.
    if (error instanceof SyntaxError || error instanceof TypeError) return null
    throw error
  }
}

function printerOf({ prefix = '', before, after, root }: DocumentForm, leaves: readonly LeafValues[]): ValuePrinter {
  if (!('members' in root)) throw new TypeError('a document is an object')
  const { cursors, print } = new Parts(leaves).object(root, [])
  const [head, tail] = [Buffer.concat([Buffer.from(checked(prefix), 'hex'), textOf(before ?? '')]), textOf(after ?? '')]
  return {
    leaves: cursors.map(({ leaf }) => leaf),
    print(out, row) {
      for (const cursor of cursors) cursor.at = firstEntry(cursor.leaf.repeats, row)
      out.all(head)
      print(out)
      out.all(tail)
    },
  }
}

/** A leaf, and its next entry. */
interface Cursor {
  readonly leaf: LeafValues
  at: number
}

/** A value of the documents. */
interface Part {
  /** The leaves that have its entries. The value is null if there is none, or if the level of the first is below `depth`. */
  readonly cursors: readonly Cursor[]
  readonly depth: number
  /** Prints a value that is not null, and moves the cursors past it. */
  readonly print: (out: PrintedBytes) => void
}

const absent: Part = { cursors: [], depth: 1, print: () => undefined }

function levelOf({ cursors }: Part): number {
  return cursors.length === 0 ? 0 : levelAt(cursors[0]!.leaf, cursors[0]!.at)
}

/** Moves past a null or empty value, for which each leaf has one entry. */
function pass({ cursors }: Part): void {
  for (const cursor of cursors) cursor.at++
}

function printItem(out: PrintedBytes, item: Part): void {
  if (levelOf(item) >= item.depth) return item.print(out)
  pass(item)
  out.ascii('null')
}

/** Makes the parts of a form. Throws TypeError if it is invalid. */
class Parts {
  readonly #leaves: ReadonlyMap<string, LeafValues>
  /** A column is printed only once. Otherwise a small row could print gigabytes. */
  readonly #used = new Set<LeafValues>()

  constructor(leaves: readonly LeafValues[]) {
    this.#leaves = leavesByPath(leaves)
  }

  object(form: Extract<Form, { members: unknown }>, path: ColumnPath): Part {
    const { open, comma, close, empty } = punctuationOf(form, '{}')
    const members = Array.from(form.members.values(), ({ key, column, form: inner, otherwise }) => ({
      key: textOf(key ?? ''),
      otherwise: otherwise === undefined ? null : textOf(otherwise ?? ''),
      value: inner === undefined ? absent : this.#part(inner, [...path, checked(column)]),
    }))
    const anchors = form.anchor === undefined ? [] : this.#take([...path, ...form.anchor])
    const print = (out: PrintedBytes): void => {
      let isFirst = true
      for (const { key, otherwise, value } of members) {
        const isNull = levelOf(value) < value.depth
        if (isNull) pass(value)
        if (isNull && otherwise === null) continue
        out.all(isFirst ? open : comma)
        out.all(key)
        if (isNull) out.all(otherwise!)
        else value.print(out)
        isFirst = false
      }
      for (const anchor of anchors) anchor.at++
      out.all(isFirst ? empty : close)
    }
    return { cursors: [...anchors, ...members.flatMap(({ value }) => value.cursors)], depth: path.length, print }
  }

  #part(form: Form, path: ColumnPath): Part {
    if (path.length > pathLengthMax) throw new TypeError('a form is too deep')
    if ('spelling' in form) return this.#scalar(checked(form.spelling), form.nanos, path)
    if ('members' in form) return this.object(form, path)
    if ('element' in form) return this.#items(form, path, null, this.#part(form.element, [...path, listStep, 'element']))
    const keys = this.#scalar(checked(form.keys), undefined, [...path, mapStep, 'key'])
    return keys === absent ? absent : this.#items(form, path, keys, this.#part(form.values, [...path, mapStep, 'value']))
  }

  /** A list, or a map if there are keys. */
  #items(form: Punctuation, path: ColumnPath, keys: Part | null, values: Part): Part {
    const { open, comma, close, empty } = punctuationOf(form, keys === null ? '[]' : '{}')
    const colon = textOf(keys === null ? '' : (form.colon ?? ':'))
    const cursors = [...(keys?.cursors ?? []), ...values.cursors]
    const repetition = repetitionOf(path) + 1
    const print = (out: PrintedBytes): void => {
      if (levelOf(part) === part.depth) {
        pass(part)
        return out.all(empty)
      }
      const first = cursors[0]!
      for (let isFirst = true; isFirst || continuesList(first.leaf.repeats!, first.at, repetition); isFirst = false) {
        out.all(isFirst ? open : comma)
        if (keys !== null) printItem(out, keys)
        out.all(colon)
        printItem(out, values)
      }
      out.all(close)
    }
    const part = { cursors, depth: path.length, print }
    return part
  }

  #scalar(spelling: string, nanosColumn: string | undefined, path: ColumnPath): Part {
    const [cursor] = this.#take(path)
    if (cursor === undefined) return absent
    const beside = nanosColumn === undefined ? [] : this.#take([...path.slice(0, -1), nanosColumn])
    const nanos = beside.find(({ leaf }) => leaf.type === 'long')
    const printScalar = scalarPrinter(cursor.leaf.type, spelling)
    return {
      cursors: nanos === undefined ? [cursor] : [cursor, nanos],
      depth: path.length,
      print: out => printScalar(out, cursor.leaf, cursor.at++, nanos === undefined ? 0 : nanosAt(nanos.leaf, nanos.at++)),
    }
  }

  /** Returns a cursor for the leaf with this path, or none. */
  #take(path: ColumnPath): Cursor[] {
    const leaf = this.#leaves.get(pathName(path))
    if (leaf === undefined || this.#used.has(leaf)) return []
    this.#used.add(leaf)
    return [{ leaf, at: 0 }]
  }
}

function nanosAt(leaf: LeafValues, entry: number): number {
  return levelAt(leaf, entry) === leaf.path.length ? (leaf.words[entry * 2]! >>> 0) % 1000 : 0
}

function punctuationOf(form: Punctuation, brackets: string): Record<'open' | 'comma' | 'close' | 'empty', Uint8Array> {
  return {
    open: textOf(form.open ?? brackets[0]),
    comma: textOf(form.comma ?? ','),
    close: textOf(form.close ?? brackets[1]),
    empty: textOf(form.empty ?? brackets),
  }
}

function textOf(text: unknown): Uint8Array {
  return Buffer.from(checked(text))
}

function checked(text: unknown): string {
  if (typeof text !== 'string') throw new TypeError('a form lacks a text')
  return text
}
