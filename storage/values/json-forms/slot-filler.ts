/**
 * Parses a JSON document into typed columns. A *slot* describes one place in the documents (a scalar, object, list or map), and its
 * *leaves* are the Parquet leaf columns that a value there fills. Each leaf gets an entry for each element, also where a field is missing.
 */
import { braceClose, braceOpen, colon, comma, isText, isWord, kind, kinds, letterN, parsedString, quote } from '../json/json-syntax.ts'
import { skipPrelude, skipSpace, skipValue } from '../json/json-syntax.ts'
import { closingQuote, readString } from '../json/json-text.ts'
import type { LeafColumn, LeafType } from '../leaf-column.ts'
import type { MissReason } from '../missed-fields.ts'
import { rowEntriesMax } from '../repeats.ts'
import { hasBytes } from '../schema/schema-ids.ts'
import { hasScalar } from './json-tree.ts'
import { neededType, newScan } from './scalar-readers.ts'
import { onlyField } from './slots.ts'
import type { Member, Slot } from './slot.ts'
import type { Slots } from './slots.ts'

/** A value that was not stored in any column. */
export interface Miss {
  readonly name: string
  readonly reason: MissReason
  /** If the column's type is the cause: its slot, and the type that would hold the value. */
  readonly slot?: Slot
  readonly wanted?: LeafType
}

const bracketClose = 0x5d

export class SlotFiller {
  /** The misses of the last document. */
  readonly misses: Miss[] = []
  /** The members of the last document that are empty objects or arrays without a column. */
  readonly empties = new Set<Member>()
  /** Whether `Slots.discover` may find further columns for the last document. */
  hasNews = false
  /** A hash of the order of the last document's members, and of which of them are null. */
  outline = 0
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

  /** Whether no form can print the last document: it has NaN or an infinity, or a column holds a substitute for one of its values. */
  get isUnprintable(): boolean {
    return this.#scan.hasStandIn || this.#scan.found.hasNonFinite
  }

