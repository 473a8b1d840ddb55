/**
 * Builds the message values of a derived topic (ADR 24). Fields that the query only passes on are copied as text from the source's JSON
 * document, or from the list element that the row stems from; for fields that it computes, the JSON comes from the SQL statement.
 */
import { RangeCopier } from '../../../../../protocol/records/copy.ts'
import { braceClose } from '../../../../../storage/values/json/json-syntax.ts'
import { KnownText } from '../../../../../storage/values/known-text.ts'
import type { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import { separator } from '../../../derive/plan.ts'
import type { Compiled, Copy, FieldPath, SourceShape } from '../../../derive/plan.ts'
import type { SchemaMembers } from '../../../derive/schema-members.ts'
import { FieldLocator, NoteTaker, append } from './field-locator.ts'
import { ListElements } from './list-elements.ts'
import { Field } from './member-finder.ts'
import type { Spellings } from './member-finder.ts'
import { unspelledIn } from '../typed-fields.ts'
import type { StringColumn } from '../../string-column.ts'

interface Slot {
  /** The bytes in front of its value. */
  readonly head: KnownText
  readonly reader: FieldLocator
  readonly field: Field | null
  /** Set if the field keeps only these members. */
  readonly kept: Field | null
  /** If `field` is null: the index among the computed values. */
  readonly computed: number
}

const NULL = new KnownText(Buffer.from('null'))
const SEPARATOR = separator.charCodeAt(0)

export class FieldCopier {
  /** Whether `print` makes the values. Otherwise documents are read only for `noteTaker`, which reports fields that a `*` leaves out. */
  readonly copies: boolean
  readonly noteTaker = new NoteTaker()
  readonly #message: FieldLocator
  #element: FieldLocator | undefined
  readonly #lists: ListElements
  readonly #slots: readonly Slot[]
  readonly #isObject: boolean
  /** Where each computed field of the current row begins, and last where one more would begin. */
  readonly #bounds: Int32Array
  readonly #fromComputed = new RangeCopier()

  /** `known` has the members of the schemas that the source had when the query was set. */
  constructor({ members, computed = [] }: Compiled, source: SourceShape, known: SchemaMembers) {
    const { fields, named = fields, copies = [], stars = [], anyCase } = source
    const spellings = { unspelled: unspelledIn(named), anyCase: new Set(anyCase) }
    const readerAt = (path: readonly string[]): FieldLocator => new FieldLocator(new Field(path.join('.'), spellings), this.noteTaker)
    this.#message = new FieldLocator(new Field('', spellings), this.noteTaker)
    this.#lists = new ListElements(this.#message, readerAt)
    const readerOf = ({ path, listDepth, lists = [] }: FieldPath): FieldLocator =>
      listDepth === undefined || lists.length > 0
        ? this.#lists.readerOf(path, lists)
        : (this.#element ??= readerAt(path.slice(0, listDepth)))
    const fieldOf = (one: FieldPath): Field => readerOf(one).root.at(one.path.slice(one.listDepth))
    const byMember = new Map(copies.map(copy => [copy.member, copy]))
    this.#isObject = members !== undefined
    this.copies = this.#isObject || copies.length > 0
    this.#bounds = new Int32Array(computed.length + 1)
    this.#slots = (members ?? copies.map(() => null)).map((name, member) => {
      const copy = byMember.get(member)
      return {
        head: new KnownText(Buffer.from(name === null ? '' : `${member === 0 ? '{' : ','}${JSON.stringify(name)}:`)),
        reader: copy === undefined ? this.#message : readerOf(copy),
        field: copy === undefined ? null : fieldOf(copy),
        kept: copy?.members === undefined ? null : keptOf(copy, spellings, known),
        computed: computed.indexOf(member),
      }
    })
    for (const star of stars) fieldOf(star).withMembers(star.known.map(name => [name])).isStarred = true
  }

  /** Takes the document of the next record. Returns false if it is no JSON object. */
  read(bytes: Uint8Array, start: number, end: number, hasRows: boolean): boolean {
    this.noteTaker.nextRecord(hasRows)
    return this.#message.read(bytes, start, end)
  }

  /** Takes the list element of the next row, or the positions of its elements. An element is a part of a valid document, or NULL. */
  readElement(elements: StringColumn, row: number): void {
    if (elements.isNull(row)) this.#element?.clear()
    else if (this.#element === undefined) this.#lists.select(elements.bytes, elements.startOf(row), elements.endOf(row))
    else this.#element.read(elements.bytes, elements.startOf(row), elements.endOf(row))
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
    for (const { head, reader, field } of this.#slots)
      size += head.length + (field !== null && reader.has(field) ? field.end - field.start : NULL.length)
    out.reserve(size)
    for (const { head, reader, field, kept, computed: at } of this.#slots) {
      const isNull = field !== null && !reader.has(field)
      if (isNull && !this.#isObject) return false
      out.text(head)
      if (field === null) append(out, this.#fromComputed, computed!, bounds[at]!, bounds[at + 1]! - 1)
      else if (isNull) out.text(NULL)
      else reader.copy(out, field, kept)
    }
    if (this.#isObject) out.byte(braceClose)
    return true
  }
}

function keptOf({ path, members = [], whole = [], empty = [] }: Copy, spellings: Spellings, known: SchemaMembers): Field {
  const kept = new Field(path.join('.'), spellings).withMembers(members)
  for (const below of whole) kept.at(below).keeps = 'all'
  for (const below of empty) kept.at(below).keeps = 'empty'
  const inSchemas = path.reduce<SchemaMembers | undefined>((outer, name) => outer?.get(name) ?? outer?.get(null), known)
  addLater(kept, inSchemas, new Map())
  return kept
}

/** Gives the leaves of a field the members of their schemas when a message first has an object there, since a schema may have thousands. */
function addLater(field: Field, known: SchemaMembers | undefined, shared: Map<SchemaMembers, Field['members']>): void {
  if (known === undefined || known.size === 0) return
  field.complete = () => {
    field.complete = undefined
    if (field.members.size === 0) {
      if (shared.has(known)) return void (field.members = shared.get(known)!)
      for (const name of known.keys()) field.member(name)
      shared.set(known, field.members)
    }
    for (const [name, member] of field.members) addLater(member, known.get(name), shared)
  }
}
