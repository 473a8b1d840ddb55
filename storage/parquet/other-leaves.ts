/**
 * Preserves, during the backfill of a file, the values that other programs have written to columns of their own. A table does not record
 * which program owns a column. A column counts as another program's if it has values that no template prints and encoding the messages
 * leaves it empty. One attempt finds such columns, and the next attempt copies them.
 */
import type { LeafColumn, LeafValues } from '../values/leaf-column.ts'
import { templateBytesMax } from '../values/typed-columns.ts'
import type { TypedColumns, TypedRows } from '../values/typed-columns.ts'
import type { TypedValues } from '../values/value-encoder.ts'
import { fitsInto, isInKeyStruct, isInSchemaStruct, joinedFields, leafTypeAt, pathName } from '../values/value-fields.ts'
import type { ColumnPath, ValueField } from '../values/value-fields.ts'
import { formatOf } from '../values/value-formats.ts'

type Leaf = Pick<LeafValues, 'path' | 'type'>

export class OtherLeaves {
  readonly #columns: TypedColumns
  readonly #carried: ReadonlyMap<string, ColumnPath>
  readonly #mayHaveOthers: boolean
  /** Leaves of the source with values, by `pathName`. */
  readonly #filled = new Map<string, Leaf>()
  /** Names of the leaves that templates print or the encoder fills. */
  readonly #ours = new Set<string>()
  #rows: (Pick<TypedRows, 'templates' | 'from'> & { readonly generation: number | undefined }) | null = null
  #copies: (readonly [to: LeafColumn, from: LeafValues])[] = []

  /** `carried`: the leaves to copy, as found by the previous attempt. `columns` must contain them. */
  constructor(columns: TypedColumns, carried: readonly ColumnPath[], mayHaveOthers: boolean) {
    this.#columns = columns
    this.#carried = new Map(carried.map(path => [pathName(path), path]))
    this.#mayHaveOthers = mayHaveOthers
  }

  /** To be called for each *chunk*: rows that are decoded together from the file that is being backfilled. */
  open(rows: TypedRows | null): void {
    const isKnown = rows?.templates === this.#rows?.templates && rows?.generation === this.#rows?.generation
    this.#rows = rows && { templates: rows.templates, generation: rows.generation, from: rows.from }
    const leaves = rows?.leaves ?? []
    const to = new Map(this.#columns.leaves.map(leaf => [pathName(leaf.path), leaf]))
    this.#copies = leaves.flatMap(leaf => {
      const column = this.#carried.has(pathName(leaf.path)) ? to.get(pathName(leaf.path)) : undefined
      return column?.type === leaf.type ? [[column, leaf] as const] : []
    })
    if (rows === null || isKnown) return
    for (const leaf of leaves) if (hasValue(leaf)) this.#filled.set(pathName(leaf.path), { path: leaf.path, type: leaf.type })
    for (const template of this.#mayHaveOthers ? rows.templates : []) {
      const printer = template.length > templateBytesMax ? null : formatOf(template).printer(template, leaves)
      for (const { path } of printer?.leaves ?? []) this.#ours.add(pathName(path))
    }
  }

  copy(row: number, fromRow: number): void {
    for (const [to, from] of this.#copies) to.copy(row, from, this.#rows!.from + fromRow)
  }

  /** To be called before a row group of the result ends. */
  noteEncoded(): void {
    for (const leaf of this.#columns.leaves)
      if (!this.#carried.has(pathName(leaf.path)) && hasValue(leaf)) this.#ours.add(pathName(leaf.path))
  }

  /** Returns the result of the attempt, which is not final if further leaves have to be copied. */
  settle(values: TypedValues): {
    readonly values: TypedValues
    readonly carried: readonly ColumnPath[]
    readonly filled: readonly string[]
  } {
    const known = joinedFields(values.options.table, values.added)
    const isOthers = ([name, leaf]: readonly [string, Leaf]): boolean =>
      this.#mayHaveOthers &&
      !this.#ours.has(name) &&
      !isInKeyStruct(leaf.path) &&
      !isInSchemaStruct(leaf.path) &&
      fitsInto(known, fieldsOf(leaf))
    const others = new Map([...this.#filled].filter(isOthers))
    const isFinal = values.isFinal && others.keys().every(name => this.#carried.has(name))
    const missing = others.values().filter(leaf => leafTypeAt(known, leaf.path) === undefined)
    return {
      values: { ...values, isFinal, added: missing.reduce((added, leaf) => joinedFields(added, fieldsOf(leaf)), values.added) },
      carried: Array.from(others.values(), ({ path }) => path),
      filled: [...new Set([...this.#filled].flatMap(([name, { path }]) => (others.has(name) ? [] : path[0]!)))],
    }
  }
}

function hasValue({ levels, path }: LeafValues): boolean {
  return levels.includes(path.length)
}

function fieldsOf({ path: [name, ...rest], type }: Leaf): ValueField[] {
  return [{ name: name!, type: rest.length === 0 ? type : fieldsOf({ path: rest, type }) }]
}
