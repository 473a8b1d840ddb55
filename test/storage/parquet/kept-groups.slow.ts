/** A merge that keeps row groups gives the same records and statistics as one that decodes them (ADR 10). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { fileStats } from '../../../storage/flush/file-stats.ts'
import { GrowingColumns, encodeGrowing } from '../../../storage/flush/growing-columns.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { rangeReaderOf } from '../../../storage/parquet/byte-source.ts'
import { ParquetFormatError } from '../../../storage/parquet/errors.ts'
import { concatenate, footerBytes, footerOf, keyValueList, keyValueOf } from '../../../storage/parquet/format/footer.ts'
import { binary } from '../../../storage/parquet/format/footer-structs.ts'
import { pagesOf } from '../../../storage/parquet/format/page-codec.ts'
import { bytesField, patched, structList } from '../../../storage/parquet/format/thrift-compact.ts'
import { notesIn, notesKey } from '../../../storage/parquet/group-notes.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { KeptGroups } from '../../../storage/parquet/kept-groups.ts'
import { mergeByOffset } from '../../../storage/parquet/merge.ts'
import { positionsOf } from '../../../storage/parquet/positions.ts'
import { RowColumns } from '../../../storage/parquet/row-columns.ts'
import { TopicFileWriter } from '../../../storage/parquet/topic-file-writer.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { seededRandom } from '../../support/env.ts'
import { fc } from '../../support/fast-check.ts'
import { firstSeed, seedRange } from '../../support/seeds.ts'
import { deletionVectorOf } from '../delta/support.ts'
import { edgeFile } from './edge-values.ts'
import { anyBatches, plainFile } from './sample-records.ts'

const parquet = new InlineParquet()
const ROWS = 10
const layout = { compression: 'zstd', fieldIds: true, rowGroupRows: ROWS }
const range = (length, from = 0) => Array.from({ length }, (_, n) => from + n)
const bytesOf = written => joinBody(written.parquet)

/** Returns a function that tells how many row groups were kept since its last call. */
function countKept(t) {
  const keep = Reflect.get(KeptGroups.prototype, 'keep')
  let count = 0
  t.mock.method(KeptGroups.prototype, 'keep', async function (...args) {
    const isKept = await keep.apply(this, args)
    count += Number(isKept)
    return isKept
  })
  return () => [count, (count = 0)][0]
}

/** The result has no checksum of its footer, as the files of 0.9.0. */
function withFooter(file, changes) {
  return concatenate([file.subarray(0, footerOf(file).rowGroups.at(-1).end), ...footerBytes(patched(footerOf(file).metadata, changes))])
}

/** As 0.8.0 wrote it, so that a merge has to decode it. */
function withoutNotes(file) {
  const footer = footerOf(file)
  const keys = structList(footer.metadata, 5).map(pair => Buffer.from(bytesField(pair, 1)).toString())
  return withFooter(file, { 5: keyValueList(new Map(keys.filter(key => key !== notesKey).map(key => [key, keyValueOf(footer, key)]))) })
}

/** One file for each list of batches by partition. As in a topic, later files may have more columns. */
async function flushes(contents, { isTyped = true, ...options } = {}) {
  const encoding = { config: { format: 'auto', columnsMax: 50 }, columns: new GrowingColumns(() => [], 0), lookups: null }
  const files = []
  for (const byPartition of contents) {
    const runs = byPartition.map(({ length }, partition) => ({ partition, batches: length }))
    const request = { ...layout, batches: byPartition.flat(), runs, ...options }
    const encode = values => parquet.encode({ ...request, ...(values && { values }) })
    files.push(bytesOf(await (isTyped ? encodeGrowing(encoding, encode) : encode())))
  }
  return files
}

const batchOf = (baseOffset, values) =>
  encodeBatch({ baseOffset, records: values.map(value => ({ timestamp: baseOffset, key: null, value: value && Buffer.from(value) })) })
