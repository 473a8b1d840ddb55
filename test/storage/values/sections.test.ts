/** Consumers read a row group with typed columns section by section. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { sectionsOf } from '../../../storage/parquet/format/sections.ts'
import { typedSchemaOf } from '../../../storage/parquet/format/typed-schema.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { sectionedTable } from './sectioned-table.ts'

const parquet = new InlineParquet()
const { table, documents } = await sectionedTable()
const texts = documents.map(document => JSON.stringify(document))

async function read(file, options) {
  const { batches, done } = await parquet.decode({ file, maxBytes: 1e8, ...options })
  return { values: batches.flatMap(batch => recordsOf(batch)).map(({ value }) => Buffer.from(value).toString()), done }
}

test('a read begins and ends at any row, also after a merge', async () => {
  const merged = joinBody((await parquet.mergeByOffset({ files: table.files, compression: 'zstd', partitionColumn: 0 })).parquet)
  assert.equal(table.wholeValues, 0)
  for (const file of [table.files[0], merged]) {
    const footer = footerOf(file)
    const sections = sectionsOf(footer.rowGroups[0], typedSchemaOf(footer).leaves, ({ start, end }) => file.subarray(start, end))
    assert.deepEqual(
      sections.map(({ start }) => start),
      [0, 500, 1000],
    )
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
  const encode = async (codec, values) => {
    const records = values.map(value => ({ timestamp: 1, key: null, value: Buffer.from(value) }))
    const options = { format: 'auto', table: [], added: [], columnsMax: 200 }
    return joinBody(
      (await codec.encode({ batches: [encodeBatch({ baseOffset: 0, records })], compression: 'none', values: options })).parquet,
    )
  }
  const next = ['{"ID":1,"text":2,"tags":["a"],"kind":"k"}', '{}', '{"flag":true}', '{"items":[{"N":1}]}']
  await encode(parquet, texts.slice(0, 20))
  assert.deepEqual(await encode(parquet, next), await encode(new InlineParquet(), next))
})
