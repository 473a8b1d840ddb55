/**
 * Reads a JSON document into its columns in one pass, if it has a known *form*: a template that says how a producer writes each field. A
 * *slot* is a place in documents, with the leaf columns that its values go to.
 *
 * The matcher accepts only what `form-printer.ts` would print from the columns, and fills them as the general parser, `SlotFiller`, would.
 * It rejects maps, values that the column of their field cannot hold, and objects whose members have no column: that parser and the printer
 * handle those.
 */
import { kind, kinds, quote } from '../json/json-syntax.ts'
import { readNumber } from '../json/json-text.ts'
import { copyPlain, plainSlack } from '../json/plain-text.ts'
import { KnownText, knownText } from '../known-text.ts'
import type { LeafColumn } from '../leaf-column.ts'
import { PrintedBytes } from '../printed-bytes.ts'
import { rowEntriesMax } from '../repeats.ts'
import { FormStep, way } from './form-steps.ts'
import type { ValueReaders } from './form-steps.ts'
import type { DocumentForm } from './form.ts'
import { objectCodes } from './object-code.ts'
import { newScan } from './scalar-readers.ts'
import type { Slot } from './slot.ts'
import { isInRange, parseLocalTime, setTime, usualTimeStyles } from './times.ts'

const nullText = knownText('null')
const trueText = knownText('true')
const falseText = knownText('false')
/** Maximum number of bytes of a string that are copied while they are checked. The column must reserve this space beforehand. */
const textBytesMax = 1024
/** A double represents any integer with this many digits exactly. */
const wholeDigitsMax = 15
const two32 = 4_294_967_296

export class FormMatcher implements ValueReaders {
  readonly #before: KnownText
  readonly #after: KnownText
  readonly #root: FormStep
  readonly #scan = newScan()
  readonly #printed = new PrintedBytes(64)
  #bytes: Buffer = Buffer.alloc(0)
  #view: DataView = new DataView(new ArrayBuffer(0))
  #end = 0
  /** A word can be read at each position below this one. */
  #wordsEnd = 0
  #row = 0
  #entries = 0

  /** The form was learned from `root`, whose documents are objects. The matcher is valid until a slot is added or gets a leaf. */
  constructor({ prefix = '', before = '', after = '', root: form }: DocumentForm, root: Slot) {
    this.#before = new KnownText(Buffer.concat([Buffer.from(prefix, 'hex'), Buffer.from(before)]))
    this.#after = knownText(after)
    this.#root = new FormStep(form, root)
  }

