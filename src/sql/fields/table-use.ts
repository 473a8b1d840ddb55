import { folded } from '../sql-text.ts'

/** What a statement does with a table, at one place where it names it. Names are as the statement spells them. */
export interface TableUse {
  /** The parts of its name. */
  readonly table: readonly string[]
  /** Names that may be columns of the table, each followed by the nested fields that the statement takes. */
  readonly paths: readonly (readonly string[])[]
  /** Each place where it names one of `paths`. Empty if they are too many. */
  readonly mentions: readonly Mention[]
  /** For each use of all columns, as by `*`, the names of those that are left out, with ASCII letters in lower case. */
  readonly stars: readonly (readonly string[])[]
  /** For each choice of columns by a pattern, as by `COLUMNS('^a')`, a SELECT of it without FROM. It also counts among `stars`. */
  readonly patterns: readonly string[]
  /** Names that stand for the whole row, unless the table has such a column. */
  readonly rowNames: readonly string[]
  /** Whether all its columns go into an expression, a PIVOT or a recursion. `paths` then lacks the names that take them out again. */
  readonly isUntraced: boolean
  /** Columns that are passed to `decode`. */
  readonly decoded: readonly string[]
  /** Values that are sorted, or compared by size. */
  readonly ordered: readonly Operand[]
  /**
   * Whether a column of the messages is compared or sorted. Statistics may then skip rows whose stored value means something else, as after
   * a change of unit.
   */
  readonly isCompared: boolean
  /** A SQL condition on partition, offset and timestamp. Rows that fail it do not affect the result. */
  readonly filter: string | null
}

export interface Mention {
  readonly path: readonly string[]
  /** The names before `path`, which stand for the table. */
  readonly table: readonly string[]
  /** The tables of inner queries. If one of them has such a column, that is meant instead. */
  readonly innerTables?: readonly (readonly string[])[] | undefined
  /**
   * What happens to the value. `presence`: it is counted or tested for NULL. `equals`, `differs` and `order`: it is compared with
   * `constants`. `compared`: with another expression. `distinct`: its different values are counted. `value`: anything else.
   */
  readonly role: 'presence' | 'distinct' | 'cast' | 'equals' | 'differs' | 'order' | 'compared' | 'value'
  readonly constants: readonly (string | number)[]
  /** Whether it is read as text or as JSON. */
  readonly isConverted: boolean
  /** Whether it is cast to a number. */
  readonly isToNumber?: boolean
  /** Whether it is an operand of a condition that each row of the table must pass. */
  readonly isFilter?: boolean
  /** Whether it is a whole select item, and so gives its name to a column. */
  readonly isColumn: boolean
  /** In the UTF-8 bytes of the statement. Null unless it is written as names with dots. */
  readonly range: { readonly start: number; readonly end: number } | null
}

export interface Operand {
  readonly path: readonly string[]
  /** Whether `decode` is applied to it. */
  readonly isDecoded: boolean
  /** The operands of the `->` and `->>` that follow. */
  readonly keys: readonly (string | number)[]
  /** Texts of the statement that it is compared with. */
  readonly bounds: readonly string[]
}

/** Removes the names that belong to the table of an inner query. `columnsOf` returns the names that a table is sure to have. */
export function withoutInnerNames(use: TableUse, columnsOf: (table: readonly string[]) => readonly string[]): TableUse {
  const mentions = use.mentions.filter(
    ({ path, innerTables = [] }) => !innerTables.some(table => columnsOf(table).map(folded).includes(folded(path[0]!))),
  )
  if (mentions.length === use.mentions.length) return use
  const left = new Set(mentions.map(({ path }) => path.join('\0')))
  return { ...use, mentions, paths: use.paths.filter(path => left.has(path.join('\0'))) }
}
