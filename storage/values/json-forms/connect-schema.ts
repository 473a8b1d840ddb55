/** The types that the schema in an envelope of Kafka Connect declares for its payload (Kafka's `JsonConverter`). */
import { avroDeclared, connectDecimal, connectScale, connectTypes, localTimestamps } from '../declared/declared-types.ts'
import type { ConnectDeclared } from '../declared/declared-types.ts'
import type { Shape } from '../field-node.ts'
import type { LeafType } from '../leaf-column.ts'
import { pathLengthMax } from '../schema-growth.ts'
import type { SqlType } from '../sql-types.ts'
import { hintFor, isTextHint } from './hints.ts'
import type { Hint } from './hints.ts'

export type Declaration =
  | (Hint & { readonly type: LeafType; readonly sqlType?: SqlType })
  | { readonly element: Declaration }
  | { readonly values: Declaration }
  | { readonly fields: ReadonlyMap<string, Declaration> }

type Spelled = Pick<Hint, 'encoding' | 'scale'> & { readonly sqlType?: SqlType }

const primitives: ReadonlyMap<unknown, LeafType> = new Map([
  ['boolean', 'boolean'],
  ['int8', 'long'],
  ['int16', 'long'],
  ['int32', 'long'],
  ['int64', 'long'],
  ['float', 'float'],
  ['double', 'double'],
  ['string', 'string'],
  ['bytes', 'binary'],
])

/** For each logical type: the schema type that it must be declared on, and how its values are written. */
const named: Readonly<Record<ConnectDeclared, readonly [base: string, Spelled]>> = {
  'epoch-days': ['int32', { encoding: 'days' }],
  'epoch-millis': ['int64', { encoding: 'millis' }],
  'epoch-micros': ['int64', { encoding: 'micros' }],
  'epoch-nanos': ['int64', { encoding: 'nanos' }],
  'span-millis': ['int32', { encoding: 'unscaled', scale: 3 }],
  'span-micros': ['int64', { encoding: 'unscaled', scale: 6 }],
  'span-nanos': ['int64', { encoding: 'unscaled', scale: 9 }],
  'iso-timestamp': ['string', {}],
  'iso-date': ['string', {}],
  'variable-decimal': ['struct', { encoding: 'scaled' }],
}

/**
 * Returns null if the JSON is not a Kafka Connect schema. `path` is the field's dotted name, for matching `hints`, which apply only if the
 * schema has a plain type. `depth` is the length of the column's path; values that would be nested too deeply are stored as JSON text.
 */
export function declarationOf(schema: unknown, hints: readonly Hint[], path: string, depth: number): Declaration | null {
  if (typeof schema !== 'object' || schema === null) return null
  const { type, name, parameters, items, keys, values, fields } = schema as Record<string, unknown>
  const scalar = (column: LeafType, spelled?: Spelled): Declaration => ({ path, type: column, isDeclared: true, ...spelled })
  const known = connectTypes.get(name)
  if (known !== undefined && named[known][0] === type)
    return scalar(avroDeclared[known], { ...named[known][1], sqlType: localTimestamps.has(name) ? 'TIMESTAMP' : 'plain' })
  const scale = name === connectDecimal && type === 'bytes' ? connectScale(parameters) : null
  if (scale !== null) return scalar(`decimal(38,${Math.max(0, scale)})`, { encoding: 'base64', scale })

  const hint = path === '' ? undefined : hintFor(hints, path)
  const primitive = primitives.get(type)
  if (primitive !== undefined) return hint === undefined || hint.type === 'map' ? scalar(primitive) : { ...hint, type: hint.type }
  if (type !== 'array' && type !== 'map' && type !== 'struct') return null
  if (isTextHint(hint)) return scalar('string')
  if (depth + 3 > pathLengthMax) return scalar('string', { sqlType: 'JSON' })
  if (type === 'array') {
    const element = declarationOf(items, hints, path, depth + 2)
    return element && { element }
  }
  if (type === 'map') {
    const inner = declarationOf(values, hints, `${path}.*`, depth + 2)
    // Connect writes a map whose keys are not strings as a list of pairs. That is stored as JSON text.
    return (
      inner &&
      ((keys as { type?: unknown } | null | undefined)?.type === 'string' ? { values: inner } : scalar('string', { sqlType: 'JSON' }))
    )
  }
  if (!Array.isArray(fields)) return null
  const declared = new Map<string, Declaration>()
  for (const inner of fields as ({ field?: unknown } | null)[]) {
    const field = inner?.field
    const found = typeof field === 'string' ? declarationOf(inner, hints, path === '' ? field : `${path}.${field}`, depth + 1) : null
    if (found === null) return null
    declared.set(field as string, found)
  }
  return { fields: declared }
}

export function shapeOf(declared: Declaration): Shape {
  if ('element' in declared) return { element: shapeOf(declared.element) }
  if ('values' in declared) return { key: 'string', value: shapeOf(declared.values) }
  return 'fields' in declared ? 'struct' : declared.type
}

/**
 * Returns the fields in the order in which they get columns: normally that of the schema. If too few leaves are left, small fields come
 * first, and the `before` of a change event comes last.
 */
export function byPriority(fields: ReadonlyMap<string, Declaration>, leavesLeft: number): (readonly [string, Declaration])[] {
  if (leavesOf({ fields }) <= leavesLeft) return [...fields]
  const ranks = new Map(Array.from(fields, ([name, type]) => [name, name === 'before' && fields.has('after') ? 2 ** 31 : leavesOf(type)]))
  return [...fields].sort(([a], [b]) => ranks.get(a)! - ranks.get(b)!)
}

function leavesOf(declared: Declaration): number {
  if ('element' in declared) return leavesOf(declared.element)
  if ('values' in declared) return 1 + leavesOf(declared.values)
  return 'fields' in declared ? declared.fields.values().reduce((sum, field) => sum + leavesOf(field), 0) : 1
}
