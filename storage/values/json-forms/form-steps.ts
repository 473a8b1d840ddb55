/**
 * The plan by which `form-matcher.ts` reads JSON documents of a known *form*, which says how an encoder writes each field. The plan has a
 * step for each *slot*: a place in the documents (a scalar, object or list), with the Parquet leaf columns that a value there fills.
 */
import { style } from '../json/json-text.ts'
import { knownText } from '../known-text.ts'
import type { KnownText } from '../known-text.ts'
import type { LeafColumn } from '../leaf-column.ts'
import type { Form, MemberForm } from './form.ts'
import { scalarPrinter, styleOf } from './scalar-printers.ts'
import type { ScalarPrinter } from './scalar-printers.ts'
import type { Slot } from './slot.ts'
import { dateSpelling, timeStyle, usualSpellingOf } from './times.ts'
import type { UsualSpelling } from './times.ts'

const nothing = knownText('')

/** How a step reads its values. The first five are scalars whose usual texts are read directly, without the slot's general reader. */
export const way = { text: 0, whole: 1, real: 2, time: 3, flag: 4, scalar: 5, object: 6, list: 7, unknown: 8 } as const
type Way = (typeof way)[keyof typeof way]

export interface MemberStep {
  /** The text before the value, at the beginning of the object and after another member. */
  readonly first: KnownText
  readonly later: KnownText
  readonly otherwise: KnownText | null
  readonly value: FormStep | null
  readonly leaves: readonly LeafColumn[]
}

/** The methods that an object's generated code calls. Those that read return the end of a non-null value, or -1. */
export interface ValueReaders {
  /** Reads any value. The others read only usual ones, and store nothing if they return -1. */
  value(step: FormStep, at: number, repetition: number): number
  text(column: LeafColumn, entry: number, at: number): number
  whole(column: LeafColumn, entry: number, at: number): number
  /** Adds a null of this level to each leaf. */
  nulls(leaves: readonly LeafColumn[], level: number, repetition: number): void
}

/** Reads the object of `step` at `at`, as `FormMatcher` would. */
export type ObjectCode = (
  readers: ValueReaders,
  step: FormStep,
  view: DataView,
  at: number,
  end: number,
  row: number,
  repetition: number,
) => number

/** How to read the values of one slot. All kinds share one class, so that the code that reads them stays monomorphic and fast. */
export class FormStep {
  way: Way = way.unknown
  readonly slot: Slot
  /** The leaf of a scalar. */
  readonly column: LeafColumn | null
  print: ScalarPrinter | null = null
  /**
   * The bit of the spelling that the form has for a scalar. If the scalar's reader reports this bit (in `Scan.styles`), the value is known
   * to be printed as it was written.
   */
  style = 0
  /** For `way.time`. */
  time: UsualSpelling | null = null
  nanos: LeafColumn | null = null
  members: readonly MemberStep[] = []
  /** The leaves of members that the form does not have. */
  absent: readonly LeafColumn[] = []
  element: FormStep | null = null
  open = nothing
  comma = nothing
  close = nothing
  empty = nothing
  /** For an object: how often it was read without `code`. The generated code takes over after many reads. */
  reads = 0
  code: ObjectCode | null = null

  constructor(form: Form, slot: Slot) {
    this.slot = slot
    this.column = slot.column
    if ('spelling' in form) {
      const nanos = typeof slot.nanos === 'string' ? null : slot.nanos
      if (nanos?.path.at(-1) !== form.nanos) return
      this.print = scalarPrinter(slot.column!.type, form.spelling)
      this.style = styleOf(slot.column!.type, form.spelling, slot.hint)
      this.nanos = nanos
      this.time = slot.column!.type === 'timestamp' ? usualSpellingOf(form.spelling) : this.style === timeStyle.date ? dateSpelling : null
      this.way = nanos === null ? wayOf(this) : way.scalar
      return
    }
    if ('keys' in form || 'anchor' in form) return
    const brackets = 'element' in form ? '[]' : '{}'
    const { open = brackets[0]!, comma = ',', close = brackets[1]!, empty = brackets } = form
    this.open = knownText(open)
    this.comma = knownText(comma)
    this.close = knownText(close)
    this.empty = knownText(empty)
    if ('element' in form) {
      this.way = way.list
      this.element = new FormStep(form.element, slot.item!)
      return
    }
    const members = form.members.filter(({ column }) => column === undefined || !slot.siblings.has(column))
    this.members = members.map(member => memberStep(member, slot, open, comma))
    // The form has a fixed text for an empty list or object that has since got a column, where it is not null. The matcher cannot read
    // that.
    if (members.some(({ otherwise = 'null' }, i) => otherwise !== 'null' && this.members[i]!.leaves.length > 0)) return
    this.way = way.object
    const covered = new Set(this.members.flatMap(({ leaves }) => leaves))
    this.absent = slot.leaves.filter(leaf => !covered.has(leaf))
  }
}

function wayOf({ slot: { column, hint }, style: spelled, time }: FormStep): Way {
  const { type } = column!
  if (type === 'string') return spelled === style.plain || spelled === style.ascii ? way.text : way.scalar
  if (hint !== undefined) return way.scalar
  if (time !== null) return way.time
  if (spelled === 0) return way.scalar
  if (type === 'boolean') return way.flag
  return type === 'long' ? way.whole : type === 'double' ? way.real : way.scalar
}

function memberStep({ key, form, otherwise }: MemberForm, object: Slot, open: string, comma: string): MemberStep {
  const { slot } = object.members.get(JSON.parse(key.slice(0, key.lastIndexOf(':'))) as string)!
  return {
    first: knownText(open + key),
    later: knownText(comma + key),
    otherwise: otherwise === undefined ? null : knownText(otherwise),
    value: form === undefined ? null : new FormStep(form, slot!),
    leaves: slot?.leaves ?? [],
  }
}
