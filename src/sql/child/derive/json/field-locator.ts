/** Finds fields in the JSON documents of a derived topic's source, and copies their text, without making an object for each document. */
import { RangeCopier } from '../../../../../protocol/records/copy.ts'
import { braceOpen, comma, kind, kinds, skipSpace } from '../../../../../storage/values/json/json-syntax.ts'
import type { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import { NOTED_FIELDS_MAX } from '../../../derive/calls.ts'
import type { Notes } from '../../../derive/calls.ts'
import { MemberFinder } from './member-finder.ts'
import type { Field } from './member-finder.ts'

const NAME_LENGTH_MAX = 100
const TAB = 0x09

/** Collects the `Notes` of a step. */
export class NoteTaker {
  readonly fields = new Set<string>()
  /** Whether the current record yields rows. */
  hasRows = false
  #isCounted = false
  leftOut = 0

  get notes(): Omit<Notes, 'examples'> {
    return { leftOut: this.leftOut, fields: [...this.fields] }
  }

  nextRecord(hasRows: boolean): void {
    this.hasRows = hasRows
    this.#isCounted = false
  }

  countLeftOut(): void {
    if (!this.#isCounted) this.leftOut++
    this.#isCounted = true
  }
}

export class FieldLocator {
  /** `read` looks for the fields below it. */
  readonly root: Field
  /** Changes with each document. */
  document = 0
  readonly #notes: NoteTaker
  readonly #finder = new MemberFinder()
  readonly #lookahead = new MemberFinder()
  readonly #fromDocument = new RangeCopier()

  /** `root` is where the documents are in a message. */
  constructor(root: Field, notes: NoteTaker) {
    this.root = root
    this.#notes = notes
  }

  /** The bytes that the document lies in. */
  get bytes(): Uint8Array {
    return this.#finder.bytes
  }

  /** Takes the next document. Returns false if it is no JSON object. */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    this.#finder.use(bytes)
    this.root.document = ++this.document
    this.root.start = start
    this.root.end = end
    const to = bytes[start] === braceOpen ? this.#readObject(this.root, start, end) : -1
    return to >= 0 && skipSpace(bytes, to, end) === end
  }

  /** Forgets the document. */
  clear(): void {
    this.document++
  }

  /** Whether the document has a value other than null in a field. */
  has(field: Field): boolean {
    return field.document === this.document && kinds[this.bytes[field.start]!] !== kind.null
  }

  /** Whether the text of a field has a byte below the tab. JSON allows none, but `read` does not check what follows a backslash. */
  hasControl({ start, end }: Field): boolean {
    for (let at = start; at < end; at++) if (this.bytes[at]! < TAB) return true
    return false
  }

  /** Appends the text of a field that the document has, with only the members of `kept` if that is set. `out` must have the space. */
  copy(out: PrintedBytes, field: Field, kept: Field | null): void {
    if (kept === null) this.#add(out, field.start, field.end)
    else this.#addKept(out, kept, field.start, field.end)
  }

  /** Sets `bounds` to the start and the end of each element of a field that the document has. Returns false if it is no list. */
  findElements({ start, end }: Field, bounds: number[]): boolean {
    const { bytes } = this
    bounds.length = 0
    if (kinds[bytes[start]!] !== kind.array) return isEmpty(bytes, start, end)
    for (let at = skipSpace(bytes, start + 1, end); at < end - 1; at = skipSpace(bytes, skipSpace(bytes, bounds.at(-1)!, end) + 1, end))
      bounds.push(at, this.#finder.skip(at, end))
    return true
  }

  /** Returns the end of the object, or -1 if it is none. */
  #readObject(parent: Field, start: number, end: number): number {
    const { bytes } = this
    const finder = this.#finder
    for (let from = finder.first(parent, start, end), place = 1, to; from > 0; from = finder.next(parent, place++, to, end)) {
      const { field: named, isExact } = finder
      const field = finder.counted(this.document)
      if (field?.document === this.document) forgetMembers(field)
      const isEntered = field !== undefined && (field.members.size > 0 || field.isStarred) && from < end && bytes[from] === braceOpen
      to = isEntered ? this.#readObject(field, from, end) : finder.skip(from, end)
      if (to < 0) return -1
      if (field !== undefined) {
        field.document = this.document
        field.isExact = isExact
        field.start = from
        field.end = to
      }
      if (named === undefined && parent.isStarred && !isEmpty(bytes, from, to)) this.#noteLeftOut(parent, finder.nameStart, finder.nameEnd)
    }
    return finder.objectEnd
  }

  /** Adds a value without the members that `kept` lacks, and returns its end. It is known to be JSON. */
  #addKept(out: PrintedBytes, kept: Field, start: number, end: number): number {
    const { bytes } = this
    const found = kinds[bytes[start]!]
    if (kept.keeps === 'all' || (found !== kind.object && found !== kind.array)) {
      const to = this.#finder.skip(start, end)
      this.#add(out, start, to)
      return to
    }
    kept.complete?.()
    this.#add(out, start, start + 1)
    let spelled: ReadonlySet<Field> | undefined
    // `from` is the position after the previous item. The white space and the comma in front of an item are copied or dropped with it.
    for (let [from, place, count] = [start + 1, 0, 0]; ; place++) {
      const next = skipSpace(bytes, from, end)
      if (bytes[next] !== comma && kinds[bytes[next]!] === 0) {
        this.#add(out, from, next + 1)
        return next + 1
      }
      const at = bytes[next] === comma ? skipSpace(bytes, next + 1, end) : next
      const value = found === kind.array ? at : this.#finder.read(kept, place, at, end)
      const { field, isExact } = this.#finder
      // Beside its exact spelling, a name in another case is a member of its own.
      const isOther =
        found === kind.object &&
        field !== undefined &&
        !isExact &&
        kept.anyCase.size > 0 &&
        (spelled ??= this.#spelledIn(kept, start, end)).has(field)
      const member = found === kind.array ? kept : ((isOther ? undefined : field) ?? kept.members.get(null))
      if (member === undefined || (member.keeps === 'empty' && !isEmpty(bytes, value, this.#finder.skip(value, end)))) {
        from = this.#finder.skip(value, end)
        if (!isEmpty(bytes, value, from)) this.#noteLeftOut(kept, at, this.#finder.nameEnd)
        continue
      }
      this.#add(out, count++ === 0 && place > 0 ? at : from, value)
      from = this.#addKept(out, member, value, end)
    }
  }

  /** Returns those of `parent.anyCase` that an object has under their exact names. */
  #spelledIn(parent: Field, start: number, end: number): Set<Field> {
    const [finder, fields] = [this.#lookahead, new Set<Field>()]
    finder.use(this.bytes)
    for (let at = finder.first(parent, start, end), place = 1; at > 0; at = finder.next(parent, place++, finder.skip(at, end), end))
      if (finder.field !== undefined && finder.isExact) fields.add(finder.field)
    return fields.intersection(new Set(parent.anyCase.values()))
  }

  #add(out: PrintedBytes, start: number, end: number): void {
    append(out, this.#fromDocument, this.bytes, start, end)
  }

  #noteLeftOut({ path }: Field, start: number, end: number): void {
    if (!this.#notes.hasRows) return
    this.#notes.countLeftOut()
    if (this.#notes.fields.size < NOTED_FIELDS_MAX)
      this.#notes.fields.add(`${path === '' ? '' : `${path}.`}${this.#finder.nameAt(start, end)}`.slice(0, NAME_LENGTH_MAX))
  }
}

/** `out` must have the space. */
export function append(out: PrintedBytes, copier: RangeCopier, bytes: Uint8Array, start: number, end: number): void {
  copier.copy(out.bytes, out.view, out.used, bytes, start, end - start)
  out.used += end - start
}

/** Whether a value is `null`, `[]` or `{}`. */
export function isEmpty(bytes: Uint8Array, start: number, end: number): boolean {
  const found = kinds[bytes[start]!]
  return found === kind.null || ((found === kind.object || found === kind.array) && skipSpace(bytes, start + 1, end) === end - 1)
}

function forgetMembers({ members }: Field): void {
  for (const member of members.values()) {
    member.document = -1
    forgetMembers(member)
  }
}
