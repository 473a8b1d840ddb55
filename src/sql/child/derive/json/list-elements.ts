/** Finds the list elements that a row stems from by their positions, for a query that unnests several lists (`FieldPath.lists`). */
import type { FieldPath } from '../../../derive/plan.ts'
import type { FieldLocator } from './field-locator.ts'
import type { Field } from './member-finder.ts'

interface List {
  readonly level: number
  /** The reader of the message or element that has the list, and the number of its document when `bounds` were found. */
  readonly outer: FieldLocator
  document: number
  readonly field: Field
  readonly bounds: number[]
  /** Has the element at `position`. */
  readonly reader: FieldLocator
  position: number
}

const [SPACE, COLON, ZERO] = [0x20, 0x3a, 0x30]

export class ListElements {
  readonly #message: FieldLocator
  readonly #readerAt: (path: readonly string[]) => FieldLocator
  /** A list follows the one that it is in. */
  readonly #lists: List[] = []
  /** By level. */
  readonly #positions: number[] = []

  constructor(message: FieldLocator, readerAt: (path: readonly string[]) => FieldLocator) {
    this.#message = message
    this.#readerAt = readerAt
  }

  /** Returns the reader of the elements of the last of `lists`, or that of the message if there is none. */
  readerOf(path: readonly string[], lists: NonNullable<FieldPath['lists']>): FieldLocator {
    return lists.reduce((outer, [depth, level], at) => {
      const field = outer.root.at(path.slice(lists[at - 1]?.[0] ?? 0, depth))
      const known = this.#lists.find(list => list.field === field && list.level === level)
      if (known !== undefined) return known.reader
      this.#lists.push({ level, outer, document: -1, field, bounds: [], reader: this.#readerAt(path.slice(0, depth)), position: 0 })
      return this.#lists.at(-1)!.reader
    }, this.#message)
  }

  /** Makes the readers take the elements of a row. The text is the row's `positionsName`. */
  select(text: Uint8Array, start: number, end: number): void {
    const positions = this.#positions.fill(0)
    for (let at = start, level = 0, number = 0; at < end; at++) {
      if (text[at] === COLON) level = number
      else if (text[at] === SPACE) positions[level] = number
      number = text[at] === COLON || text[at] === SPACE ? 0 : number * 10 + text[at]! - ZERO
    }
    for (const list of this.#lists) {
      const { outer, field, bounds, reader } = list
      const position = positions[list.level] ?? 0
      if (list.document === outer.document && list.position === position) continue
      if (list.document !== outer.document && !(outer.has(field) && outer.findElements(field, bounds))) bounds.length = 0
      list.document = outer.document
      list.position = position
      if (position === 0 || 2 * position > bounds.length) reader.clear()
      else reader.read(outer.bytes, bounds[2 * position - 2]!, bounds[2 * position - 1]!)
    }
  }
}
