/** Typed columns in memory that values with a layout go into, and what they hold as plain data. */
import assert from 'node:assert/strict'
import { layoutOf } from '../../../../storage/schemas/formats/layouts.ts'
import { digitsOf, isDecimal } from '../../../../storage/values/decimal-type.ts'
import { decimalText, unscaledAt } from '../../../../storage/values/decimals.ts'
import { LayoutReader } from '../../../../storage/values/layout/layout-reader.ts'
import { layoutPrinter } from '../../../../storage/values/layout/layout-template.ts'
import type { Layout } from '../../../../storage/values/layout/layout.ts'
import { levelAt } from '../../../../storage/values/leaf-column.ts'
import type { LeafValues } from '../../../../storage/values/leaf-column.ts'
import { PrintedBytes } from '../../../../storage/values/printed-bytes.ts'
import { firstEntry, isRepeatedStep } from '../../../../storage/values/repeats.ts'
import { ValueSchema } from '../../../../storage/values/schema-growth.ts'
import type { ValueField } from '../../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../../storage/values/typed-columns.ts'

export const avroLayout = (schema: unknown) => layoutOf({ type: 'AVRO', text: JSON.stringify(schema), dependencies: [] })!
export const protoLayout = (text: string) => layoutOf({ type: 'PROTOBUF', text, dependencies: [] })!
export const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
export const bytesOf = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')

export const record = (name: string, fields: Record<string, unknown>) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
})

export const prefix = bytesOf('00 00000007')

export class Rows {
  readonly schema: ValueSchema
  readonly columns = new TypedColumns()
  count = 0
  readonly #readers = new Map<Layout, LayoutReader>()

  constructor(columnsMax = 200, table: readonly ValueField[] = []) {
    this.schema = new ValueSchema(table, [], { columnsMax })
  }

  /** Returns why the value stays whole. Otherwise its template has to print it again. */
  add(layout: Layout, value: Uint8Array) {
    if (!this.#readers.has(layout)) this.#readers.set(layout, new LayoutReader(layout, this.schema, this.columns))
    // What lies around a value is not a part of it.
    const bytes = Buffer.concat([bytesOf('0102'), prefix, value, bytesOf('00000000')])
    const reason = this.#readers.get(layout)!.read(bytes, 2, 2 + prefix.length, bytes.length - 4, this.count++)
    if (reason === null) assert.equal(this.printed(), hex(value))
    else assert.equal(this.template(), null)
    return reason
  }

  template(row = this.count - 1) {
    const text = this.columns.templates[(this.columns.templateOf[row] ?? 0) - 1]
    return text === undefined ? null : Buffer.from(text).toString()
  }

  /** In hex, without the prefix; null if the template is invalid. */
  printed(template = this.template()!, leaves: readonly LeafValues[] = this.columns.leaves, row = this.count - 1) {
    const out = new PrintedBytes(16)
    const printer = layoutPrinter(Buffer.from(template), leaves)
    if (printer?.print(out, row) === false) return false
    return printer && hex(out.bytes.subarray(prefix.length, out.used))
  }

  leaf(...path: string[]) {
    return this.columns.leaves.find(leaf => leaf.path.join() === path.join())!
  }

  /** The types of the leaves by their paths. */
  types() {
    return Object.fromEntries(this.columns.leaves.map(({ path, type }) => [path.join('.'), type]))
  }

  row(row = this.count - 1) {
    return assembled(this.columns.leaves, row)
  }
}

/** A row without its null fields. Maps are lists of `{ key, value }`; integers, times and decimals are text, and BINARY is hex. */
export function assembled(leaves: readonly LeafValues[], row: number) {
  const root: Record<string, unknown> = {}
  for (const leaf of leaves) {
    const indexes: number[] = []
    for (let entry = firstEntry(leaf.repeats, row); entry < firstEntry(leaf.repeats, row + 1); entry++) {
      const repetition = leaf.repeats?.levels[entry] ?? 0
      indexes.length = repetition
      if (repetition > 0) indexes[repetition - 1] = (indexes[repetition - 1] ?? 0) + 1
      put(root, leaf, entry, indexes)
    }
  }
  return root
}

function put(root: Record<string, unknown>, leaf: LeafValues, entry: number, indexes: readonly number[]) {
  const { path } = leaf
  const level = levelAt(leaf, entry)
  let holder = root
  for (let step = 0, lists = 0; step < level; step++) {
    const key = isRepeatedStep(path[step]!) ? String(indexes[lists++] ?? 0) : path[step]!
    if (path[step] === '(list)' && ++step === level) holder[key] = null
    else if (step === path.length - 1) holder[key] = valueAt(leaf, entry)
    else holder = (holder[key] ??= isRepeatedStep(path[step + 1]!) ? [] : {}) as Record<string, unknown>
  }
}

function valueAt(leaf: LeafValues, entry: number) {
  const { type, words } = leaf
  if (isDecimal(type)) return decimalText(unscaledAt(leaf, entry), digitsOf(type).scale)
  if (type === 'string' || type === 'binary')
    return Buffer.from(leaf.bytes.subarray(leaf.starts[entry], leaf.ends[entry])).toString(type === 'string' ? 'utf8' : 'hex')
  if (type === 'boolean') return words[entry] !== 0
  if (type === 'float') return new Float32Array(words.buffer)[entry]
  if (type === 'double') return new Float64Array(words.buffer)[entry]
  return String(type === 'long' || type === 'timestamp' ? new BigInt64Array(words.buffer)[entry] : words[entry])
}
