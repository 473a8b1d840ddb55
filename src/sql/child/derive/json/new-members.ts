/**
 * Finds members that messages have gained since the query was set, and that fail their record: one that an expression over its whole object
 * would lose, and a field that has the name by which the query reads a part of the record.
 */
import { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import type { Failure } from '../../../derive/calls.ts'
import type { SourceShape } from '../../../derive/plan.ts'
import { FieldLocator, NoteTaker, isEmpty } from './field-locator.ts'
import { Field } from './member-finder.ts'

export class NewMembers {
  /** Why the last document fails. */
  fault: Pick<Failure, 'kind' | 'field'> | undefined
  readonly #notes = new NoteTaker()
  readonly #locator: FieldLocator
  readonly #namesakes: readonly Field[]
  readonly #objects: readonly (readonly [field: Field, known: Field])[]
  readonly #out = new PrintedBytes(1024)

  constructor({ wholes = [], bare = [], anyCase }: SourceShape) {
    const [root, spellings] = [new Field('', { unspelled: new Set(bare) }), { anyCase: new Set(anyCase) }]
    this.#locator = new FieldLocator(root, this.#notes)
    this.#namesakes = bare.map(name => root.member(name))
    this.#objects = wholes.map(({ path, members }) => [
      root.at(path),
      withOpenLeaves(new Field(path.join('.'), spellings).withMembers(members)),
    ])
  }

  /** Returns false if the document is no JSON object. */
  read(bytes: Uint8Array, start: number, end: number, hasRows: boolean): boolean {
    const { leftOut } = this.#notes
    this.#notes.nextRecord(true)
    if (!this.#locator.read(bytes, start, end)) return false
    const namesake = this.#namesakes.find(field => this.#locator.has(field) && !isEmpty(bytes, field.start, field.end))
    const grown = this.#objects.find(([field, known]) => {
      this.#out.used = 0
      this.#out.reserve(end - start)
      if (hasRows && this.#locator.has(field)) this.#locator.copy(this.#out, field, known)
      return this.#notes.leftOut > leftOut
    })
    this.fault = namesake ? { kind: 'name', field: namesake.path } : grown && { kind: 'type', field: grown[0].path }
    return true
  }
}

/** A text column takes any value. */
function withOpenLeaves(field: Field): Field {
  if (field.members.size === 0) field.keeps = 'all'
  for (const member of field.members.values()) withOpenLeaves(member)
  return field
}