const order = n => JSON.stringify({ n, who: { name: `user ${n}` }, items: [{ price: n + 0.5 }] })
const orders = (from, valueOf = order) => [[batchOf(from, range(ROWS, from).map(valueOf))]]
const threeFlushes = options => flushes([orders(0), orders(10), orders(20)], options)

async function recordsIn(file, partitionColumn) {
  return plainFile(await parquet.decode({ file, partitionColumn, fromOffset: 0, maxBytes: 1 << 30 }))
}

const merges = {
  byOffset: (files, options) => parquet.mergeByOffset({ ...layout, files, partitionColumn: 0, ...options }),
  shared: async (files, options) => (await parquet.mergeShared({ ...layout, files, blockPartitions: Infinity, ...options }))[0],
  bulk: async (files, { fromOffsets = new Map(), ...options } = {}) => {
    const outputs = [range(3).map(partition => ({ partition, fromOffset: fromOffsets.get(partition) ?? 0, endOffset: 2 ** 52 }))]
    const parts = []
    await parquet.mergeBulk({ ...layout, files, outputs, write: async part => void parts.push(part), ...options })
    return parts.length === 0 ? undefined : { ...parts.at(-1).ends, parquet: parts.map(({ bytes }) => bytes) }
  },
}

/** All that others learn of a file. Sizes of decoded rows are left out: they are estimates that depend on the row groups. */
async function contentOf(written, partitions) {
  if (!written?.parquet) return null
  const { rows, minOffset, maxOffset, nullCounts, marks, slices } = written
  const file = bytesOf(written)
  assert.equal(await parquet.verify({ file, isOwn: true }), true)
  const records = []
  for (const partition of partitions) records.push(await recordsIn(file, partition))
  const [schema, stats] = [footerOf(file).metadata.get(2), fileStats(written)]
  return { rows, minOffset, maxOffset, nullCounts, marks, slices: slices.map(one => ({ ...one, payloadBytes: 0 })), schema, stats, records }
}

/** Returns the file of the merge that may keep row groups. */
async function compared(merge, files, options, partitions = [0]) {
  const [kept, decoded] = [await merge(files, options), await merge(files.map(withoutNotes), options)]
  assert.deepEqual(await contentOf(kept, partitions), await contentOf(decoded, partitions))
  return kept
}

test('both ways agree on any records, with and without a column for the partition', async t => {
  const kept = countKept(t)
  const choices = [anyBatches, fc.constantFrom(undefined, 0), fc.integer({ min: 1, max: 12 })]
  const property = fc.property(...choices, async (batches, partitionColumn, rowGroupRows) => {
    const options = { ...layout, partitionColumn, rowGroupRows }
    const files = []
    for (const batch of batches.toReversed()) files.push(bytesOf(await parquet.encode({ ...options, batches: [batch] })))
    const [one, other] = [
      await compared(merges.byOffset, files, options, [partitionColumn]),
      await merges.byOffset(files.map(withoutNotes), options),
    ]
    assert.deepEqual([one.unpackedBytes, one.slices], [other.unpackedBytes, other.slices])
  })
  await fc.assert(property, { numRuns: 25 })
  assert.ok(kept() > 5)
})

