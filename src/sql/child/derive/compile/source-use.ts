/** Tracks which columns a query uses of one source. Only these are ever shown to DuckDB. */
import { isTimeType } from '../../../../../storage/values/sql-types.ts'
import { groupKind, keyColumn, ownerOf, schemaColumn } from '../../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { QuerySource, Seen } from '../../../derive/calls.ts'
import { hiddenPrefix } from '../../../derive/plan.ts'
import type { Copy, Members, SourceShape } from '../../../derive/plan.ts'
import { messageColumns, withDescendants } from '../../../fields/columns.ts'
import type { Column } from '../../../fields/columns.ts'
import { folded } from '../../../sql-text.ts'
import { isTime, nanosOf } from '../nanoseconds.ts'
import { keyOf } from '../readings.ts'
import { columnsOf, ownColumns, tableFields } from '../relations.ts'
import { refusal } from '../tree.ts'
import type { Node } from '../tree.ts'
import { columnOf, isFurther, itemOf, withItem, writtenName } from '../typed-fields.ts'

type Path = readonly string[]

/** The last name of a path that needs an object or a list, but none of its members. */
export const presence = `${hiddenPrefix}presence`

export class SourceUse {
  /** The fields that the query may name. */
  readonly fields: readonly ValueField[]
  /** The column paths that the query names, in lower case. */
  readonly #paths: Path[] = []
  readonly #columns: readonly Column[]
  readonly #exact = new Set<string>()
  #members: Members | undefined
  #shownMembers: Members | undefined
  /** The columns that the query's `*` expressions over this source stand for; null if it has none. */
  inStars: string[] | null = null
  /** The paths of the objects that `keptAt` has kept whole. */
  readonly unlisted = new Set<string>()

  /** All fields of the source, including the extra columns that hold other types or nanoseconds (`isFurther`). */
  readonly all: readonly ValueField[]
  readonly #source: QuerySource
  readonly #masked: ReadonlySet<string>
  readonly #spelled: ReadonlySet<string>

