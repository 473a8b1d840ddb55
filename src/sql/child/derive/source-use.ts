/** Tracks which columns a query uses of one source. Only these are ever shown to DuckDB. */
import { columnName, fieldName, groupKind, keyColumn, ownerOf, schemaColumn } from '../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../storage/values/value-fields.ts'
import type { Members, SourceShape } from '../../derive/plan.ts'
import { messageColumns, withDescendants } from '../../fields/columns.ts'
import type { Column } from '../../fields/columns.ts'
import { folded } from '../../sql-text.ts'
import { isTime, nanosOf } from './nanoseconds.ts'
import { keyOf } from './readings.ts'
import { columnsOf, ownColumns, tableFields } from './relations.ts'
import { refusal } from './tree.ts'

type Path = readonly string[]

export class SourceUse {
  readonly #fields: readonly ValueField[]
  /** The column paths that the query names, in lower case. */
  readonly #paths: Path[] = []
  readonly #columns: readonly Column[]
  readonly #exact = new Set<string>()
  #members: Members | undefined
  /** The columns that the query's `*` expressions over this source stand for; null if it has none. */
  inStars: string[] | null = null

  /** All fields of the source, including the extra columns that hold other types or nanoseconds (`isFurther`). */
  readonly all: readonly ValueField[]
  readonly #masked: ReadonlySet<string>
  readonly #spelled: ReadonlySet<string>

  /**
   * `masked`: the names that any part of the query leaves out, replaces or renames. `spelled`: all names in the query. Both are lower case.
   */
  constructor(fields: readonly ValueField[], masked: ReadonlySet<string>, spelled: ReadonlySet<string>) {
    this.all = fields
    this.#masked = masked
    this.#spelled = spelled
    this.#fields = fields.filter(field => this.#isShown(field)).map(field => this.#pruned(field))
    this.#columns = messageColumns(tableFields(this.#fields))
  }

  /** The fields that the query may name. */
  get fields(): readonly ValueField[] {
    return this.#fields
  }

  has(name: string): boolean {
    return [...this.all, ...ownColumns].some(field => folded(field.name) === folded(name))
  }

  /** Notes a name of the query, which need not be a column. */
  name(path: Path): void {
    if (folded(path[0]!) === folded(keyColumn) && this.has(keyColumn))
      throw refusal(keyColumn, "Take the fields of a JSON key with decode(key) ->> 'name'.")
    this.#paths.push(path.map(folded))
  }

  /** The columns that a star stands for: the fields of messages. An excluded field takes its other spellings along, such as `Price_2`. */
  starred(excluded: readonly string[]): string[] {
    const names = new Set(excluded.map(folded))
    const isLeftOut = (field: ValueField): boolean =>
      names.has(folded(field.name)) || names.has(baseOf(field, true)) || this.#isMasked(field, true)
    return this.#fields
      .filter(field => field.name !== keyColumn && field.name !== schemaColumn && !isFurther(field) && !isLeftOut(field))
      .map(({ name }) => name)
  }