  /**
   * Reads the document `bytes[start, end)` into `row`. Returns null, or the reason for a failure, after which the caller must clear the
   * row.
   */
  fill(bytes: Buffer, start: number, end: number, row: number): 'malformed' | 'limit' | null {
    this.#bytes = bytes
    this.#end = end
    this.#row = row
    this.#entries = 0
    this.misses.length = 0
    if (this.empties.size > 0) this.empties.clear()
    this.hasNews = false
    this.outline = 0
    this.#scan.hasStandIn = this.#scan.found.hasNonFinite = false
    const at = skipPrelude(bytes, start, end)
    const to = at < end ? this.#document(at) : -1
    if (this.#entries > rowEntriesMax) return 'limit'
    return to >= 0 && skipSpace(bytes, to, end) === end ? null : 'malformed'
  }

  /** Reads the value at `at`. Returns its end, or -1 on failure. The following methods return the same. */
  #document(at: number): number {
    const { root, documents } = this.#slots
    if (documents === 'bare') {
      const member = root.members.get(onlyField)!
      return (member.slot?.leaves.length ?? 0) > 0 ? this.#value(member.slot!, at, 0) : this.#withoutColumn(root, onlyField, member, at)
    }
    if (this.#bytes[at] === braceOpen) return this.#object(root, at, 0)
    return documents === 'nullable' && isWord(this.#bytes, at, this.#end, 'null') ? at + 4 : -1
  }

  #value(slot: Slot, at: number, repetition: number): number {
    const bytes = this.#bytes
    const found = at < this.#end ? kinds[bytes[at]!]! : 0
    if (found === 0) return -1
    if (found === kind.null) {
      this.#nulls(slot.leaves, slot.depth - 1, repetition)
      return isWord(bytes, at, this.#end, 'null') ? at + 4 : -1
    }
    if (slot.read !== null) return this.#scalar(slot, at, repetition)
    const { type } = slot.node
    if (found === (type === 'list' ? kind.array : kind.object))
      return type === 'struct' ? this.#object(slot, at, repetition) : this.#items(slot, at, repetition)
    this.#nulls(slot.leaves, slot.depth - 1, repetition)
    return this.#misfit({ name: slot.name, reason: 'type', slot, wanted: 'string' }, at)
  }

  #misfit(miss: Miss, at: number): number {
    this.misses.push(miss)
    this.hasNews ||= this.#slots.takesStrays && miss.slot!.hint?.isDeclared !== true
    return this.#skip(at)
  }

  #scalar(slot: Slot, at: number, repetition: number): number {
    const scan = this.#scan
    const column = slot.column!
    const entry = column.entry(this.#row, repetition)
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
    if (slot.countKind !== null && this.#bytes[at] !== quote && scan.found.at >= 0) slot.countKind(this.#bytes, at, scan.found.at)
    if (fits) return scan.found.at
    column.setNull(entry, slot.depth - 1)
    const isRounded = kinds[this.#bytes[at]!] === kind.number && /^(long|integer|double|decimal)/.test(column.type)
    const wanted = neededType(column.type, this.#bytes, at, this.#end, scan, this.#slots.isAuto)
    return this.#misfit({ name: slot.name, reason: isRounded ? 'number' : 'type', slot, wanted }, at)
  }

  #object(slot: Slot, start: number, repetition: number): number {
    const bytes = this.#bytes
    const end = this.#end
    const object = ++this.#objects
    const { strays } = this.#slots
    let previous: Member | null = null
    let width = 0
    let filled = 0
    let at = skipSpace(bytes, start + 1, end)
    for (let goesOn = at < end && bytes[at] !== braceClose; goesOn; width++) {
      let member: Member | null = previous === null ? slot.first : previous.next
      let field: string | null
      if (member !== null && at + member.key.length <= end && hasBytes(bytes, at, at + member.key.length, member.key)) {
        field = member.field
        at += member.key.length
      } else {
        const close = bytes[at] === quote ? closingQuote(bytes, at, end) : -1
        field = close < 0 ? null : parsedString(bytes, at, close + 1)
        if (field === null) return -1
        at = close + 1
        member = slot.members.get(field) ?? null
        if (previous === null) slot.first = member
        else previous.next = member
      }
      at = this.#behindColon(at)
      if (at < 0) return -1
      this.outline = (Math.imul(this.outline, 1_000_003) + (member?.id ?? 0) * 2 + Number(bytes[at] === letterN)) & 0x3fffffff
      if (member?.lastObject === object) {
        this.misses.push({ name: slot.nameOf(field), reason: 'repeated' })
        at = this.#skip(at)
      } else if (strays.size > 0 && strays.has(at)) {
        const sibling = strays.get(at)!
        this.outline = (this.outline + sibling.id * 7919) & 0x3fffffff
        this.#nulls(member!.slot!.leaves, slot.depth, repetition)
        sibling.lastObject = object
        at = sibling.slot!.leaves.length > 0 ? this.#value(sibling.slot!, at, repetition) : this.#withoutColumn(slot, field, sibling, at)
      } else if (member?.slot != null && member.slot.leaves.length > 0) {
        at = this.#value(member.slot, at, repetition)
        filled++
      } else at = this.#withoutColumn(slot, field, member, at)
      if (at < 0) return -1
      if (member !== null) (previous = member).lastObject = object
      at = skipSpace(bytes, at, end)
      goesOn = at < end && bytes[at] === comma
      if (goesOn) at = skipSpace(bytes, at + 1, end)
    }
    if (at >= end || bytes[at] !== braceClose) return -1
    if (width > slot.node.widest) slot.node.widest = width
    if (slot.column !== null) this.#nulls(slot.leaves, slot.depth, repetition)
    else if (filled < slot.filled.length && slot.depth > 0) {
      for (const member of slot.filled) if (member.lastObject !== object) this.#nulls(member.slot!.leaves, slot.depth, repetition)
    }
    return at + 1
  }

  #withoutColumn(object: Slot, field: string, member: Member | null, at: number): number {
    const to = this.#skip(at)
    if (to < 0) return -1
    const isEmpty = !hasScalar(this.#bytes, at, to)
    if (member === null || (!isEmpty && member.miss === null)) this.hasNews = true
    if (!isEmpty) {
      const reason = member?.miss ?? 'limit'
      this.misses.push({ name: object.nameOf(reason === 'map' ? '*' : field), reason })
    } else if (member !== null && kinds[this.#bytes[at]!] !== kind.null) this.empties.add(member)
    return to
  }

  /** Reads a list or a map. */
  #items(slot: Slot, start: number, first: number): number {
    const bytes = this.#bytes
    const end = this.#end
    const keys = slot.column === null ? null : new Set<string>()
    const close = keys === null ? bracketClose : braceClose
    let at = skipSpace(bytes, start + 1, end)
    let goesOn = at < end && bytes[at] !== close
    if (!goesOn) this.#nulls(slot.leaves, slot.depth, first)
    for (let repetition = first; goesOn; repetition = slot.repetition) {
      if ((this.#entries += slot.leaves.length) > rowEntriesMax) return -1
      at = keys === null ? this.#value(slot.item!, at, repetition) : this.#pair(slot, keys, at, repetition)
      if (at < 0) return -1
      at = skipSpace(bytes, at, end)
      goesOn = at < end && bytes[at] === comma
      if (goesOn) at = skipSpace(bytes, at + 1, end)
    }
    return at < end && bytes[at] === close ? at + 1 : -1
  }

  /** Reads one pair of a map. A repeated key is skipped, because table readers fail on a map that has a key twice. */
  #pair(slot: Slot, keys: Set<string>, start: number, repetition: number): number {
    const bytes = this.#bytes
    const close = bytes[start] === quote ? closingQuote(bytes, start, this.#end) : -1
    const key = close < 0 ? undefined : parsedString(bytes, start, close + 1)?.toWellFormed()
    const at = this.#behindColon(close + 1)
    if (key === undefined || at < 0) return -1
    if (keys.has(key)) {
      this.misses.push({ name: slot.item!.name, reason: 'repeated' })
      return this.#skip(at)
    }
    keys.add(key)
    readString(bytes, start, this.#end, slot.column!, slot.column!.entry(this.#row, repetition), this.#scan.found)
    return this.#value(slot.item!, at, repetition)
  }

  #behindColon(from: number): number {
    const at = skipSpace(this.#bytes, from, this.#end)
    return at < this.#end && this.#bytes[at] === colon ? skipSpace(this.#bytes, at + 1, this.#end) : -1
  }

  #skip(at: number): number {
    const to = skipValue(this.#bytes, at, this.#end, this.#scan.found, 0)
    return to >= 0 && isText(this.#bytes, at, to) ? to : -1
  }

  #nulls(leaves: readonly LeafColumn[], level: number, repetition: number): void {
    for (const leaf of leaves) leaf.setNull(leaf.entry(this.#row, repetition), level)
  }
}