test('both ways agree on typed values of several partitions, with gaps, repeats and a log start, also in a second merge', async t => {
  const kept = countKept(t)
  for (const seed of seedRange(10)) {
    const random = seededRandom(seed)
    const below = bound => Math.floor(random() * bound)
    const rare = [null, 'no JSON', '{}', '{"who":null,"items":[]}', '{"late":true}', '{"items":[{"price":-0.5},{"note":"é"}]}']
    const valueOf = n => (below(8) === 0 ? rare[below(rare.length)] : order(n))
    const next = range(1 + below(3)).map(() => 0)
    const batchesOf = partition =>
      range(1 + below(3)).map(() => {
        const [from, count] = [next[partition] + (below(4) === 0 ? below(50) : 0), 1 + below(ROWS + 5)]
        next[partition] = from + count
        return batchOf(from, range(count, from).map(valueOf))
      })
    const files = await flushes(range(2 + below(4)).map(() => next.map((_, partition) => batchesOf(partition))))
    if (below(4) === 0) files.push(files[below(files.length)])
    const partitions = [...next.keys()]
    const fromOffsets = new Map(partitions.map(partition => [partition, below(2) * below(next[partition])]))
    await compared(merges.byOffset, files, { fromOffset: below(20), endOffset: 20 + below(100) })
    await compared(merges.bulk, files, { fromOffsets }, partitions)
    const first = await compared(merges.shared, files, { fromOffsets }, partitions)
    await compared(merges.bulk, [bytesOf(first)], {}, partitions)
  }
  assert.ok(kept() > 20)
})

test('the bounds of every type stay as they are, in the footer and for the Delta log', async t => {
  const kept = countKept(t)
  for (const seed of seedRange(10)) {
    const random = seededRandom(seed)
    const files = range(3).map(n => bytesOf(edgeFile(random, n * 4, 4).written))
    const merged = await compared(merges.shared, files, { rowGroupRows: 2 })
    assert.equal(kept(), 6)
    const statisticsIn = file => footerOf(file).rowGroups.map(({ chunks }) => chunks.map(({ struct }) => struct.get(3).value.get(12)))
    assert.deepEqual(statisticsIn(new Uint8Array(bytesOf(merged))), files.map(file => statisticsIn(new Uint8Array(file))).flat())
  }
})

test('the first merge compresses pages again, also after a chunk that gained nothing, and the second one copies them', async t => {
  const kept = countKept(t)
  const random = seededRandom(firstSeed)
  const valueOf = () => range(1000).reduce(text => text + Math.floor(random() * 16).toString(16), '')
  const flush = async (from, compressionLevel) => (await flushes([orders(from, valueOf)], { isTyped: false, compressionLevel }))[0]
  const first = bytesOf(await compared(merges.byOffset, [await flush(0, 2), await flush(10, -5), await flush(20, -5)]))
  const pagesIn = file => footerOf(file).rowGroups.map(({ start, end }) => Buffer.from(file.subarray(start, end)))
  for (const { length } of pagesIn(first)) assert.ok(length < 0.7 * ROWS * 1000, `${length} bytes`)
  assert.deepEqual(pagesIn(bytesOf(await merges.bulk([first]))), pagesIn(first))
  assert.equal(kept(), 6)
})

test('dictionaries and chunks of several pages are compressed again', async t => {
  const kept = countKept(t)
  const random = seededRandom(firstSeed)
  const valueOf = n =>
    JSON.stringify({ kind: `kind ${Math.floor(random() * 900)}`, text: `${random()} ${'text '.repeat(80)}`, list: [n, random()] })
  const sizes = { rowGroupRows: undefined, compressionLevel: -5 }
  const [file] = await flushes([[[batchOf(0, range(7000).map(valueOf))]]], sizes)
  const merged = bytesOf(await compared(merges.shared, [file], { rowGroupRows: undefined }))
  assert.equal(kept(), 1)
  for (const name of ['kind', 'text', 'list']) {
    const [before, after] = [file, merged].map(one => footerOf(one).rowGroups[0].chunks.find(({ column }) => column === name))
    assert.ok(after.end - after.start < before.end - before.start, name)
    const pages = pagesOf(merged.subarray(after.start, after.end))
    const firstData = after.start + (name === 'kind' ? pages[0].originalBytes : 0)
    const plainBytes = pages.reduce((sum, { struct, body, originalBytes }) => sum + originalBytes - body.length + struct.get(2).value, 0)
    const meta = after.struct.get(3).value
    assert.deepEqual([pages.length > 1, meta.get(9).value, meta.get(6).value], [true, firstData, plainBytes], name)
  }
})