  /**
   * Notes that the query passes a path on as it is. Returns its column if that has times. The statement then reads them from a hidden
   * column that keeps their nanoseconds (`exactName` in `src/sql/derive/plan.ts`).
   */
  passOn(path: Path): Column | undefined {
    let column: Column | undefined
    for (const name of path) {
      if (typeof column?.steps.at(-1) === 'object') return undefined
      column = (column?.children ?? this.#columns).find(({ names }) => folded(names.at(-1)!) === folded(name))
      if (column === undefined) return undefined
    }
    if (column === undefined || !withDescendants(column).some(isTime)) return undefined
    this.#exact.add(column.names[0]!)
    return column
  }

  /** Whether these fields include a timestamp for which the source is known to have nanoseconds. */
  hasNanos(fields: readonly ValueField[]): boolean {
    const named = new Set(columnsOf(fields).map(keyOf))
    return columnsOf(this.all).some(time => named.has(keyOf(time)) && nanosOf(time) !== undefined)
  }

  /** Returns the columns of the source that the paths lead to. */
  along(paths: readonly Path[]): ValueField[] {
    return along(
      paths.map(path => path.map(folded)),
      this.#fields,
    )
  }

  /** Returns the nested fields that the source's messages have had at a path, by the names that producers wrote. */
  membersAt(path: Path): Members {
    return path.reduce(
      (members, name) => members.find(([other]) => other === name)?.[1] ?? [],
      (this.#members ??= membersOf([this.all], true)),
    )
  }

  get shape(): SourceShape {
    const own = ownColumns.map(({ name }) => name).filter(name => this.#paths.some(([first]) => first === folded(name)))
    return { fields: along(this.#paths, this.#fields), own, ...(this.#exact.size > 0 && { exact: [...this.#exact] }) }
  }

  /** Whether this is an extra column of a masked field. The query does not name it, so a star would let the field's values through. */
  #isMasked(field: ValueField, isTopLevel: boolean): boolean {
    return this.#masked.has(baseOf(field, isTopLevel)) && !this.#masked.has(folded(field.name))
  }

  /** An extra column such as `price_string` is no field that a producer wrote, so it is shown only to a query that names it. */
  #isShown(field: ValueField): boolean {
    return !isFurther(field) || this.#spelled.has(folded(field.name))
  }

  #pruned(field: ValueField): ValueField {
    if (typeof field.type === 'string') return field
    return {
      ...field,
      type: field.type.filter(inner => this.#isShown(inner) && !this.#isMasked(inner, false)).map(inner => this.#pruned(inner)),
    }
  }
}

/** Whether this is an extra column beside the main column of its field, for values of another type or for nanoseconds. */
export function isFurther({ name, field = '' }: ValueField): boolean {
  const [suffix] = /:\w+$| nanos$|^\0.*/.exec(field) ?? []
  return suffix !== undefined && !name.includes(suffix)
}

/** The name that the producer has written for the field of a column. */
export function writtenName(column: ValueField, isTopLevel: boolean): string {
  if (column.field === undefined) return isTopLevel ? fieldName(column.name) : column.name
  return isFurther(column) ? column.field.replace(/(:timestamp)?:\w+$| nanos$/, '') : column.field
}

/** Returns the nested members of a field whose columns have these types. */
function membersOf(types: readonly ValueField['type'][], isTopLevel = false): Members {
  const entriesOf = (type: ValueField['type']): (readonly [string | null, ValueField['type']])[] => {
    if (typeof type === 'string') return []
    if (groupKind(type) === 'struct') return type.map(field => [writtenName(field, isTopLevel), field.type])
    const inner = (type[0]!.type as readonly ValueField[]).at(-1)!.type
    return groupKind(type) === 'list' ? entriesOf(inner) : [[null, inner]]
  }
  return Array.from(
    Map.groupBy(types.flatMap(entriesOf), ([name]) => name),
    ([name, all]) => {
      const members = membersOf(all.map(([, type]) => type))
      return members.length === 0 ? [name] : [name, members]
    },
  )
}

/** The name in lower case of the first column of its field: `price` for `price_string` and for `Price_2`. */
function baseOf(field: ValueField, isTopLevel: boolean): string {
  return folded(columnName((ownerOf(field) ?? field.name).replace(/:\w+$| nanos$/, ''), isTopLevel))
}

/** A struct keeps only the fields that the paths lead to, unless one ends at it. */
function along(paths: readonly Path[], fields: readonly ValueField[]): ValueField[] {
  // Include the main column too: with only `price_string`, the values of `price` would seem to have changed their type.
  const firsts = new Set(
    fields.flatMap(({ name, field }) => (paths.some(([first]) => first === folded(name)) && /^(.+):\w+$/s.exec(field ?? '')?.[1]) || []),
  )
  return fields.flatMap(field => {
    const rests = paths.filter(([first]) => first === folded(field.name)).map(path => path.slice(1))
    if (rests.length === 0) return firsts.has(ownerOf(field) ?? field.name) ? [field] : []
    return [narrowed(field, rests)]
  })
}

/** The paths into a list go on with the members of its elements. */
function narrowed(field: ValueField, paths: readonly Path[]): ValueField {
  const { type } = field
  if (typeof type === 'string' || groupKind(type) === 'map') return field
  if (groupKind(type) === 'list')
    return { ...field, type: [{ ...type[0]!, type: (type[0]!.type as readonly ValueField[]).map(element => narrowed(element, paths)) }] }
  const isWhole = paths.some(([next]) => !type.some(({ name }) => folded(name) === next))
  return isWhole ? field : { ...field, type: along(paths, type) }
}