  /**
   * `masked`: the names that any part of the query leaves out, replaces or renames. `spelled`: all names in the query. Both are lower case.
   */
  constructor(source: QuerySource, masked: ReadonlySet<string>, spelled: ReadonlySet<string>) {
    this.all = source.fields
    this.#source = source
    this.#masked = masked
    this.#spelled = spelled
    this.fields = this.all.filter(field => this.#isShown(field)).map(field => this.#pruned(field))
    this.#columns = messageColumns(tableFields(this.fields))
  }

  isNamedBy(table: Node): boolean {
    return this.#source.paths.some(path => path.join('\0') === table.qualified_name!.path!.join('\0'))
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
    return this.fields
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
    if (withDescendants(column).some(({ sqlType }) => sqlType === 'TIME' || sqlType === 'INTERVAL' || sqlType === 'JSON')) return undefined
    this.#exact.add(column.names[0]!)
    return column
  }

  /** Whether these fields include a timestamp for which the source is known to have nanoseconds. */
  hasNanos(fields: readonly ValueField[]): boolean {
    const named = new Set(columnsOf(fields).map(keyOf))
    return columnsOf(this.all).some(time => named.has(keyOf(time)) && nanosOf(time) !== undefined)
  }

  /** Returns the nested fields that the source's messages have had at a path, by the names that producers wrote. */
  membersAt(path: Path): Members {
    return membersBelow(path, (this.#members ??= membersOf([this.all], () => true, true)))
  }

  /** The same, but only those of the columns that expressions see. An extra column of a field may have other members. */
  shownMembersAt(path: Path): Members {
    return membersBelow(path, (this.#shownMembers ??= membersOf([this.all], field => this.#isShown(field), true)))
  }

  /** Returns what a star keeps of the field at a path: the members that have columns, and those that the newest messages have had. */
  keptAt(path: Path): Pick<Copy, 'members' | 'whole' | 'empty'> {
    const [whole, empty]: [Path[], Path[]] = [[], []]
    const keptOf = (typed: Members, { members = [] }: Seen, parent: Path): Members => {
      if (typed.some(([name]) => name === null)) return typed
      const all = new Map(typed.map(([name, below]) => [name, below]))
      for (const [name, seen] of members) {
        if (seen.keeps === 'all') whole.push([...parent, name])
        if (seen.keeps === 'empty' && !all.has(name)) empty.push([...parent, name])
        else all.set(name, keptOf(all.get(name) ?? [], seen, [...parent, name]))
      }
      return Array.from(all, ([name, below = []]) => (below.length === 0 ? [name] : [name, below]))
    }
    const seen = path.reduce<Seen>(
      (outer, name) => (outer.keeps === 'all' ? outer : (outer.members?.find(([other]) => other === name)?.[1] ?? {})),
      this.#source.seen ?? {},
    )
    const typed = this.membersAt(path)
    const [isWhole, members] = [seen.keeps === 'all' && !typed.some(([name]) => name === null), keptOf(typed, seen, [])]
    for (const below of isWhole ? [[]] : whole) this.unlisted.add([...path, ...below].join('.'))
    if (isWhole) return {}
    return { members, ...(whole.length > 0 && { whole }), ...(empty.length > 0 && { empty }) }
  }

  /** Whether the column at the end of a path has a type that text functions take. */
  isText(path: readonly ValueField[]): boolean {
    const { type, sqlType } = path.at(-1)!
    return (type === 'string' || type === 'binary') && !isTimeType(sqlType)
  }

  /** Whether the field at a path is one of `Survey.mixed`. */
  isMixed(path: readonly ValueField[]): boolean {
    return this.#source.mixed?.some(written => isPathOf(path, written)) === true
  }

  get shape(): SourceShape {
    const own = ownColumns.map(({ name }) => name).filter(name => this.#paths.some(([first]) => first === folded(name)))
    return { fields: along(this.#paths, this.fields), own, ...(this.#exact.size > 0 && { exact: [...this.#exact] }) }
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

function isPathOf(path: readonly ValueField[], written: Path): boolean {
  return path.length === written.length && path.every((field, depth) => writtenName(field, depth === 0) === written[depth])
}

function membersBelow(path: Path, all: Members): Members {
  return path.reduce((members, name) => members.find(([other]) => other === name)?.[1] ?? [], all)
}

/** Returns the nested members of a field whose columns have these types. */
function membersOf(types: readonly ValueField['type'][], counts: (field: ValueField) => boolean, isTopLevel = false): Members {
  const entriesOf = (type: ValueField['type']): (readonly [string | null, ValueField['type']])[] => {
    if (typeof type === 'string') return []
    if (groupKind(type) === 'struct') return type.filter(counts).map(field => [writtenName(field, isTopLevel), field.type])
    const inner = itemOf(type).type
    return groupKind(type) === 'list' ? entriesOf(inner) : [[null, inner]]
  }
  return Array.from(
    Map.groupBy(types.flatMap(entriesOf), ([name]) => name),
    ([name, all]) => {
      const members = membersOf(
        all.map(([, type]) => type),
        counts,
      )
      return members.length === 0 ? [name] : [name, members]
    },
  )
}

/** The name in lower case of the first column of its field: `price` for `price_string` and for `Price_2`. */
function baseOf(field: ValueField, isTopLevel: boolean): string {
  return columnOf((ownerOf(field) ?? field.name).replace(/:\w+$| nanos$/, ''), isTopLevel)
}

/** Returns the columns that the paths, which are in lower case, lead to. A struct keeps only such fields, unless a path ends at it. */
export function along(paths: readonly Path[], fields: readonly ValueField[]): ValueField[] {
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
  if (groupKind(type) === 'list') return withItem(field, narrowed(itemOf(type), paths))
  const isWhole = paths.some(([next]) => next !== presence && !type.some(({ name }) => folded(name) === next))
  return isWhole ? field : { ...field, type: along(paths, type) }
}
