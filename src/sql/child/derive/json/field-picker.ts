/**
 * Cuts a JSON document down to the fields that the expressions of a query use, so that no other field can affect their types (ADR 24). Of
 * a repeated field it takes the last value, and it writes an empty value in the form that the field's type needs.
 */
import { RangeCopier } from '../../../../../protocol/records/copy.ts'
import {
  braceClose,
  braceOpen,
  bracketClose,
  bracketOpen,
  colon,
  comma,
  kind,
  kinds,
  skipSpace,
} from '../../../../../storage/values/json/json-syntax.ts'
import { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { SourceShape, UsedField } from '../../../derive/plan.ts'
import { append, isEmpty } from './field-locator.ts'
import { withLastValues } from '../../last-values.ts'
import { Field, MemberFinder } from './member-finder.ts'
import { isFurther, itemOf, unspelledIn, writtenName } from '../typed-fields.ts'

/** How a value is written. That of a text is always written whole, and that of a map or another scalar unless it is empty. */
type Form =
  | { readonly kind: 'text' | 'scalar' | 'map' }
  | { readonly kind: 'list'; readonly item: Form }
  | { readonly kind: 'struct'; readonly field: Field; readonly forms: ReadonlyMap<Field, Form>; readonly isPartial: boolean }
type StructForm = Extract<Form, { kind: 'struct' }>

const EMPTY = { scalar: 'null', map: '{}', struct: '{}', list: '[]' }

export class FieldPicker {
  /** Has the last document from its start. */
  readonly out = new PrintedBytes(1024)
  readonly #root: StructForm
  /** An object with only `schema` and `payload` would pass for an envelope of Kafka Connect, so it gets one more member. */
  readonly #needsPadding: boolean
  readonly #finder = new MemberFinder()
  readonly #copier = new RangeCopier()
  #objects = 0

  constructor({ fields, anyCase }: Pick<SourceShape, 'fields' | 'anyCase'>) {
    this.#root = structFormOf(fields, new Field('', { unspelled: unspelledIn(fields), anyCase: new Set(anyCase) }), false)
    this.#needsPadding = ['schema', 'payload'].every(name => this.#root.field.members.has(name))
  }

  /** Returns false if the document is no JSON object. */
  pick(bytes: Uint8Array, start: number, end: number): boolean {
    this.#finder.use(bytes)
    this.out.used = 0
    const to = bytes[start] === braceOpen ? this.#object(this.#root, start, end) : -1
    if (this.#needsPadding && to >= 0 && this.out.used > 2) {
      this.out.used--
      this.out.ascii(',"":null}')
    }
    return to >= 0 && skipSpace(bytes, to, end) === end
  }

  /** Writes the value at `start`, and returns its end, or -1 if it is no JSON. So do the next two methods. */
  #value(form: Form, start: number, end: number): number {
    const { bytes } = this.#finder
    const found = start < end ? kinds[bytes[start]!] : 0
    if (form.kind === 'struct' && found === kind.object) return this.#object(form, start, end)
    if (form.kind === 'list' && found === kind.array) return this.#list(form.item, start, end)
    const to = this.#finder.skip(start, end)
    if (to < 0) return -1
    const isGroup = found === kind.object || found === kind.array
    // A scalar has no members, so it lacks those that the query uses.
    const lacksMembers = form.kind === 'struct' && form.isPartial && !isGroup && found !== kind.null
    if (form.kind !== 'text' && (lacksMembers || (isGroup && isEmpty(bytes, start, to)))) this.out.ascii(EMPTY[form.kind])
    else {
      const other = isGroup ? withLastValues(bytes, start, to) : null
      this.out.reserve(to - start)
      if (other === null) append(this.out, this.#copier, bytes, start, to)
      else this.out.append(other, 0, other.length)
    }
    return to
  }

  #object(form: StructForm, start: number, end: number): number {
    const finder = this.#finder
    const { out } = this
    const object = ++this.#objects
    out.byte(braceOpen)
    for (let at = finder.first(form.field, start, end), place = 1; at > 0; at = finder.next(form.field, place++, at, end)) {
      const field = finder.counted(object)
      if (field === undefined) at = finder.skip(at, end)
      else {
        if (field.document === object) this.#remove(field, form.field)
        field.document = object
        field.isExact = finder.isExact
        field.start = out.used
        out.text(field.name)
        out.byte(colon)
        at = this.#value(form.forms.get(field)!, at, end)
        out.byte(comma)
        field.end = out.used
      }
    }
    if (out.bytes[out.used - 1] === comma) out.used--
    out.byte(braceClose)
    return finder.objectEnd
  }

  #list(item: Form, start: number, end: number): number {
    const { bytes } = this.#finder
    this.out.byte(bracketOpen)
    let at = skipSpace(bytes, start + 1, end)
    for (let goesOn = at < end && bytes[at] !== bracketClose; goesOn;) {
      at = this.#value(item, at, end)
      if (at < 0) return -1
      at = skipSpace(bytes, at, end)
      goesOn = at < end && bytes[at] === comma
      if (!goesOn) break
      this.out.byte(comma)
      at = skipSpace(bytes, at + 1, end)
    }
    this.out.byte(bracketClose)
    return at < end && bytes[at] === bracketClose ? at + 1 : -1
  }

  /** Takes a member out of the object that is being written. */
  #remove({ start, end, document }: Field, parent: Field): void {
    this.out.bytes.copyWithin(start, end, this.out.used)
    this.out.used -= end - start
    for (const later of parent.members.values()) {
      if (later.document !== document || later.start < end) continue
      later.start -= end - start
      later.end -= end - start
    }
  }
}

function structFormOf(members: readonly UsedField[], field: Field, isPartial: boolean): StructForm {
  const byField = Map.groupBy(members, member => field.member(writtenName(member, field.path === '')))
  // If the query names a column for values of another type, the encoder sorts them out.
  const forms = Array.from(byField, ([member, all]): [Field, Form] => [
    member,
    all.some(isFurther) ? { kind: 'text' } : formOf(all[0]!, member),
  ])
  return { kind: 'struct', field, forms: new Map(forms), isPartial }
}

function formOf(column: UsedField, field: Field): Form {
  const { type, isPartial = false } = column
  if (typeof type === 'string') return { kind: type === 'string' ? 'text' : 'scalar' }
  if (groupKind(type) === 'struct') return structFormOf(type, field, isPartial)
  return groupKind(type) === 'list' ? { kind: 'list', item: formOf(itemOf(type), field) } : { kind: 'map' }
}
