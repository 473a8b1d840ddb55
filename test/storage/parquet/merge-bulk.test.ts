import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { partBytes } from '../../../storage/limits.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { rangeReaderOf, readFooter } from '../../../storage/parquet/byte-source.ts'
import { ParquetFormatError } from '../../../storage/parquet/errors.ts'
import { footerLength, footerOf, outlineFooter, parsedGroup, partitionRange } from '../../../storage/parquet/format/footer.ts'
import { readThriftOutline, writeThriftStruct } from '../../../storage/parquet/format/thrift-compact.ts'
import { typedSchemaOf } from '../../../storage/parquet/format/typed-schema.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { ParquetWorkers } from '../../../storage/parquet/threads/parquet-workers.ts'
import { seededRandom } from '../../simulation/sim-env.ts'

const inline = new InlineParquet()
const [PARTITIONS, FLUSHES, ROWS] = [12, 10, 70]
const rowsOf = (partition, fromOffset = 0, endOffset = Number.MAX_SAFE_INTEGER) => ({ partition, fromOffset, endOffset })
const range = length => Array.from({ length }, (_, n) => n)
const valueOf = (partition, offset) => JSON.stringify({ partition_number: partition, text: `offset ${offset}` })
const outputs = [
  [...range(5).map(n => rowsOf(n)), rowsOf(5, 0, 300)],
  [rowsOf(5, 300), ...range(6).map(n => rowsOf(6 + n))],
]

/** Files with a few partitions in each row group. With `interleaves`, each has every tenth offset. */
function flushes({ compression = 'zstd', isTyped = false, interleaves = false, rowGroupBytes = 100_000 }) {
  const encode = async flush => {
    const batches = range(PARTITIONS).flatMap(partition =>
      range(ROWS).map(row => {
        const baseOffset = interleaves ? row * FLUSHES + flush : flush * ROWS + row
        return encodeBatch({ baseOffset, records: [{ timestamp: 1, key: null, value: Buffer.from(valueOf(partition, baseOffset)) }] })
      }),
    )
    const request = { batches, runs: range(PARTITIONS).map(partition => ({ partition, batches: ROWS })), compression, rowGroupBytes }
    const values = { table: [], added: [], columnsMax: 10 }
    return joinBody((await inline.encode({ ...request, ...(isTyped && { values }) })).parquet)
  }
  return Promise.all(range(FLUSHES).map(encode))
}

async function merge(parquet, files, options) {
  const merged = [[]]
  const write = async ({ bytes, ends }) => void (merged.at(-1).push(bytes), ends && merged.push([]))
  await parquet.mergeBulk({ files, compression: 'zstd', write, ...options })
  return merged.slice(0, -1)
}

async function read(file, partitionColumn) {
  const { batches } = await inline.decode({ file, partitionColumn, fromOffset: 0, maxBytes: 1 << 30 })
  return batches.flatMap(batch => recordsOf(batch)).map(({ value }) => Buffer.from(value))
}

for (const shape of [{}, { compression: 'none' }, { compression: 'snappy' }, { isTyped: true }, { isTyped: true, interleaves: true }]) {
  test(`a bulk merge keeps every record, and reads each row group once: ${JSON.stringify(shape)}`, async () => {
    const files = await flushes(shape)
    let reads = 0
    const readers = files.map(file => ({
      size: file.length,
      read: async (start, end) => (reads++, file.slice(start, end)),
      spent: bytes => bytes.fill(0),
    }))
    const merged = (await merge(inline, readers, { outputs, rowGroupBytes: 10_000 })).map(joinBody)
    assert.deepEqual(
      merged.map(file => footerOf(file).rows),
      [3800, 4600],
    )
    for (const partition of range(PARTITIONS))
      assert.deepEqual(
        (await read(merged, partition)).map(String),
        range(FLUSHES * ROWS).map(offset => valueOf(partition, offset)),
      )
    assert.equal(
      reads,
      files.reduce((sum, file) => sum + 1 + footerOf(file).rowGroups.length, 0),
    )
  })
}

test('a thread hands over parts of one size, and stops at the error of a write', async t => {
  const workers = new ParquetWorkers({ threads: 1 })
  t.after(() => workers.close())
  const values = range(3).map(() => randomBytes(6_000_000))
  const batches = values.map((value, baseOffset) => encodeBatch({ baseOffset, records: [{ timestamp: 1, key: null, value }] }))
  const encoded = await Promise.all(batches.map(batch => inline.encode({ batches: [batch], partitionColumn: 3, compression: 'zstd' })))
  const files = encoded.map(({ parquet }) => rangeReaderOf(joinBody(parquet)))
  const [parts] = await merge(workers, files, { outputs: [[rowsOf(3)]] })
  assert.deepEqual(
    parts.map(({ length }) => length === partBytes),
    [true, true, false],
  )
  assert.ok(Buffer.concat(await read(joinBody(parts), 3)).equals(Buffer.concat(values)))
  const refusal = new Error('the store is full')
  await assert.rejects(merge(workers, files, { outputs: [[rowsOf(3)]], write: () => Promise.reject(refusal) }), error => error === refusal)
})

test('an outlined footer says what a parsed one does, and damage to it is a format error', async () => {
  const [file] = await flushes({ isTyped: true, rowGroupBytes: 10_000 })
  const [outlined, parsed] = [await readFooter(rangeReaderOf(file), outlineFooter), footerOf(file)]
  const boundsOf = footer => footer.rowGroups.map(group => [group.offsets, partitionRange(footer, group)])
  assert.notEqual(parsedGroup(outlined.rowGroups[0]), outlined.rowGroups[0])
  assert.deepEqual([boundsOf(outlined), outlined.rowGroups.map(parsedGroup)], [boundsOf(parsed), parsed.rowGroups])
  const random = seededRandom(1)
  for (let n = 0; n < 200; n++) {
    const bytes = file.slice(-8 - footerLength(file), -8)
    bytes[Math.floor(random() * bytes.length)] = random() * 256
    try {
      outlineFooter(bytes).rowGroups.forEach(parsedGroup)
    } catch (error) {
      assert.ok(error instanceof ParquetFormatError, String(error))
    }
  }
})

test('structs that are given as their bytes are written as they are', async () => {
  const [file] = await flushes({ isTyped: true, rowGroupBytes: 10_000 })
  const bytes = new Uint8Array(file.subarray(-8 - footerLength(file), -8))
  assert.deepEqual(writeThriftStruct(readThriftOutline(bytes)), bytes)
})

test('the search for unsupported columns parses each row group of an outlined footer once, however many lists it has', async () => {
  const value = Buffer.from(JSON.stringify(Object.fromEntries(range(20).map(n => [`list${n}`, [n]]))))
  const batches = range(5).map(baseOffset => encodeBatch({ baseOffset, records: [{ timestamp: 1, key: null, value }] }))
  const request = { batches, compression: 'zstd', rowGroupRows: 1 }
  const values = { format: 'auto', table: [], added: [], columnsMax: 100 }
  const { added } = (await inline.encode({ ...request, values })).values
  const { parquet } = await inline.encode({ ...request, values: { ...values, added } })
  const footer = await readFooter(rangeReaderOf(joinBody(parquet)), outlineFooter)
  const parsed = new Set()
  const rowGroups = footer.rowGroups.map(group => ({
    get chunks() {
      parsed.add(group.chunks)
      return group.chunks
    },
  }))
  const { leaves, unsupported } = typedSchemaOf({ ...footer, rowGroups })
  assert.deepEqual([leaves.filter(({ path }) => path.length > 1).length, unsupported, parsed.size], [20, [], 5])
})
