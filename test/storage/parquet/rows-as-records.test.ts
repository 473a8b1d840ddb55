/** Rows of tables with any columns become records. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { Bool, DateDay, Field, Int32, List, Map_, Struct, Table, TimestampMicrosecond, Utf8, Vector } from 'apache-arrow'
import { makeData, makeVector, tableToIPC, vectorFromArray } from 'apache-arrow'
import { recordsOf } from '../../../protocol/records/record.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { bytesOf, jsonPrinter } from '../../../storage/parquet/foreign/cell-printers.ts'
import { cellReader, jsonText, plainText } from '../../../storage/parquet/foreign/json-text.ts'
import type { DeltaField, DeltaType, PrimitiveType } from '../../../storage/parquet/foreign/json-text.ts'
import { encodeOffsets } from '../../../storage/parquet/foreign/row-offsets.ts'
import { murmur2, partitionOfKey } from '../../../storage/parquet/foreign/partitioner.ts'
import type { FileOffsets, MessageShape, RecordsOfRows } from '../../../storage/parquet/foreign/rows-as-records.ts'
import { libraryFile } from './library-files.ts'
import { deletionVectorOf } from '../delta/support.ts'

const parquet = new InlineParquet()
const primitive = (name: string): PrimitiveType => ({ kind: 'primitive', name })
const field = (name: string, type: DeltaType | string, physicalName = name): DeltaField => ({
  name,
  physicalName,
  type: typeof type === 'string' ? primitive(type) : type,
})
const place: FileOffsets = { first: 100, last: 1000, offsets: null, partitionValues: {}, timestampMs: 5000 }
const whole = { fromOffset: 0, endOffset: 1e9, partition: null, maxBytes: 1e6 }

function messages({ batches }: RecordsOfRows): (readonly [offset: number, timestamp: number, key: string | null, value: string | null])[] {
  const text = (bytes: Uint8Array | null): string | null => (bytes === null ? null : Buffer.from(bytes).toString())
  return batches.flatMap(batch =>
    recordsOf(batch).map(({ offset, timestamp, key, value }) => [offset, timestamp, text(key), text(value)] as const),
  )
}

/** A file with the columns `id` and `user`, whose rows are numbered from `from` on. */
async function numbered(from: number, count: number, rowGroupRows = 4): Promise<Uint8Array> {
  const ids = Array.from({ length: count }, (_, i) => from + i)
  const table = new Table({
    id: vectorFromArray(ids, new Int32()),
    user: vectorFromArray(
      ids.map(id => (id % 4 === 0 ? null : `u${id}`)),
      new Utf8(),
    ),
  })
  return libraryFile(tableToIPC(table, 'stream'), { rowGroupRows })
}

const shape: MessageShape = { fields: [field('id', 'integer'), field('user', 'string')], key: 'user', value: null, timestamp: null }

test('a row is a JSON object without its null fields, and has a key and the offset of its place', async () => {
  const file = await numbered(0, 6)
  const found = await parquet.rowsAsRecords({ files: [file], places: [place], shape, ...whole })
  assert.deepEqual(messages(found).slice(3), [
    [103, 5000, 'u3', '{"id":3,"user":"u3"}'],
    [104, 5000, null, '{"id":4}'],
    [105, 5000, 'u5', '{"id":5,"user":"u5"}'],
  ])
  assert.equal(found.next, 1e9)
  const middle = await parquet.rowsAsRecords({ files: [file], places: [place], shape, ...whole, fromOffset: 102, endOffset: 104 })
  assert.deepEqual([messages(middle).map(([offset]) => offset), middle.next], [[102, 103], 104])
})

test('a column can be the value, and one with another name in the files', async () => {
  const file = await numbered(1, 2)
  const fields = [field('number', 'integer', 'id'), field('user', 'string')]
  const found = await parquet.rowsAsRecords({
    files: [file],
    places: [place],
    shape: { ...shape, fields, key: null, value: 'number' },
    ...whole,
  })
  assert.deepEqual(messages(found), [
    [100, 5000, null, '1'],
    [101, 5000, null, '2'],
  ])
})

test('columns that are not in a file have the partition value or nothing', async () => {
  const fields = [field('day', 'date'), field('id', 'integer'), field('shop', 'long'), field('new', 'string')]
  const found = await parquet.rowsAsRecords({
    files: [await numbered(1, 1)],
    places: [{ ...place, partitionValues: { day: '2026-01-02', shop: '7' } }],
    shape: { ...shape, fields, key: 'shop' },
    ...whole,
  })
  assert.deepEqual(messages(found), [[100, 5000, '7', '{"day":"2026-01-02","id":1,"shop":7}']])
})

