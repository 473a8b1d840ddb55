/** Reads selected fields from decoded columns, as the key, the value or the time of a record. */
import { DataType, Vector } from 'apache-arrow'
import type { Data } from 'apache-arrow'
import { bytesOf, jsonPrinter, objectPrinter, plainPrinter, textPrinter } from './cell-printers.ts'
import type { CellPrinter } from './cell-printers.ts'
import { parseIsoTime } from './iso-time.ts'
import { cellReader, jsonText, plainText } from './json-text.ts'
import type { DeltaField, DeltaType } from './json-text.ts'
import { partitionValue } from './partition-values.ts'
import type { PartitionValues } from './partition-values.ts'
import { nameOf, selectedFields, typeAt, typeWithin } from './selections.ts'
import type { Selection } from './selections.ts'
import { VARIANT_NULL, variantJson } from './variant.ts'
import type { Variant } from './variant.ts'

interface Place {
  readonly partitionValues: PartitionValues
}

/** The columns of the table, those that were decoded (each in one piece), and the values of partition columns. */
type Rows = [fields: readonly DeltaField[], vectors: ReadonlyMap<string, Vector>, place: Place]

interface Cells {
  readonly name: string
  readonly type: DeltaType
  /** Returns null for a row without a value. */
  readonly at: (row: number) => unknown
  /** Returns the printer of JSON, or of text without quotes and unchanged binary. */
  readonly printer: (isPlain: boolean) => CellPrinter
}

/** Prints all columns of a row as a JSON object without null fields. */
export function documentPrinter(...[fields, vectors, place]: Rows): CellPrinter {
  const members = fields.map(field => ({ name: field.name, print: cellsAt(field, [], field.type, vectors, place).printer(false) }))
  return objectPrinter(members, true)
}

/**
 * Prints the selected fields of a row: a single field as text (binary unchanged), several as a JSON object without null fields. The result
 * is null if no field has a value.
 */
export function valuePrinter(selection: Selection, ...rows: Rows): CellPrinter {
  return printerOf(selectedCells(selection, ...rows))
}

/** Like `valuePrinter`, but a variant that holds a string or null is treated as a plain string or null, not as JSON. */
export function keyPrinter(selection: Selection, ...rows: Rows): CellPrinter {
  const selected = selectedCells(selection, ...rows).map((cells): Cells => {
    if (nameOf(cells.type) !== 'variant') return cells
    const at = (row: number): unknown => {
      const variant = cells.at(row)
      return variant === VARIANT_NULL ? null : variant
    }
    const printer = (isPlain: boolean): CellPrinter =>
      textPrinter(at, variant => (isPlain && typeof variant === 'string' ? variant : variantJson(variant as Variant)))
    return { ...cells, at, printer }
  })
  return printerOf(selected)
}

/** Returns a function that reads one field of a row as Unix milliseconds, or NaN if the field holds no time. */
export function timesOf(selection: Selection, ...rows: Rows): (row: number) => number {
  const [cells] = selectedCells(selection, ...rows)
  if (cells === undefined) return () => Number.NaN
  const ticksPerMs = nameOf(cells.type).startsWith('timestamp') ? 1000n : 1n
  const isVariant = nameOf(cells.type) === 'variant'
  return row => {
    const time = cells.at(row)
    if (time === null) return Number.NaN
    if (typeof time === 'string') return parseIsoTime(time)
    if (isVariant) return Number(variantJson(time as Variant))
    return typeof time === 'bigint' && time >= 0n ? Number(time / ticksPerMs) : Number(time)
  }
}

function printerOf(selected: readonly Cells[]): CellPrinter {
  if (selected.length === 1) return selected[0]!.printer(true)
  const members = selected.map(({ name, printer }) => ({ name, print: printer(false) }))
  return objectPrinter(members, false)
}

function selectedCells(selection: Selection, ...[fields, vectors, place]: Rows): Cells[] {
  return selectedFields(selection, fields).map(({ name, path }) => {
    const field = fields.find(({ physicalName }) => physicalName === path[0])!
    return { ...cellsAt(field, path.slice(1), typeAt(fields, path)!, vectors, place), name }
  })
}

/** The cells of the type `type` that `steps` lead to within a column. A partition value overrides the file's column. */
function cellsAt(field: DeltaField, steps: readonly string[], type: DeltaType, vectors: Rows[1], { partitionValues }: Place): Cells {
  const ofValues = (at: Cells['at']): Cells => ({ name: field.name, type, at, printer: isPlain => valuesPrinter(at, type, isPlain) })
  const constant = partitionValue(field, partitionValues)
  const data = constant === null ? vectors.get(field.physicalName)?.data[0] : undefined
  if (data !== undefined) return descend(data, field.type, steps)
  const printer = (isPlain: boolean): CellPrinter => {
    const bytes = bytesOf(valuesPrinter(() => constant, type, isPlain))(0)
    return out => {
      if (bytes !== null) out.all(bytes)
      return bytes !== null
    }
  }
  return { ...ofValues(() => constant), printer }

  function descend(outer: Data, outerType: DeltaType, [step, ...rest]: readonly string[]): Cells {
    if (step === undefined) {
      const printer = (isPlain: boolean): CellPrinter => (isPlain ? plainPrinter : jsonPrinter)(outer, type)
      return { name: field.name, type, at: cellReader(new Vector([outer])), printer }
    }
    if (outerType.kind === 'primitive') {
      const variantAt = cellReader(new Vector([outer]))
      const path = [step, ...rest]
      return ofValues(row => path.reduce((value, key) => (value instanceof Map ? (value.get(key) ?? null) : null), variantAt(row)))
    }
    const { child, indexOf } = stepInto(outer, step)
    if (child === undefined) return ofValues(() => null)
    const inner = descend(child, typeWithin(outerType, step)!, rest)
    const at = (row: number): unknown => {
      const index = indexOf(row)
      return index < 0 ? null : inner.at(index)
    }
    const printer = (isPlain: boolean): CellPrinter => {
      const print = inner.printer(isPlain)
      return (out, row) => {
        const index = indexOf(row)
        return index >= 0 && print(out, index)
      }
    }
    return { ...inner, at, printer }
  }
}

/** The values of a struct's field or of a map, and the index among them that a row has for `step`, or -1. Of equal keys the last counts. */
function stepInto(data: Data, step: string): { readonly child: Data | undefined; readonly indexOf: (row: number) => number } {
  if (DataType.isStruct(data.type))
    return {
      child: data.children[data.type.children.findIndex(({ name }) => name === step)],
      indexOf: row => (data.getValid(row) ? row : -1),
    }
  const [keys, child] = data.children[0]!.children
  const keyAt = cellReader(new Vector([keys!]))
  const offsets = data.valueOffsets as Int32Array
  const indexOf = (row: number): number => {
    if (data.getValid(row)) for (let at = offsets[row + 1]! - 1; at >= offsets[row]!; at--) if (keyAt(at) === step) return at
    return -1
  }
  return { child, indexOf }
}

/** Prints values that are in no array of their own: those of partition columns, and those within variants. */
function valuesPrinter(at: Cells['at'], type: DeltaType, isPlain: boolean): CellPrinter {
  if (type.kind !== 'primitive') return () => false
  if (!isPlain || type.name !== 'binary') return textPrinter(at, (isPlain ? plainText : jsonText)(type))
  return (out, row) => {
    const bytes = at(row) as Uint8Array | null
    if (bytes !== null) out.all(bytes)
    return bytes !== null
  }
}
