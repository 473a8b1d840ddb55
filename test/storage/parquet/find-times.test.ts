import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf, join } from '../../../storage/parquet/format/footer.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { fc } from '../../support/fast-check.ts'

const parquet = new InlineParquet()

interface Row {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
}

async function fileOf(rows: readonly Row[], rowGroupRows: number, value = Buffer.alloc(1)): Promise<Uint8Array> {
  const sorted = rows.toSorted((a, b) => a.partition - b.partition)
  const batches = sorted.map(({ offset, timestamp }) => encodeBatch({ baseOffset: offset, records: [{ timestamp, key: null, value }] }))
  const runs = Array.from(
    Map.groupBy(sorted, row => row.partition),
    ([partition, { length }]) => ({ partition, batches: length }),
  )
  return joinBody((await parquet.encode({ batches, runs, rowGroupRows, compression: 'none' })).parquet!)
}

test('searches agree with a scan of all rows, whatever the order of times and row groups', async () => {
  const someRows = fc.array(fc.record({ partition: fc.nat(2), timestamp: fc.integer({ min: -1, max: 20 }) }), {
    minLength: 2,
    maxLength: 40,
    size: 'max',
  })
  const query = fc.record({
    partitionColumn: fc.nat(3),
    fromOffset: fc.nat(25),
    time: fc.oneof(fc.nat(21), fc.constant('newest' as const)),
  })
  const property = fc.property(
    someRows,
    fc.array(query, { minLength: 5 }),
    fc.integer({ min: 1, max: 9 }),
    async (given, queries, groupRows) => {
      const rows = given.map((row, offset) => ({ ...row, offset }))
      const expected = queries.map(({ partitionColumn, fromOffset, time }) => {
        const visible = rows.filter(({ partition, offset }) => partition === partitionColumn && offset >= fromOffset)
        const fromMs = time === 'newest' ? Math.max(...visible.map(({ timestamp }) => timestamp)) : time
        const row = visible.find(({ timestamp }) => timestamp >= fromMs)
        return row === undefined ? null : { offset: row.offset, timestampMs: row.timestamp }
      })
      const halves = await Promise.all(
        [1, 0].map(rest =>
          fileOf(
            rows.filter(({ offset }) => offset % 2 === rest),
            groupRows,
          ),
        ),
      )
      for (const file of [await fileOf(rows, groupRows), join(halves, null)])
        assert.deepEqual(await parquet.findTimes({ file, queries }), expected)
    },
  )
  await fc.assert(property, { numRuns: 60 })
})

test('a search reads the footer, and two columns of one row group', async () => {
  const rows = Array.from({ length: 1000 }, (_, n) => ({ partition: n % 2, offset: n >> 1, timestamp: n >> 1 }))
  const bytes = await fileOf(rows, 50, Buffer.alloc(2000))
  assert.equal(footerOf(bytes).rowGroups.length, 20)
  for (const [time, offset] of [
    [0, 0],
    [333, 333],
    ['newest', 499],
  ] as const) {
    const reads: number[] = []
    const file = { size: bytes.length, read: async (start: number, end: number) => (reads.push(end - start), bytes.slice(start, end)) }
    assert.deepEqual(await parquet.findTimes({ file, queries: [{ time, fromOffset: 0, partitionColumn: 1 }] }), [
      { offset, timestampMs: offset },
    ])
    assert.equal(reads.length, 2)
    assert.ok(reads[1]! < 2000, `${reads[1]} bytes`)
  }
})
