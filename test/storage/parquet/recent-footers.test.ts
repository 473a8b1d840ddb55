import assert from 'node:assert/strict'
import { test } from 'node:test'
import { joinBody } from '../../../storage/objects/keys.ts'
import { rangeReaderOf, readFooter } from '../../../storage/parquet/byte-source.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { recentFooter } from '../../../storage/parquet/recent-footers.ts'
import { plainBatches, plainFile, plainRecords } from './sample-records.ts'

const parquet = new InlineParquet()
const batches = plainBatches(160, 2)
const footerOf = (file: Uint8Array) => readFooter(rangeReaderOf(file), recentFooter)

/** A file with a row group for each batch. */
async function fileOf(from: number, count: number) {
  const some = batches.slice(from, from + count)
  const written = await parquet.encode({ batches: some, compression: 'none', rowGroupRows: 2 })
  return { file: joinBody(written.parquet!), records: plainRecords(some) }
}

test('a large footer is parsed once, and outlives the bytes from which it was read', async () => {
  const { file, records } = await fileOf(0, 120)
  const copy = file.slice()
  const footer = await footerOf(copy)
  copy.fill(0)
  assert.ok((await footerOf(file)) === footer)
  assert.deepEqual(plainFile(await parquet.decode({ file, fromOffset: 0, maxBytes: 1e9 })), records)
})

test('files with similar footers are read at once', async () => {
  const files = [await fileOf(40, 100), await fileOf(41, 100)]
  const read = async ({ file, records }, fromOffset: number) =>
    assert.deepEqual(plainFile(await parquet.decode({ file, fromOffset, maxBytes: 1e9 })), records.slice(fromOffset - records[0].offset))
  await Promise.all([90, 150, 200].flatMap(fromOffset => files.map(one => read(one, fromOffset))))
})

test('the footer that was used longest ago gives way', async () => {
  const { file } = await fileOf(0, 130)
  const footer = await footerOf(file)
  const length = Buffer.from(file).readUInt32LE(file.length - 8)
  // The parser ignores bytes after the end of a footer.
  for (let more = 1; more <= 3; more++) recentFooter(Buffer.concat([file.subarray(-8 - length, -8)], length + 2_000_000 + more))
  assert.ok((await footerOf(file)) !== footer)
})
