/** Walks the members of JSON objects, and recognizes the names that a query uses without making a string of each name. */
import {
  backslash,
  braceClose,
  colon,
  comma,
  kind,
  kinds,
  nestingMax,
  parsedString,
  quote,
  skipSpace,
  skipValue,
} from '../../../../../storage/values/json/json-syntax.ts'
import { foundNumber } from '../../../../../storage/values/json/json-numbers.ts'
import { closingQuote } from '../../../../../storage/values/json/json-strings.ts'
import { KnownText } from '../../../../../storage/values/known-text.ts'
import { valueLimits } from '../../../../../storage/values/layout/wire-input.ts'
import type { Members } from '../../../derive/plan.ts'
import { columnOf } from '../typed-fields.ts'
import { plainSlack, skipPlain } from './plain-text.ts'

/** The dotted paths of the fields that other names fill too. */
export interface Spellings {
  /** See `unspelledIn`. */
  readonly unspelled?: ReadonlySet<string>
  /** See `SourceShape.anyCase`. */
  readonly anyCase?: ReadonlySet<string>
}

/** A field of the messages. */
export class Field {
  /** With its quotes. */
  readonly name: KnownText
  readonly path: string
  members = new Map<string | null, Field>()
  /** The members whose spelling is not known, by the names of their columns in lower case. */
  readonly unspelled = new Map<string, Field>()
  /** The members that take scalars under their name in any letter case, by that name in lower case, and the lengths of their `name`s. */
  readonly anyCase = new Map<string, Field>()
  readonly anyCaseLengths = new Set<number>()
  /** Its members by their place in the last object. Most objects have the same order, so their names need no decoding. */
  readonly usual: (Field | undefined)[] = []
  /** By place in the same way, names that turned out not to be members. */
  readonly others: (KnownText | undefined)[] = []
  /** Whether a `*` in the query stands for its members. */
  isStarred = false
  /** What a `*` keeps of its value: the members that are known, all of it, or only an empty one. */
  keeps: 'members' | 'all' | 'empty' = 'members'
  /** Set while `members` may be incomplete. */
  complete: (() => void) | undefined
  /** The number of the document in which the field was last found, whether under its own spelling, and a byte range of it. */
  document = -1
  isExact = true
  start = 0
  end = 0
  readonly #spellings: Spellings

  constructor(path: string, spellings: Spellings = {}, name = path) {
    this.name = new KnownText(Buffer.from(JSON.stringify(name)))
    this.path = path
    this.#spellings = spellings
  }

