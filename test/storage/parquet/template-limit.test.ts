/** A rewrite stores no row as bytes that its flush had in columns alone, unless keys come in random order. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { GrowingColumns, encodeGrowing } from '../../../storage/flush/growing-columns.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { seededRandom } from '../../support/env.ts'

const parquet = new InlineParquet()
const random = seededRandom(1)
const ROWS = 3600
const layout = { compression: 'zstd' }
const range = length => Array.from({ length }, (_, n) => n)
const names = 'campaign channel coupon device experiment gift language partner region segment store warehouse'.split(' ')
const shuffled = () =>
  names
    .map(name => [random(), name])
    .toSorted(([a], [b]) => a - b)
    .map(([, name]) => name)
const eventOf = (id, labels) => JSON.stringify({ id, labels: Object.fromEntries(labels.map(name => [name, `v${id % 50}`])) })
const labeled = range(ROWS).map(id => eventOf(id, shuffled().slice(0, id % 6)))

/** Returns a file for each list of offsets, and the options that typed the last one. */
async function flushed(messages, offsetsOfFiles) {
  const encoding = { config: { format: 'auto', columnsMax: 50 }, columns: new GrowingColumns(() => [], 0), lookups: null }
  const files = []
  let options
  for (const offsets of offsetsOfFiles) {
    const batches = offsets.map(baseOffset =>
      encodeBatch({ baseOffset, records: [{ timestamp: 1, key: null, value: Buffer.from(messages[baseOffset]) }] }),
    )
    const runs = [{ partition: 0, batches: batches.length }]
    const written = await encodeGrowing(encoding, values => parquet.encode({ ...layout, batches, runs, values: (options = values) }))
    assert.equal(written.nullCounts.value, written.rows)
    files.push(joinBody(written.parquet))
  }
  return { files, values: options }
}

const inTurn = range(6).map(file => range(ROWS / 6).map(row => (file * ROWS) / 6 + row))
const interleaved = range(6).map(file => range(ROWS / 6).map(row => row * 6 + file))
const byOffset = files => parquet.mergeByOffset({ ...layout, files, partitionColumn: 0 })

async function shapeOf(written, messages) {
  const file = joinBody(written.parquet)
  const { batches } = await parquet.decode({ file, partitionColumn: 0, fromOffset: 0, maxBytes: 1 << 30 })
  assert.deepEqual(
    batches.flatMap(batch => recordsOf(batch).map(({ value }) => Buffer.from(value).toString())),
    messages,
  )
  return { rowGroups: footerOf(file).rowGroups.length, hasRowsTwice: written.nullCounts.value < written.rows }
}

test('merges and backfills end a row group at the limit of templates', async () => {
  const { files, values } = await flushed(labeled, inTurn)
  const merged = await byOffset(files)
  const [shared] = await parquet.mergeShared({ ...layout, files, blockPartitions: Infinity })
  const whole = { partitions: [0], from: { partition: 0, offset: 0 }, bytesMax: Infinity, carried: [] }
  const backfilled = await parquet.backfill({ ...layout, ...whole, file: joinBody(merged.parquet), values })
  for (const written of [merged, shared, backfilled])
    assert.deepEqual(await shapeOf(written, labeled), { rowGroups: 2, hasRowsTwice: false })
})

test('so does a merge of files whose offsets interleave', async () => {
  const { files } = await flushed(labeled, interleaved)
  assert.deepEqual(await shapeOf(await byOffset(files), labeled), { rowGroups: 2, hasRowsTwice: false })
})

for (const [name, labelsOf] of Object.entries({
  'all messages': () => shuffled().slice(0, 8),
  'half of the messages': id => (id % 2 === 0 ? names : shuffled()),
})) {
  test(`keys in random order make no small row groups: ${name}`, async () => {
    const messages = range(ROWS).map(id => eventOf(id, labelsOf(id)))
    const { files } = await flushed(messages, inTurn)
    assert.deepEqual(await shapeOf(await byOffset(files), messages), { rowGroups: 1, hasRowsTwice: true })
  })
}
