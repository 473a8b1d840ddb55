/** Splits what a JSON Schema accepts into cases without alternatives, which can be compared keyword by keyword. */
import type { Budget } from '../format.ts'
import { isList, isObject, printJson, sortedJson } from '../json-text.ts'
import type { Json, JsonObject } from '../json-text.ts'

/** A `number` here is one with a fraction. */
const kinds = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object'] as const
export type Kind = (typeof kinds)[number]

/**
 * The values of one kind that all `parts` accept, or just one value. The `$ref` targets and combinators of the parts are already expanded
 * into `parts`.
 */
export interface Case {
  readonly kind: Kind
  readonly parts: readonly JsonObject[]
  readonly value?: Json
}

export class Cases {
  readonly #targets: ReadonlyMap<JsonObject, Json>
  readonly #budget: Budget
  readonly #values = new Map<JsonObject, ReadonlyMap<string, Json>>()

  constructor(targets: ReadonlyMap<JsonObject, Json>, budget: Budget) {
    this.#targets = targets
    this.#budget = budget
  }

  /** Cases that cover every value which all the schemas accept. */
  of(schemas: readonly Json[]): Case[] {
    return this.#extended([[]], schemas).flatMap(parts => {
      const possible = kinds.filter(kind => parts.every(part => allowsKind(part, kind)))
      const listed = parts.map(part => this.#valuesOf(part)).find(values => values !== null)
      const values = listed === undefined ? [null, true, false] : [...listed.values()]
      const single = values.map(value => ({ kind: kindOf(value), parts, value }))
      this.#budget.spend(single.length)
      return [
        ...single.filter(({ kind, value }) => possible.includes(kind) && parts.every(part => this.lists(part, value))),
        ...possible.filter(kind => listed === undefined && kind !== 'null' && kind !== 'boolean').map(kind => ({ kind, parts })),
      ]
    })
  }

  /** Whether `enum` and `const` of the schema allow the value. Undefined stands for any value that is in no such list. */
  lists(schema: JsonObject, value: Json | undefined): boolean {
    const values = this.#valuesOf(schema)
    return values === null || (value !== undefined && values.has(keyOf(value)))
  }

  #valuesOf(schema: JsonObject): ReadonlyMap<string, Json> | null {
    const list = schema['const'] === undefined ? schema['enum'] : [schema['const']]
    if (!isList(list)) return null
    return this.#values.getOrInsertComputed(schema, () => new Map(list.map(value => [keyOf(value), value])))
  }

  /** Adds the schemas to each of the alternatives, which multiplies them if the schemas have alternatives themselves. */
  #extended(alternatives: readonly (readonly JsonObject[])[], schemas: readonly Json[]): readonly (readonly JsonObject[])[] {
    return schemas.reduce<typeof alternatives>((all, schema) => all.flatMap(parts => this.#with(parts, schema)), alternatives)
  }

  #with(parts: readonly JsonObject[], schema: Json): readonly (readonly JsonObject[])[] {
    this.#budget.spend(1 + parts.length)
    if (!isObject(schema) || parts.includes(schema)) return schema === false ? [] : [parts]
    let alternatives = this.#extended([[...parts, schema]], [this.#targets.get(schema) ?? true, ...listOf(schema['allOf'])])
    for (const branches of [schema['anyOf'], schema['oneOf']].filter(isList)) {
      const before = alternatives
      alternatives = branches.flatMap(branch => this.#extended(before, [branch]))
    }
    return alternatives
  }
}

export function allowsKind({ type }: JsonObject, kind: Kind): boolean {
  const types = isList(type) ? type : [type]
  return type === undefined || types.includes(kind) || (kind === 'integer' && types.includes('number'))
}

export function listOf(value: Json | undefined): readonly Json[] {
  return isList(value) ? value : []
}

export function objectOf(value: Json | undefined): JsonObject {
  return isObject(value) ? value : {}
}

/** The value of an own property: names such as `constructor` come from users. */
export function own(object: Json | undefined, name: string): Json | undefined {
  return isObject(object) && Object.hasOwn(object, name) ? object[name] : undefined
}

export function keyOf(value: Json): string {
  return printJson(sortedJson(value))
}

function kindOf(value: Json): Kind {
  if (value === null) return 'null'
  if (typeof value === 'bigint' || Number.isInteger(value)) return 'integer'
  return isList(value) ? 'array' : (typeof value as Kind)
}