test('rows of files that overlap come in the order of their offsets; deleted rows and those without an offset do not come', async () => {
  const deletionVector = deletionVectorOf([1])
  const [first, second] = [await numbered(0, 4), await numbered(10, 4)]
  const reader = { size: second.length, deletionVector, read: async (start: number, end: number) => second.subarray(start, end) }
  const found = await parquet.rowsAsRecords({
    files: [first, reader],
    places: [
      { ...place, offsets: encodeOffsets(Float64Array.of(7, 1, 5, 3)) },
      { ...place, offsets: encodeOffsets(Float64Array.of(6, 2, -1, 0)) },
    ],
    shape: { ...shape, value: 'id' },
    ...whole,
  })
  assert.deepEqual(
    messages(found).map(([offset, , , id]) => [offset, Number(id)]),
    [
      [0, 13],
      [1, 1],
      [3, 3],
      [5, 2],
      [6, 10],
      [7, 0],
    ],
  )
})

test('a small limit gives a part of the rows, and the next call goes on where it ends', async () => {
  const file = await numbered(0, 50, 20)
  const seen: number[] = []
  for (let from = 0, calls = 0; from < 150; calls++) {
    assert.ok(calls < 50)
    const found = await parquet.rowsAsRecords({
      files: [file],
      places: [place],
      shape,
      ...whole,
      fromOffset: from,
      endOffset: 150,
      maxBytes: 100,
    })
    seen.push(...messages(found).map(([offset]) => offset))
    assert.ok(found.next > from)
    from = found.next
  }
  assert.deepEqual(
    seen,
    Array.from({ length: 50 }, (_, i) => 100 + i),
  )
})

test('the partition of a key is the one that producers choose', () => {
  // From the tests of Kafka's own class.
  const hashes = { '21': -973932308, foobar: -790332482, 'a-little-bit-long-string': -985981536, 'a-little-bit-longer-string': -1486304829 }
  for (const [text, hash] of Object.entries(hashes)) assert.equal(murmur2(Buffer.from(text)), hash, text)
  assert.equal(partitionOfKey(null, 5), 0)
  assert.equal(partitionOfKey(Buffer.from('21'), 5), (-973932308 & 0x7fffffff) % 5)
})

test('each partition has the rows of its keys', async () => {
  const file = await numbered(0, 40, 10)
  const parts = await Promise.all(
    [0, 1, 2].map(async number => {
      const found = await parquet.rowsAsRecords({ files: [file], places: [place], shape, ...whole, partition: { number, count: 3 } })
      assert.ok(messages(found).every(([, , key]) => partitionOfKey(key === null ? null : Buffer.from(key), 3) === number))
      return messages(found).map(([offset]) => offset)
    }),
  )
  assert.ok(parts.every(offsets => offsets.length > 0))
  assert.deepEqual(
    parts.flat().toSorted((a, b) => a - b),
    Array.from({ length: 40 }, (_, i) => 100 + i),
  )
})

test('nested columns and times keep their values', async () => {
  const items = new List(new Field('item', new Int32(), true))
  const address = new Struct([new Field('city', new Utf8(), true), new Field('zip', new Int32(), true)])
  const at = new Vector([makeData({ type: new TimestampMicrosecond('UTC'), data: BigInt64Array.of(1_767_323_045_123_456n) })])
  const table = new Table({
    tags: vectorFromArray([[1, null, 3]], items),
    home: vectorFromArray([{ city: 'Köln "x"', zip: null }], address),
    at,
  })
  const file = libraryFile(tableToIPC(table, 'stream'))
  const fields = [
    field('tags', { kind: 'array', element: primitive('integer') }),
    field('home', { kind: 'struct', fields: [field('city', 'string'), field('zip', 'integer')] }),
    field('at', 'timestamp'),
  ]
  const found = await parquet.rowsAsRecords({
    files: [file],
    places: [place],
    shape: { ...shape, fields, key: null, timestamp: 'at' },
    ...whole,
  })
  assert.deepEqual(messages(found), [
    [100, 1_767_323_045_123, null, '{"tags":[1,null,3],"home":{"city":"Köln \\"x\\""},"at":"2026-01-02T03:04:05.123456Z"}'],
  ])
})

test('numbers keep their digits, and what JSON does not have is text', () => {
  const decimal = (value: bigint): Uint32Array => Uint32Array.from([0n, 32n, 64n, 96n], shift => Number(BigInt.asUintN(32, value >> shift)))
  const cases: readonly (readonly [type: string, value: unknown, text: string])[] = [
    ['long', 9_007_199_254_740_993n, '9007199254740993'],
    ['float', Math.fround(0.1), '0.1'],
    ['float', 16_777_216, '16777216'],
    ['double', 0.1, '0.1'],
    ['double', Number.NaN, '"NaN"'],
    ['double', -Infinity, '"-Infinity"'],
    ['decimal(38,2)', decimal(-125n), '-1.25'],
    ['decimal(38,2)', decimal(-5n), '-0.05'],
    ['decimal(38,2)', decimal(1_234_567_890_123_456_789_010n), '12345678901234567890.10'],
    ['decimal(10,0)', decimal(12n), '12'],
    ['boolean', false, 'false'],
    ['binary', Uint8Array.of(255), '"/w=="'],
    ['timestamp_ntz', 1_000_000n, '"1970-01-01T00:00:01.000"'],
    ['timestamp', -1n, '"1969-12-31T23:59:59.999999Z"'],
    ['timestamp', 253_402_300_799_999_999n, '"9999-12-31T23:59:59.999999Z"'],
    ['date', (2 ** 31 - 1) * 86_400_000, '"+5881580-07-11"'],
    ['date', 86_400_000, '"1970-01-02"'],
  ]
  for (const [type, value, text] of cases) assert.equal(jsonText(primitive(type))(value), text, type)
  assert.equal(plainText(primitive('string'))('as "it" is'), 'as "it" is')
})

