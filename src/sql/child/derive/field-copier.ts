/**
 * Builds the message values of a derived topic (ADR 102). Fields that the query only passes on are copied as text from the source's JSON
 * document; for fields that it computes, the JSON comes from the SQL statement.
 */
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
import { separator } from '../../derive/plan.ts'
import type { Compiled, Members, SourceShape } from '../../derive/plan.ts'
import { folded } from '../../sql-text.ts'

/** A field of the messages. */
class Field {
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
}

interface Slot {
  /** The bytes in front of its value. */
  readonly head: KnownText
  readonly field: Field | null
  /** Set if the field keeps only these members. */
  readonly kept: Field | null
  /** If `field` is null: the index among the computed values. */
  readonly computed: number
}

const NULL = new KnownText(Buffer.from('null'))
const SEPARATOR = separator.charCodeAt(0)
const NAME_LENGTH_MAX = 100
/** Comparing the bytes of so many names is faster than decoding one. */
const FEW_MEMBERS = 16
const OTHERS_MAX = 1000
const BACKSLASH = 0x5c
const number = foundNumber()

export class FieldCopier {
  /**
   * Whether `print` makes the values. Otherwise documents are read only for `notes`, which reports fields that a `*` leaves out, and
   * message fields with the same name as a part of the record that the query uses.
   */
  readonly copies: boolean
  readonly #root = new Field('', null)
  readonly #slots: readonly Slot[]
  readonly #isObject: boolean
  readonly #bare: readonly string[]
  #bytes: Uint8Array = new Uint8Array(0)
  #view: DataView = new DataView(this.#bytes.buffer)
  /** The end of the name that `#memberAt` has read last; 0 if there was none. */
  #nameEnd = 0
  #document = 0
  #hasRows = false
  /** The last document that is counted in `#leftOut`. */
  #counted = -1
  #leftOut = 0
  readonly #fields = new Set<string>()
  readonly #hidden = new Set<string>()
  /** Where each computed field of the current row begins, and last where one more would begin. */
  readonly #bounds: Int32Array
  readonly #fromDocument = new RangeCopier()
  readonly #fromComputed = new RangeCopier()

  constructor({ members, computed = [] }: Compiled, { copies = [], stars = [], bare = [] }: SourceShape) {
    const at = (root: Field, path: readonly string[]): Field => path.reduce((field, name) => field.member(name), root)
    const withMembers = (field: Field, all: Members): Field => {
      for (const [name, below = []] of all) withMembers(field.member(name), below)
      return field
    }
    const byMember = new Map(copies.map(copy => [copy.member, copy]))
    this.#isObject = members !== undefined
    this.copies = this.#isObject || copies.length > 0
    this.#bare = bare
    this.#bounds = new Int32Array(computed.length + 1)
    this.#slots = (members ?? copies.map(() => null)).map((name, member) => {
      const copy = byMember.get(member)
      return {
        head: new KnownText(Buffer.from(name === null ? '' : `${member === 0 ? '{' : ','}${JSON.stringify(name)}:`)),
        field: copy === undefined ? null : at(this.#root, copy.path),
        kept: copy?.members === undefined ? null : withMembers(new Field(copy.path.join('.'), null), copy.members),
        computed: computed.indexOf(member),
      }
    })
    for (const { path, known } of stars)
      withMembers(
        at(this.#root, path),
        known.map(name => [name]),
      ).isStarred = true
  }

  get notes(): Notes {
    return { leftOut: this.#leftOut, fields: [...this.#fields], hidden: [...this.#hidden] }
  }

  /** Takes the document of the next record. Returns false if it is no JSON object. */
  read(bytes: Uint8Array, start: number, end: number, hasRows: boolean): boolean {
    this.#hasRows = hasRows
    if (bytes !== this.#bytes) this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#bytes = bytes
    this.#document++
    const to = this.#readObject(this.#root, start, end)
    return to >= 0 && skipSpace(bytes, to, end) === end
  }

  /**
   * Appends the value of a row of the last document, or returns false if that value is null. `computed[start, end)` is the value that the
   * statement returned for the row.
   */
  print(out: PrintedBytes, computed: Uint8Array | null, start: number, end: number): boolean {
    const bounds = this.#bounds
    bounds[0] = start
    for (let at = start, count = 1; count < bounds.length - 1 && at < end; at++) if (computed![at] === SEPARATOR) bounds[count++] = at + 1
    bounds[bounds.length - 1] = end + 1
    let size = 1 + end - start
    for (const { head, field } of this.#slots)
      size += head.length + NULL.length + (field?.document === this.#document ? field.end - field.start : 0)
    out.reserve(size)
    for (const { head, field, kept, computed: at } of this.#slots) {
      const isNull = field !== null && (field.document !== this.#document || kinds[this.#bytes[field.start]!] === kind.null)
      if (isNull && !this.#isObject) return false
      out.text(head)
      if (field === null) append(out, this.#fromComputed, computed!, bounds[at]!, bounds[at + 1]! - 1)
      else if (isNull) out.text(NULL)
      else if (kept === null) this.#add(out, field.start, field.end)
      else this.#addKept(out, kept, field.start, field.end)
    }
    if (this.#isObject) out.byte(braceClose)
    return true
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
    if (!this.#hasRows) return
    if (this.#counted !== this.#document) this.#leftOut++
    this.#counted = this.#document
    if (this.#fields.size < NOTED_FIELDS_MAX)
      this.#fields.add(`${path === '' ? '' : `${path}.`}${this.#nameAt(start, end)}`.slice(0, NAME_LENGTH_MAX))
  }

  #noteHidden(start: number, end: number): void {
    for (const name of this.#bare) if (name.length === end - start - 2 && folded(this.#nameAt(start, end)) === name) this.#hidden.add(name)
  }
}

/** `out` must have the space. */
function append(out: PrintedBytes, copier: RangeCopier, bytes: Uint8Array, start: number, end: number): void {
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
