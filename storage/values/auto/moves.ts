/** Compares two resolutions of one writer's schema, which differ in whether the branches of unions have their own columns. */
import { mergedIn, resolved, rootGroupOf } from '../layout/layout.ts'
import type { Layout, LayoutField, LayoutType } from '../layout/layout.ts'
import { hasValue } from './matching.ts'
import { hasRootFields, isStruct } from './resolution.ts'

/** The two paths of a value, as names of fields and branches. */
export interface Move {
  readonly from: readonly string[]
  readonly to: readonly string[]
}

/** A type and its path. `added` is the end of the path, from the last field of a record on. */
interface Place {
  readonly type: LayoutType
  readonly path: readonly string[]
  readonly added: readonly string[]
}

/** A type can be used many times, so a small schema can have very many fields. Tables have columns for fewer. */
const placesMax = 20_000

export function movesBetween(first: Layout, second: Layout): Move[] {
  const moves: Move[] = []
  const work: [a: Place, b: Place, open: readonly number[]][] = [[rootOf(first), rootOf(second), []]]
  for (const [one, other, open] of work) {
    const [a, b] = [unwrapped(one), unwrapped(other)]
    const [from, to] = [resolved(a.type, first), resolved(b.type, second)]
    if (typeof from !== 'string' && typeof to !== 'string' && from[0] === 'union' && to[0] === 'union') {
      for (const [at, branch] of from[1].entries())
        if (hasValue(branch)) work.push([branchOf(a, branch, first), branchOf(b, to[1][at]!, second), open])
      continue
    }
    if (a.added.join() !== b.added.join()) moves.push({ from: a.path, to: b.path })
    if (typeof from === 'string' || typeof to === 'string' || work.length > placesMax) continue
    if (from[0] === 'array' && to[0] === 'array') work.push([inside(a, from[1]), inside(b, to[1]), open])
    if (from[0] === 'map' && to[0] === 'map') work.push([inside(a, from[2]), inside(b, to[2]), open])
    if (from[0] !== 'record' || to[0] !== 'record' || open.includes(a.type as number)) continue
    const around = [...open, a.type as number]
    for (const [at, [name, type]] of from[1].entries()) work.push([inside(a, type, name), inside(b, to[1][at]![1], to[1][at]![0]), around])
  }
  return moves
}

function rootOf(layout: Layout): Place {
  return { type: hasRootFields(layout) ? layout.root : rootGroupOf(layout), path: [], added: [] }
}

function inside({ path }: Place, type: LayoutType, ...name: string[]): Place {
  return { type, path: [...path, ...name], added: [] }
}

function below({ path, added }: Place, [name, type]: LayoutField): Place {
  return { type, path: [...path, name], added: [...added, name] }
}

function branchOf(union: Place, branch: LayoutField, layout: Layout): Place {
  const hasField = isStruct(union.type, layout) && mergedIn(resolved(union.type, layout)) === undefined
  return hasField ? below(union, branch) : { ...union, type: branch[1] }
}

/** The records of a schema are referred to by their indexes. Any other record is one in which the resolution has wrapped a type. */
function unwrapped(place: Place): Place {
  const { type } = place
  return typeof type === 'object' && type[0] === 'record' && type[1].length === 1 ? unwrapped(below(place, type[1][0]!)) : place
}
