/** What a statement does with a table, at one place where it names it. Names are as the statement spells them. */
export interface TableUse {
  /** The parts of its name. */
  readonly table: readonly string[]
  /** Names that may be columns of the table, each followed by the nested fields that the statement takes. */
  readonly paths: readonly (readonly string[])[]
  /** For each use of all columns, as by `*`, the names of those that are left out, with ASCII letters in lower case. */
  readonly stars: readonly (readonly string[])[]
  /** Names that stand for the whole row, unless the table has such a column. */
  readonly rowNames: readonly string[]
  /** Columns whose bytes are read as text. */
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

export interface Operand {
  readonly path: readonly string[]
  /** Whether `decode` is applied to it. */
  readonly isDecoded: boolean
  /** The operands of the `->` and `->>` that follow. */
  readonly keys: readonly (string | number)[]
  /** Texts of the statement that it is compared with. */
  readonly bounds: readonly string[]
}