test('columns in another order are kept, and a file that lacks one is decoded', async t => {
  const kept = countKept(t)
  const files = []
  for (const [n, text] of ['{"a":1,"s":{"x":"y"}}', '{"a":2,"b":"c","s":{"x":"z"}}', '{"s":{"x":"w"},"b":"d","a":3}'].entries())
    files.push(...(await flushes([orders(n * ROWS, () => text)])))
  assert.notDeepEqual(footerOf(files[1]).columns, footerOf(files[2]).columns)
  await compared(merges.byOffset, files)
  assert.equal(kept(), 2)
})

test('no row is kept that is deleted, erased or outside of the wanted offsets', async t => {
  const kept = countKept(t)
  const files = await threeFlushes()
  const positions = positionsOf([{ partition: 0, first: 15, last: 15 }])
  const withVector = files.with(1, { ...rangeReaderOf(files[1]), deletionVector: deletionVectorOf([5]) })
  const cases = [
    ...Object.values(merges).map(merge => [() => merge(withVector), range(30).toSpliced(15, 1), 2]),
    [() => merges.byOffset(files, { without: { positions, partition: 0 } }), range(30).toSpliced(15, 1), 0],
    [() => merges.shared(files, { without: positions }), range(30).toSpliced(15, 1), 0],
    [() => merges.byOffset(files, { fromOffset: 1, endOffset: 29 }), range(28, 1), 1],
    [() => merges.byOffset(files, { fromOffset: 10, endOffset: 20 }), range(10, 10), 1],
    [() => merges.shared(files, { fromOffsets: new Map([[0, 19]]), droppedOnly: true }), range(19), 1],
    [() => merges.bulk(files, { fromOffsets: new Map([[0, 11]]) }), range(19, 11), 1],
  ]
  for (const [merge, offsets, groups] of cases) {
    const merged = await merge()
    const found = (await recordsIn(bytesOf(merged), 0)).map(({ offset }) => offset)
    assert.deepEqual([found, merged.rows, kept()], [offsets, offsets.length, groups], String(merge))
  }
})

test('row groups are decoded if the result needs other pages, or if another program wrote them', async t => {
  const kept = countKept(t)
  const files = await threeFlushes()
  const cases = {
    'another codec': [files, { compression: 'snappy' }],
    'files in another codec': [await threeFlushes({ compression: 'snappy' })],
    'files without field ids': [await threeFlushes({ fieldIds: false })],
    'a change data file': [files, { changeType: 'delete' }],
    'a wider column': [files, { doubles: [['n']] }],
    'small row groups': [files, { rowGroupRows: 10 * ROWS }],
    'large row groups': [files, { rowGroupRows: ROWS / 2 }],
    'another program': [files.map(file => withFooter(file, { 6: binary('parquet-rs') }))],
  }
  for (const [name, [inputs, options]] of Object.entries(cases)) {
    await compared(merges.shared, inputs, options)
    assert.equal(kept(), 0, name)
  }
  await compared(merges.byOffset, files, { partitionColumn: undefined }, [undefined])
  assert.equal(kept(), 0, 'a result without the column for the partition')
})

test('a merge of a wide table stops keeping row groups before its footer grows too much', async t => {
  const kept = countKept(t)
  const typed = new TypedColumns(false)
  const columns = new RowColumns()
  const writer = new TopicFileWriter(columns, { ...layout, partitionColumn: 0, rowGroupRows: 2 }, typed)
  for (const n of range(992)) typed.leaf('integer', [`field${n}`])
  for (const offset of range(72)) {
    columns.start(offset, 1, 0)
    columns.key(Uint8Array.of(1), 0, 1)
    columns.value(Uint8Array.of(2), 0, 1)
    columns.end()
    writer.cutIfFull()
  }
  const { rows } = await merges.byOffset([bytesOf(writer.finish())], { rowGroupRows: 5 })
  assert.deepEqual([rows, kept()], [72, 31])
})

