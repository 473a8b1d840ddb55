/** Prints each row of a Parquet file as a JSON object, and tells the types of its fields. */
import { DataType } from 'apache-arrow'
import type { Data, Field } from 'apache-arrow'
import { readFooter } from '../../../storage/parquet/byte-source.ts'
import type { RangeReader } from '../../../storage/parquet/byte-source.ts'
import { PreciseTime } from '../../../storage/parquet/foreign/exact-columns.ts'
import { cellReader } from '../../../storage/parquet/foreign/json-text.ts'
import { SpanReader } from '../../../storage/parquet/foreign/span-reader.ts'
import { rowsWithin } from '../../../storage/parquet/foreign/table-file.ts'
import { columnsWithIds } from '../../../storage/parquet/format/schema-edits.ts'
import { annotationsOf, rangeIndexOf, withPlainIntervals } from './parquet-annotations.ts'
import type { Annotation } from './parquet-annotations.ts'
import { scalarOf } from './parquet-scalars.ts'
import { invalid } from './refusal.ts'
import { INFER_HINT } from './topic-types.ts'
import type { FileTypes } from './topic-types.ts'

/** Takes a value of `cellReader`. */
type Printer = (value: never) => string

/** The state of a walk through the columns of some rows. */
interface Walk {
  /** Those of the leaves that are still to come. */
  readonly annotations: Iterator<Annotation, undefined>
  /** Gets the types. Then every value must fit its type. */
  readonly types: FileTypes | null
}

const DECODED_BYTES = 32 * 1024 * 1024
const DECODED_ROWS = 65_536
const YIELDED_ROWS = 1000

/** Throws ApiError and ParquetFormatError. */
export async function parquetColumns(file: RangeReader): Promise<string[]> {
  const names = columnsWithIds(await readFooter(file)).map(({ name }) => name)
  const seen = new Set<string>()
  for (const name of names) if (seen.size === seen.add(name).size) throw invalid(`the file has the duplicate column name ${name}`)
  return names
}

/** With `only`, it decodes all columns but prints just those, which is a quick check of the file. Throws as `parquetColumns`. */
export async function* parquetRows(file: RangeReader, only: readonly string[] | null, types: FileTypes | null): AsyncGenerator<Buffer[]> {
  const footer = await readFooter(file)
  const [annotations, index] = [annotationsOf(footer), rangeIndexOf(footer)]
  const spans = new SpanReader(file, withPlainIntervals(footer), undefined, { keepsNanos: true })
  if (index !== null) types?.add(index.name, 'bigint')
  let rowsBefore = 0
  for (const group of footer.rowGroups) {
    for (let start = 0; start < group.rows;) {
      const span = { start, count: Math.min(DECODED_ROWS, rowsWithin(group, DECODED_BYTES), group.rows - start) }
      const { vectors, count } = await spans.firstVectors(group, () => true, span, DECODED_BYTES)
      const walk = { annotations: annotations.values(), types }
      const columns = Array.from(vectors, ([name, vector]): [string, (row: number) => string] => {
        const [read, print] = [cellReader(vector), printerOf(vector.data[0]!, name, false, walk)]
        return [name, row => print(read(row) as never)]
      })
      if (index !== null) columns.unshift([index.name, row => String(index.start + index.step * BigInt(rowsBefore + row))])
      const printed = columns.filter(([name]) => only?.includes(name) !== false)
      const labels = printed.map(([name]) => `${JSON.stringify(name)}:`)
      const rowAt = (row: number): Buffer => Buffer.from(`{${joined(printed, ([, print], at) => labels[at]! + print(row))}}`)
      for (let at = 0; at < count && (only === null || only.length > 0); at += YIELDED_ROWS)
        yield Array.from({ length: Math.min(YIELDED_ROWS, count - at) }, (_, row) => rowAt(at + row))
      start += count
      rowsBefore += count
    }
  }
}

/** `path` names the field as a type hint does. */
function printerOf(data: Data, path: string, isElement: boolean, walk: Walk): Printer {
  const print = valuePrinter(data, path, isElement, walk)
  return value => (value === null ? 'null' : print(value))
}

function valuePrinter(data: Data, path: string, isElement: boolean, walk: Walk): Printer {
  const { type, children } = data
  if (DataType.isList(type)) {
    const element = printerOf(children[0]!, path, true, walk)
    return (value: never[]) => `[${joined(value, element)}]`
  }
  if (DataType.isMap(type)) {
    walk.types?.add(path, 'map')
    const [keys, values] = children[0]!.children
    const [key, item] = [printerOf(keys!, path, false, { ...walk, types: null }), printerOf(values!, `${path}.*`, false, walk)]
    return (value: [never, never][]) => `{${joined(value, pair => `${asName(key(pair[0]))}:${item(pair[1])}`)}}`
  }
  if (DataType.isStruct(type) && !(type instanceof PreciseTime)) {
    walk.types?.add(path, 'struct')
    const names = (type.children as readonly Field[]).map(({ name }) => name)
    const labels = names.map(name => `${JSON.stringify(name)}:`)
    const inner = names.map((name, at) => printerOf(children[at]!, `${path}.${name}`, false, walk))
    return (value: Map<string, never>) => `{${joined(names, (name, at) => labels[at]! + inner[at]!(value.get(name)!))}}`
  }
  const annotation = walk.annotations.next().value ?? null
  const scalar = scalarOf(data, annotation)
  if (scalar === null) {
    const shown = annotation?.kind === 'period' ? `period[${annotation.frequency}]` : (annotation?.kind ?? type[Symbol.toStringTag])
    throw invalid(`the column ${path} has the unsupported type ${shown}`, 'Cast it to another type when you write the file.')
  }
  if (walk.types === null || scalar.type === null) return scalar.print
  walk.types.add(path, isElement && scalar.type === 'text' ? 'string' : scalar.type, !isElement && data.nullCount === data.length)
  const { fits } = scalar
  for (let row = 0; fits !== undefined && row < data.length; row++)
    if (!fits(row) && data.getValid(row))
      throw invalid(`the column ${path} has a value outside of the range of a table's ${scalar.type}`, INFER_HINT)
  return scalar.print
}

/** Quicker than `map` and `join`. */
function joined<T>(items: readonly T[], print: (item: T, at: number) => string): string {
  let text = ''
  for (let at = 0; at < items.length; at++) text += at === 0 ? print(items[at]!, at) : `,${print(items[at]!, at)}`
  return text
}

function asName(json: string): string {
  return json.startsWith('"') ? json : JSON.stringify(json)
}
