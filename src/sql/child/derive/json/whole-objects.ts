/** Finds the objects that have gained a member since the query was set. An expression that takes such an object whole would lose it. */
import { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import type { SourceShape } from '../../../derive/plan.ts'
import { FieldLocator, NoteTaker } from './field-locator.ts'
import { Field } from './member-finder.ts'

export class WholeObjects {
  /** The path of such an object in the last document. */
  grown: string | undefined
  readonly #notes = new NoteTaker()
  readonly #locator = new FieldLocator(new Field(''), this.#notes)
  readonly #objects: readonly (readonly [field: Field, known: Field])[]
  readonly #out = new PrintedBytes(1024)

  constructor(wholes: NonNullable<SourceShape['wholes']>) {
    this.#objects = wholes.map(({ path, members }) => [this.#locator.root.at(path), withOpenLeaves(new Field('').withMembers(members))])
  }

  /** Returns false if the document is no JSON object. */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    const { leftOut } = this.#notes
    this.#notes.nextRecord(true)
    if (!this.#locator.read(bytes, start, end)) return false
    this.grown = this.#objects.find(([field, known]) => {
      this.#out.used = 0
      this.#out.reserve(end - start)
      if (this.#locator.has(field)) this.#locator.copy(this.#out, field, known)
      return this.#notes.leftOut > leftOut
    })?.[0].path
    return true
  }
}

/** A text column takes any value. */
function withOpenLeaves(field: Field): Field {
  if (field.members.size === 0) field.keeps = 'all'
  for (const member of field.members.values()) withOpenLeaves(member)
  return field
}
