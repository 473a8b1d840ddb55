/** Generated tables with lists, maps and decimals, whose rows have different parts of the columns, as after changes of a schema. */
import assert from 'node:assert/strict'
import { valueFieldsOf, withValueFields } from '../../../storage/delta/value-columns.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { RowColumns } from '../../../storage/parquet/row-columns.ts'
import { TopicFileWriter } from '../../../storage/parquet/topic-file-writer.ts'
import { digitsOf, isDecimal } from '../../../storage/values/decimal-type.ts'
import { decimalText, setUnscaled, unscaledAt } from '../../../storage/values/decimals.ts'
import { FieldNode } from '../../../storage/values/field-node.ts'
import type { Shape } from '../../../storage/values/field-node.ts'
import { levelAt } from '../../../storage/values/leaf-column.ts'
import type { LeafType, LeafValues } from '../../../storage/values/leaf-column.ts'
import { continuesList, firstEntry, repetitionOf } from '../../../storage/values/repeats.ts'
import { ValueSchema } from '../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { JsonTable, rowGroupsOf } from './support.ts'
import { fc } from '../../support/fast-check.ts'

export type Type = LeafType | { element: Type } | { key: 'string' | 'long'; value: Type } | Struct
interface Struct {
  fields: Record<string, Type>
}
/** Decimals are their text, and maps are lists of pairs. */
export type Row = Record<string, unknown>

function types(depth: number): fc.Arbitrary<Type> {
  const leaves = fc.constantFrom<Type>('long', 'string', 'boolean', 'decimal(9,2)', 'decimal(18,0)', 'decimal(20,0)', 'decimal(38,9)')
  if (depth === 0) return leaves
  const inner = types(depth - 1)
  return fc.oneof(
    leaves,
    fc.record({ element: inner }),
    fc.record({ key: fc.constantFrom('string', 'long'), value: inner }),
    structs(inner),
  )
}

const structs = (inner: fc.Arbitrary<Type>): fc.Arbitrary<Struct> => fc.record({ fields: fc.record({ a: inner, b: inner, c: inner }) })

/** The type with some of the fields of each struct. */
function parts(type: Type): fc.Arbitrary<Type> {
  if (typeof type === 'string') return fc.constant(type)
  if ('element' in type) return fc.record({ element: parts(type.element) })
  if ('key' in type) return fc.record({ key: fc.constant(type.key), value: parts(type.value) })
  return fc
    .shuffledSubarray(Object.keys(type.fields), { minLength: 1 })
    .chain(names => fc.record({ fields: fc.record(Object.fromEntries(names.map(name => [name, parts(type.fields[name]!)]))) }))
}

function values(type: Type): fc.Arbitrary<unknown> {
  const nullable = (inner: Type) => fc.option(values(inner), { freq: 5 })
  if (type === 'long') return fc.maxSafeInteger()
  if (type === 'string') return fc.constantFrom('', 'x', 'é', 'a longer one')
  if (type === 'boolean') return fc.boolean()
  if (typeof type === 'string') {
    assert.ok(isDecimal(type))
    const { precision, scale } = digitsOf(type)
    const max = 10n ** BigInt(precision) - 1n
    return fc.oneof(fc.bigInt(-max, max), fc.constantFrom(max, -max, 0n, -1n, 128n)).map(unscaled => decimalText(unscaled, scale))
  }
  if ('element' in type) return fc.array(nullable(type.element), { maxLength: 3 })
  if ('key' in type) return fc.uniqueArray(fc.tuple(values(type.key), nullable(type.value)), { maxLength: 3, selector: ([key]) => key })
  return fc.record(Object.fromEntries(Object.entries(type.fields).map(([name, inner]) => [name, nullable(inner)])))
}

export const histories = structs(types(3)).chain(type => {
  const rows = parts(type).chain(part => fc.tuple(fc.constant(part as Struct), values(part) as fc.Arbitrary<Row>))
  const flush = fc.record({ rows: fc.array(rows, { minLength: 1, maxLength: 5 }), groupRows: fc.constantFrom(2, 100), merged: fc.nat(3) })
  return fc.array(flush, { minLength: 1, maxLength: 4 })
})
type History = typeof histories extends fc.Arbitrary<infer T> ? T : never

type Write = (value: unknown, row: number, repetition: number, level: number) => void

function shapeOf(type: Type): Shape {
  if (typeof type === 'string') return type
  return 'element' in type ? { element: shapeOf(type.element) } : 'key' in type ? { key: type.key, value: shapeOf(type.value) } : 'struct'
}

