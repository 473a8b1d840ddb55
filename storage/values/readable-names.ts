/** Names that Delta allows for a column, but with which some readers fail on the whole table. A new column gets another name instead. */
import type { FieldNode, Shape } from './field-node.ts'
import { isRepeatedStep, listStep, mapStep } from './repeats.ts'
import type { ValueField } from './value-fields.ts'

const takenAtTop: ReadonlySet<string> = new Set([
  // Arrow's datasets add these columns while they scan.
  ...['filename', 'fragment_index', 'batch_index', 'last_in_fragment'].map(name => `__${name}`),
  // The dotted paths within the column `headers`.
  ...['', '.key', '.value'].map(member => `headers.element${member}`),
])
/** No column has a longer name, even with a suffix. */
const nameLengthMax = 400

/** Whether a struct can get a new column of this name and shape. */
export function isFreeName(parent: FieldNode, name: string, shape: Shape | null): boolean {
  if (parent.children.has(name.toLowerCase()) || (parent.parent === null && takenAtTop.has(name))) return false
  if (shape === null) return true
  if (parent.foldedNames.has(foldedName(name))) return false
  if (looksLikeVariant(parent, name, shape)) return false
  let root = parent
  while (root.parent !== null) root = root.parent
  const path = [...parent.path.filter(step => !isRepeatedStep(step)), name].join('.').toLowerCase()
  return !stepsIn(shape).some(steps => hasPath(root, path + steps))
}

/** Spark ignores more than lower case does: it takes `ı` for `i`, and `ς` for `σ`. */
export function foldedName(name: string): string {
  return name.toLowerCase().toUpperCase().replaceAll('\u0307', '')
}

/** DuckDB 1.5 takes a struct of two strings with these names for a VARIANT, and then refuses its table. */
function looksLikeVariant({ parent, children }: FieldNode, name: string, shape: Shape): boolean {
  const other =
    parent === null || children.size !== 1 ? undefined : children.get(name === 'value' ? 'metadata' : name === 'metadata' ? 'value' : '')
  return [other?.type, shape].every(type => type === 'string' || type === 'binary')
}

/** The endings of the dotted paths that a column of this shape has. */
function stepsIn(shape: Shape): string[] {
  if (typeof shape === 'string') return ['']
  if ('element' in shape) return ['', ...stepsIn(shape.element).map(steps => `.element${steps}`)]
  return ['', '.key', ...stepsIn(shape.value).map(steps => `.value${steps}`)]
}

/** Iceberg's libraries know a field by its dotted path, so they cannot read a file with `a.b` beside a struct `a` with the field `b`. */
function hasPath(node: FieldNode, path: string): boolean {
  const { children } = node.children.get(listStep) ?? node.children.get(mapStep) ?? node
  for (let dot = path.indexOf('.'); dot >= 0 && dot <= nameLengthMax; dot = path.indexOf('.', dot + 1)) {
    const child = children.get(path.slice(0, dot))
    if (child !== undefined && hasPath(child, path.slice(dot + 1))) return true
  }
  return children.has(path)
}

/** Counts the columns that have the dotted path of another. */
export function samePathsIn(fields: readonly ValueField[]): number {
  const pathsOf = ({ name, type }: ValueField, parent: string): string[] => {
    const path = isRepeatedStep(name) ? parent : `${parent}.${name.toLowerCase()}`
    return [...(path === parent ? [] : [path]), ...(typeof type === 'string' ? [] : type.flatMap(inner => pathsOf(inner, path)))]
  }
  const paths = fields.flatMap(field => pathsOf(field, ''))
  return paths.length - new Set(paths).size
}
