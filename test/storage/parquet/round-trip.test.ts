import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffset, lastOffset } from '../../../protocol/records/batch.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { anyBatches, plainBatches, plainFile, plainRecords, utf8 } from './sample-records.ts'
import type { PlainRecord } from './sample-records.ts'
import { fc } from '../../support/fast-check.ts'

const parquet = new InlineParquet()
const all = { fromOffset: 0, endOffset: Number.MAX_SAFE_INTEGER }

test('P6: records come back equal, through any codec, row group size and read size', async () => {
  await fc.assert(
    fc.property(
      anyBatches,
      fc.constantFrom('none', 'snappy', 'zstd'),
      fc.integer({ min: 1, max: 40 }),
      fc.constantFrom(1, 200, 100_000),
      fc.constantFrom('none', 'gzip', 'snappy', 'lz4', 'zstd'),
      async (batches, compression, rowGroupRows, maxBytes, codec) => {
        const expected = plainRecords(batches)
        const file = await parquet.encode({ ...all, batches, compression, rowGroupRows })
        assert.deepEqual(file.unreadable, [])
        assert.equal(file.rows, expected.length)
        assert.equal(file.minOffset, expected[0]!.offset)
        assert.equal(file.maxOffset, expected.at(-1)!.offset)
        const actual: PlainRecord[] = []
        for (let fromOffset = 0, done = false; !done;) {
          const part = await parquet.decode({
            file: joinBody(file.parquet!),
            fromOffset,
            maxBytes,
            compression: codec,
            batchBytesTarget: 300,
          })
          actual.push(...plainFile(part))
          done = part.done
          if (!done) fromOffset = lastOffset(part.batches.at(-1)!, 0) + 1
        }
        assert.deepEqual(actual, expected)
      },
    ),
    { numRuns: 60 },
  )
})

test('a window of offsets is encoded and decoded, in the middle of batches', async () => {
  const batches = plainBatches(10, 10)
  const file = await parquet.encode({ batches, fromOffset: 15, endOffset: 42, compression: 'snappy', rowGroupRows: 10 })
  assert.deepEqual([file.rows, file.minOffset, file.maxOffset], [27, 15, 41])
  const part = await parquet.decode({ file: joinBody(file.parquet!), fromOffset: 21, endOffset: 33, maxBytes: 1e6 })
  assert.deepEqual(plainFile(part), plainRecords(batches).slice(21, 33))
  assert.equal(part.done, true)
  const none = await parquet.decode({ file: joinBody(file.parquet!), fromOffset: 42, maxBytes: 1e6 })
  assert.deepEqual(none, { batches: [], done: true })
})

test('P6: records without headers and nulls, which are encoded many at a time, come back equal', async () => {
  const record = fc.record({
    timestamp: fc.oneof(fc.integer({ min: 0, max: 5 }), fc.integer({ min: 0, max: 2 ** 45 })),
    key: fc.uint8Array({ maxLength: 20 }),
    value: fc.uint8Array({ maxLength: 400 }),
  })
  await fc.assert(
    fc.property(
      fc.array(record, { minLength: 1, maxLength: 60 }),
      fc.boolean(),
      fc.constantFrom(1, 70, 700, 100_000),
      fc.constantFrom(100, 300, 100_000),
      async (records, hasKeys, maxBytes, batchBytesTarget) => {
        const batches = [encodeBatch({ baseOffset: 7, records: records.map(one => (hasKeys ? one : { ...one, key: null })) })]
        const file = joinBody((await parquet.encode({ ...all, batches, compression: 'none' })).parquet!)
        const actual: PlainRecord[] = []
        for (let fromOffset = 0, done = false; !done;) {
          const part = await parquet.decode({ file, fromOffset, maxBytes, batchBytesTarget })
          // Only a single record may exceed the target.
          for (const batch of part.batches) assert.ok(batch.length < batchBytesTarget + 1000 || plainRecords([batch]).length === 1)
          actual.push(...plainFile(part))
          done = part.done
          if (!done) fromOffset = lastOffset(part.batches.at(-1)!, 0) + 1
        }
        assert.deepEqual(actual, plainRecords(batches))
      },
    ),
    { numRuns: 200 },
  )
})

