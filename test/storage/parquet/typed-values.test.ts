/** JSON values become typed columns of a data file, and come back byte for byte. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { lastOffset } from '../../../protocol/records/batch.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { KeyOffsets } from '../../../storage/parquet/key-offsets.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import type { ValueField } from '../../../storage/values/schema-growth.ts'
import { plainFile } from './sample-records.ts'
import { fc } from '../../support/fast-check.ts'

const parquet = new InlineParquet()
const all = { fromOffset: 0, endOffset: Number.MAX_SAFE_INTEGER }

type Value = string | null

function batchesOf(values: readonly Value[], baseOffset = 0): Uint8Array[] {
  const records = values.map((value, i) => ({
    timestamp: 1000 + i,
    key: Buffer.from(`k${i}`),
    value: value === null ? null : Buffer.from(value),
  }))
  return [encodeBatch({ baseOffset, records })]
}

async function encode(values: readonly Value[], baseOffset = 0, table: readonly ValueField[] = [], rowGroupRows = 1000) {
  let added: readonly ValueField[] = []
  for (let attempt = 1; ; attempt++) {
    const options = { table, added, columnsMax: 200, isFixed: attempt > 3 }
    const file = await parquet.encode({
      ...all,
      batches: batchesOf(values, baseOffset),
      compression: 'zstd',
      rowGroupRows,
      values: options,
    })
    if (file.values!.isFinal) return { ...file, bytes: joinBody(file.parquet!) }
    added = file.values!.added
  }
}

async function valuesIn(file: Uint8Array | readonly Uint8Array[], maxBytes = 1e7): Promise<Value[]> {
  const values: Value[] = []
  for (let fromOffset = 0, done = false; !done;) {
    const part = await parquet.decode({ file, fromOffset, maxBytes })
    values.push(...plainFile(part).map(({ value }) => (value === null ? null : Buffer.from(value, 'hex').toString())))
    done = part.done
    if (!done) fromOffset = lastOffset(part.batches.at(-1)!, 0) + 1
  }
  return values
}

const documents: readonly Value[] = [
  '{"user":"u1","amount":3.5,"at":{"city":"Köln","zip":null},"ok":true,"n":9007199254740993}',
  '{"user": "u2", "amount": 7.0, "tags": ["a", {"b": 1}]}',
  'no JSON',
  null,
  '',
  '{"user":"<\\u00e9>","amount":1e400,"ok":false}',
  '{"at":{"city":"x"},"user":null}',
  '{}',
]

test('values of every kind come back byte for byte, from one row group or many, at once or in parts', async () => {
  for (const rowGroupRows of [1, 3, 1000]) {
    const file = await encode(documents, 0, [], rowGroupRows)
    assert.deepEqual(await valuesIn(file.bytes), documents)
    assert.deepEqual(await valuesIn(file.bytes, 1), documents)
    assert.equal(file.nullCounts.value + file.nullTemplates! - file.rows, 1, 'tombstones')
  }
})

test('arbitrary documents come back', async () => {
  const value = fc.oneof(
    { weight: 5, arbitrary: fc.dictionary(fc.constantFrom('a', 'b', 'c'), fc.jsonValue({ maxDepth: 3 })).map(one => JSON.stringify(one)) },
    fc.json(),
    fc.string(),
    fc.constant(null),
  )
  await fc.assert(
    fc.property(fc.array(value, { minLength: 1, maxLength: 30 }), fc.integer({ min: 1, max: 40 }), async (values, rows) => {
      const expected = values.map(one => (one === null ? null : Buffer.from(one).toString()))
      assert.deepEqual(await valuesIn((await encode(values, 0, [], rows)).bytes), expected)
    }),
    { numRuns: 40 },
  )
})

test('files with different columns are merged, with and without templates', async () => {
  const first = await encode(documents)
  const table = first.values!.added
  const second = await encode(['{"user":"u3","new":{"x":1}}', '{"amount":"n/a"}'], 100, table)
  const plain = await parquet.encode({ ...all, batches: batchesOf(['{"user":"u4"}', null], 200), compression: 'zstd' })
  const files = [first.bytes, second.bytes, joinBody(plain.parquet!)]
  const merged = await parquet.mergeByOffset({ files, compression: 'zstd', rowGroupRows: 4 })
  const expected = [...documents, '{"user":"u3","new":{"x":1}}', '{"amount":"n/a"}', '{"user":"u4"}', null]
  assert.deepEqual(await valuesIn(joinBody(merged.parquet!)), expected)
  // Offsets that interleave are put in order.
  assert.deepEqual(await valuesIn([files[1]!, files[2]!, files[0]!]), expected)
})

test('compaction by key drops tombstones, and no message whose value is in columns', async () => {
  const file = await encode(['{"a":1}', null, 'text', '{"b":"x"}'])
  const { memory: keys } = KeyOffsets.create(10, 1 << 20, new SimEnv(1))
  await parquet.collectKeys({ files: [file.bytes], keys, fromOffset: 0, endOffset: 4 })
  const counts = await parquet.countSuperseded({ file: file.bytes, keys, endOffset: 4, withTombstones: true })
  assert.deepEqual(counts, { superseded: 0, tombstones: 1 })
  const merged = await parquet.mergeByKey({ files: [file.bytes], compression: 'zstd', keys, endOffset: 4, dropTombstones: true })
  assert.deepEqual(await valuesIn(joinBody(merged.parquet!)), ['{"a":1}', 'text', '{"b":"x"}'])
})

test('a column that was declared as DOUBLE takes whole numbers and fractions', async () => {
  const values = ['{"amount":3}', '{"amount":3.5}', '{"amount":-0.07}', '{"amount":1e21}']
  const file = await encode(values, 0, [{ name: 'amount', type: 'double' }])
  assert.equal(file.values!.valuesAsBytes, 1)
  assert.deepEqual(await valuesIn(file.bytes), values)
})

test('strings come back whether they repeat or not', async () => {
  for (const distinct of [1, 2, 300, 5000]) {
    const values = Array.from({ length: 5000 }, (_, i) =>
      JSON.stringify({ a: i % 7 === 3 ? null : { b: (i % distinct).toString(3).slice(1) } }),
    )
    assert.deepEqual(await valuesIn((await encode(values, 0, [], 5000)).bytes), values)
  }
})

test('columns that were declared as TIMESTAMP and DATE take strings; other spellings come back too', async () => {
  const fitting = [
    '{"at":"2026-03-01T10:00:00.123Z","day":"2026-03-01"}',
    '{"at":"1969-12-31T23:59:59.999Z","day":null}',
    '{"at":"2026-03-01T10:00:00+01:00"}',
    '{"at":"2026-03-01T10:00:00.123456Z"}',
  ]
  const asBytes = ['{"day":"2026-02-30"}', '{"at":"soon"}', '{"at":"x']
  const file = await encode([...fitting, ...asBytes], 0, [
    { name: 'at', type: 'timestamp' },
    { name: 'day', type: 'date' },
  ])
  assert.equal(file.values!.valuesAsBytes, asBytes.length)
  assert.deepEqual(await valuesIn(file.bytes), [...fitting, ...asBytes])
})
