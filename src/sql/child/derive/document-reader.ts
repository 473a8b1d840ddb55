/** Finds fields in the JSON documents of a derived topic's source, and copies their text, without making an object for each document. */
import { RangeCopier } from '../../../../protocol/records/copy.ts'
import {
  braceClose,
  braceOpen,
  colon,
  comma,
  kind,
  kinds,
  parsedString,
  quote,
  skipSpace,
  skipValue,
} from '../../../../storage/values/json/json-syntax.ts'
import { closingQuote, foundNumber } from '../../../../storage/values/json/json-text.ts'
import { plainSlack, skipPlain } from '../../../../storage/values/json/plain-text.ts'
import { KnownText } from '../../../../storage/values/known-text.ts'
import type { PrintedBytes } from '../../../../storage/values/printed-bytes.ts'
import { NOTED_FIELDS_MAX } from '../../derive/calls.ts'
import type { Notes } from '../../derive/calls.ts'
import type { Members } from '../../derive/plan.ts'
import { folded } from '../../sql-text.ts'

/** A field of the messages. */
export class Field {
  /** With its quotes. */
  readonly name: KnownText
  readonly path: string
  readonly members = new Map<string | null, Field>()
  /** Its members by their place in the last object. Most objects have the same order, so their names need no decoding. */
  readonly usual: (Field | undefined)[] = []
  /** By place in the same way, names that turned out not to be members. */
  readonly others: (KnownText | undefined)[] = []
  /** Whether a `*` in the query stands for its members. */
  isStarred = false
  /** The number of the document in which the field was last found, and the byte range of its value there. */
  document = -1
  start = 0
  end = 0

  constructor(name: string, parent: Field | null) {
    this.name = new KnownText(Buffer.from(JSON.stringify(name)))
    this.path = parent === null || parent.path === '' ? name : `${parent.path}.${name}`
  }

  member(name: string | null): Field {
    return this.members.get(name) ?? this.members.set(name, new Field(name ?? '*', this)).get(name)!
  }

  withMembers(all: Members): this {
    for (const [name, below = []] of all) this.member(name).withMembers(below)
    return this
  }
}

const NAME_LENGTH_MAX = 100
/** Comparing the bytes of so many names is faster than decoding one. */
const FEW_MEMBERS = 16
const OTHERS_MAX = 1000
const TAB = 0x09
const BACKSLASH = 0x5c
const number = foundNumber()

/** Collects the `Notes` of a step. */
export class NoteTaker {
  readonly fields = new Set<string>()
  readonly hidden = new Set<string>()
  /** Whether the current record yields rows. */
  hasRows = false
  #isCounted = false
  #leftOut = 0

