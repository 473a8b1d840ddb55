/** Consumers read a row group with typed columns section by section. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WriterPropertiesBuilder, readParquet, writeParquet } from 'parquet-wasm'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { GrowingColumns, encodeGrowing } from '../../../storage/flush/growing-columns.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { sectionsOf } from '../../../storage/parquet/format/sections.ts'
import { typedSchemaOf } from '../../../storage/parquet/format/typed-schema.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { sectionedTable } from './sectioned-table.ts'
import { JsonTable } from './support.ts'

const parquet = new InlineParquet()
const { table, documents } = await sectionedTable()
const texts = documents.map(document => JSON.stringify(document))

async function read(file, options) {
  const { batches, done } = await parquet.decode({ file, maxBytes: 1e8, ...options })
  return { values: batches.flatMap(batch => recordsOf(batch)).map(({ value }) => Buffer.from(value).toString()), done }
}

function sectionStarts(file) {
  const footer = footerOf(file)
  const sections = sectionsOf(footer.rowGroups[0], typedSchemaOf(footer).leaves, ({ start, end }) => file.subarray(start, end))
  return sections.map(({ start }) => start)
}

async function encode(codec, values, rowGroupBytes?: number) {
  const records = values.map(value => ({ timestamp: 1, key: null, value: Buffer.from(value) }))
  const options = { format: 'auto', table: [], added: [], columnsMax: 200 }
  const batches = [encodeBatch({ baseOffset: 0, records })]
  return joinBody((await codec.encode({ batches, compression: 'none', rowGroupBytes, values: options })).parquet)
}

test('a read begins and ends at any row, also after a merge', async () => {
  const merged = joinBody((await parquet.mergeByOffset({ files: table.files, compression: 'zstd', partitionColumn: 0 })).parquet)
  assert.equal(table.valuesAsBytes, 0)
  for (const file of [table.files[0], merged]) {
    assert.deepEqual(sectionStarts(file), [0, 500, 1000])
    for (const span of ['0 1500', '499 501', '500 1000', '777 1001', '1499 1500']) {
      const [fromOffset, endOffset] = span.split(' ').map(Number)
      assert.deepEqual(await read(file, { fromOffset, endOffset }), { values: texts.slice(fromOffset, endOffset), done: true })
    }
  }
})

test('a read that has enough ends with its section', async () => {
  assert.deepEqual(await read(table.files[0], { fromOffset: 400, enoughBytes: 1 }), { values: texts.slice(400, 500), done: false })
  assert.deepEqual(await read(table.files[0], { fromOffset: 1400, enoughBytes: 1 }), { values: texts.slice(1400), done: true })
})

test('a file has nothing of the one before, whose memory it uses', async () => {
  const next = ['{"ID":1,"text":2,"tags":["a"],"kind":"k"}', '{}', '{"flag":true}', '{"items":[{"N":1}]}']
  await encode(parquet, texts.slice(0, 20))
  assert.deepEqual(await encode(parquet, next), await encode(new InlineParquet(), next))
})

test('small pages of another writer make few sections, since each one decodes the dictionaries again', async () => {
  const values = Array.from({ length: 100 }, (_, id) => JSON.stringify({ id, text: `text ${id}` }))
  const properties = new WriterPropertiesBuilder().setDictionaryEnabled(false).setWriteBatchSize(1).setDataPageSizeLimit(1).build()
  const file = writeParquet(readParquet(await encode(parquet, values)), properties)
  const starts = Array.from({ length: 15 }, (_, i) => i * 7)
  assert.deepEqual(sectionStarts(file), starts)
  assert.deepEqual(await read(file, { fromOffset: 6 }), { values: values.slice(6), done: true })
})

test('the leaves of one list come back, whether or not their pages end together', async () => {
  const itemsOf = (id: number) => Array.from({ length: 1 + (id % 3) }, (_, n) => ({ n, text: `${id} `.repeat(id % 20), tags: [id, n] }))
  const values = Array.from({ length: 100 }, (_, id) => JSON.stringify({ id, items: itemsOf(id) }))
  const own = await encode(parquet, values)
  assert.equal(typedSchemaOf(footerOf(own)).leaves.length, 4)
  for (const pageBytes of [1, 100]) {
    const properties = new WriterPropertiesBuilder().setDictionaryEnabled(false).setWriteBatchSize(1).setDataPageSizeLimit(pageBytes)
    const file = writeParquet(readParquet(own), properties.build())
    if (pageBytes === 1) assert.equal(sectionStarts(file).length, 15)
    assert.deepEqual(await read(file, { fromOffset: 6 }), { values: values.slice(6), done: true })
  }
})

test('strings come back from dictionaries, between nulls and empty lists', async () => {
  const names = ['', 'a', 'eight by', 'é', 'long '.repeat(40)]
  const values = Array.from({ length: 300 }, (_, n) =>
    JSON.stringify({
      name: names[n % 5],
      ...(n % 3 === 0 && { rare: { name: names[n % 4] } }),
      lists: Array.from({ length: n % 4 }, (_, k) => Array.from({ length: k }, () => (n % 7 === 0 ? null : names[(n + k) % 5]))),
    }),
  )
  const small = new JsonTable()
  await small.flush(values, 100)
  assert.equal(small.valuesAsBytes, 0)
  assert.deepEqual((await small.consumed()).map(String), values)
})

test('strings come back from a column whose dictionary is full after some pages', async () => {
  const values = Array.from({ length: 100 }, (_, id) =>
    JSON.stringify({ id, ...(id % 3 > 0 && { text: `text ${id % 2 === 0 ? id : 1}` }) }),
  )
  const properties = new WriterPropertiesBuilder().setDictionaryEnabled(true).setDictionaryPageSizeLimit(100).setWriteBatchSize(7).build()
  const file = writeParquet(readParquet(await encode(parquet, values)), properties)
  assert.deepEqual(await read(file, { fromOffset: 0 }), { values, done: true })
})

test('a row group that is too large for one request is fetched once', async () => {
  for (const text of ['short', 'x'.repeat(2e6)]) {
    const values = [JSON.stringify({ text }), JSON.stringify({ text })]
    const file = await encode(parquet, ['-'.repeat(65 * 1024 * 1024), ...values], 1e9)
    let fetched = 0
    const reader = {
      size: file.length,
      read(start, end) {
        fetched += end - start
        return Promise.resolve(file.subarray(start, end))
      },
    }
    assert.deepEqual(await read(reader, { fromOffset: 1 }), { values, done: true })
    assert.ok(fetched < file.length + 1e6, `${fetched} of ${file.length} bytes`)
  }
})

test('wide messages: lost attempts read only a part of a large file, and its few rows come back from anywhere', async () => {
  const struct = (id: number) =>
    Object.fromEntries(Array.from({ length: 60 }, (_, n) => [`f${'x'.repeat(n)}`, n % 2 ? id : `${id}`.padEnd(50, 'y')]))
  const values = Array.from({ length: 500 }, (_, id) => JSON.stringify({ id, a: struct(id), b: struct(id), c: struct(id), d: struct(id) }))
  const records = values.map(value => ({ timestamp: 1, key: null, value: Buffer.from(value) }))
  const [batches, none, lostRows] = [[encodeBatch({ baseOffset: 0, records })], [], [] as number[]]
  const grown = (change: object) =>
    encodeGrowing(
      { config: { format: 'auto', columnsMax: 200 }, columns: new GrowingColumns(() => none, 0), lookups: null },
      async options => {
        const file = await parquet.encode({ batches, compression: 'zstd', values: { ...options, ...change } })
        if (!file.values.isFinal) lostRows.push(file.values.valuesAsBytes)
        return file
      },
    )
  const file = joinBody((await grown({})).parquet)
  assert.deepEqual(joinBody((await grown({ lostBytesMax: Infinity })).parquet), file)
  assert.ok(lostRows[0] < 250 && lostRows.at(-1) === 500, lostRows.join())
  assert.ok(sectionStarts(file).length > 1)
  for (const [fromOffset, endOffset] of [
    [0, 500],
    [100, 450],
    [240, 260],
    [499, 500],
  ])
    assert.deepEqual(await read(file, { fromOffset, endOffset }), { values: values.slice(fromOffset, endOffset), done: true })
})
