/**
 * Learns a *form* (`form.ts`) from the traces of JSON documents: how their producer writes each field, so that they can be printed again
 * from their columns. The draft keeps what earlier documents have shown, so its form fits as many of them as it can. Where documents
 * disagree, the last one wins.
 *
 * A *slot* is a position in the documents (a scalar, object, list or map) with its columns. A *spelling* is one way to print a scalar, such
 * as `1` or `1.0` (`scalar-printers.ts`).
 */
import { quote } from '../json/json-syntax.ts'
import { LeafColumn } from '../leaf-column.ts'
import { printsScalar, printsTrace, spellingOf } from './form-parts.ts'
import type { FormMember, FormPart, PunctuationIds, Spelling } from './form-parts.ts'
import { MemberOrder } from './member-order.ts'
import { keySpellings, rareKeySpellings, rareTextSpellings, spellingsOf, usualSpelling } from './scalar-printers.ts'
import { newScan, shortText } from './scalar-readers.ts'
import type { Member, Slot } from './slot.ts'
import type { Slots } from './slots.ts'
import { textId } from './trace-texts.ts'
import { Trace, tokenField, tokenMark, tokenWords } from './trace.ts'

interface SlotNotes extends PunctuationIds {
  /** The spellings that fit all values so far, of which the form has the first. For a map, they are those of its keys. */
  spellings: readonly Spelling[]
  /** For an object. */
  order: MemberOrder<MemberNotes> | null
  /** The part for these notes, and the `Slots.version` at which it was made. */
  part: FormPart | null
  version: number
}

interface MemberNotes {
  readonly member: Member
  key: number
  otherwise: number
  /** The number of the last object that had the member. */
  lastObject: number
  form: FormMember | null
}

const id = (character: string): number => character.charCodeAt(0)
const objectTexts: PunctuationIds = { open: id('{'), comma: id(','), close: id('}'), empty: textId.noMembers, colon: id(':') }
const listTexts: PunctuationIds = { ...objectTexts, open: id('['), close: id(']'), empty: textId.noElements }
const punctuation = ['open', 'comma', 'close', 'empty', 'colon'] as const
const scan = newScan()

export class FormDraft {
  readonly #slots: Slots
  readonly #notes = new Map<Slot, SlotNotes>()
  readonly #members = new Map<Member, MemberNotes>()
  #trace = new Trace()
  #token = 0
  #objects = 0
  #prefersRare = false
  /** Counts the changes of notes. A part is made again if there was one within its value. */
  #changes = 0

  constructor(slots: Slots) {
    this.#slots = slots
  }