  get notes(): Notes {
    return { leftOut: this.#leftOut, fields: [...this.fields], hidden: [...this.hidden] }
  }

  nextRecord(hasRows: boolean): void {
    this.hasRows = hasRows
    this.#isCounted = false
  }

  countLeftOut(): void {
    if (!this.#isCounted) this.#leftOut++
    this.#isCounted = true
  }
}

export class DocumentReader {
  readonly #root: Field
  readonly #notes: NoteTaker
  readonly #bare: readonly string[]
  #bytes: Uint8Array = new Uint8Array(0)
  #view: DataView = new DataView(this.#bytes.buffer)
  /** The end of the name that `#memberAt` has read last; 0 if there was none. */
  #nameEnd = 0
  #document = 0
  readonly #fromDocument = new RangeCopier()

  /** `path` is where the documents are in a message. `bare` is as in `SourceShape`. */
  constructor(path: string, notes: NoteTaker, bare: readonly string[] = []) {
    this.#root = new Field(path, null)
    this.#notes = notes
    this.#bare = bare
  }

  /** Returns a field that `read` will look for. */
  fieldAt(path: readonly string[]): Field {
    return path.reduce((field, name) => field.member(name), this.#root)
  }

  /** Takes the next document. Returns false if it is no JSON object. */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    if (bytes !== this.#bytes) this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#bytes = bytes
    this.#root.document = ++this.#document
    this.#root.start = start
    this.#root.end = end
    const to = bytes[start] === braceOpen ? this.#readObject(this.#root, start, end) : -1
    return to >= 0 && skipSpace(bytes, to, end) === end
  }

  /** Forgets the document. */
  clear(): void {
    this.#document++
  }

  /** Whether the document has a value other than null in a field. */
  has(field: Field): boolean {
    return field.document === this.#document && kinds[this.#bytes[field.start]!] !== kind.null
  }

  /** Whether the text of a field has a byte below the tab. JSON allows none, but `read` does not check what follows a backslash. */
  hasControl({ start, end }: Field): boolean {
    for (let at = start; at < end; at++) if (this.#bytes[at]! < TAB) return true
    return false
  }

  /** Appends the text of a field that the document has, with only the members of `kept` if that is set. `out` must have the space. */
  copy(out: PrintedBytes, field: Field, kept: Field | null): void {
    if (kept === null) this.#add(out, field.start, field.end)
    else this.#addKept(out, kept, field.start, field.end)
  }

  /** As `copy`, but appends the elements of a list with a character between them. Returns their number, or -1 if it is no list. */
  copyElements(out: PrintedBytes, { start, end }: Field, between: string): number {
    const bytes = this.#bytes
    if (kinds[bytes[start]!] !== kind.array) return -1
    let count = 0
    for (let at = skipSpace(bytes, start + 1, end); at < end - 1; count++) {
      const to = this.#skip(at, end)
      this.#add(out, at, to)
      const next = skipSpace(bytes, to, end)
      if (bytes[next] === comma) out.ascii(between)
      at = skipSpace(bytes, next + 1, end)
    }
    return count
  }

  /** Returns the end of the object, or -1 if it is none. Of two members with one name the first counts, as it does for expressions. */
  #readObject(parent: Field, start: number, end: number): number {
    const bytes = this.#bytes
    let at = skipSpace(bytes, start + 1, end)
    if (at < end && bytes[at] === braceClose) return at + 1
    for (let place = 0; ; place++) {
      const field = this.#memberAt(parent, place, at, end)
      const nameEnd = this.#nameEnd
      const colonAt = skipSpace(bytes, nameEnd, end)
      if (nameEnd === 0 || colonAt >= end || bytes[colonAt] !== colon) return -1
      const from = skipSpace(bytes, colonAt + 1, end)
      const isFirst = field !== undefined && field.document !== this.#document
      const isEntered = isFirst && field.members.size > 0 && from < end && bytes[from] === braceOpen
      const to = isEntered ? this.#readObject(field, from, end) : this.#skip(from, end)
      if (to < 0) return -1
      if (isFirst) {
        field.document = this.#document
        field.start = from
        field.end = to
      }
      if (field === undefined && parent.isStarred && !isEmpty(bytes, from, to)) this.#noteLeftOut(parent, at, nameEnd)
      if (field === undefined && parent === this.#root) this.#noteHidden(at, nameEnd)
      at = skipSpace(bytes, to, end)
      if (at < end && bytes[at] === braceClose) return at + 1
      if (at >= end || bytes[at] !== comma) return -1
      at = skipSpace(bytes, at + 1, end)
    }
  }

  /** As `skipValue`, but faster for the usual strings. */
  #skip(start: number, end: number): number {
    const bytes = this.#bytes
    if (start >= end || bytes[start] !== quote) return skipValue(bytes, start, end, number, 0)
    const special = skipPlain(this.#view, start + 1, Math.min(end, bytes.length - plainSlack))
    const close = special < end && bytes[special] === quote ? special : closingQuote(bytes, special - 1, end)
    return close < 0 ? -1 : close + 1
  }

  /** Reads the name at `start`, sets `#nameEnd`, and returns the member with that name. */
  #memberAt(parent: Field, place: number, start: number, end: number): Field | undefined {
    const usual = parent.usual[place]
    const isUsual = usual !== undefined && usual.name.isAt(this.#view, start, end)
    const known = isUsual ? usual.name : parent.others[place]
    if (isUsual || known?.isAt(this.#view, start, end) === true) {
      this.#nameEnd = start + known!.length
      return isUsual ? usual : undefined
    }
    const nameEnd = (this.#nameEnd = start < end && this.#bytes[start] === quote ? closingQuote(this.#bytes, start, end) + 1 : 0)
    if (nameEnd === 0) return undefined
    const found = this.#find(parent, start, nameEnd)
    if (found !== undefined) parent.usual[place] = found
    else if (place < OTHERS_MAX) parent.others[place] ??= new KnownText(this.#bytes.subarray(start, nameEnd))
    return found
  }

  #find({ members }: Field, start: number, end: number): Field | undefined {
    if (members.size > FEW_MEMBERS || hasEscape(this.#bytes, start, end)) return members.get(this.#nameAt(start, end))
    for (const member of members.values()) if (member.name.isAt(this.#view, start, end)) return member
    return undefined
  }

  /** Adds a value without the members that `kept` lacks, and returns its end. It is known to be JSON. */
  #addKept(out: PrintedBytes, kept: Field, start: number, end: number): number {
    const bytes = this.#bytes
    const found = kinds[bytes[start]!]
    if (found !== kind.object && found !== kind.array) {
      const to = skipValue(bytes, start, end, number, 0)
      this.#add(out, start, to)
      return to
    }
    this.#add(out, start, start + 1)
    // `from` is the position after the previous item. The white space and the comma in front of an item are copied or dropped with it.
    for (let [from, place, count] = [start + 1, 0, 0]; ; place++) {
      const next = skipSpace(bytes, from, end)
      if (bytes[next] !== comma && kinds[bytes[next]!] === 0) {
        this.#add(out, from, next + 1)
        return next + 1
      }
      const at = bytes[next] === comma ? skipSpace(bytes, next + 1, end) : next
      const member = found === kind.array ? kept : (this.#memberAt(kept, place, at, end) ?? kept.members.get(null))
      const nameEnd = this.#nameEnd
      const value = found === kind.object ? skipSpace(bytes, skipSpace(bytes, nameEnd, end) + 1, end) : at
      if (member === undefined) {
        from = skipValue(bytes, value, end, number, 0)
        if (!isEmpty(bytes, value, from)) this.#noteLeftOut(kept, at, nameEnd)
        continue
      }
      this.#add(out, count++ === 0 && place > 0 ? at : from, value)
      from = this.#addKept(out, member, value, end)
    }
  }

  #add(out: PrintedBytes, start: number, end: number): void {
    append(out, this.#fromDocument, this.#bytes, start, end)
  }

  #nameAt(start: number, end: number): string {
    return parsedString(Buffer.from(this.#bytes.buffer, this.#bytes.byteOffset, end), start, end) ?? ''
  }

  #noteLeftOut({ path }: Field, start: number, end: number): void {
    if (!this.#notes.hasRows) return
    this.#notes.countLeftOut()
    if (this.#notes.fields.size < NOTED_FIELDS_MAX)
      this.#notes.fields.add(`${path === '' ? '' : `${path}.`}${this.#nameAt(start, end)}`.slice(0, NAME_LENGTH_MAX))
  }

  #noteHidden(start: number, end: number): void {
    for (const name of this.#bare)
      if (name.length === end - start - 2 && folded(this.#nameAt(start, end)) === name) this.#notes.hidden.add(name)
  }
}

/** `out` must have the space. */
export function append(out: PrintedBytes, copier: RangeCopier, bytes: Uint8Array, start: number, end: number): void {
  copier.copy(out.bytes, out.view, out.used, bytes, start, end - start)
  out.used += end - start
}

/** Whether a value is `null`, `[]` or `{}`. Such a member gets no column, so setting the query again would not add it. */
function isEmpty(bytes: Uint8Array, start: number, end: number): boolean {
  const found = kinds[bytes[start]!]
  return found === kind.null || ((found === kind.object || found === kind.array) && skipSpace(bytes, start + 1, end) === end - 1)
}

function hasEscape(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] === BACKSLASH) return true
  return false
}
