/** Data files whose typed columns have the values on which bounds go wrong. */
import type { DeltaField } from '../../../storage/delta/schema.ts'
import type { Bound } from '../../../storage/parquet/format/bounds.ts'
import { RowColumns } from '../../../storage/parquet/row-columns.ts'
import { TopicFileWriter } from '../../../storage/parquet/topic-file-writer.ts'
import { setUnscaled } from '../../../storage/values/decimals.ts'
import type { LeafColumn, LeafType } from '../../../storage/values/leaf-column.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'

const long = 'x'.repeat(31)
const texts = [
  '',
  'a',
  "it's",
  '"\\',
  '\ufeffb',
  '\uffff',
  '😀',
  long,
  `${long}a`,
  `${long}ab`,
  `${long}é`,
  `${long}\x7fz`,
  '\ud7ff'.repeat(12),
]
const signed = (...values: bigint[]): bigint[] => [0n, ...values, ...values.map(value => -value)]
const floats = [0, -0, 0.1, -0.1, 1e30, 1e-30, Number.NaN, Infinity, -Infinity]

export const edgeColumns: readonly (readonly [path: string[], type: LeafType, values: Bound[]])[] = [
  [['text'], 'string', [...texts, '\u{10ffff}'.repeat(9)]],
  [['small'], 'integer', signed(1n, 2n ** 31n - 1n)],
  [['large'], 'long', signed(2n ** 31n, 2n ** 53n + 1n, 2n ** 53n + 3n, 2n ** 63n - 1n)],
  [['single'], 'float', floats.map(Math.fround)],
  [['ratio'], 'double', [...floats, 0.1 + 0.2, 5e-324]],
  [['price'], 'decimal(9,2)', signed(1n, 1999n, 999_999_999n)],
  [['amount'], 'decimal(18,4)', signed(1n, 10n ** 18n - 1n, 10n ** 17n + 1n)],
  [['exact'], 'decimal(38,10)', signed(1n, 2n ** 64n + 1n, 10n ** 38n - 1n, 10n ** 37n + 1n)],
  [['day'], 'date', [...signed(1n, 20_000n), -719_162n, 2_932_896n]],
  [['at'], 'timestamp', [...signed(1n, 999n, 1000n, 1_700_000_000_000_001n), 253_402_300_799_999_999n]],
  [['inner', 'n'], 'long', signed(1n, 2n)],
  [['inner', 'text'], 'string', texts],
]

const field = (name: string, type: DeltaField['type']): DeltaField => ({ name, type, nullable: true, metadata: {} })
const fieldsAt = (depth: number) => edgeColumns.flatMap(([path, type]) => (path.length === depth ? [field(path.at(-1)!, type)] : []))
export const edgeFields = [field('id', 'long'), ...fieldsAt(1), field('inner', { type: 'struct', fields: fieldsAt(2) })]

/** By default, row groups have two rows. `id` is the offset. `values` has those of each of `edgeColumns`. */
export function edgeFile(random: () => number, firstOffset: number, rows: number, rowGroupRows = 2) {
  const [columns, typed] = [new RowColumns(), new TypedColumns(false)]
  const writer = new TopicFileWriter(columns, { compression: 'zstd', partitionColumn: 0, rowGroupRows, fieldIds: true }, typed)
  const id = typed.leaf('long', ['id'])
  const leaves = edgeColumns.map(([path, type]) => typed.leaf(type, path))
  const values = edgeColumns.map((): (Bound | null)[] => [])
  for (let offset = firstOffset; offset < firstOffset + rows; offset++) {
    set(id, columns.rows, BigInt(offset))
    for (const [i, [, , choices]] of edgeColumns.entries()) {
      const value = random() < 0.25 ? null : choices[Math.floor(random() * choices.length)]!
      values[i]!.push(value)
      if (value !== null) set(leaves[i]!, columns.rows, value)
    }
    columns.start(offset, 1_700_000_000_000 + offset, 0)
    columns.key(new Uint8Array(0), 0, -1)
    columns.value(Uint8Array.of(1), 0, 1)
    columns.end()
    writer.cutIfFull()
  }
  return { written: writer.finish(), values }
}

function set(leaf: LeafColumn, row: number, value: Bound): void {
  if (typeof value === 'string') leaf.setBytes(row, Buffer.from(value), 0, Buffer.byteLength(value))
  else if (leaf.type === 'double') leaf.setDouble(row, value as number)
  else if (typeof value === 'number') leaf.setWord(row, new Int32Array(Float32Array.of(value).buffer)[0]!)
  else if (leaf.precision > 0) setUnscaled(leaf, row, value)
  else if (leaf.type === 'integer' || leaf.type === 'date') leaf.setWord(row, Number(value))
  else leaf.setWords(row, Number(BigInt.asIntN(32, value)), Number(value >> 32n))
}
