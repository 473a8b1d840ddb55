/** Merges keep the columns of other programs that only the Parquet library can write. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Binary, Field, Int16, Int32, Int64, Int8, List, Map_, Schema, Struct, Table, Utf8 } from 'apache-arrow'
import { tableFromIPC, tableToIPC, vectorFromArray } from 'apache-arrow'
import type { DataType } from 'apache-arrow'
import { joinBody } from '../../../storage/objects/keys.ts'
import { NotMergeableError } from '../../../storage/parquet/errors.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { KeyOffsets } from '../../../storage/parquet/key-offsets.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { readTable, writeTable } from '../../../storage/parquet/parquet-library.ts'
import type { WrittenFile } from '../../../storage/parquet/topic-file-writer.ts'
import { plainRecords } from './sample-records.ts'

type Column = readonly [type: DataType, valueOf: (n: number) => unknown]

const parquet = new InlineParquet()
const list = new List(new Field('element', new Utf8(), true))
const name = new Field('name', new Utf8(), true)
const entries = new Struct<{ key: Utf8; value: Int32 }>([new Field('key', new Utf8(), false), new Field('value', new Int32(), true)])
/** Row n is in file n % 3, at offset n >> 1 of partition n % 2. */
const numbers = Array.from({ length: 60 }, (_, n) => n)
const tags: Column = [list, n => (n % 5 === 0 ? null : Array.from({ length: n % 4 }, (_, i) => (i === 1 ? null : `t${n}`)))]
const columnsByFile: readonly Readonly<Record<string, Column>>[] = [
  { tags, small: [new Int16(), n => n], user: [new Struct([name]), n => ({ name: `u${n}` })] },
  {},
  {
    user: [
      new Struct([new Field('roles', list, true), name, new Field('rank', new Int8(), true)]),
      n => (n % 4 === 0 ? null : { name: `u${n}`, roles: [`r${n}`], rank: n }),
    ],
    pairs: [new Map_(new Field('entries', entries, false)), n => new Map([['k', n]])],
    tags,
  },
]

function fileOf(rows: readonly number[], others: Readonly<Record<string, Column>>): Uint8Array {
  const columns = Object.entries<Column>({
    partition: [new Int32(), n => n % 2],
    offset: [new Int64(), n => BigInt(n >> 1)],
    key: [new Binary(), n => Uint8Array.of(n % 20)],
    ...others,
  })
  const schema = new Schema(columns.map(([column, [type]]) => new Field(column, type, true)))
  const vectors = Object.fromEntries(columns.map(([column, [type, valueOf]]) => [column, vectorFromArray(rows.map(valueOf), type)]))
  return writeTable(tableToIPC(new Table(schema, vectors), 'stream'), 'snappy', 7)
}

const files = columnsByFile.map((columns, file) => fileOf(numbers.filter(n => n % 3 === file).toReversed(), columns))

/** Plain objects and arrays, without fields that are null. */
function plain(value: unknown): unknown {
  return JSON.parse(JSON.stringify([value], (_, one: unknown) => (one instanceof Map ? Object.fromEntries(one) : (one ?? undefined))))
}

function assertRows(written: WrittenFile, expected: readonly number[]): void {
  const table = tableFromIPC(readTable(joinBody(written.parquet!)))
  assert.deepEqual(
    [...table.getChild('offset')!].map(Number),
    expected.map(n => n >> 1),
  )
  for (const column of ['tags', 'small', 'user', 'pairs']) {
    const values = expected.map(n => columnsByFile[n % 3]![column]?.[1](n))
    assert.deepEqual(plain([...table.getChild(column)!]), plain(values), column)
  }
}

const inPartition = (partition: number): number[] => numbers.filter(n => n % 2 === partition)

test('files with different columns are merged into several row groups, and separated again', async () => {
  const [merged] = await parquet.mergeShared({ files, blockPartitions: Infinity, compression: 'zstd', rowGroupRows: 8 })
  const file = joinBody(merged!.parquet!)
  assert.ok(footerOf(file).rowGroups.length > 3)
  assertRows(merged!, [...inPartition(0), ...inPartition(1)])
  const { batches } = await parquet.decode({ file, partitionColumn: 1, fromOffset: 10, endOffset: 30, maxBytes: 1e6 })
  assert.equal(plainRecords(batches).length, 20)
  const separate = await parquet.mergeShared({ files: [file], blockPartitions: 1, compression: 'none' })
  for (const partition of [0, 1]) assertRows(separate[partition]!, inPartition(partition))
})

test('rows that retention and compaction by key leave keep their columns', async () => {
  const layout = { files, partitionColumn: 1, compression: 'none' } as const
  assertRows(await parquet.mergeByOffset({ ...layout, fromOffset: 29 }), [59])
  const keys = KeyOffsets.create(100, 1 << 20, new SimEnv(1)).memory
  await parquet.collectKeys({ files, partitionColumn: 1, keys, fromOffset: 0, endOffset: 30 })
  assertRows(await parquet.mergeByKey({ ...layout, keys, endOffset: 30, dropTombstones: false }), inPartition(1).slice(20))
})

test('fields of such columns cannot become DOUBLE', async () => {
  const layout = { blockPartitions: 1, compression: 'none' } as const
  await assert.rejects(parquet.mergeShared({ files, ...layout, doubles: [['user', 'age']] }), NotMergeableError)
})

test('files that disagree about a type are not merged', async () => {
  const other = fileOf([61], { small: [new Int8(), n => n] })
  await assert.rejects(parquet.mergeShared({ files: [...files, other], blockPartitions: 1, compression: 'none' }), NotMergeableError)
})
