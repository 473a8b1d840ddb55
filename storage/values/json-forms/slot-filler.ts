/**
 * Parses a JSON document into typed columns, and writes its trace (`trace.ts`). A *slot* describes one place in the documents (a scalar,
 * object, list or map), and its *leaves* are the Parquet leaf columns that a value there fills. Each leaf gets an entry for each element,
 * also where a field is missing. This is the reference for `kernels/assembly/read/`.
 */
import { braceOpen, colon, comma, isText, isWord, kind, kinds, parsedString, quote } from '../json/json-syntax.ts'
import { skipPrelude, skipSpace, skipValue } from '../json/json-syntax.ts'
import { closingQuote, readString } from '../json/json-text.ts'
import type { LeafColumn, LeafType } from '../leaf-column.ts'
import type { MissReason } from '../missed-fields.ts'
import { rowEntriesMax } from '../repeats.ts'
import { hasBytes } from '../schema/schema-ids.ts'
import { hasScalar, treeOf } from './json-tree.ts'
import { neededType, newScan } from './scalar-readers.ts'
import { onlyField } from './slots.ts'
import type { Key, Member, Slot } from './slot.ts'
import type { News, Slots } from './slots.ts'
import { textId } from './trace-texts.ts'
import { Trace, tokenField, tokenMark } from './trace.ts'

/** A value that was not stored in any column. */
export interface Miss {
  readonly name: string
  readonly reason: MissReason
  /** If the column's type is the cause: its slot, and the type that would hold the value. */
  readonly slot?: Slot
  readonly wanted?: LeafType
}

export class SlotFiller {
  /** The results for the last document, down to `trace`. */
  readonly misses: Miss[] = []
  /** The members that are empty objects or arrays without a column. */
  readonly empties: Member[] = []
  /** The members for which `Slots.discover` may find further columns. */
  readonly news: News[] = []
  /** Whether the value that is being read makes its member one of `news`. */
  hasNews = false
  readonly trace = new Trace()
  #lacksText = false
  /** The positions of the values whose field or map key comes again. They are skipped, since JSON parsers take the last value. */
  readonly #replaced = new Set<number>()
  #bytes: Buffer = Buffer.alloc(0)
  #end = 0
  #row = 0
  #entries = 0
  #objects = 0
  readonly #scan = newScan()
  readonly #slots: Slots

  constructor(slots: Slots) {
    this.#slots = slots
  }

  /**
   * Whether no form can print the last document: it has NaN, an infinity or a repeated field, a column holds a substitute for one of its
   * values, or the trace lacks one of its texts.
   */
  get isUnprintable(): boolean {
    return this.#lacksText || this.#scan.hasStandIn || this.#scan.found.hasNonFinite
  }

  /** Forgets the results for the last document. The kernel calls `scalar` and `withoutColumn` for the next one. */
  begin(bytes: Buffer, end: number, row: number): void {
    this.#bytes = bytes
    this.#end = end
    this.#row = row
    if (this.misses.length > 0) this.misses.length = 0
    if (this.empties.length > 0) this.empties.length = 0
    this.hasNews = this.#lacksText = this.#scan.hasStandIn = this.#scan.found.hasNonFinite = false
  }

  noteUnprintable(): void {
    this.#lacksText = true
  }

  /**
   * Reads the document `bytes[start, end)` into `row`. Returns null, or the reason for a failure, after which the caller must clear the
   * row.
   */
  fill(bytes: Buffer, start: number, end: number, row: number): 'malformed' | 'limit' | null {
    if (this.#replaced.size > 0) this.#replaced.clear()
    for (;;) {
      const replaced = this.#replaced.size
      this.begin(bytes, end, row)
      this.trace.clear(bytes)
      this.#entries = this.news.length = 0
      const at = skipPrelude(bytes, start, end)
      const to = at < end ? this.#document(at) : -1
      if (this.#entries > rowEntriesMax) return 'limit'
      if (to < 0 || skipSpace(bytes, to, end) !== end) return 'malformed'
      if (this.#replaced.size === replaced) return null
      this.#slots.clearRow(row)
    }
  }

  /** Reads the value at `at`. Returns its end, or -1 on failure. The following methods return the same. */
  #document(at: number): number {
    const { root, documents, texts } = this.#slots
    const token = this.trace.add(0, 0, at)
    if (documents === 'bare') {
      // The value is the only member of an object that has no text of its own.
      this.trace.set(token, tokenMark.open, 0, at)
      const member = root.members.get(onlyField)!
      return this.#close(
        textId.nothing,
        this.#member(root, onlyField, member, this.trace.add(textId.nothing, texts.keyOf(member, '')!.id, at), 0),
      )
    }
    if (this.#bytes[at] === braceOpen) return this.#container(root, token, 0)
    return documents === 'nullable' ? this.#null(token, at) : -1
  }

  #startOf(token: number): number {
    return this.trace.words[token + tokenField.start]!
  }

  #null(token: number, at: number): number {
    return isWord(this.#bytes, at, this.#end, 'null') ? this.trace.set(token, tokenMark.literal, textId.null, at + 4) : -1
  }

  #close(text: number, end: number): number {
    return this.trace.set(this.trace.add(text, 0, end), tokenMark.close, 0, end)
  }

