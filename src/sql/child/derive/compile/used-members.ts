/** Finds the members of objects that the expressions of a query use, wherever they take them: in lambdas, after subscripts, or from a CASE. */
import { noMemberName } from '../../../../../storage/values/layout/placement.ts'
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { SourceShape, UsedField } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import { isCast, isExtraction, isOperation, typeOf } from '../bound-plan.ts'
import type { BoundType, Application } from '../bound-plan.ts'
import { isFurther, itemOf, withItem, writtenName } from '../typed-fields.ts'
import { nodesOf } from '../tree.ts'

/** A struct needs a member, also if the query only asks whether it is there. */
const noMember: ValueField = { name: noMemberName, type: 'boolean', field: noMemberName }

/** These take a map, and pass its values on or ignore them. */
const MAP_CARRIERS = /^(map_(extract|extract_value|keys|values|contains)|element_at|cardinality)$/

/** A plan has types, but no paths. So an object is known by the names of its members, and objects that have the same are treated alike. */
export class UsedMembers {
  /** The paths, by the producer's names, of the objects of which all members reach the result. `narrowed` sets them anew. */
  wholes: string[][] = []
  readonly #spreads: boolean
  readonly #taken = new Set<string>()
  /** Those of `#taken` whose members may all matter for the result. */
  readonly #exposed = new Set<string>()
  readonly #extracted = new Set<string>()
  readonly #isKnown: boolean

  /** Without `applications`, all members count as used. `spreads` is as in `PassedFields`. */
  constructor(applications: readonly Application[] | null, spreads: boolean) {
    this.#spreads = spreads
    this.#isKnown = applications !== null
    const casts: (readonly [from: string[], to: string[]])[] = []
    for (const applied of applications ?? []) {
      const [struct, member] = applied.operands
      if (isExtraction(applied)) this.#extracted.add(`${idOfType(typeOf(struct!))}\0${folded(member!.value!.value as string)}`)
      const [from, to] = [isOperation(applied) ? idsIn(applied.operands.map(typeOf)) : [], idsIn(applied.result)]
      for (const id of from) this.#taken.add(id)
      if (isCast(applied) && to.length >= from.length && !spreads) casts.push([from, to])
      else if (!MAP_CARRIERS.test(applied.name)) for (const id of from) this.#exposed.add(id)
    }
    // DuckDB casts objects to a common type where they meet, as in `coalesce(after, before)`.
    for (const exposed of this.#exposed)
      for (const [from, to] of casts) if (to.includes(exposed)) for (const id of from) this.#exposed.add(id)
  }

  /** Returns the fields without the members that no expression uses. The statement was bound with `named`. */
  narrowed({ fields, named = fields, exact = [] }: SourceShape): UsedField[] {
    this.wholes = []
    const narrowed = fields.map(field => this.#narrowed(field, sameIn(named, field), [field]))
    return fields.map((field, at) => (exact.includes(field.name) ? field : narrowed[at]!))
  }

  #narrowed(field: ValueField, bound: ValueField, path: readonly ValueField[]): UsedField {
    const [type, all] = [field.type, bound.type]
    if (typeof type === 'string' || typeof all === 'string') return field
    const kind = groupKind(all)
    const item = kind === 'struct' ? undefined : this.#narrowed(itemOf(type), itemOf(all), path)
    // A map keeps its values whole, since the relation of the source does not fill in their other members.
    if (item !== undefined) return kind === 'list' ? withItem(field, item) : field
    const id = idOf(all.map(({ name }) => name))
    const isUsed = ({ name }: ValueField): boolean => this.#extracted.has(`${id}\0${folded(name)}`)
    if (type.length === all.length && (this.#exposed.has(id) || (this.#spreads && all.every(isUsed))))
      this.wholes.push(path.map((one, depth) => writtenName(one, depth === 0)))
    if (!this.#isKnown || this.#taken.has(id)) return field
    const kept = type.some(isFurther) ? type : type.filter(isUsed)
    const members = kept.map(member => this.#narrowed(member, sameIn(all, member), [...path, member]))
    return { ...field, type: members.length === 0 ? [noMember] : members, isPartial: true }
  }
}

function sameIn(fields: readonly ValueField[], field: ValueField): ValueField {
  return fields.find(({ name }) => name === field.name) ?? field
}

function idsIn(types: object | undefined): string[] {
  return ([...nodesOf(types)] as Partial<BoundType>[]).filter(({ id }) => id === 'STRUCT').map(idOfType)
}

function idOfType({ type_info: info }: Partial<BoundType>): string {
  return idOf((info?.child_types ?? []).map(({ first }) => first))
}

function idOf(names: readonly string[]): string {
  return names.map(folded).join('\n')
}
