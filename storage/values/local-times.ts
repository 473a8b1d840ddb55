/**
 * Times without a zone. Inside Bayou they are of the type `timestamp`, as if they were in UTC. A column that has only such times when it is
 * made `isLocal`, and is stored as `timestamp_ntz`. It keeps that type, also if times with a zone follow.
 */
import { groupKind, pathName } from './value-fields.ts'
import type { ColumnPath, ValueField } from './value-fields.ts'

/** Returns the path below a column to its innermost values if they are timestamps, and otherwise null. */
function stepsToTimes(type: ValueField['type']): ColumnPath | null {
  if (typeof type === 'string') return type === 'timestamp' ? [] : null
  const inner = groupKind(type) === 'struct' ? undefined : (type[0]!.type as readonly ValueField[]).find(({ name }) => name !== 'key')
  const steps = inner === undefined ? null : stepsToTimes(inner.type)
  return steps && [type[0]!.name, inner!.name, ...steps]
}

/** Sets `isLocal` for each column of timestamps. It stays as it is for those that are such columns among `known`. */
export function withLocalTimes(fields: readonly ValueField[], known: ValueField['type'] = []): ValueField[] {
  const byName = new Map(typeof known === 'string' ? [] : known.map(field => [field.name, field]))
  return fields.map(field => {
    const there = byName.get(field.name)
    if (stepsToTimes(field.type) === null)
      return typeof field.type === 'string' ? field : { ...field, type: withLocalTimes(field.type, there?.type) }
    const isKnown = there !== undefined && stepsToTimes(there.type) !== null
    return { ...field, isLocal: isKnown ? there.isLocal === true : field.sqlType === 'TIMESTAMP' }
  })
}

/** Returns the `pathName` of each leaf that is stored as local. `ofTable` has those of the table, which count unless `fields` say otherwise. */
export function localTimesIn(fields: readonly ValueField[], ofTable: readonly string[] = []): string[] {
  const local = new Set(ofTable)
  const visit = ({ name, type, isLocal }: ValueField, parent: ColumnPath): void => {
    const steps = stepsToTimes(type)
    if (steps === null) for (const inner of typeof type === 'string' ? [] : type) visit(inner, [...parent, name])
    else if (isLocal !== undefined) local[isLocal ? 'add' : 'delete'](pathName([...parent, name, ...steps]))
  }
  for (const field of fields) visit(field, [])
  return [...local]
}
