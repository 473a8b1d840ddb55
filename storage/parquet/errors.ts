/** Errors of table files, and the test for a broken Parquet library. */

/** The bytes are not a Parquet file, or one that is damaged or encrypted. */
export class ParquetFormatError extends Error {
  constructor(message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.name = 'ParquetFormatError'
  }
}

/** A data file of Bayou has failed the check of `verify.ts`. It may be restored, so this is not an error for which jobs give up a file (`isLasting`). */
export class DamagedFileError extends Error {
  override readonly name = 'DamagedFileError'

  constructor(key: string, cause: Error) {
    const remedy = 'Restore it from a copy, or remove it and its records from the table with "bayou doctor --verify --repair"'
    super(`the data file ${key} is damaged (${cause.message}). ${remedy}`, { cause })
  }
}

/** A column has a type that the table's schema does not allow for it. */
export class UnsupportedColumnError extends Error {
  /** `type` is an Arrow format string, or the kind of the column. */
  constructor(column: string, type: string) {
    super(`column ${column} has the unsupported Arrow type ${type}`)
    this.name = 'UnsupportedColumnError'
  }
}

/** Merging would lose something: rows without an offset, or columns that are not ours. Leave these files alone. */
export class NotMergeableError extends Error {
  constructor(message: string) {
    super(message)
    this.name = 'NotMergeableError'
  }
}

/**
 * True for a trap inside the Parquet library, such as a panic or memory that ran out, also as the cause of a ParquetFormatError. Its state is undefined from then on, and the thread
 * has to be replaced. Every other error leaves the library usable.
 */
export function isLibraryTrap(error: unknown): boolean {
  if (error instanceof ParquetFormatError) return error.cause instanceof Error && error.cause.name === 'RuntimeError'
  return error instanceof Error && (error.name === 'RuntimeError' || (error.name === 'RangeError' && /memory/i.test(error.message)))
}
