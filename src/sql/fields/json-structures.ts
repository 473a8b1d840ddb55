/** The types of JSON values, in the form that DuckDB's `json_structure` returns and `json_transform` takes. */
import { folded } from '../sql-text.ts'

export type Structure = string | Structure[] | { [key: string]: Structure }

const NUMBER = /^(U?BIGINT|HUGEINT|DOUBLE)$/

export function isNumber(structure: Structure): boolean {
  return typeof structure === 'string' && NUMBER.test(structure)
}

/** Returns the structure that holds the values of both. Values of different kinds are `JSON`. */
export function joinedStructure(a: Structure, b: Structure): Structure {
  if (a === b || b === 'NULL') return a
  if (a === 'NULL') return b
  if (typeof a === 'string' || typeof b === 'string')
    return !isNumber(a) || !isNumber(b) ? 'JSON' : a === 'DOUBLE' || b === 'DOUBLE' ? 'DOUBLE' : 'BIGINT'
  if (Array.isArray(a) || Array.isArray(b)) return Array.isArray(a) && Array.isArray(b) ? [joinedStructure(a[0]!, b[0]!)] : 'JSON'
  const members = new Map(Object.entries(a))
  for (const [key, inner] of Object.entries(b)) members.set(key, joinedStructure(members.get(key) ?? 'NULL', inner))
  return Object.fromEntries(members)
}

/**
 * Returns `own` with the further members of `wider`, which is the structure of more values. `JSON` may have any member, so it adds those
 * that `paths` name.
 */
export function withMembersOf(own: Structure, wider: Structure, paths: readonly (readonly string[])[]): Structure {
  if (wider === 'JSON' && typeof own === 'object' && !Array.isArray(own)) {
    const keys = [...Object.keys(own), ...paths.flatMap(path => path.slice(0, 1))]
    const added = keys.filter((key, at) => keys.findIndex(one => folded(one) === folded(key)) === at)
    return withMembersOf(own, Object.fromEntries([...Object.keys(own), ...added].map(key => [key, 'JSON'])), paths)
  }
  if (typeof wider === 'string') return own === 'NULL' ? wider : own
  if (typeof own === 'string' || Array.isArray(own) !== Array.isArray(wider)) return wider
  if (Array.isArray(wider)) return [withMembersOf((own as Structure[])[0]!, wider[0]!, paths)]
  const members = new Map(Object.entries(own))
  return Object.fromEntries(
    Object.entries(wider).map(([key, inner]) => [key, withMembersOf(members.get(key) ?? 'NULL', inner, restsOf(paths, key))]),
  )
}

export function restsOf(paths: readonly (readonly string[])[], name: string): string[][] {
  const wanted = folded(name)
  return paths.filter(([first = '']) => first.length === name.length && folded(first) === wanted).map(path => path.slice(1))
}

/**
 * DuckDB says `JSON` for an empty object, as for values of different kinds. `nulled` is the structure of the same value with null in place
 * of its empty objects, which tells the two apart.
 */
export function withEmptyObjects(structure: Structure, nulled: Structure | undefined): Structure {
  if (structure === 'JSON' && nulled === 'NULL') return {}
  if (typeof structure === 'string' || typeof nulled !== 'object') return structure
  if (Array.isArray(structure)) return [withEmptyObjects(structure[0]!, (nulled as Structure[])[0])]
  const others = new Map(Object.entries(nulled))
  return Object.fromEntries(Object.entries(structure).map(([key, inner]) => [key, withEmptyObjects(inner, others.get(key))]))
}
