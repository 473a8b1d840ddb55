/** The sampled check keeps the bytes of messages even if the reader has a bug. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineParquet } from '../../../../storage/parquet/inline-parquet.ts'
import { LeafColumn } from '../../../../storage/values/leaf-column.ts'
import { asLatin1, assertComeBack, fileOf, valuesIn } from './support.ts'

const WRONG = 13
const documentsOf = isWrong => Array.from({ length: 300 }, (_, n) => JSON.stringify({ n: isWrong(n) ? WRONG : 7, text: 'x'.repeat(5000) }))

/** Gives the reader a bug: it stores one number as another. */
function misread(t) {
  const { value: setWords } = Object.getOwnPropertyDescriptor(LeafColumn.prototype, 'setWords')
  t.mock.method(LeafColumn.prototype, 'setWords', function (entry, low, high) {
    setWords.call(this, entry, low === WRONG ? low + 1 : low, high)
  })
}

test('no message fails if the reader is right', async () => {
  assert.deepEqual((await assertComeBack(documentsOf(n => n % 2 === 0))).asBytes, {})
})

for (const [sample, isWrong] of Object.entries({ 'the first sample': n => n % 3 === 0, 'a later sample': n => n >= 200 }))
  test(`after ${sample} fails, each misread message of the file is stored as bytes and counted`, async t => {
    misread(t)
    const documents = documentsOf(isWrong)
    const { file, values } = await fileOf(documents)
    assert.deepEqual(values.asBytes, { check: 100 })
    assert.deepEqual(await valuesIn(file), asLatin1(documents))
  })

test('a backfill checks every message', async t => {
  const documents = documentsOf(n => n === 5)
  const { file, values } = await fileOf(documents)
  misread(t)
  const rows = { partitions: [null], from: { partition: 0, offset: 0 }, bytesMax: Infinity, carried: [] }
  const options = { ...values.options, table: values.added, added: [] }
  const backfilled = await new InlineParquet().backfill({ file: new Uint8Array(file), compression: 'zstd', values: options, ...rows })
  assert.deepEqual(backfilled.values.asBytes, { check: 1 })
  assert.deepEqual(await valuesIn(Buffer.concat(backfilled.parquet)), asLatin1(documents))
})