  member(name: string | null): Field {
    if (this.members.has(name)) return this.members.get(name)!
    const member = new Field((this.path === '' ? '' : `${this.path}.`) + (name ?? '*'), this.#spellings, name ?? '*')
    this.members.set(name, member)
    if (this.#spellings.unspelled?.has(member.path)) this.unspelled.set(columnOf(name!, this.path === ''), member)
    else if (name !== null && this.#spellings.anyCase?.has(member.path)) {
      this.anyCase.set(name.toLowerCase(), member)
      this.anyCaseLengths.add(member.name.length)
    }
    return member
  }

  at(path: readonly string[]): Field {
    return path.reduce<Field>((field, name) => field.member(name), this)
  }

  withMembers(all: Members): this {
    for (const [name, below = []] of all) this.member(name).withMembers(below)
    return this
  }
}

/** Comparing the bytes of so many names is faster than decoding one. */
const FEW_MEMBERS = 16
const OTHERS_MAX = 1000
/** `skipValue` counts levels from here to `nestingMax`, so it accepts every document that was printed from Avro or Protobuf. */
const FIRST_LEVEL = nestingMax - 2 * valueLimits.depth
const number = foundNumber()

export class MemberFinder {
  bytes: Uint8Array = new Uint8Array(0)
  /** The field of the member that was read last, where its name begins and ends, and whether that is spelled as the field. */
  field: Field | undefined
  nameStart = 0
  nameEnd = 0
  isExact = true
  /** After a walk: the end of the object, or -1 if it is no JSON. */
  objectEnd = -1
  #view: DataView = new DataView(this.bytes.buffer)

  use(bytes: Uint8Array): void {
    if (bytes !== this.bytes) this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.bytes = bytes
  }

  /** As `skipValue`, but faster for the usual strings. */
  skip(start: number, end: number): number {
    const { bytes } = this
    if (start >= end || bytes[start] !== quote) return skipValue(bytes, start, end, number, FIRST_LEVEL)
    const special = skipPlain(this.#view, start + 1, Math.min(end, bytes.length - plainSlack))
    const close = special < end && bytes[special] === quote ? special : closingQuote(bytes, special - 1, end)
    return close < 0 ? -1 : close + 1
  }

  /** Reads the first member of the object at `start`. Returns where its value begins, or 0 if the walk has ended. */
  first(parent: Field, start: number, end: number): number {
    const at = skipSpace(this.bytes, start + 1, end)
    return at < end && this.bytes[at] === braceClose ? this.#ended(at + 1) : this.read(parent, 0, at, end)
  }

  /** As `first`, for the member after the value that ends at `to`. That is -1 if the value is no JSON. */
  next(parent: Field, place: number, to: number, end: number): number {
    const at = to < 0 ? end : skipSpace(this.bytes, to, end)
    if (at < end && this.bytes[at] === comma) return this.read(parent, place, skipSpace(this.bytes, at + 1, end), end)
    return this.#ended(at < end && this.bytes[at] === braceClose ? at + 1 : -1)
  }

  /** As `first`, for the member whose name is at `start`. `place` counts the members of the object before it. */
  read(parent: Field, place: number, start: number, end: number): number {
    this.nameStart = start
    this.field = this.#fieldAt(parent, place, start, end)
    const at = skipSpace(this.bytes, this.nameEnd, end)
    return this.nameEnd > 0 && at < end && this.bytes[at] === colon ? skipSpace(this.bytes, at + 1, end) : this.#ended(-1)
  }

  /** Returns the field if the member counts. The last member of a field does, unless only an earlier one has the exact spelling. */
  counted(document: number): Field | undefined {
    const { field } = this
    return field?.document === document && field.isExact && !this.isExact ? undefined : field
  }

  #ended(objectEnd: number): number {
    this.objectEnd = objectEnd
    return 0
  }

  #fieldAt(parent: Field, place: number, start: number, end: number): Field | undefined {
    const usual = parent.usual[place]
    const isUsual = usual !== undefined && usual.name.isAt(this.#view, start, end)
    const known = isUsual ? usual.name : parent.others[place]
    this.isExact = true
    if (isUsual || known?.isAt(this.#view, start, end) === true) {
      this.nameEnd = start + known!.length
      return isUsual ? usual : undefined
    }
    const nameEnd = (this.nameEnd = start < end && this.bytes[start] === quote ? closingQuote(this.bytes, start, end) + 1 : 0)
    if (nameEnd === 0) return undefined
    const found = this.#find(parent, start, nameEnd)
    if (found !== undefined) return (parent.usual[place] = found)
    const other = parent.unspelled.size === 0 ? undefined : parent.unspelled.get(columnOf(this.nameAt(start, nameEnd), parent.path === ''))
    const namesake = other ?? this.#inOtherCase(parent, start, nameEnd)
    if (namesake === undefined && place < OTHERS_MAX) parent.others[place] ??= new KnownText(this.bytes.subarray(start, nameEnd))
    this.isExact = false
    return other ?? (namesake !== undefined && this.#hasScalar(nameEnd, end) ? namesake : undefined)
  }

  #inOtherCase({ anyCase, anyCaseLengths }: Field, start: number, end: number): Field | undefined {
    const mayMatch = anyCaseLengths.has(end - start) || (anyCase.size > 0 && hasEscape(this.bytes, start, end))
    return mayMatch ? anyCase.get(this.nameAt(start, end).toLowerCase()) : undefined
  }

  #hasScalar(nameEnd: number, end: number): boolean {
    const found = kinds[this.bytes[skipSpace(this.bytes, skipSpace(this.bytes, nameEnd, end) + 1, end)]!]
    return found !== kind.object && found !== kind.array
  }

  nameAt(start: number, end: number): string {
    return parsedString(Buffer.from(this.bytes.buffer, this.bytes.byteOffset, end), start, end) ?? ''
  }

  #find({ members }: Field, start: number, end: number): Field | undefined {
    if (members.size > FEW_MEMBERS || hasEscape(this.bytes, start, end)) return members.get(this.nameAt(start, end))
    for (const member of members.values()) if (member.name.isAt(this.#view, start, end)) return member
    return undefined
  }
}

function hasEscape(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] === backslash) return true
  return false
}