/** `level` is that of a null. */
function writerOf(type: Type, node: FieldNode, schema: ValueSchema, columns: TypedColumns): Write {
  const depth = node.path.length
  if (typeof type === 'string') {
    const leaf = columns.leaf(type, node.path)
    return (value, row, repetition, level) => {
      const entry = leaf.entry(row, repetition)
      if (value === null) leaf.setNull(entry, level)
      else if (type === 'string') leaf.setBytes(entry, Buffer.from(value as string), 0, Buffer.byteLength(value as string))
      else if (type === 'boolean') leaf.setWord(entry, Number(value))
      else if (type === 'long') leaf.setWords(entry, (value as number) | 0, Math.floor((value as number) / 2 ** 32))
      else assert.ok(setUnscaled(leaf, entry, BigInt((value as string).replace('.', ''))))
    }
  }
  if ('fields' in type) {
    const fields = Object.entries(type.fields).map(([name, inner]) => {
      const child = schema.column(node, name, shapeOf(inner))
      assert.ok(child instanceof FieldNode)
      return [name, writerOf(inner, child, schema, columns)] as const
    })
    return (value, row, repetition, level) => {
      for (const [name, write] of fields) write((value as Row | null)?.[name] ?? null, row, repetition, value === null ? level : depth)
    }
  }
  // Values come before their keys, which a file must not show.
  const item = 'element' in type ? writerOf(type.element, node.element, schema, columns) : writerOf(type.value, node.value, schema, columns)
  const key = 'key' in type ? writerOf(type.key, node.key, schema, columns) : null
  return (value, row, repetition, level) => {
    const items = (value ?? []) as unknown[][]
    if (items.length === 0) for (const write of [key, item]) write?.(null, row, repetition, value === null ? level : depth)
    for (const [i, one] of items.entries()) {
      const next = i === 0 ? repetition : repetitionOf(node.path) + 1
      key?.(one[0], row, next, depth + 1)
      item(key === null ? one : one[1], row, next, depth + 1)
    }
  }
}

export async function tableOf(history: History): Promise<JsonTable> {
  const table = new JsonTable()
  for (const { rows, groupRows, merged } of history) {
    const schema = new ValueSchema(valueFieldsOf(table.metadata), [], { columnsMax: 1000 })
    const columns = new TypedColumns()
    const writers = rows.map(([type]) => writerOf(type, schema.root, schema, columns))
    const file = new TopicFileWriter(new RowColumns(), { compression: 'snappy', rowGroupRows: groupRows, partitionColumn: 0 }, columns)
    for (const [i, [, row]] of rows.entries()) {
      // A row that is taken back leaves nothing.
      writers.at(-1)!(rows.at(-1)![1], file.columns.rows, 0, 0)
      for (const leaf of columns.leaves) leaf.clearRow(file.columns.rows)
      writers[i]!(row, file.columns.rows, 0, 0)
      file.columns.start(table.rows++, 1, 0)
      file.columns.key(Buffer.alloc(0), 0, -1)
      file.columns.value(Buffer.from('v'), 0, 1)
      file.columns.end()
      file.cutIfFull()
    }
    table.files.push(joinBody(file.finish().parquet!))
    table.metadata = withValueFields(table.metadata, schema.fields(true)) ?? table.metadata
    if (merged > 0) await table.merge(Math.max(0, table.files.length - merged), table.files.length, groupRows * 4)
  }
  return table
}

export function rowsOf(history: History): unknown {
  return withoutNulls(history.flatMap(({ rows }) => rows.map(([, row]) => row)))
}

/** Leaves out the fields that are null, since a table has more columns than a row. */
export function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNulls)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).flatMap(([name, inner]) => (inner === null ? [] : [[name, withoutNulls(inner)]])))
}

/** The rows of a file. Fails if the leaves disagree on a struct or a list. */
export function rowsIn(file: Uint8Array): unknown[] {
  return rowGroupsOf(file).flatMap(({ rows, leaves }) =>
    Array.from({ length: rows }, (_, row) => {
      const cursors = leaves.map(leaf => ({ leaf, at: firstEntry(leaf.repeats, row) }))
      const value = leaves.length === 0 ? {} : assembled(cursors, 0)
      for (const { leaf, at } of cursors) assert.equal(at, firstEntry(leaf.repeats, row + 1))
      return withoutNulls(value)
    }),
  )
}

function assembled(cursors: { leaf: LeafValues; at: number }[], depth: number): unknown {
  const agreed = <T>(found: T[]): T => {
    assert.equal(new Set(found).size, 1, `the leaves of ${cursors[0]!.leaf.path.slice(0, depth).join('.')} disagree`)
    return found[0]!
  }
  const { leaf, at } = cursors[0]!
  const step = leaf.path[depth]
  const isRepeated = step === '(list)' || step === '(map)'
  const level = agreed(cursors.map(one => Math.min(levelAt(one.leaf, one.at), depth + Number(isRepeated))))
  if (level < depth || step === undefined || (isRepeated && level === depth)) {
    for (const cursor of cursors) cursor.at++
    return level < depth ? null : step === undefined ? leafValue(leaf, at) : []
  }
  if (!isRepeated) {
    const fields = Map.groupBy(cursors, one => one.leaf.path[depth]!)
    return Object.fromEntries(Array.from(fields, ([name, inner]) => [name, assembled(inner, depth + 1)]))
  }
  const items: unknown[] = []
  const repetition = repetitionOf(leaf.path.slice(0, depth + 1))
  do {
    const item = assembled(cursors, depth + 1) as Row
    items.push(step === '(list)' ? item['element'] : [item['key'], item['value']])
  } while (agreed(cursors.map(one => continuesList(one.leaf.repeats!, one.at, repetition))))
  return items
}

function leafValue(leaf: LeafValues, at: number): unknown {
  const { type, words, bytes, starts, ends } = leaf
  if (isDecimal(type)) return decimalText(unscaledAt(leaf, at), digitsOf(type).scale)
  if (type === 'string') return Buffer.from(bytes.subarray(starts[at], ends[at])).toString()
  if (type === 'binary') return Buffer.from(bytes.subarray(starts[at], ends[at])).toString('hex')
  if (type === 'boolean') return words[at] !== 0
  if (type === 'date' || type === 'integer') return words[at]
  const { buffer } = words.slice(at * 2, at * 2 + 2)
  return type === 'double' ? new Float64Array(buffer)[0] : Number(new BigInt64Array(buffer)[0])
}