  /** Fills the row, and returns whether the form reproduces `bytes[start, end)` from it. If not, the caller must clear the row. */
  fill(bytes: Buffer, start: number, end: number, row: number): boolean {
    if (bytes !== this.#bytes) this.#view = new DataView((this.#bytes = bytes).buffer, bytes.byteOffset, bytes.length)
    this.#end = end
    this.#wordsEnd = bytes.length - plainSlack
    this.#row = row
    this.#entries = 0
    if (!this.#before.isAt(this.#view, start, end)) return false
    const to = this.value(this.#root, start + this.#before.length, 0)
    return to >= 0 && to + this.#after.length === end && this.#after.isAt(this.#view, to, end)
  }

  /** Reads a non-null value. Returns its end, or -1 if it does not match. The following methods return the same. */
  value(step: FormStep, at: number, repetition: number): number {
    const how = step.way
    if (how > way.scalar)
      return how === way.object ? this.#object(step, at, repetition) : how === way.list ? this.#list(step, at, repetition) : -1
    if (at >= this.#end) return -1
    const column = step.column!
    const entry = column.entry(this.#row, repetition)
    let to = -1
    if (how === way.text) to = this.text(column, entry, at)
    else if (how === way.whole) to = this.whole(column, entry, at)
    else if (how === way.real) to = this.#real(step, entry, at)
    else if (how === way.time) to = this.#time(step, entry, at)
    else if (how === way.flag) to = this.#flag(column, entry, at)
    return to >= 0 ? to : this.#scalar(step, entry, at, repetition)
  }

  /** This method and the next four store nothing if they return -1. */
  text(column: LeafColumn, entry: number, at: number): number {
    const view = this.#view
    if (view.getUint8(at) !== quote) return -1
    const start = at + 1
    const stop = Math.min(this.#end, this.#wordsEnd, start + textBytesMax)
    const to = column.begin(entry, textBytesMax + plainSlack)
    const close = copyPlain(view, start, stop, column.view, to)
    if (close >= stop || view.getUint8(close) !== quote) return -1
    column.end(entry, to + close - start)
    return close + 1
  }

  /**
   * Reads an integer. The bytes after the digits need no check here: the form's next text must match them, and no such text begins like the
   * rest of a number.
   */
  whole(column: LeafColumn, entry: number, at: number): number {
    const view = this.#view
    const first = view.getUint8(at) === 0x2d ? at + 1 : at
    const stop = Math.min(this.#end, first + wholeDigitsMax + 1)
    let next = first
    let size = 0
    for (; next < stop; next++) {
      const digit = view.getUint8(next) - 0x30
      if (digit >>> 0 > 9) break
      size = size * 10 + digit
    }
    if (next === first || next === stop || (view.getUint8(first) === 0x30 && next > at + 1)) return -1
    const value = first === at ? size : -size
    column.setWords(entry, value | 0, Math.floor(value / two32))
    return next
  }

  #real(step: FormStep, entry: number, at: number): number {
    const { found } = this.#scan
    found.isPlain = true
    if ((readNumber(this.#bytes, at, this.#end, found) & step.style) === 0 || !found.isPlain) return -1
    step.column!.setDouble(entry, found.value)
    return found.at
  }

  #time(step: FormStep, entry: number, at: number): number {
    const bytes = this.#bytes
    const { time } = this.#scan
    const { separator, style, end, offset } = step.time!
    const to = bytes[at] === quote ? parseLocalTime(bytes, at + 1, this.#end, time, separator) : -1
    if (to < 0 || !end.isAt(this.#view, to, this.#end)) return -1
    if ((time.nanos | 0) % 1000 !== 0 || (usualTimeStyles(to - at - 1, time.nanos) & style) === 0) return -1
    time.seconds -= offset
    if (!isInRange(time)) return -1
    setTime(step.column!, entry, time)
    return to + end.length
  }

  #flag(column: LeafColumn, entry: number, at: number): number {
    const isTrue = trueText.isAt(this.#view, at, this.#end)
    if (!isTrue && !falseText.isAt(this.#view, at, this.#end)) return -1
    column.setWord(entry, Number(isTrue))
    return at + (isTrue ? trueText : falseText).length
  }

  #scalar(step: FormStep, entry: number, at: number, repetition: number): number {
    const { slot, nanos } = step
    const bytes = this.#bytes
    const scan = this.#scan
    if ((kinds[bytes[at]!]! & ~kind.null) === 0) return -1
    const column = slot.column!
    scan.styles = scan.time.nanos = 0
    scan.found.isPlain = true
    scan.isRounded = scan.hasStandIn = false
    if (!slot.read!(column, entry, bytes, at, this.#end, scan) || scan.isRounded || scan.hasStandIn) return -1
    const to = scan.found.at
    if (slot.countKind !== null && bytes[at] !== quote && to >= 0) slot.countKind(bytes, at, to)
    const rest = scan.time.nanos % 1000
    if (nanos !== null) nanos.setWords(nanos.entry(this.#row, repetition), rest, 0)
    else if (rest !== 0) return -1
    if (to < 0 || ((scan.styles & step.style) !== 0 && scan.found.isPlain)) return to
    return this.#prints(step, entry, rest, at, to) ? to : -1
  }

  #prints({ print, slot }: FormStep, entry: number, nanos: number, start: number, end: number): boolean {
    const out = this.#printed
    const bytes = this.#bytes
    out.used = 0
    print!(out, slot.column!, entry, nanos)
    if (out.used !== end - start) return false
    for (let i = 0; i < out.used; i++) if (out.bytes[i] !== bytes[start + i]) return false
    return true
  }

  /** Reads an object. `object-code.ts` generates code with the same steps; keep the two alike. */
  #object(step: FormStep, start: number, repetition: number): number {
    const view = this.#view
    const end = this.#end
    const code = (step.code ??= objectCodes.afterRead(step))
    if (code !== null) return code(this, step, view, start, end, this.#row, repetition)
    const { members, slot } = step
    let at = start
    let width = 0
    for (let i = 0; i < members.length; i++) {
      const { first, later, otherwise, value, leaves } = members[i]!
      const key = width === 0 ? first : later
      if (key.isAt(view, at, end)) {
        at += key.length
        width++
        if (otherwise === null || !otherwise.isAt(view, at, end)) {
          at = value === null ? -1 : this.value(value, at, repetition)
          if (at < 0) return -1
          continue
        }
        at += otherwise.length
      } else if (otherwise !== null) return -1
      if (slot.depth > 0) this.nulls(leaves, slot.depth, repetition)
    }
    const last = width === 0 ? step.empty : step.close
    if (!last.isAt(view, at, end)) return -1
    if (slot.depth > 0) this.nulls(step.absent, slot.depth, repetition)
    if (width > slot.node.widest) slot.node.widest = width
    return at + last.length
  }

  #list({ slot, element, open, comma, close, empty }: FormStep, start: number, first: number): number {
    const view = this.#view
    const end = this.#end
    if (empty.isAt(view, start, end)) {
      this.nulls(slot.leaves, slot.depth, first)
      return start + empty.length
    }
    let at = start
    for (let separator = open, repetition = first; separator.isAt(view, at, end); separator = comma, repetition = slot.repetition) {
      if ((this.#entries += slot.leaves.length) > rowEntriesMax) return -1
      at += separator.length
      if (nullText.isAt(view, at, end)) {
        this.nulls(slot.leaves, element!.slot.depth - 1, repetition)
        at += nullText.length
      } else at = this.value(element!, at, repetition)
      if (at < 0) return -1
    }
    return at > start && close.isAt(view, at, end) ? at + close.length : -1
  }

  nulls(leaves: readonly LeafColumn[], level: number, repetition: number): void {
    for (let i = 0; i < leaves.length; i++) leaves[i]!.setNull(leaves[i]!.entry(this.#row, repetition), level)
  }
}
