/** Transfers the name of a column to another type: its *winning type*, which is one of its candidate types (`candidate-types.ts`). */
import type { LeafType } from '../leaf-column.ts'
import { listStep, mapStep } from '../repeats.ts'
import { ownerOf } from '../value-fields.ts'
import type { ValueField } from '../value-fields.ts'
import { codeShape, jsonTextShape, localShape } from './candidate-types.ts'
import type { CandidateType } from './candidate-types.ts'

const withSqlTypes = new Map<string, Pick<ValueField, 'type' | 'sqlType'>>([
  [localShape, { type: 'timestamp', sqlType: 'TIMESTAMP' }],
  [codeShape, { type: 'string', sqlType: 'plain' }],
  [jsonTextShape, { type: 'string', sqlType: 'JSON' }],
])

const shapePattern =
  /^(?:list_|map_string_)*(?:struct|boolean|long|float|double|string|binary|timestamp|date|decimal_38_(?:[12]?\d|3[0-8]))$/

/**
 * Whether this name of a type, such as `long` or `list_string`, is of a type that JSON can have. It needs checking because it comes from
 * the marks of files (their tag `bayou.typing`), into which other programs can write anything.
 */
export function isJsonShape(shape: string): boolean {
  return withSqlTypes.has(shape) || shapePattern.test(shape)
}

/** Returns the columns changed to their winning types, without the other columns of the same fields. A new struct has no fields yet. */
export function withWinningTypes(fields: readonly ValueField[], winners: readonly CandidateType[]): readonly ValueField[] {
  if (winners.length === 0) return fields
  const below = (field: ValueField): CandidateType[] =>
    winners.flatMap(({ path: [name, ...path], shape }) => (name === field.name ? { path, shape } : []))
  const winnerOf = (field: ValueField): CandidateType | undefined => below(field).find(({ path }) => path.length === 0)
  const owners = fields.filter(winnerOf).map(ownerOf)
  const isBeside = ({ name, field }: ValueField): boolean => !name.includes(':') && owners.some(owner => field?.startsWith(`${owner}:`))
  return fields
    .filter(field => !isBeside(field))
    .map(field => {
      const winner = winnerOf(field)
      const { sqlType: _, ...bare } = field
      if (winner !== undefined) return { ...bare, ...(withSqlTypes.get(winner.shape) ?? { type: typeNamed(winner.shape) }) }
      return typeof field.type === 'string' ? field : { ...field, type: withWinningTypes(field.type, below(field)) }
    })
}

function typeNamed(shape: string): ValueField['type'] {
  const [, around, inner] = /^(list|map_string)_(.+)$/.exec(shape) ?? []
  if (around === undefined) return shape === 'struct' ? [] : (shape.replace(/_(\d+)_(\d+)$/, '($1,$2)') as LeafType)
  const type = typeNamed(inner!)
  if (around === 'list') return [{ name: listStep, type: [{ name: 'element', type }] }]
  const key: ValueField = { name: 'key', type: 'string' }
  return [{ name: mapStep, type: [key, { name: 'value', type }] }]
}

/** Returns the name of a type as it appears in column names: `long`, `decimal_38_2`, `list_string`, `map_string_struct`. */
export function shapeNameOf(type: ValueField['type']): string {
  if (typeof type === 'string') return type.replace(/\((\d+),(\d+)\)/, '_$1_$2')
  const [step] = type
  if (step?.name !== listStep && step?.name !== mapStep) return 'struct'
  return [step.name === listStep ? 'list' : 'map', ...(step.type as readonly ValueField[]).map(inner => shapeNameOf(inner.type))].join('_')
}
