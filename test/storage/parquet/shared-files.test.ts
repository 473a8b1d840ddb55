import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffset, lastOffset } from '../../../protocol/records/batch.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import type { EncodedFile } from '../../../storage/parquet/encode.ts'
import { decodeSlices, encodeSlices, slicesKey } from '../../../storage/parquet/file-slices.ts'
import type { FileSlice } from '../../../storage/parquet/file-slices.ts'
import { concatenate, fileMetaData, footerBytes, footerOf, join, keyValueOf } from '../../../storage/parquet/format/footer.ts'
import { patched, thriftType } from '../../../storage/parquet/format/thrift-compact.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import type { EncodeOptions } from '../../../storage/parquet/encode.ts'
import { anyBatches, plainBatches, plainFile, plainRecords } from './sample-records.ts'
import { fc } from '../../support/fast-check.ts'

const parquet = new InlineParquet()
const compression = 'zstd'

/** Batches of several partitions, by partition. */
type Partitions = ReadonlyMap<number, readonly Uint8Array[]>

async function encode(partitions: Partitions, layout: Partial<EncodeOptions> = {}): Promise<EncodedFile> {
  const runs = Array.from(partitions, ([partition, batches]) => ({ partition, batches: batches.length }))
  return await parquet.encode({ batches: [...partitions.values()].flat(), runs, compression, ...layout })
}

const bytesOf = (file: { readonly parquet: readonly Uint8Array[] | null }): Uint8Array => joinBody(file.parquet!)

async function rowsOf(file: Uint8Array | readonly Uint8Array[], partitionColumn: number) {
  return plainFile(await parquet.decode({ file, partitionColumn, fromOffset: 0, maxBytes: 1e9 }))
}

const anySlice = fc
  .record({
    step: fc.integer({ min: 1, max: 5000 }),
    rows: fc.integer({ min: 1, max: 2 ** 31 }),
    firstOffset: fc.integer({ min: 0, max: 1e14 }),
    gaps: fc.nat(),
    payloadBytes: fc.nat(),
    nullValues: fc.nat(),
    timestamps: fc.option(fc.record({ minMs: fc.integer({ min: -9e12, max: 9e12 }), span: fc.nat() })),
  })
  .map(({ step, gaps, timestamps, ...slice }) => ({
    ...slice,
    step,
    lastOffset: slice.firstOffset + slice.rows - 1 + gaps,
    timestamps: timestamps === null ? null : { minMs: timestamps.minMs, maxMs: timestamps.minMs + timestamps.span },
  }))

test('the text of slices says what they are, and a damaged one nothing or something harmless', async () => {
  await fc.assert(
    fc.property(fc.array(anySlice, { minLength: 1, maxLength: 20 }), fc.nat(), (drawn, cut) => {
      let partition = -1
      const slices: FileSlice[] = drawn.map(({ step, ...slice }) => ({ ...slice, partition: (partition += step) }))
      const text = encodeSlices(slices)
      assert.deepEqual(decodeSlices(text), slices)
      decodeSlices(text.slice(0, cut % text.length))
    }),
  )
  assert.equal(decodeSlices(''), null)
  assert.equal(decodeSlices('not slices'), null)
})

test('each partition of a shared file reads as it was written, whatever the row groups are', async () => {
  await fc.assert(
    fc.property(fc.array(anyBatches, { minLength: 1, maxLength: 4 }), fc.integer({ min: 1, max: 30 }), async (lists, rowGroupRows) => {
      const partitions: Partitions = new Map(lists.map((batches, i) => [i * 3, batches]))
      const file = await encode(partitions, { rowGroupRows })
      assert.deepEqual(
        file.slices.map(({ partition, rows }) => [partition, rows]),
        Array.from(partitions, ([partition, batches]) => [partition, plainRecords(batches).length]).filter(([, rows]) => rows! > 0),
      )
      if (file.parquet === null) return
      const slices = keyValueOf(footerOf(bytesOf(file)), slicesKey)
      assert.deepEqual(slices === null ? null : decodeSlices(slices), file.slices.length > 1 ? file.slices : null)
      for (const [partition, batches] of partitions) assert.deepEqual(await rowsOf(bytesOf(file), partition), plainRecords(batches))
      assert.deepEqual(await rowsOf(bytesOf(file), 1), [])
    }),
    { numRuns: 30 },
  )
})

