/** Turns a *form* (`form.ts`) into the tree of parts that `form-printer.ts` walks for each row. */
import { paddedPlacesMax } from '../json/digits.ts'
import { style } from '../json/json-strings.ts'
import type { LeafValues } from '../leaf-column.ts'
import { remembered } from '../remembered.ts'
import { listStep, mapStep } from '../repeats.ts'
import { formText } from './form-texts.ts'
import type { FormText } from './form-texts.ts'
import type { Form, MemberForm, Punctuation } from './form.ts'
import { noCursor } from './leaf-cursors.ts'
import type { Cursor, Place } from './leaf-cursors.ts'
import { scalarPrinter } from './scalar-printers.ts'
import type { ScalarPrinter } from './scalar-printers.ts'

const pathLengthMax = 64

/**
 * The ways to print a value. The printer calls the code for the most usual scalars directly, so that V8 can inline it. `scalar` stands for
 * the others, which have a `ScalarPrinter`. `narrowDouble` is a spelling that differs from JavaScript's for very small and large numbers.
 */
export const ways = { string: 0, long: 1, double: 2, narrowDouble: 3, boolean: 4, jsonText: 5, scalar: 6, object: 7, items: 8 } as const

/** A value of the documents, with its key if it is a member. All kinds share one class, so that the code stays monomorphic. */
export class Part {
  readonly way: number
  /** The leaves that have its entries. The value is null if the level of the first is below `depth`. */
  readonly cursors: readonly Cursor[]
  readonly first: Cursor
  readonly depth: number
  /** The number of lists and maps around the value. */
  readonly repetition: number
  /** The comma and the key of a member. */
  lead: FormText = noText
  key = ''
  /** As `lead`, for the first member of an object. Made when it is needed. */
  opening: FormText | null = null
  otherwise: FormText | null = null
  /** The style of a string, or the fewest places of a double. */
  detail = 0
  print: ScalarPrinter | null = null
  nanos: Cursor | null = null
  /** The members of an object, or the values and the keys of a list or map. */
  inner: readonly Part[] = noParts
  anchor: Cursor | null = null
  marks: Marks | null = null

  constructor(way: number, cursors: readonly Cursor[], { depth, repetition }: Pick<Place, 'depth' | 'repetition'>) {
    this.way = way
    this.cursors = cursors
    this.first = cursors[0] ?? noCursor
    this.depth = depth
    this.repetition = repetition
  }
}

const noParts: readonly Part[] = []
const noText = formText('')

/** The `Punctuation` of an object, list or map. */
interface Marks extends Readonly<Record<keyof Punctuation, FormText>> {
  readonly openText: string
  readonly commaText: string
}

/** A value without a column, which is always null. */
const absent = (): Part => new Part(ways.scalar, [], { depth: 1, repetition: 0 })

/** A scalar member with all that it was made of. Templates share it, since they often differ only in the order of their members. */
interface SharedMember {
  readonly part: Part
  readonly key: string
  readonly otherwise: string | undefined
  readonly spelling: string
  readonly marks: Marks
}

/** The last member that was made for each leaf. */
const sharedMembers = new WeakMap<Cursor, SharedMember>()

function isSame(shared: SharedMember, { key, otherwise }: MemberForm, spelling: string, { openText, commaText }: Marks): boolean {
  const hasSameMarks = shared.marks.openText === openText && shared.marks.commaText === commaText
  return hasSameMarks && shared.key === key && shared.otherwise === otherwise && shared.spelling === spelling
}

function asMember(part: Part, { key, otherwise }: MemberForm, { commaText }: Marks): Part {
  part.key = checked(key ?? '')
  part.lead = formText(commaText + part.key)
  part.otherwise = otherwise === undefined ? null : textOf(otherwise ?? '')
  return part
}

/** Makes the parts of one template. Throws TypeError if it is invalid. */
export class PartMaker {
  object(form: Extract<Form, { members: unknown }>, place: Place): Part {
    const marks = marksOf(form, '{}', '')
    const cursors: Cursor[] = []
    const members: Part[] = []
    for (const stated of form.members.values()) {
      const member = this.#member(stated, place, marks)
      members.push(member)
      for (const cursor of member.cursors) cursors.push(cursor)
    }
    const anchor = form.anchor === undefined ? null : this.#take([...form.anchor].reduce((at, name) => at.below(name), place))
    const part = new Part(ways.object, anchor === null ? cursors : [anchor, ...cursors], place)
    part.inner = members
    part.anchor = anchor
    part.marks = marks
    return part
  }