test('a small flush has no notes', async () => {
  const [file] = await threeFlushes({ rowGroupRows: 10 * ROWS })
  assert.deepEqual(notesIn(footerOf(file)), [])
})

test('a changed bit in any header or body of a page fails the merge, whether it compresses or copies', async () => {
  const [flushed] = await flushes([orders(0)])
  const random = seededRandom(firstSeed)
  for (const file of [flushed, bytesOf(await merges.byOffset([flushed]))]) {
    const [{ start, end }] = footerOf(file).rowGroups
    for (let at = start; at < end; at += 1 + Math.floor(random() * 8)) {
      const damaged = Uint8Array.from(file)
      damaged[at] ^= 1 << Math.floor(random() * 8)
      await assert.rejects(merges.byOffset([damaged]), ParquetFormatError)
    }
  }
})

test('damaged statistics and notes are not passed on: the row group is decoded', async t => {
  const kept = countKept(t)
  const [file] = await flushes([orders(0)])
  const expected = await contentOf(await merges.byOffset([file]), [0])
  assert.equal(kept(), 1)
  const damagedFiles = range(5).map(at => {
    const numbers = notesIn(footerOf(file))[0].split(',')
    const damaged = Buffer.from(withFooter(file, {}))
    damaged[damaged.lastIndexOf(numbers.join()) + numbers.slice(0, at + 1).join().length - 1] ^= 1
    return damaged
  })
  for (const [at, { column }] of footerOf(file).rowGroups[0].chunks.entries()) {
    for (const field of ['offset', 'partition'].includes(column) ? [] : [3, 5, 6]) {
      const { metadata, rowGroups } = footerOf(Uint8Array.from(file))
      const statistics = rowGroups[0].chunks[at].struct.get(3).value.get(12).value
      const old = statistics.get(field)
      if (old === undefined) continue
      statistics.set(field, { ...old, value: field === 3 ? old.value + 1 : old.value.map(byte => byte ^ 1) })
      damagedFiles.push(withFooter(file, { 4: metadata.get(4) }))
    }
  }
  for (const damaged of damagedFiles) assert.deepEqual([await contentOf(await merges.byOffset([damaged]), [0]), kept()], [expected, 0])
})

test('a merge pauses after each row group that it keeps, and reads it once', async t => {
  const kept = countKept(t)
  const [files, pauses] = [await threeFlushes(), []]
  let reads = 0
  const readers = files.map(file => ({
    size: file.length,
    read: async (start, end) => (reads++, Uint8Array.from(file.subarray(start, end))),
    spent: bytes => bytes.fill(0),
  }))
  const pause = async () => void pauses.push(kept())
  const merged = await mergeByOffset(readers, { ...layout, partitionColumn: 0, pause }, new RowColumns())
  assert.deepEqual([pauses, reads], [[1, 1, 1], 6])
  assert.deepEqual(await recordsIn(bytesOf(merged), 0), await recordsIn(files, 0))
})

test('narrow messages in a wide table make no large row group, although their NULLs take much memory', async t => {
  const kept = countKept(t)
  const encoding = { config: { format: 'auto', columnsMax: 200 }, columns: new GrowingColumns(() => [], 0), lookups: null }
  const wide = JSON.stringify(Object.fromEntries(range(190).map(n => [`field${n}`, n])))
  const options = { compression: 'zstd', fieldIds: true }
  const files = []
  for (const from of [0, 4600]) {
    const values = range(4600, from).map(n => (n === from ? wide : `{"field0":${n},"field1":${n % 7}}`))
    const request = { ...options, batches: [batchOf(from, values)], runs: [{ partition: 0, batches: 1 }] }
    files.push(bytesOf(await encodeGrowing(encoding, known => parquet.encode({ ...request, values: known }))))
  }
  const merged = await parquet.mergeByOffset({ ...options, files, partitionColumn: 0 })
  assert.deepEqual([merged.rows, kept()], [9200, 0])
})