test('limits of offsets hold for each partition, and unreadable batches name theirs', async () => {
  const damaged = plainBatches(1, 10)[0]!.slice(0, 80)
  const file = await parquet.encode({
    batches: [...plainBatches(2, 10), damaged, ...plainBatches(1, 10, 5)],
    runs: [
      { partition: 0, batches: 2, fromOffset: 5, endOffset: 15 },
      { partition: 1, batches: 0 },
      { partition: 2, batches: 2 },
    ],
    compression,
  })
  assert.deepEqual(
    file.slices.map(({ partition, firstOffset, lastOffset }) => [partition, firstOffset, lastOffset]),
    [
      [0, 5, 14],
      [2, 5, 14],
    ],
  )
  assert.deepEqual(
    file.unreadable.map(({ run, baseOffset: offset }) => [run, offset]),
    [[2, 0]],
  )
})

test('shared files are merged by partition, into one file or one for each block of partitions', async () => {
  const lists = new Map(Array.from({ length: 9 }, (_, partition) => [partition, plainBatches(6, 20, partition * 1000)]))
  const files: Uint8Array[] = []
  for (const part of [2, 0, 1]) {
    const some = new Map(Array.from(lists, ([partition, batches]) => [partition, batches.filter((_, i) => i % 3 === part)]))
    some.delete(part)
    files.push(bytesOf(await encode(some, { rowGroupRows: 50 })))
  }
  const expected = (partition: number) => plainRecords(lists.get(partition)!.filter((_, i) => i % 3 !== partition))
  for (const [blockPartitions, count] of [
    [Infinity, 1],
    [4, 3],
    [1, 9],
  ] as const) {
    const merged = await parquet.mergeShared({ files, blockPartitions, compression, rowGroupRows: 70 })
    assert.equal(merged.length, count)
    for (const partition of lists.keys()) {
      const file = merged.find(({ slices }) => slices.some(slice => slice.partition === partition))!
      assert.deepEqual(await rowsOf(bytesOf(file), partition), expected(partition))
    }
  }
  const fromOffsets = new Map([
    [3, 3050],
    [4, 9999],
  ])
  const [kept] = await parquet.mergeShared({ files, blockPartitions: Infinity, compression, fromOffsets })
  const [dropped] = await parquet.mergeShared({ files, blockPartitions: Infinity, compression, fromOffsets, droppedOnly: true })
  assert.deepEqual(
    await rowsOf(bytesOf(kept!), 3),
    expected(3).filter(({ offset }) => offset >= 3050),
  )
  assert.deepEqual(
    await rowsOf(bytesOf(dropped!), 3),
    expected(3).filter(({ offset }) => offset < 3050),
  )
  assert.deepEqual(
    dropped!.slices.map(({ partition }) => partition),
    [3, 4],
  )
})

test('rows that lie in no order are found by their columns', async () => {
  // Row groups of two files one after the other, as an OPTIMIZE leaves them, without our metadata.
  const older = await encode(
    new Map([
      [0, plainBatches(1, 30)],
      [7, plainBatches(1, 10, 500)],
    ]),
    { compression: 'none' },
  )
  const newer = await encode(
    new Map([
      [0, plainBatches(1, 30, 30)],
      [7, plainBatches(1, 10, 510)],
    ]),
    { compression: 'none' },
  )
  const file = join([bytesOf(newer), bytesOf(older)], null)
  const { slices } = await parquet.offsetRange({ file, withSlices: true })
  assert.deepEqual(
    slices!.map(({ partition, rows, firstOffset, lastOffset }) => [partition, rows, firstOffset, lastOffset]),
    [
      [0, 60, 0, 59],
      [7, 20, 500, 519],
    ],
  )
  assert.deepEqual(await rowsOf(file, 7), plainRecords(plainBatches(2, 10, 500)))
  assert.deepEqual((await rowsOf(file, 0)).length, 60)
})

