/** Records that producers sent compressed come back from the table in the same codec and about the same size, or uncompressed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BATCH_HEADER_SIZE, attributes, codecOf } from '../../../protocol/records/batch.ts'
import { codecName, codecNumber, hasSnappyJavaHeader } from '../../../protocol/records/compression.ts'
import type { CodecName } from '../../../protocol/records/compression.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { KeyOffsets } from '../../../storage/parquet/key-offsets.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { readTable } from '../../../storage/parquet/parquet-library.ts'
import { libraryFile } from './library-files.ts'
import { seededRandom } from '../../support/env.ts'
import { plainFile, plainRecords, utf8 } from './sample-records.ts'

const parquet = new InlineParquet()
const all = { fromOffset: 0, endOffset: 1e9 } as const

const random = seededRandom(1)
const events = utf8(Array.from({ length: 200_000 }, () => `{"city":"Lagos","degrees":${Math.floor(random() * 400)}}`).join())

function batch(baseOffset: number, codec: CodecName, valueBytes = 1000, records = 10): Uint8Array {
  const value = events.subarray(0, valueBytes)
  return encodeBatch({
    baseOffset,
    codec: codecNumber(codec),
    records: Array.from({ length: records }, (_, i) => ({ timestamp: 1, key: utf8(`${baseOffset + i}`), value })),
  })
}

async function fileOf(batches: readonly Uint8Array[], compression: 'none' | 'zstd' | 'snappy' = 'zstd'): Promise<Uint8Array> {
  return joinBody((await parquet.encode({ ...all, batches, compression })).parquet!)
}

function nameOfCodec(rebuiltBatch: Uint8Array): CodecName | null {
  return codecName(codecOf(attributes(rebuiltBatch, 0)))
}

async function rebuilt(
  file: Uint8Array | readonly Uint8Array[],
): Promise<{ readonly codecs: readonly (CodecName | null)[]; readonly bytes: number }> {
  const { batches } = await parquet.decode({ file, fromOffset: 0, maxBytes: 1e9, compression: 'producer' })
  return {
    codecs: batches.map(nameOfCodec),
    bytes: batches.reduce((sum, { length }) => sum + length, 0),
  }
}

test('rebuilt batches have the codec of the producer, and are no larger than what it sent', async () => {
  for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
    for (const compression of ['none', 'snappy', 'zstd'] as const) {
      const produced = batch(0, codec, 5_000_000, 1)
      const { codecs, bytes } = await rebuilt(await fileOf([produced], compression))
      assert.deepEqual(codecs, [codec])
      assert.ok(bytes <= produced.length * 1.25, `${codec}: ${bytes} bytes of ${produced.length}`)
    }
  }
})

/** The codecs in which the rows of these files come back: after a merge, after compaction by key, and when they are read together. */
async function codecsAfterMerges(files: readonly Uint8Array[]): Promise<ReadonlySet<CodecName | null>> {
  const keys = KeyOffsets.create(100, 1e6, new SimEnv(1)).memory
  const merged = await parquet.mergeByOffset({ files, compression: 'zstd' })
  const compacted = await parquet.mergeByKey({ files, compression: 'zstd', keys, endOffset: 0, dropTombstones: false })
  const reads = await Promise.all([joinBody(merged.parquet!), joinBody(compacted.parquet!), files].map(rebuilt))
  return new Set(reads.flatMap(({ codecs }) => codecs))
}

test('a codec comes back only if all records of a file were sent in it', async () => {
  for (const first of ['none', 'gzip', 'lz4'] as const) {
    for (const second of ['none', 'lz4', 'zstd'] as const) {
      const batches = [batch(0, first, 1000, 1), batch(1, second), batch(11, first)]
      const expected = first === second ? first : 'none'
      assert.deepEqual((await rebuilt(await fileOf(batches))).codecs, [expected])
      assert.deepEqual(await codecsAfterMerges(await Promise.all(batches.map(one => fileOf([one])))), new Set([expected]))
    }
  }
})

test('snappy comes back with the framing of Java if all records had it, also after a merge and with the codec of the topic', async () => {
  const snappy = (baseOffset: number, isFramed: boolean): Uint8Array =>
    encodeBatch({
      baseOffset,
      codec: codecNumber('snappy'),
      isFramed,
      records: [{ timestamp: 1, key: null, value: utf8('x'.repeat(100)) }],
    })
  for (const framings of [
    [true, true],
    [true, false],
    [false, false],
  ]) {
    const sent = framings.map((isFramed, offset) => snappy(offset, isFramed))
    const files = await Promise.all(sent.map(one => fileOf([one])))
    const merged = joinBody((await parquet.mergeByOffset({ files, compression: 'zstd' })).parquet!)
    for (const file of [await fileOf(sent), merged, files])
      for (const compression of ['producer', 'snappy'] as const) {
        const { batches } = await parquet.decode({ file, fromOffset: 0, maxBytes: 1e9, compression })
        const forms = batches.map(one => [nameOfCodec(one), hasSnappyJavaHeader(one.subarray(BATCH_HEADER_SIZE))])
        assert.deepEqual(forms, [['snappy', framings.every(Boolean)]])
        assert.equal(plainRecords(batches).length, 2)
      }
  }
})

test('a file that partitions share does not pass the codec of one on to another', async () => {
  const runs = [0, 1].map(partition => ({ ...all, partition, batches: 1 }))
  const shared = joinBody((await parquet.encode({ runs, batches: [batch(0, 'lz4'), batch(0, 'none')], compression: 'zstd' })).parquet!)
  const merged = await parquet.mergeShared({ files: [shared], blockPartitions: 1, compression: 'zstd' })
  for (const file of [shared, joinBody(merged[1]!.parquet!)]) {
    const { batches } = await parquet.decode({ file, fromOffset: 0, maxBytes: 1e9, compression: 'producer', partitionColumn: 1 })
    assert.deepEqual(batches.map(nameOfCodec), ['none'])
  }
})

test('rows of earlier releases, whose footer names the codec of some rows, are not compressed', async () => {
  const file = Buffer.from(await fileOf([batch(0, 'lz4')]))
  const [key, earlierKey] = ['bayou.common.codec', 'bayou.producer.codec']
  const at = file.lastIndexOf(key)
  const earlier = Buffer.concat([file.subarray(0, at - 1), Buffer.of(earlierKey.length), utf8(earlierKey), file.subarray(at + key.length)])
  earlier.writeUInt32LE(file.readUInt32LE(file.length - 8) + earlierKey.length - key.length, earlier.length - 8)
  assert.deepEqual((await rebuilt(earlier)).codecs, ['none'])
  assert.deepEqual(await codecsAfterMerges([earlier, await fileOf([batch(10, 'lz4')])]), new Set(['none']))
})

test('rows that another program wrote again are not compressed, whatever their size', async () => {
  const batches = [batch(0, 'zstd', 5_000_000, 1), batch(1, 'zstd')]
  const foreign = libraryFile(readTable(await fileOf(batches)))
  assert.deepEqual((await rebuilt(foreign)).codecs, ['none', 'none'])
  const decoded = await parquet.decode({ file: foreign, fromOffset: 0, maxBytes: 1e9, compression: 'producer' })
  assert.deepEqual(plainFile(decoded), plainRecords(batches))
})
