/** Describes which fields of its sources a column of a derived topic's query has unchanged. */
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { FieldPath } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import { isFurther, itemOf, writtenName } from '../typed-fields.ts'
import type { Node } from '../tree.ts'

/** Where a column comes from, for the records of one source. */
export interface Origin extends Omit<FieldPath, 'path'> {
  readonly source: number
  /** From the top-level column down. Empty if the query computes it. A list that is unnested has the type of its elements. */
  readonly path: readonly ValueField[]
  /** Set if it is in the element whose text the row carries. */
  readonly hasText?: boolean
  /** False if the column was selected only through `*`. */
  readonly isNamed: boolean
  /** The last item of a SELECT that has passed it on. */
  readonly item?: Node
}

export interface Passed {
  readonly name: string
  readonly origins: readonly Origin[]
}

export function computed(name: string, sources: readonly number[]): Passed {
  return { name, origins: sources.map(source => ({ source, path: [], isNamed: true })) }
}

/** Returns what the field is, or undefined for a scalar or a computed column. */
export function kindOf({ path }: Origin): ReturnType<typeof groupKind> | undefined {
  const type = path.at(-1)?.type
  return typeof type === 'object' ? groupKind(type) : undefined
}

/** Returns the fields of the origin, or null if it is not a struct. */
export function fieldsOf(origin: Origin): readonly ValueField[] | null {
  return kindOf(origin) === 'struct' ? (origin.path.at(-1)!.type as readonly ValueField[]) : null
}

/** Returns the field `name` of a struct column, or undefined unless each origin is a struct with that field. */
export function memberOf({ origins }: Passed, name: string): Passed | undefined {
  const fields = origins.map(origin => fieldsOf(origin)?.find(field => folded(field.name) === folded(name)))
  if (fields.includes(undefined)) return undefined
  return { name, origins: origins.map((origin, at) => ({ ...origin, path: [...origin.path, fields[at]!] })) }
}

/** Returns the origin of the elements of a list. It has a `level` if the statement returns their positions. */
export function elementOf({ source, path, lists = [] }: Origin, isNamed: boolean, level?: number): Origin {
  const list = path.at(-1)!
  const element = { ...list, type: itemOf(list.type as readonly ValueField[]).type }
  return {
    source,
    path: [...path.slice(0, -1), element],
    listDepth: path.length,
    isNamed,
    ...(level !== undefined && { lists: [...lists, [path.length, level]] }),
  }
}

export function fieldPathOf({ path, listDepth, lists }: Origin): FieldPath {
  return {
    path: path.map((field, depth) => writtenName(field, depth === 0)),
    ...(listDepth !== undefined && { listDepth }),
    ...(lists && { lists }),
  }
}

/** Whether all origins are the same field of messages. */
export function isOneField(origins: readonly Origin[]): boolean {
  const paths = new Set(origins.map(origin => JSON.stringify(fieldPathOf(origin))))
  return paths.size === 1 && origins.every(({ path }) => path.length > 0 && !path.some(isFurther))
}
