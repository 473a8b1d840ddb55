/** The fields of messages that a view shows, each with the columns that have its values, and the type that it gets from them. */
import type { DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { columnName } from '../../../storage/values/value-fields.ts'
import { folded, typeText } from '../sql-text.ts'
import type { Column } from './columns.ts'

export interface Field {
  /** Stays the same while a statement is answered. */
  readonly id: string
  readonly name: string
  /** Several if its values differ in type, or its name in spelling. The first has the type of the field. */
  readonly parts: readonly Column[]
}

export interface Grouping {
  /** The names in the statement, in lower case. */
  readonly names: ReadonlySet<string>
  /** Returns the groups of the columns of one name that are fields of their own. */
  readonly split: (twins: readonly Column[]) => readonly (readonly Column[])[]
  /** Whether a struct among them may be a union, which is no value of its own. */
  readonly mayBeUnion: (twins: readonly Column[]) => boolean
}

export const primitive = (name: string): DeltaType => ({ kind: 'primitive', name })

export function idOf({ names }: Column): string {
  return names.join('\0')
}

/** Whether the column has the plain name of its field, unlike `amount_string` or `userid_2`. */
export function isMain({ name, fields }: Column): boolean {
  return folded(name) === folded(columnName(fields.at(-1)!, fields.length === 1))
}

/** A column such as `amount_string` is shown too if the statement names it. So is a field under a name that no column can have. */
export function fieldsAmong(columns: readonly Column[], { names, split, mayBeUnion }: Grouping): Field[] {
  const taken = new Set(columns.map(({ name }) => folded(name)))
  const isNamed = ({ name }: Column): boolean => names.has(folded(name))
  const groups = Map.groupBy(columns, ({ key }) => key)
    .values()
    .flatMap(twins => (twins.length === 1 ? [twins] : split(twins)))
  const fields = groups.flatMap(twins => {
    const main = twins.find(isMain) ?? twins[0]!
    const shown = twins.filter(twin => twin !== main && isNamed(twin))
    // An object comes first, so that its members can be named.
    const object = [main, ...twins].find(twin => twin.field.type.kind === 'struct' && !shown.includes(twin))
    const first = object === undefined || (object !== main && mayBeUnion(twins)) ? main : object
    const field = { id: idOf(main), name: main.name, parts: [first, ...twins.filter(twin => twin !== first)] }
    const written = main.fields.at(-1)!
    const isWritten = names.has(folded(written)) && !taken.has(folded(written))
    taken.add(folded(written))
    const own = [...(isWritten && !isNamed(main) ? [] : [field]), ...(isWritten ? [{ ...field, name: written }] : [])]
    return [
      ...own.map(one => [main, one] as const),
      ...shown.map(twin => [twin, { id: idOf(twin), name: twin.name, parts: [twin] }] as const),
    ]
  })
  const places = new Map(columns.map((column, at) => [column, at]))
  return [...fields].sort(([a], [b]) => places.get(a)! - places.get(b)!).map(([, field]) => field)
}

/** The lists and maps between a column and its innermost values. */
export function layersOf({ steps }: Column): ('array' | 'map')[] {
  const layers = steps.slice(steps.findLastIndex(step => typeof step === 'string') + 1)
  return layers.flatMap(step => (typeof step === 'string' ? [] : step.into))
}

/** Whether all parts have the same lists and maps, so that their innermost values stand for each other. */
export function isUniform({ parts }: Field): boolean {
  return parts.every(part => layersOf(part).join() === layersOf(parts[0]!).join())
}

/** The SQL types of the values that stand for each other; an empty text for those that are not scalars. */
export function scalarTypesOf(field: Field): string[] {
  return field.parts.map(part =>
    part.type.kind === 'primitive' && (isUniform(field) || layersOf(part).length === 0) ? typeText(part.type) : '',
  )
}

export function withInnermost(type: DeltaType, innermost: DeltaType): DeltaType {
  if (type.kind === 'array') return { ...type, element: withInnermost(type.element, innermost) }
  return type.kind === 'map' ? { ...type, value: withInnermost(type.value, innermost) } : innermost
}

export function isInteger(type: string): boolean {
  return /^(TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT|DECIMAL\(\d+,0\))$/.test(type)
}

export function isNumeric(type: string): boolean {
  return isInteger(type) || /^(FLOAT|DOUBLE|DECIMAL\(.*\))$/.test(type)
}

/** Returns the widest of the numeric types. */
export function numericAmong(types: readonly string[]): string | undefined {
  const numeric = [...new Set(types.filter(isNumeric))]
  if (numeric.length <= 1) return numeric[0]
  const scaleOf = (type: string): number => Number(/,(\d+)\)$/.exec(type)?.[1] ?? -1)
  const decimal = numeric.filter(type => scaleOf(type) >= 0).toSorted((a, b) => scaleOf(b) - scaleOf(a))[0]
  return numeric.some(type => /^(FLOAT|DOUBLE)$/.test(type))
    ? 'DOUBLE'
    : decimal === undefined
      ? 'BIGINT'
      : `DECIMAL(38,${scaleOf(decimal)})`
}

/** Returns the type that most values of a field of scalars convert to. */
export function commonTypeOf(field: Field): string {
  const types = scalarTypesOf(field)
  const own = types[0]!
  return isNumeric(own) ? numericAmong(types)! : own === 'DATE' ? (types.find(type => type.startsWith('TIMESTAMP')) ?? own) : own
}

/** Returns how the user's messages name a field. */
export function nameInMessages({ parts: [first] }: Field): string {
  return first!.fields.slice(-first!.names.length).join('.')
}