  #member(stated: MemberForm, object: Place, marks: Marks): Part {
    const { key, column, form, otherwise } = stated
    if (form === undefined) return asMember(absent(), stated, marks)
    const place = object.below(checked(column))
    const { cursor } = place
    const isShared = cursor !== null && cursor.user !== this && 'spelling' in form && form.nanos === undefined
    if (!isShared) return asMember(this.#part(form, place), stated, marks)
    const { spelling } = form
    let shared = sharedMembers.get(cursor)
    if (shared !== undefined && isSame(shared, stated, spelling, marks)) this.#take(place)
    else {
      shared = { part: asMember(this.#part(form, place), stated, marks), key, otherwise, spelling, marks }
      sharedMembers.set(cursor, shared)
    }
    return shared.part
  }

  #part(form: Form, place: Place): Part {
    if (place.depth > pathLengthMax) throw new TypeError('a form is too deep')
    if ('spelling' in form) return this.#scalar(checked(form.spelling), form.nanos, place)
    if ('members' in form) return this.object(form, place)
    if ('element' in form) return this.#items(form, place, null, this.#part(form.element, place.below(listStep).below('element')))
    const pairs = place.below(mapStep)
    const keys = this.#scalar(checked(form.keys), undefined, pairs.below('key'))
    return keys.cursors.length === 0 ? keys : this.#items(form, place, keys, this.#part(form.values, pairs.below('value')))
  }

  #items(form: Punctuation, place: Place, keys: Part | null, values: Part): Part {
    const part = new Part(ways.items, [...(keys?.cursors ?? []), ...values.cursors], place)
    part.marks = keys === null ? marksOf(form, '[]', '') : marksOf(form, '{}', form.colon ?? ':')
    part.inner = keys === null ? [values] : [values, keys]
    return part
  }

  #scalar(spelling: string, nanosColumn: string | undefined, place: Place): Part {
    const cursor = this.#take(place)
    if (cursor === null) return absent()
    const beside = nanosColumn === undefined ? null : this.#take(place.parent!.below(nanosColumn))
    const nanos = beside?.leaf.type === 'long' ? beside : null
    const { way, detail, print } = scalarWays(`${cursor.leaf.type} ${spelling}`)
    const part = new Part(nanos === null ? way : ways.scalar, nanos === null ? [cursor] : [cursor, nanos], place)
    part.detail = detail
    part.print = print
    part.nanos = nanos
    return part
  }

  /** A column is printed only once. Otherwise a small row could print gigabytes. */
  #take({ cursor }: Place): Cursor | null {
    if (cursor === null || cursor.user === this) return null
    cursor.user = this
    return cursor
  }
}

/** How to print a scalar, by its type and spelling. */
const scalarWays = remembered(key => {
  const [type, spelling] = [key.slice(0, key.indexOf(' ')) as LeafValues['type'], key.slice(key.indexOf(' ') + 1)]
  const print = scalarPrinter(type, spelling)
  if (type === 'string' && /^(plain|ascii|html)$/.test(spelling)) return { way: ways.string, detail: style[spelling as 'plain'], print }
  if (spelling === 'plain' && (type === 'long' || type === 'boolean'))
    return { way: type === 'long' ? ways.long : ways.boolean, detail: 0, print }
  if (type === 'string' && spelling === 'json') return { way: ways.jsonText, detail: 0, print }
  if (type === 'double' && /^(plain|float)$/.test(spelling)) return { way: ways.double, detail: Number(spelling === 'float'), print }
  const places = spelling === 'java' ? 1 : /^\d$/.test(spelling) ? Number(spelling) : NaN
  return type === 'double' && places <= paddedPlacesMax
    ? { way: ways.narrowDouble, detail: places, print }
    : { way: ways.scalar, detail: 0, print }
})

const textOf = (text: unknown): FormText => formText(checked(text))

function marksOf(form: Punctuation, brackets: string, colon: string): Marks {
  const [openText, commaText] = [checked(form.open ?? brackets[0]), checked(form.comma ?? ',')]
  const [close, empty] = [textOf(form.close ?? brackets[1]), textOf(form.empty ?? brackets)]
  return { open: formText(openText), comma: formText(commaText), close, empty, colon: textOf(colon), openText, commaText }
}

export function checked(text: unknown): string {
  if (typeof text !== 'string') throw new TypeError('a form lacks a text')
  return text
}
