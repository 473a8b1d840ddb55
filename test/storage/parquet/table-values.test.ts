/** Rows of other programs have the values that Spark reads, whatever names and types their files have. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Binary, Bool, Decimal, Field, FixedSizeBinary, Float32, Float64, Int32, Int64, List, Map_, Struct } from 'apache-arrow'
import { TimeUnit, Timestamp, Uint32, Uint64, Utf8, Vector, makeData, vectorFromArray } from 'apache-arrow'
import { recordsOf } from '../../../protocol/records/record.ts'
import { checkpointChunks, checkpointCommit } from '../../../storage/delta/checkpoint-file.ts'
import { LogState } from '../../../storage/delta/log-state.ts'
import { binary } from '../../../storage/parquet/format/footer-structs.ts'
import { concatenate, footerBytes, footerOf } from '../../../storage/parquet/format/footer.ts'
import { i32Field, i64Field, patched } from '../../../storage/parquet/format/thrift-compact.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { array, documents, edited, field, fileOf, place, shapeOf, struct, typeOf, wholeTopic } from './foreign-tables.ts'

const parquet = new InlineParquet()
const ints = (...values: (number | null)[]) => vectorFromArray(values, new Int32())
const longs = (value: bigint) => vectorFromArray([value], new Int64())
const texts = (...values: string[]) => vectorFromArray(values, new Utf8())
const bytes = (...values: number[][]) =>
  vectorFromArray(
    values.map(value => Uint8Array.from(value)),
    new Binary(),
  )
const time = (unit: TimeUnit, ticks: bigint) => new Vector([makeData({ type: new Timestamp(unit), data: BigInt64Array.of(ticks) })])
const decimal = (unscaled: number, scale: number) =>
  new Vector([
    makeData({ type: new Decimal(scale, 9), length: 1, data: Uint32Array.of(unscaled, unscaled >> 31, unscaled >> 31, unscaled >> 31) }),
  ])
const point = new Struct([new Field('X', new Int32(), true), new Field('y', new Int32(), true)])
const points = vectorFromArray([[{ X: 1, y: 2 }]], new List(new Field('element', point, true)))
const id = (value: number) => ({ 9: i32Field(value) })

/** Nanoseconds of the day, and the Julian day. */
function int96File(nanos: bigint, day: number): Uint8Array {
  const value = Buffer.alloc(12)
  value.writeBigInt64LE(nanos)
  value.writeInt32LE(day, 8)
  return edited(fileOf({ at: vectorFromArray([value], new FixedSizeBinary(12)) }), { at: { 1: i32Field(3), 2: null } })
}

test('columns and nested fields are found without regard to case, and the exact name wins', async () => {
  const file = fileOf({ ID: ints(1), name: texts('exact'), NAME: texts('other'), Points: points })
  const fields = [field('id', 'integer'), field('name', 'string'), field('points', array(struct(field('x', 'long'), field('z', 'string'))))]
  assert.deepEqual(await documents(file, fields), ['{"id":1,"name":"exact","points":[{"x":1}]}'])
  await assert.rejects(documents(file, [field('Name', 'string')]), /several columns of a file fit "Name"/)
})

test('in mode id, field ids count and names do not', async () => {
  const file = edited(fileOf({ a: ints(1), b: ints(2), c: ints(3), points }), {
    a: id(2),
    b: id(1),
    c: id(9),
    points: id(4),
    X: id(6),
    y: id(5),
  })
  const fields = [
    field('a', 'integer', { id: 1 }),
    field('b', 'integer', { id: 2 }),
    field('c', 'integer', { id: 3 }),
    field('list', array(struct(field('X', 'integer', { id: 5 }), field('y', 'integer', { id: 7 }))), { id: 4 }),
  ]
  assert.deepEqual(await documents(file, fields), ['{"a":2,"b":1,"list":[{"X":2}]}'])
  assert.deepEqual(await documents(file, [field('a', 'integer')]), ['{"a":1}'])
  assert.deepEqual(await documents(fileOf({ a: ints(1) }), fields), ['{"a":1}'])
  await assert.rejects(documents(fileOf({ other: ints(1) }), fields), /no field ids/)
})

