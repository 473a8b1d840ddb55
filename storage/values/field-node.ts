/**
 * The tree of typed columns while a data file is encoded. Each node is a column or a part of one, and records which field of the messages
 * fills it and which type its values need. A *document* is one message.
 */
import type { LeafType } from './leaf-column.ts'
import { isRepeatedStep, listStep, mapStep } from './repeats.ts'
import type { SqlType } from './sql-types.ts'

/** The type of a column, down to the next struct, whose fields are columns of their own. */
export type Shape = LeafType | 'struct' | { readonly element: Shape } | { readonly key: LeafType; readonly value: Shape }

export class FieldNode {
  readonly parent: FieldNode | null
  readonly name: string
  readonly path: readonly string[]
  /** Whether the column is not in the table yet. */
  readonly isNew: boolean
  /** A list or map has one child, the step `(list)` or `(map)`, which is `repeated`. */
  readonly type: LeafType | 'other' | 'struct' | 'list' | 'map' | 'repeated'
  /** Index of the leaf, -1 for other nodes. */
  readonly leaf: number
  /** The field whose values the column has; null if no field has taken it. */
  owner: string | null = null
  /** A field has just taken the column, and the table does not record this owner yet. */
  isTaken = false
  /** Another program added the column and chose its type. Copied from `ValueField.isDeclared`. */
  isDeclared = false
  /** The column's name differs from the one that templates derive from the field's name. */
  isRenamed = false
  /** A schema has asked for the column, so its type does not depend on the values. */
  isStated = false
  /**
   * Set on a column that holds what does not fit the main column of its field, such as values of another type or the nanoseconds of a time.
   * It refers to that main column.
   */
  main: FieldNode | null = null
  /** The type that would fit all values so far. */
  wanted: LeafType | 'struct' | null = null
  /** If the column is in the table already: the wider type that it would need for all values so far. */
  wish: LeafType | null = null
  /** A BIGINT column of the table has met a number that only a DOUBLE can hold. */
  hasFraction = false
  /** Whether numbers in quotes and local times widen the column if it cannot hold them. */
  widensForTexts = true
  /** The SQL type that the table states, and the one that the column needs for its values in this file too. */
  tableSqlType: SqlType | undefined = undefined
  sqlType: SqlType | undefined = undefined
  /** The file has values that have just the type of the column, such as times with a zone. */
  hasPlainValues = false
  /** By name in lower case. */
  readonly children = new Map<string, FieldNode>()
  /** The `foldedName` of each child. */
  readonly foldedNames = new Set<string>()
  /** The children that have an owner, by its name. */
  readonly byField = new Map<string, FieldNode>()
  /** Fields of the object for which no column was left. */
  readonly refused = new Set<string>()
  /** The most fields that the object has in any document. */
  widest = 0

  constructor(parent: FieldNode | null, name: string, type: FieldNode['type'], isNew: boolean, leaf: number) {
    this.parent = parent
    this.name = name
    this.path = parent === null ? [] : [...parent.path, name]
    this.type = type
    this.isNew = isNew
    this.leaf = leaf
  }

  /** The field of a struct that this node belongs to: the node itself, or the outermost list or map around it. */
  get column(): FieldNode {
    return this.parent !== null && isRepeatedStep(this.parent.name) ? this.parent.parent!.column : this
  }

  /** The node itself, or what is inside all its lists. */
  get innermost(): FieldNode {
    return this.type === 'list' ? this.element.innermost : this
  }

  /** The element column. Only for a list. */
  get element(): FieldNode {
    return this.children.get(listStep)!.children.get('element')!
  }

  /** The key column. Only for a map. */
  get key(): FieldNode {
    return this.children.get(mapStep)!.children.get('key')!
  }

  /** The value column. Only for a map. */
  get value(): FieldNode {
    return this.children.get(mapStep)!.children.get('value')!
  }

  hasShape(shape: Shape): boolean {
    if (typeof shape === 'string') return this.type === shape
    if ('element' in shape) return this.type === 'list' && this.element.hasShape(shape.element)
    return this.type === 'map' && this.key.type === shape.key && this.value.hasShape(shape.value)
  }

  /** If the column differs from the shape at most in the type of its innermost leaf: that leaf, and its type in the shape. */
  leafFor(shape: Shape): readonly [FieldNode, LeafType] | null {
    if (typeof shape === 'string') return this.leaf >= 0 && shape !== 'struct' ? [this, shape] : null
    if ('element' in shape) return this.type === 'list' ? this.element.leafFor(shape.element) : null
    return this.type === 'map' && this.key.type === shape.key ? this.value.leafFor(shape.value) : null
  }
}

/** Returns a shape's name as used in column names: `long`, `decimal_38_2`, `list_string`, `map_string_struct`. */
export function shapeName(shape: Shape): string {
  if (typeof shape === 'string') return shape.replace(/[(,]/g, '_').replace(')', '')
  return 'element' in shape ? `list_${shapeName(shape.element)}` : `map_${shapeName(shape.key)}_${shapeName(shape.value)}`
}

/** The fewest leaves of a column with this shape, and the steps from it down to the deepest of them. */
export function sizeOf(shape: Shape): { readonly leaves: number; readonly steps: number } {
  if (typeof shape === 'string') return { leaves: 1, steps: shape === 'struct' ? 1 : 0 }
  const { leaves, steps } = sizeOf('element' in shape ? shape.element : shape.value)
  return { leaves: 'element' in shape ? leaves : leaves + 1, steps: steps + 2 }
}

/** All nodes below `parent`, without those in structs that are to become text. */
export function* nodesBelow(parent: FieldNode): Generator<FieldNode, void> {
  for (const node of parent.children.values()) {
    yield node
    if (node.wanted === null) yield* nodesBelow(node)
  }
}