  /** Returns a form that prints the document, or null if there is none. All its values must be in columns. */
  learn(trace: Trace): FormPart | null {
    const { root } = this.#slots
    this.#trace = trace
    // A later element of a list can undo what an earlier one has taught. The second pass then begins with what the later one needs.
    // If that fails too, the elements may share a rare style, although each has a common one.
    for (let pass = 0; pass < (this.#slots.mayRollBack ? 2 : 4); pass++) {
      this.#token = 0
      this.#prefersRare = pass >= 2
      if (!this.#value(root)) return null
      const part = this.#partOf(root)
      if (printsTrace(part, trace)) return part
    }
    return null
  }

  #at(field: keyof typeof tokenField): number {
    return this.#trace.words[this.#token + tokenField[field]]!
  }

  /** Learns from the value at the current token, and moves past it. Returns false if no spelling prints one of its scalars. */
  #value(slot: Slot): boolean {
    const notes = this.#notesOf(slot)
    const changes = this.#changes
    const isLearned = this.#valueWith(slot, notes, this.#at('mark'))
    this.#token += tokenWords
    if (this.#changes > changes) notes.part = null
    return isLearned
  }

  /** Stops at the value's last token. */
  #valueWith(slot: Slot, notes: SlotNotes, mark: number): boolean {
    if (mark === tokenMark.scalar) return this.#spell(slot, notes)
    if (mark === tokenMark.empty) this.#noteText(notes, 'empty', this.#at('detail'))
    if (mark === tokenMark.empty && slot.item === null) this.#noteMembers(slot, notes, [])
    if (mark !== tokenMark.open) return true
    this.#token += tokenWords
    if (!(slot.item === null ? this.#object(slot, notes) : this.#items(slot, notes))) return false
    this.#noteText(notes, 'close', this.#at('lead'))
    return true
  }

  #object(slot: Slot, notes: SlotNotes): boolean {
    const present: MemberNotes[] = []
    while (this.#at('mark') !== tokenMark.close) {
      this.#noteText(notes, present.length === 0 ? 'open' : 'comma', this.#at('lead'))
      const key = this.#at('key')
      const member = this.#notesOfMember(this.#slots.texts.key(key).member)
      present.push(member)
      const isLiteral = this.#at('mark') === tokenMark.literal
      this.#noteMember(member, key, isLiteral ? this.#at('detail') : member.otherwise)
      if (isLiteral) this.#token += tokenWords
      else if (!this.#value(member.member.slot!)) return false
    }
    this.#noteMembers(slot, notes, present)
    return true
  }

  #items(slot: Slot, notes: SlotNotes): boolean {
    for (let isFirst = true; this.#at('mark') !== tokenMark.close; isFirst = false) {
      this.#noteText(notes, isFirst ? 'open' : 'comma', this.#at('lead'))
      if (slot.column !== null) {
        if (!this.#spell(slot, notes)) return false
        this.#token += tokenWords
        this.#noteText(notes, 'colon', this.#at('lead'))
      }
      if (!this.#value(slot.item!)) return false
    }
    return true
  }

  #noteText(notes: SlotNotes, name: keyof PunctuationIds, text: number): void {
    if (notes[name] !== text) this.#changes++
    notes[name] = text
  }

  #noteMember(notes: MemberNotes, key: number, otherwise: number): void {
    if (notes.key === key && notes.otherwise === otherwise) return
    notes.key = key
    notes.otherwise = otherwise
    notes.form = null
    this.#changes++
  }

  /** Notes that an object has only these members, in this order. */
  #noteMembers(slot: Slot, notes: SlotNotes, present: readonly MemberNotes[]): void {
    const order = this.#orderOf(slot, notes)
    const object = ++this.#objects
    for (const member of present) member.lastObject = object
    for (const member of order.items) if (member.lastObject !== object) this.#noteMember(member, member.key, 0)
    if (order.admit(present)) this.#changes++
  }

  /** Keeps only the spellings that print the scalar at the current token. If none does, starts over with all that may. */
  #spell(slot: Slot, notes: SlotNotes): boolean {
    const fits = (spelling: Spelling): boolean => printsScalar(spelling, slot.column!, this.#trace, this.#token)
    if (notes.spellings.length > 0 && notes.spellings.every(fits)) return true
    let kept = notes.spellings.filter(fits)
    const among = (names: readonly string[]): Spelling[] => names.map(name => spellingOf(slot, name)).filter(fits)
    const { type } = slot.column!
    const rare = type !== 'string' || this.#slots.mayRollBack ? [] : slot.item === null ? rareTextSpellings : rareKeySpellings
    if (kept.length === 0 && this.#prefersRare) kept = among(rare)
    if (kept.length === 0) kept = among(slot.item === null ? spellingsOf(type, slot.hint, this.#written()) : keySpellings)
    if (kept.length === 0) kept = among(rare)
    if (kept.length === 0) return false
    if (kept[0] !== notes.spellings[0]) this.#changes++
    notes.spellings = kept
    return true
  }

  /** Returns the beginning of the current scalar's text. A short string is unescaped. */
  #written(): string {
    const [{ bytes }, start, end] = [this.#trace, this.#at('start'), this.#at('end')]
    return bytes[start] === quote ? `"${shortText(bytes, start, end, scan)}"` : bytes.toString('utf8', start, Math.min(end, start + 100))
  }

  #notesOf(slot: Slot): SlotNotes {
    let notes = this.#notes.get(slot)
    if (notes === undefined) this.#notes.set(slot, (notes = { spellings: [], order: null, part: null, version: 0, ...usualTextsOf(slot) }))
    return notes
  }

  #notesOfMember(member: Member): MemberNotes {
    let notes = this.#members.get(member)
    if (notes === undefined) {
      const key = member.keys.values().next().value ?? this.#slots.texts.keyOf(member, `${JSON.stringify(member.field)}:`)!
      this.#members.set(
        member,
        (notes = { member, key: key.id, otherwise: member.isDeclared ? textId.null : 0, lastObject: 0, form: null }),
      )
    }
    return notes
  }