test('values have the type of the table', async () => {
  const cases = [
    ['decimal(20,0)', vectorFromArray([2n ** 64n - 1n], new Uint64()), '18446744073709551615'],
    ['long', vectorFromArray([2 ** 32 - 1], new Uint32()), '4294967295'],
    ['decimal(12,2)', ints(-7), '-7.00'],
    ['decimal(20,4)', decimal(-125, 2), '-1.2500'],
    ['decimal(9,1)', decimal(120, 2), '1.2'],
    ['long', decimal(12, 0), '12'],
    ['double', decimal(-125, 2), '-1.25'],
    ['double', vectorFromArray([0.1], new Float32()), '0.10000000149011612'],
    ['float', vectorFromArray([0.1], new Float64()), '0.1'],
    ['double', longs(3n), '3'],
    ['long', vectorFromArray([3], new Float64()), '3'],
    ['short', longs(-3n), '-3'],
    ['string', bytes([104, 105]), '"hi"'],
    ['string', vectorFromArray([Uint8Array.of(104, 105)], new FixedSizeBinary(2)), '"hi"'],
    ['string', vectorFromArray([true], new Bool()), '"true"'],
    ['binary', texts('hi'), '"aGk="'],
    ['date', ints(1), '"1970-01-02"'],
    ['timestamp', longs(1n), '"1970-01-01T00:00:00.000001Z"'],
    ['timestamp', time(TimeUnit.MILLISECOND, 1n), '"1970-01-01T00:00:00.001Z"'],
    ['timestamp_ntz', time(TimeUnit.NANOSECOND, -1n), '"1969-12-31T23:59:59.999999"'],
    ['timestamp_ntz', time(TimeUnit.NANOSECOND, 1384n), '"1970-01-01T00:00:00.000001"'],
    ['timestamp', time(TimeUnit.MICROSECOND, 2n ** 63n - 1n), '"+294247-01-10T04:00:54.775807Z"'],
    ['timestamp', time(TimeUnit.MICROSECOND, -(2n ** 63n)), '"-290308-12-21T19:59:05.224192Z"'],
    ['long', time(TimeUnit.MILLISECOND, 5n), '5'],
  ] as const
  for (const [type, v, text] of cases)
    assert.deepEqual(await documents(fileOf({ v }), [field('v', type)]), [`{"v":${text}}`], `${type} ${text}`)
  assert.deepEqual(await documents(fileOf({ v: ints(null) }), [field('v', array('string'))]), ['{}'])

  const entries = new Struct<{ key: Binary; value: Int32 }>([new Field('key', new Binary(), false), new Field('value', new Int32(), true)])
  const pairs = vectorFromArray([new Map([[Uint8Array.of(107), 5]])], new Map_(new Field('entries', entries, false)))
  const map = { kind: 'map', key: typeOf('string'), value: typeOf('decimal(11,1)') } as const
  assert.deepEqual(await documents(fileOf({ pairs }), [field('pairs', map)]), ['{"pairs":{"k":5.0}}'])
})

test('a value that the type of the table cannot hold is an error that names the column', async () => {
  const cases = [
    ['integer', longs(2n ** 31n)],
    ['long', vectorFromArray([1.5], new Float64())],
    ['decimal(9,1)', decimal(125, 2)],
    ['long', texts('1,"admin":true')],
    ['boolean', ints(1)],
    ['string', points],
    [struct(field('x', 'long')), ints(1)],
  ] as const
  for (const [type, v] of cases)
    await assert.rejects(documents(fileOf({ v }), [field('v', type)]), { name: 'ParquetFormatError', message: /column "v"/ })
})

test('INT96 is exact in every year, also with nanoseconds', async () => {
  const read = (nanos: bigint, day: number) => documents(int96File(nanos, day), [field('at', 'timestamp')])
  assert.deepEqual(await read(86_399_999_999_999n, 5_373_484), ['{"at":"9999-12-31T23:59:59.999999Z"}'])
  assert.deepEqual(await read(1384n, 2_440_588), ['{"at":"1970-01-01T00:00:00.000001Z"}'])
})

test('a leading U+FEFF stays in values and names, and bytes that are not UTF-8 are replaced', async () => {
  const file = edited(fileOf({ a: texts('\uFEFFx'), points }), { a: { 4: binary('\uFEFFa') }, X: { 4: binary('\uFEFFy') } })
  const fields = [field('\uFEFFa', 'string'), field('points', array(struct(field('\uFEFFy', 'integer'), field('y', 'integer'))))]
  assert.deepEqual(await documents(file, fields), ['{"\uFEFFa":"\uFEFFx","points":[{"\uFEFFy":1,"y":2}]}'])
  const halves = edited(fileOf({ v: bytes([97, 0xc3], [0xa4]) }), { v: { 6: i32Field(0) } })
  assert.deepEqual(await documents(halves, [field('v', 'string')]), ['{"v":"a\uFFFD"}', '{"v":"\uFFFD"}'])
})

test('partition values are printed as values from a file, and win over a column in the file', async () => {
  const file = fileOf({ n: ints(1) })
  const cases = [
    ['binary', 'hä', '"aMOk"'],
    ['string', '\uFEFF 1', '"\uFEFF 1"'],
    ['double', 'inf', '"Infinity"'],
    ['double', '-Infinity', '"-Infinity"'],
    ['double', '1.0E10', '10000000000'],
    ['float', 'NaN', '"NaN"'],
    ['float', '0.10000000149011612', '0.1'],
    ['long', '+007', '7'],
    ['long', '-9223372036854775808', '-9223372036854775808'],
    ['integer', '2021.0', '2021'],
    ['decimal(38,18)', '0E-18', '0.000000000000000000'],
    ['decimal(5,2)', '-.5', '-0.50'],
    ['boolean', 'True', 'true'],
    ['date', '0001-1-2', '"0001-01-02"'],
    ['timestamp', '2026-01-02T03:04:05.123456789+01:00', '"2026-01-02T02:04:05.123456Z"'],
    ['timestamp_ntz', '2026-01-02 03:04', '"2026-01-02T03:04:00.000"'],
  ] as const
  for (const [type, p, text] of cases) assert.deepEqual(await documents(file, [field('P', type)], { p }), [`{"P":${text}}`], p)
  assert.deepEqual(await documents(file, [field('n', 'integer')], { n: '2' }), ['{"n":2}'])
  for (const [type, p] of [
    ['long', '1.5'],
    ['date', '2026-02-30'],
    ['double', '0x10'],
    ['boolean', '1'],
  ] as const)
    await assert.rejects(documents(file, [field('p', type)], { p }), /partition value .* of the column "p"/)
})

