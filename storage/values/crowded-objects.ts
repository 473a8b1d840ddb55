/** Finds the objects that take too many of the columns of a table. */
import { nodesBelow } from './field-node.ts'
import type { FieldNode } from './field-node.ts'
import { idRank, idRankOf } from './ids.ts'

/** Once this share of the column limit is used, objects that look like maps get no more columns, so that some are left for later fields. */
const mapsShare = 3 / 4
/** With fewer names than this, a map cannot be told from an object whose fields exclude each other. */
const keysMin = 8

function mayBeId(name: string): boolean {
  return idRankOf(name) !== idRank.none
}

/** Whether the keys of a map are data, and not the names of fields that few messages have. */
export function hasIdKeys({ parent, type, children }: FieldNode): boolean {
  return parent === null || (type === 'struct' && 2 * [...children.keys()].filter(mayBeId).length > children.size)
}

/** Whether a field would be a map key if its object is a map. At the top level, keys are mixed with ordinary fields, so only ids count. */
export function isKey(object: FieldNode, field: string): boolean {
  // A field that a schema declares is never a key.
  if (object.byField.get(field)?.isStated === true) return false
  return object.parent !== null || mayBeId(field)
}

/** Returns the objects that are used as maps, for example with ids as names, and have gained columns although columns are scarce. */
export function growingMaps(root: FieldNode, columns: number, columnsMax: number): FieldNode[] {
  if (columns <= columnsMax * mapsShare) return []
  return [root, ...nodesBelow(root)].filter(
    node => node.type === 'struct' && node.wanted === null && !node.isStated && isGrowingMap(node, columnsMax),
  )
}

/** An object counts as a map if no document has more than half of its keys, and the keys have values of one type or are very many. */
function isGrowingMap(object: FieldNode, columnsMax: number): boolean {
  const children = [...object.children.values()].filter(({ name, isStated }) => !isStated && isKey(object, name))
  const keys = children.length + [...object.refused].filter(field => isKey(object, field)).length
  if (keys < Math.max(keysMin, object.widest * 2) || !children.some(({ isNew }) => isNew)) return false
  const types = new Set(children.map(({ type }) => (type === 'long' ? 'double' : type)))
  return keys >= columnsMax / 2 || (object.parent !== null && types.size === 1)
}

/** Returns the new structs with the most leaves: as many as must become text to free columns for the fields that got none. */
export function largestStructs(root: FieldNode): FieldNode[] {
  const nodes = [root, ...nodesBelow(root)]
  let missing = nodes.reduce((sum, { refused }) => sum + refused.size, 0)
  if (missing === 0) return []
  const structs = nodes
    .filter(({ type, isNew, isStated, wanted, parent }) => type === 'struct' && isNew && !isStated && wanted === null && !parent!.isNew)
    .map(node => ({ node, leaves: [...nodesBelow(node)].filter(({ leaf }) => leaf >= 0).length }))
  const largest: FieldNode[] = []
  for (const { node, leaves } of structs.sort((a, b) => b.leaves - a.leaves)) {
    if (missing <= 0 || leaves <= 1) break
    largest.push(node)
    missing -= [node, ...nodesBelow(node)].reduce((sum, { refused }) => sum + refused.size, leaves - 1)
  }
  return largest
}