  /** The order has all members of the object, also those that no document of the draft had: another program may fill their columns. */
  #orderOf({ members, siblings }: Slot, notes: SlotNotes): MemberOrder<MemberNotes> {
    const order = (notes.order ??= new MemberOrder())
    if (order.items.length < members.size + siblings.size)
      for (const member of [...members.values(), ...siblings.values()]) order.add(this.#notesOfMember(member))
    return order
  }

  #partOf(slot: Slot): FormPart {
    const notes = this.#notesOf(slot)
    if (notes.part === null || notes.version !== this.#slots.version) notes.part = this.#newPart(slot, notes)
    notes.version = this.#slots.version
    return notes.part
  }

  #newPart(slot: Slot, notes: SlotNotes): FormPart {
    const { column } = slot
    const isObject = slot.read === null && slot.item === null
    const usual = (): Spelling => spellingOf(slot, slot.item === null ? usualSpelling(column!.type, slot.hint) : 'plain')
    const spelling = column === null || isObject ? null : (notes.spellings[0] ?? usual())
    const item = slot.item && this.#partOf(slot.item)
    const members: FormMember[] = []
    for (const member of isObject ? this.#orderOf(slot, notes).items : []) {
      const form = this.#formOf(member)
      if (form !== null) members.push(form)
    }
    const { open, comma, close, empty, colon } = notes
    const text = `{${this.#punctuationText(slot, notes)}${contentText(slot, spelling, item, members)}}`
    return { slot, spelling, column, members, item, open, comma, close, empty, colon, text }
  }

  #punctuationText(slot: Slot, notes: SlotNotes): string {
    const usual = usualTextsOf(slot)
    const unusual = punctuation.filter(name => notes[name] !== usual[name])
    return unusual.map(name => `"${name}":${JSON.stringify(this.#slots.texts.text(notes[name]))},`).join('')
  }

  /** Returns null for a member that the form leaves out. */
  #formOf(notes: MemberNotes): FormMember | null {
    const { member, key, form } = notes
    const part = member.slot !== null && member.slot.leaves.length > 0 ? this.#partOf(member.slot) : null
    if (form?.part === part) return form
    // Once a member has a column, only null is null there.
    const otherwise = part === null || notes.otherwise === textId.null ? notes.otherwise : 0
    if (part === null && otherwise === 0) return null
    const { texts } = this.#slots
    const inColumn = part === null ? [] : [',"column":', JSON.stringify(part.slot.node.name), ',"form":', part.text]
    const ifNull = otherwise === 0 ? [] : [',"otherwise":', JSON.stringify(texts.text(otherwise))]
    // Unlike concatenation, `join` makes a flat string, which each template with this member copies in one step.
    const text = ['{"key":', JSON.stringify(texts.key(key).text), ...inColumn, ...ifNull, '}'].join('')
    const { mask = 0, proven = -1 } = (part?.item === null ? part.spelling : null) ?? {}
    return (notes.form = { key, otherwise, part, mask, proven, text })
  }
}

function usualTextsOf({ node }: Slot): PunctuationIds {
  return node.type === 'list' ? listTexts : objectTexts
}

/** The properties of a `Form` besides its punctuation. */
function contentText(slot: Slot, spelling: Spelling | null, item: FormPart | null, members: readonly FormMember[]): string {
  const { column, nanos, depth } = slot
  if (item !== null) return spelling === null ? `"element":${item.text}` : `"keys":${JSON.stringify(spelling.name)},"values":${item.text}`
  if (spelling !== null)
    return `"spelling":${JSON.stringify(spelling.name)}${nanos instanceof LeafColumn ? `,"nanos":${JSON.stringify(nanos.path.at(-1))}` : ''}`
  const list = members.map(({ text }) => text).join()
  return `"members":[${list}]${column === null ? '' : `,"anchor":${JSON.stringify(column.path.slice(depth))}`}`
}