test('rows come back equal where keys and values have several pages that end at different rows', async () => {
  const bytes = (seed: number, length: number): Uint8Array => new Uint8Array(length).map((_, i) => ((i * 31) ^ seed) >> 1)
  const batches = Array.from({ length: 10 }, (_, b) => {
    const records = Array.from({ length: 300 }, (_, i) => ({
      timestamp: 1_700_000_000_000 + i,
      key: i % 11 === 0 ? null : bytes(i, (i * 7) % 1500),
      value: i % 13 === 0 ? null : bytes(b, (i * 37) % 3000),
      headers: i % 17 === 0 ? [{ key: utf8('h'), value: bytes(i, 3) }] : [],
    }))
    return encodeBatch({ baseOffset: b * 300, records })
  })
  const expected = plainRecords(batches)
  for (const compression of ['none', 'zstd'] as const) {
    const file = joinBody((await parquet.encode({ ...all, batches, compression })).parquet!)
    assert.equal(footerOf(file).rowGroups.length, 1)
    for (const maxBytes of [300_000, 1_400_000, 1e9]) {
      const actual: PlainRecord[] = []
      for (let fromOffset = 0, done = false; !done;) {
        const part = await parquet.decode({ file, fromOffset, maxBytes })
        actual.push(...plainFile(part))
        done = part.done
        if (!done) fromOffset = lastOffset(part.batches.at(-1)!, 0) + 1
      }
      assert.deepEqual(actual, expected, `${compression}, ${maxBytes} bytes at a time`)
    }
  }
})

test('a record of many megabytes comes back whole, even when the reader asked for one byte', async () => {
  const value = new Uint8Array(3_000_000).map((_, i) => (i * 7919) >> 5)
  const batches = [
    ...plainBatches(1, 3),
    encodeBatch({ baseOffset: 3, codec: 4, records: [{ timestamp: 5, key: null, value }] }),
    ...plainBatches(1, 3, 4),
  ]
  const file = await parquet.encode({ ...all, batches, compression: 'zstd', rowGroupBytes: 1_000_000 })
  assert.equal(footerOf(joinBody(file.parquet!)).rowGroups.length, 2)
  const part = await parquet.decode({ file: joinBody(file.parquet!), fromOffset: 3, maxBytes: 1 })
  assert.equal(part.batches.length, 1)
  assert.equal(part.done, false)
  assert.deepEqual(plainFile(part), plainRecords([batches[1]!]))
  const rest = await parquet.decode({ file: joinBody(file.parquet!), fromOffset: 4, maxBytes: 1e6 })
  assert.deepEqual(plainFile(rest), plainRecords([batches[2]!]))
})

test('reading stops at the bytes asked for and is done exactly at the end', async () => {
  const batches = plainBatches(20, 50)
  const file = await parquet.encode({ ...all, batches, compression: 'snappy' })
  const part = await parquet.decode({ file: joinBody(file.parquet!), fromOffset: 0, maxBytes: 5000, batchBytesTarget: 1000 })
  const bytes = part.batches.reduce((sum, batch) => sum + batch.length, 0)
  assert.ok(bytes >= 5000 && bytes < 6100, `${bytes} bytes`)
  assert.equal(part.done, false)
  const whole = await parquet.decode({ file: joinBody(file.parquet!), fromOffset: 0, maxBytes: 1e6 })
  const exact = whole.batches.reduce((sum, batch) => sum + batch.length, 0)
  assert.equal((await parquet.decode({ file: joinBody(file.parquet!), fromOffset: 0, maxBytes: exact })).done, true)
})

test('offsets further apart than a batch can say become two batches', async () => {
  const batches = [plainBatches(1, 1, 5)[0]!, plainBatches(1, 1, 5_000_000_000)[0]!]
  const file = await parquet.encode({ ...all, batches, compression: 'none' })
  const part = await parquet.decode({ file: joinBody(file.parquet!), fromOffset: 0, maxBytes: 1e6 })
  assert.deepEqual(
    part.batches.map(batch => baseOffset(batch, 0)),
    [5, 5_000_000_000],
  )
  assert.deepEqual(plainFile(part), plainRecords(batches))
})

test('valid header keys are stored readably, others escaped', async () => {
  const headers = [
    { key: 'größe', value: null },
    { key: new Uint8Array([0xc3, 0x28]), value: utf8('x') },
    { key: '\uFFFDff', value: utf8('') },
  ]
  const batches = [encodeBatch({ baseOffset: 0, records: [{ timestamp: 0, key: null, value: null, headers }] })]
  const file = await parquet.encode({ ...all, batches, compression: 'none' })
  const raw = Buffer.from(joinBody(file.parquet!))
  assert.ok(raw.includes('größe'))
  assert.ok(raw.includes('\uFFFDc328'))
  assert.ok(raw.includes(`\uFFFD${Buffer.from('\uFFFDff').toString('hex')}`))
})