function printed(vector: Vector, type: DeltaType): (string | null)[] {
  const bytesAt = bytesOf(jsonPrinter(vector.data[0]!, type))
  return Array.from({ length: vector.length }, (_, row) => bytesAt(row)?.toString() ?? null)
}

test('the keys of a map are strings, and its null values stay', () => {
  const entries = new Struct<{ key: Int32; value: Utf8 }>([new Field('key', new Int32()), new Field('value', new Utf8(), true)])
  const map = new Map<number, string | null>().set(1, 'a').set(2, null)
  const maps = vectorFromArray([map, null, new Map()], new Map_(new Field('entries', entries)))
  assert.deepEqual(printed(maps, { kind: 'map', key: primitive('integer'), value: primitive('string') }), [
    '{"1":"a","2":null}',
    null,
    '{}',
  ])
})

test('a cell that is printed from its bytes has the text of its value', () => {
  const random = createHash('shake256', { outputLength: 8 * 20_000 }).digest()
  const longs = new BigInt64Array(new Uint8Array(random).buffer).map((value, i) => value >> BigInt(i % 64))
  longs.set([-(2n ** 63n), 2n ** 63n - 1n, 2n ** 52n - 1n, 2n ** 52n, 999_999n, 1000n])
  const numbers = Array.from(longs, Number)
  const doubles = [-0, NaN, -Infinity, 1e21, 1e-7, ...numbers.map((value, i) => value / 10 ** (i % 23))]
  const texts = numbers.map((_, i) => random.toString(i % 2 === 0 ? 'latin1' : 'utf8', i, i + (i % 40)))
  const columns: readonly (readonly [string, Vector])[] = [
    ['long', makeVector(longs)],
    ['integer', makeVector(Int32Array.from(numbers))],
    ['short', makeVector(Int16Array.from(numbers))],
    ['byte', makeVector(Int8Array.from(numbers))],
    ['double', makeVector(Float64Array.from(doubles))],
    ['boolean', vectorFromArray([true, null, false, true], new Bool())],
    ['string', vectorFromArray([null, '\uFEFF\u2028\x7f😀', '"'.repeat(2 ** 20 + 1), ...texts], new Utf8())],
    ['date', makeVector({ type: new DateDay(), data: Int32Array.from(numbers) })],
    ['timestamp', makeVector({ type: new TimestampMicrosecond('UTC'), data: longs })],
    ['timestamp_ntz', makeVector({ type: new TimestampMicrosecond(), data: longs.map(value => (value / 1000n) * 1000n) })],
  ]
  for (const [name, vector] of columns) {
    const [cellAt, text] = [cellReader(vector), jsonText(primitive(name))]
    for (const [row, found] of printed(vector, primitive(name)).entries())
      assert.equal(found, cellAt(row) === null ? null : text(cellAt(row)), name)
  }
})

test('rows beyond the number that the log states are no records, because their offsets belong to the next file', async () => {
  const places = [
    { ...place, last: 101 },
    { ...place, first: 102, last: 102 },
  ]
  const found = await parquet.rowsAsRecords({
    files: [await numbered(0, 4), await numbered(9, 1)],
    places,
    shape: { ...shape, value: 'id' },
    ...whole,
  })
  assert.deepEqual(
    messages(found).map(([offset, , , id]) => `${offset}:${id}`),
    ['100:0', '101:1', '102:9'],
  )
})

test('a partition column can have the time, and an impossible time is that of the file', async () => {
  const fields = [field('at', 'timestamp'), field('nanos', 'long'), field('empty', 'string')]
  const places = [{ ...place, partitionValues: { at: '1970-01-01 00:00:07', nanos: '1767323045123456789', empty: '' } }]
  const read = async (timestamp: string) =>
    messages(
      await parquet.rowsAsRecords({
        files: [await numbered(1, 1)],
        places,
        shape: { fields, key: null, value: null, timestamp },
        ...whole,
      }),
    )
  assert.deepEqual(await read('at'), [[100, 7000, null, '{"at":"1970-01-01T00:00:07.000Z","nanos":1767323045123456789}']])
  assert.equal((await read('nanos'))[0]![1], 5000)
})
