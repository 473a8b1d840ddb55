/** Prints the values of rows from their typed columns, each in the format of its template. */
import { usualPrinter } from './json-forms/usual-form.ts'
import { printObject } from './json/template.ts'
import { levelAt } from './leaf-column.ts'
import type { LeafValues } from './leaf-column.ts'
import { PrintedBytes } from './printed-bytes.ts'
import { firstEntry, isRepeatedStep } from './repeats.ts'
import { hasContent, templateBytesMax } from './typed-columns.ts'
import type { TypedRows } from './typed-columns.ts'
import { isInKeyStruct, isInSchemaStruct } from './value-fields.ts'
import type { ValuePrinter } from './value-format.ts'
import { formatOf } from './value-formats.ts'

export class ValueWriter extends PrintedBytes {
  #leaves: TypedRows['leaves'] | null = null
  #templates: TypedRows['templates'] | null = null
  #generation: number | undefined = undefined
  /** The printers, by template id. */
  #printers: (ValuePrinter | null | undefined)[] = []
  /** The printers for rows without a valid template. */
  #usual: { readonly leaves: readonly LeafValues[]; readonly printers: Map<boolean, ValuePrinter | null> } | null = null

  /** Appends the value of a row. Returns false if the row has no valid template, or does not fit it. */
  print(rows: TypedRows, row: number): boolean {
    const at = rows.from + row
    const printer = this.#printerAt(rows, at)
    return printer !== null && printer.print(this, at) !== false
  }

  #printerAt(rows: TypedRows, at: number): ValuePrinter | null {
    const id = at < rows.templateOf.length ? rows.templateOf[at]! : 0
    if (id === 0) return null
    if (rows.leaves !== this.#leaves || rows.templates !== this.#templates || rows.generation !== this.#generation) {
      this.#leaves = rows.leaves
      this.#generation = rows.generation
      this.#templates = rows.templates
      this.#printers = []
    }
    let printer = this.#printers[id]
    if (printer === undefined) {
      const template = rows.templates[id - 1]!
      printer = this.#printers[id] = template.length > templateBytesMax ? null : formatOf(template).printer(template, rows.leaves)
    }
    return printer
  }

  /** Appends the columns of a row that `print` has refused, as JSON. Returns false if all are null. */
  printColumns(rows: TypedRows, row: number, hasKeyFields = false): boolean {
    if (!hasContent(rows, row)) return false
    const at = rows.from + row
    const leaves = rows.leaves.filter(({ path }) => !isInSchemaStruct(path) && !(hasKeyFields && isInKeyStruct(path)))
    if (this.#usual?.leaves !== rows.leaves) this.#usual = { leaves: rows.leaves, printers: new Map() }
    const { printers } = this.#usual
    const hasLists = leaves.some(leaf => hasList(leaf, at))
    if (hasLists && !printers.has(hasKeyFields)) printers.set(hasKeyFields, usualPrinter(leaves))
    const printer = hasLists ? printers.get(hasKeyFields) : null
    if (printer == null) printObject(this, leaves, at)
    else printer.print(this, at)
    return true
  }
}

/** Whether the leaf is in a list or map that is not null in this row. */
function hasList(leaf: LeafValues, row: number): boolean {
  return leaf.repeats !== null && levelAt(leaf, firstEntry(leaf.repeats, row)) >= leaf.path.findIndex(isRepeatedStep)
}