  #textId(start: number, end: number): number {
    const id = this.#slots.texts.idOf(this.#bytes, start, end)
    this.#lacksText ||= id === 0
    return id
  }

  #value(slot: Slot, token: number, repetition: number): number {
    const at = this.#startOf(token)
    const found = at < this.#end ? kinds[this.#bytes[at]!]! : 0
    if (found === 0) return -1
    if (found === kind.null) {
      this.#nulls(slot.leaves, slot.depth - 1, repetition)
      return this.#null(token, at)
    }
    if (slot.read !== null) return this.scalar(slot, slot.column!.entry(this.#row, repetition), token, repetition)
    // PHP writes `[]` for an empty object, and Lua `{}` for an empty list.
    if (found === (slot.node.type === 'list' ? kind.array : kind.object) || this.#emptyEnd(at) >= 0)
      return this.#container(slot, token, repetition)
    this.#nulls(slot.leaves, slot.depth - 1, repetition)
    return this.#misfit({ name: slot.name, reason: 'type', slot, wanted: 'string' }, at)
  }

  #misfit(miss: Miss, at: number): number {
    this.misses.push(miss)
    this.hasNews ||= this.#slots.mayBeStray(miss.slot!, miss.wanted!)
    return this.#skip(at)
  }

  /** Reads the value of a token, which is not null, into an entry of its column. */
  scalar(slot: Slot, entry: number, token: number, repetition: number): number {
    const scan = this.#scan
    const column = slot.column!
    const at = this.#startOf(token)
    scan.time.nanos = 0
    scan.isRounded = false
    const fits = slot.read!(column, entry, this.#bytes, at, this.#end, scan)
    const rest = scan.time.nanos % 1000
    const { nanos } = slot
    if (nanos !== null && typeof nanos !== 'string') {
      if (fits) nanos.setWords(nanos.entry(this.#row, repetition), rest, 0)
      else nanos.setNull(nanos.entry(this.#row, repetition), slot.depth - 1)
    } else if (fits && rest !== 0) {
      this.hasNews ||= nanos === null
      this.misses.push({ name: slot.name, reason: nanos ?? 'number' })
    }
    if (scan.isRounded) this.misses.push({ name: slot.name, reason: 'number' })
    const to = scan.found.at
    if (slot.countKind !== null && this.#bytes[at] !== quote && to >= 0) slot.countKind(this.#bytes, at, to)
    if (fits) return this.#traceScalar(token, entry, rest, to)
    column.setNull(entry, slot.depth - 1)
    const isRounded = kinds[this.#bytes[at]!] === kind.number && /^(long|integer|double|decimal)/.test(column.type)
    const wanted = neededType(column.type, this.#bytes, at, this.#end, scan, this.#slots.isAuto)
    return this.#misfit({ name: slot.name, reason: isRounded ? 'number' : 'type', slot, wanted }, at)
  }

  #traceScalar(token: number, entry: number, nanos: number, end: number): number {
    this.trace.words[token + tokenField.entry] = entry
    this.trace.words[token + tokenField.nanos] = nanos
    return this.trace.set(token, tokenMark.scalar, 0, end)
  }

  /** Returns the end of the object or array at `at` if it has no items, or else -1. In ASCII, `}` and `]` are two after `{` and `[`. */
  #emptyEnd(at: number): number {
    const open = this.#bytes[at]!
    const close = skipSpace(this.#bytes, at + 1, this.#end)
    return (kinds[open]! & (kind.object | kind.array)) !== 0 && close < this.#end && this.#bytes[close] === open + 2 ? close + 1 : -1
  }

  /** Reads an object, a list or a map. */
  #container(slot: Slot, token: number, first: number): number {
    const bytes = this.#bytes
    const start = this.#startOf(token)
    const emptyEnd = this.#emptyEnd(start)
    if (emptyEnd >= 0) {
      if (slot.depth > 0) this.#nulls(slot.leaves, slot.depth, first)
      return this.trace.set(token, tokenMark.empty, this.#textId(start, emptyEnd), emptyEnd)
    }
    this.trace.set(token, tokenMark.open, 0, start)
    const last = slot.item === null ? this.#members(slot, start, first) : this.#items(slot, start, first)
    const close = last < 0 ? this.#end : skipSpace(bytes, last, this.#end)
    return close < this.#end && bytes[close] === bytes[start]! + 2 ? this.#close(this.#textId(last, close + 1), close + 1) : -1
  }

  /** Returns where the next item begins, or -1 if no comma follows the value that ends at `at`. */
  #afterComma(at: number): number {
    const next = skipSpace(this.#bytes, at, this.#end)
    return next < this.#end && this.#bytes[next] === comma ? skipSpace(this.#bytes, next + 1, this.#end) : -1
  }

  /** Returns the end of the last member's value. */
  #members(slot: Slot, start: number, repetition: number): number {
    const object = ++this.#objects
    /** The positions of the values of fields that are no members yet. */
    let unknown: Map<string, number> | undefined
    let previous: Key | null = null
    let width = 0
    let last = start
    for (let at = skipSpace(this.#bytes, start + 1, this.#end); at >= 0; at = this.#afterComma(last), width++) {
      const key: Key | string | null = this.#expectedKey(previous === null ? slot.first : previous.next, at) ?? this.#parseKey(slot, at)
      if (key === null) return -1
      const field = typeof key === 'string' ? key : key.member.field
      const member = typeof key === 'string' ? (slot.members.get(field) ?? null) : key.member
      const value = typeof key === 'string' ? this.#afterKey(at) : at + key.bytes.length
      const lead = this.#textId(last, at)
      if (typeof key === 'string') this.#lacksText = true
      else {
        if (previous === null) slot.first = key
        else previous.next = key
        previous = key
      }
      if (this.#isReplaced(value)) last = this.#skip(value)
      else {
        const earlier = member === null ? (unknown ??= new Map()).get(field) : member.lastObject === object ? member.lastStart : undefined
        if (member === null) unknown!.set(field, value)
        else {
          member.lastObject = object
          member.lastStart = value
        }
        if (earlier !== undefined) this.#replaced.add(earlier)
        const id = typeof key === 'string' ? 0 : key.id
        last = earlier === undefined ? this.#member(slot, field, member, this.trace.add(lead, id, value), repetition) : this.#skip(value)
      }
      if (last < 0) return -1
    }
    if (width > slot.node.widest) slot.node.widest = width
    if (slot.column !== null) this.#nulls(slot.leaves, slot.depth, repetition)
    else if (slot.depth > 0)
      for (const one of slot.filled) if (one.lastObject !== object) this.#nulls(one.slot!.leaves, slot.depth, repetition)
    return last
  }

  #isReplaced(value: number): boolean {
    const isReplaced = this.#replaced.size > 0 && this.#replaced.has(value)
    this.#lacksText ||= isReplaced
    return isReplaced
  }

  #expectedKey(key: Key | null, at: number): Key | null {
    const value = at + (key?.bytes.length ?? 0)
    return key !== null && value < this.#end && hasBytes(this.#bytes, at, value, key.bytes) && this.#bytes[value]! > 0x20 ? key : null
  }

  /** Returns the key at `at`, or only the name of its field if it has no id. Returns null if it is no valid JSON. */
  #parseKey({ members }: Slot, at: number): Key | string | null {
    const value = this.#afterKey(at)
    const field = value < 0 ? null : parsedString(this.#bytes, at, closingQuote(this.#bytes, at, this.#end) + 1)
    const member = field === null ? undefined : members.get(field)
    return (member && this.#slots.texts.keyOf(member, this.#bytes.toString('utf8', at, value))) ?? field
  }

  /** Returns where the value of the member at `start` begins. */
  #afterKey(start: number): number {
    const close = start < this.#end && this.#bytes[start] === quote ? closingQuote(this.#bytes, start, this.#end) : -1
    const at = close < 0 ? this.#end : skipSpace(this.#bytes, close + 1, this.#end)
    return at < this.#end && this.#bytes[at] === colon ? skipSpace(this.#bytes, at + 1, this.#end) : -1
  }

  #member(object: Slot, field: string, member: Member | null, token: number, repetition: number): number {
    const start = this.#startOf(token)
    const hadNews = this.hasNews
    const newsBefore = this.news.length
    this.hasNews = false
    const { strays } = this.#slots
    const filled = strays.size > 0 && strays.has(start) ? this.#sibling(object, member!, token, repetition) : member
    const hasColumn = filled?.slot != null && filled.slot.leaves.length > 0
    const to = hasColumn
      ? this.#value(filled.slot!, token, repetition)
      : this.withoutColumn(object, field, filled, token, this.#skip(start))
    // The search for columns visits the whole value, so the news within it are not needed.
    if (this.hasNews) this.news.splice(newsBefore, Infinity, { object, field, start })
    this.hasNews = hadNews
    return to
  }

  /** Returns the member for a stray, which takes the place of `main` in the trace. */
  #sibling(object: Slot, main: Member, token: number, repetition: number): Member {
    const { strays, texts } = this.#slots
    const { words } = this.trace
    const sibling = strays.get(this.#startOf(token))!
    const key = words[token + tokenField.key] === 0 ? null : texts.keyOf(sibling, texts.key(words[token + tokenField.key]!).text)
    words[token + tokenField.key] = key?.id ?? 0
    this.#lacksText ||= key === null
    this.#nulls(main.slot!.leaves, object.depth, repetition)
    sibling.lastObject = main.lastObject
    return sibling
  }

  /** Notes the value of a token, which ends at `to`, as a literal or a miss. */
  withoutColumn(object: Slot, field: string, member: Member | null, token: number, to: number): number {
    if (to < 0) return -1
    const at = this.#startOf(token)
    const isLiteral = !hasScalar(this.#bytes, at, to)
    // Fields that come again may have replaced all scalars.
    const isEmpty = isLiteral || (member?.miss === null && !treeOf(this.#bytes, at, to).hasScalar)
    this.#lacksText ||= !isLiteral
    if (member === null || (!isEmpty && member.miss === null)) this.hasNews = true
    if (!isEmpty) {
      const reason = member?.miss ?? 'limit'
      this.misses.push({ name: object.nameOf(reason === 'map' ? '*' : field), reason })
    } else if (member !== null && kinds[this.#bytes[at]!] !== kind.null) this.empties.push(member)
    return this.trace.set(token, tokenMark.literal, isLiteral ? this.#textId(at, to) : 0, to)
  }

  /** Reads the items of a list or a map, and returns the end of the last. */
  #items(slot: Slot, start: number, first: number): number {
    const keys = slot.column === null ? null : new Map<string, number>()
    let repetition = first
    let last = start
    for (let at = skipSpace(this.#bytes, start + 1, this.#end); at >= 0; at = this.#afterComma(last)) {
      if (keys !== null && this.#isReplacedPair(keys, at)) {
        last = this.#skip(this.#afterKey(at))
        if (last < 0) return -1
        continue
      }
      if ((this.#entries += slot.leaves.length) > rowEntriesMax) return -1
      const token = this.trace.add(this.#textId(last, at), 0, at)
      last = keys === null ? this.#value(slot.item!, token, repetition) : this.#pair(slot, token, repetition)
      if (last < 0) return -1
      repetition = slot.repetition
    }
    return last
  }

  /** Table readers fail on a map that has a key twice. `keys` has the position of each key so far. */
  #isReplacedPair(keys: Map<string, number>, at: number): boolean {
    const close = this.#afterKey(at) < 0 ? -1 : closingQuote(this.#bytes, at, this.#end)
    const key = close < 0 ? undefined : parsedString(this.#bytes, at, close + 1)?.toWellFormed()
    if (key === undefined) return false
    if (this.#isReplaced(at)) return true
    const earlier = keys.get(key)
    if (earlier !== undefined) this.#replaced.add(earlier)
    keys.set(key, at)
    return earlier !== undefined
  }

  #pair(slot: Slot, token: number, repetition: number): number {
    const start = this.#startOf(token)
    const value = this.#afterKey(start)
    if (value < 0) return -1
    const entry = slot.column!.entry(this.#row, repetition)
    if (readString(this.#bytes, start, this.#end, slot.column!, entry, this.#scan.found) === 0) this.#lacksText = true
    const keyEnd = this.#traceScalar(token, entry, 0, this.#scan.found.at)
    return keyEnd < 0 ? -1 : this.#value(slot.item!, this.trace.add(this.#textId(keyEnd, value), 0, value), repetition)
  }

  #skip(at: number): number {
    const to = skipValue(this.#bytes, at, this.#end, this.#scan.found, 0)
    return to >= 0 && isText(this.#bytes, at, to) ? to : -1
  }

  #nulls(leaves: readonly LeafColumn[], level: number, repetition: number): void {
    for (const leaf of leaves) leaf.setNull(leaf.entry(this.#row, repetition), level)
  }
}