test('slices that another program has copied into a file with another order are not believed', async () => {
  const lists = [
    [0, plainBatches(1, 30)],
    [7, plainBatches(1, 10, 500)],
  ] as const
  const { metadata } = footerOf(bytesOf(await encode(new Map(lists))))
  const reversed = join(await Promise.all(lists.toReversed().map(async list => bytesOf(await encode(new Map([list]))))), null)
  const copied = patched(footerOf(reversed).metadata, {
    [fileMetaData.keyValues]: metadata.get(fileMetaData.keyValues)!,
    [fileMetaData.createdBy]: { type: thriftType.binary, value: Buffer.from('parquet-cpp-arrow version 21.0.0') },
  })
  const file = concatenate([reversed, ...footerBytes(copied)])
  assert.notEqual(keyValueOf(footerOf(file), slicesKey), null)
  for (const [partition, batches] of lists) assert.deepEqual(await rowsOf(file, partition), plainRecords(batches))
})

test('a partition is read from small parts of a shared file', async () => {
  const partitions = new Map(Array.from({ length: 8 }, (_, partition) => [partition, plainBatches(1, 2000)]))
  const file = bytesOf(await encode(partitions, { rowGroupBytes: 64 * 1024 }))
  let bytes = 0
  const reader = {
    size: file.length,
    read: async (start: number, end: number) => {
      if (end < file.length) bytes += end - start
      return file.subarray(start, end)
    },
  }
  const { batches } = await parquet.decode({ file: reader, partitionColumn: 5, fromOffset: 0, maxBytes: 1e9 })
  assert.deepEqual([baseOffset(batches[0]!, 0), lastOffset(batches.at(-1)!, 0)], [0, 1999])
  assert.ok(bytes < file.length / 4, `${bytes} of ${file.length} bytes`)
})

test('short slices are merged by offset, whether their files follow each other, interleave or repeat rows', async () => {
  const lists = fc.array(anyBatches, { minLength: 2, maxLength: 4 })
  const parts = fc.array(fc.subarray([0, 1, 2], { minLength: 1 }), { minLength: 1, maxLength: 3 })
  await fc.assert(
    fc.property(lists, parts, fc.nat(), fc.boolean(), async (all, picks, cut, droppedOnly) => {
      const picked = (batches: readonly Uint8Array[], pick: readonly number[]) => batches.filter((_, i) => pick.includes(i % 3))
      const encoded = await Promise.all(picks.map(pick => encode(new Map(all.map((batches, i) => [i, picked(batches, pick)])))))
      const files = encoded.filter(({ rows }) => rows > 0).map(bytesOf)
      const records = all.map(batches => plainRecords(picked(batches, picks.flat())))
      const fromOffsets = new Map(records.map((own, i) => [i, own[cut % own.length]?.offset ?? 0]))
      const [merged] = await parquet.mergeShared({
        files,
        blockPartitions: Infinity,
        compression,
        fromOffsets,
        droppedOnly,
        rowGroupRows: 7,
      })
      const expected = records.map((own, i) => own.filter(({ offset }) => droppedOnly === offset < fromOffsets.get(i)!))
      assert.equal(merged?.rows ?? 0, expected.flat().length)
      if (merged !== undefined) for (const [i, own] of expected.entries()) assert.deepEqual(await rowsOf(bytesOf(merged), i), own)
    }),
    { numRuns: 30 },
  )
})