test('a partition value in a checkpoint keeps its leading U+FEFF', () => {
  const partitionValues = { a: '\uFEFFx', b: null }
  const state = new LogState()
  state.apply(() => ({
    protocol: { minReaderVersion: 1, minWriterVersion: 2 },
    metadata: {
      id: 'a',
      format: { provider: 'parquet', options: {} },
      schemaString: '{}',
      partitionColumns: ['a', 'b'],
      configuration: {},
    },
    adds: [{ path: 'f', partitionValues, size: 1, modificationTime: 1, dataChange: true }],
  }))
  const adds = [...checkpointChunks(state, 0, 100)].flatMap(ipc => checkpointCommit(ipc, 'checkpoint').adds)
  assert.deepEqual({ ...adds[0]!.partitionValues }, partitionValues)
})

test('keys, times and comparisons of rewrites use the same values', async () => {
  const fields = [field('k', 'string'), field('at', 'timestamp')]
  const before = fileOf({ K: bytes([0xef, 0xbb, 0xbf, 97]), AT: longs(7_000_999n) })
  const after = fileOf({ k: texts('\uFEFFa'), at: time(TimeUnit.MICROSECOND, 7_000_999n) })
  const shape = shapeOf(fields, { key: 'k', timestamp: 'at' })
  const [record] = recordsOf((await parquet.rowsAsRecords({ ...wholeTopic, files: [before], places: [place], shape })).batches[0]!)
  assert.deepEqual([Buffer.from(record!.key!).toString(), record!.timestamp], ['\uFEFFa', 7000])
  assert.equal(await parquet.newestTime({ file: before, field: fields[1]!, place }), 7000)
  const { files, deleted } = await parquet.matchRows({
    files: [before, after],
    before: [{ input: 0, rows: 1, partitionValues: {}, first: 5, offsets: null }],
    after: [{ input: 1, rows: 1, partitionValues: {}, sameAs: null }],
    fieldsBefore: fields,
    fieldsAfter: fields,
    sharesOffsets: false,
    key: 'k',
    next: 6,
  })
  assert.deepEqual([files[0]!.first, deleted], [5, null])
})

test('the rows of a file are those of its row groups, whatever total its footer has', async () => {
  const file = fileOf({ n: ints(1, 2) })
  assert.equal(
    await parquet.countRows({ file: concatenate([file, ...footerBytes(patched(footerOf(file).metadata, { 3: i64Field(0) }))]) }),
    2,
  )
})

test('rows that are appended to a topic get the names and types of its table, in records and in the new file', async () => {
  const append = async (file: Uint8Array, fields: ReturnType<typeof field>[]) => {
    const placement = { keptBelow: new Float64Array(1), filePartition: null, defaultPartition: 0 }
    const layout = { rowGroup: 0, nextOffsets: new Map([[0, 0]]), timestampMs: 1, sharesFiles: true, compression: 'none' } as const
    const { withoutKey } = await parquet.countNewRows({ file, ...placement })
    const written = concatenate((await parquet.numberRows({ file, fields, ...placement, ...layout })).files[0]!.parquet!)
    const { batches } = await parquet.decode({ file: written, fromOffset: 0, endOffset: 1, maxBytes: 1e6 })
    const value = Buffer.from(recordsOf(batches[0]!)[0]!.value!).toString()
    assert.deepEqual(await documents(written, fields), [value])
    return { withoutKey, value, columns: footerOf(written).columns.slice(-fields.length) }
  }
  const file = fileOf({ KEY: bytes([1]), Count: vectorFromArray([495n], new Uint64()), note: bytes([0xef, 0xbb, 0xbf, 104]), points })
  const fields = [
    field('count', 'decimal(20,0)'),
    field('note', 'string'),
    field(
      'points',
      array(struct(field('x', 'long'), field('tags', array('string')), field('ok', 'boolean'), field('sum', 'decimal(9,2)'))),
    ),
  ]
  const value = '{"count":495,"note":"\uFEFFh","points":[{"x":1}]}'
  assert.deepEqual(await append(file, fields), { withoutKey: 0, value, columns: ['count', 'note', 'points'] })
  assert.equal((await append(int96File(0n, 5_373_484), [field('at', 'timestamp')])).value, '{"at":"9999-12-31T00:00:00.000Z"}')
})
