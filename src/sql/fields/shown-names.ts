/**
 * The names by which a statement knows the columns of a view. A view works with internal names (`storage/record-names.ts`), and its
 * outermost SELECT renames the columns as in the table, and adds the aliases that the statement uses.
 */
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import { internalName, recordNameOf, recordParts, storedName, yieldedParts } from '../../../storage/record-names.ts'
import type { RecordNames } from '../../../storage/record-names.ts'
import { folded, identifier } from '../sql-text.ts'

/** A name of a part of the record that no field can have, for the broker's own statements. */
export function safeNameOf(part: string): string {
  return `__delta_bayou_record_${part}`
}

export function isRecordName(name: string): boolean {
  return recordParts.some(part => folded(recordNameOf(part)) === folded(name))
}

export class ShownNames {
  /** The parts of the record whose names belong to fields, in lower case. */
  readonly yielded: readonly string[]
  readonly #names: RecordNames
  readonly #parts: readonly string[]

  /** `hasRecords`: whether the view has the columns of the record. */
  constructor(names: RecordNames, hasRecords: boolean) {
    this.#names = names
    this.#parts = hasRecords ? recordParts : []
    this.yielded = yieldedParts(names).map(folded)
  }

  /** The name that a star shows. SQL has the message where the table has `valueBytes`. */
  mainOf(column: string): string {
    if (recordParts.includes(column))
      return this.#parts.includes(column) && this.yielded.includes(folded(column)) ? recordNameOf(column) : column
    return folded(column) === 'recordvalue' && this.yielded.includes('value') ? `value_${column}` : storedName(this.#names, column)
  }

  /** All names of a column, beginning with the main one. */
  allOf(column: string): string[] {
    const others = this.#parts.includes(column) ? [recordNameOf(column), safeNameOf(column)] : [column]
    return [...new Set([this.mainOf(column), ...others])]
  }

  /** The internal name of the column that a name may stand for. */
  columnOf(name: string): string {
    const part = this.#parts.find(one => [recordNameOf(one), safeNameOf(one)].some(other => folded(other) === folded(name)))
    return part ?? (folded(name) === 'valuebytes' ? name : internalName(this.#names, name))
  }

  /** Returns the columns with their main names, and again with the others among `written`. `physicalName` is the internal name. */
  shown(columns: readonly DeltaField[], written: ReadonlySet<string> = new Set()): DeltaField[] {
    const as = (column: DeltaField, name: string): DeltaField => ({ ...column, name, physicalName: column.name })
    const others = columns.flatMap(column => this.allOf(column.name).flatMap(name => (written.has(folded(name)) ? as(column, name) : [])))
    const all = [...columns.map(column => as(column, this.mainOf(column.name))), ...others]
    return Array.from(Map.groupBy(all, ({ name }) => folded(name)).values(), ([first]) => first!)
  }

  /** The same for a SELECT of these columns. */
  around(select: string, columns: readonly DeltaField[], written: ReadonlySet<string>): string {
    const shown = this.shown(columns, written)
    if (shown.every(({ name, physicalName }) => name === physicalName)) return select
    return `SELECT ${shown.map(({ name, physicalName }) => `shown.${identifier(physicalName)} AS ${identifier(name)}`).join(', ')} FROM (${select}) AS shown`
  }
}
