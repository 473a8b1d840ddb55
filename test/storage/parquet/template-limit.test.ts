/** A rewrite stores no row as bytes that its flush had in columns alone, unless further templates cost more than the bytes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { GrowingColumns, encodeGrowing } from '../../../storage/flush/growing-columns.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { seededRandom } from '../../support/env.ts'

const parquet = new InlineParquet()
const random = seededRandom(1)
const ROWS = 3600
const layout = { compression: 'zstd' }
const range = length => Array.from({ length }, (_, n) => n)
const names = 'campaign channel coupon device experiment gift language partner region segment store warehouse'.split(' ')
const shuffled = (keys = names) =>
  keys
    .map(name => [random(), name])
    .toSorted(([a], [b]) => a - b)
    .map(([, name]) => name)
const page = 'https://shop.example.com/catalog/garden/furniture/tables?sort=price&direction=ascending'
const eventOf = (id, labels, more = { page }) =>
  JSON.stringify({ id, ...more, labels: Object.fromEntries(labels.map(name => [name, `v${id % 50}`])) })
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

test('a merge of files whose offsets interleave copies no row more than twice', async t => {
  const { files } = await flushed(labeled, interleaved)
  const { mock } = t.mock.method(TypedColumns.prototype, 'copyRow')
  const merged = await byOffset(files)
  assert.ok(mock.callCount() <= 2 * ROWS, `${mock.callCount()} copies of ${ROWS} rows`)
  await shapeOf(merged, labeled)
})

test('the templates of later row groups are compressed as well as those of the first', async () => {
  const { files } = await flushed(labeled, inTurn)
  const { rowGroups } = footerOf(
    joinBody((await parquet.mergeByOffset({ ...layout, files, partitionColumn: 0, rowGroupRows: 1200 })).parquet),
  )
  const sizes = rowGroups.map(({ chunks }) => chunks.find(({ column }) => column === 'valueTemplate')).map(({ start, end }) => end - start)
  assert.ok(sizes.length > 1 && Math.max(...sizes) < 1.2 * sizes[0], `the templates take ${sizes.join(', ')} bytes`)
})

for (const [name, messageOf] of Object.entries({
  'keys in random order': id => eventOf(id, shuffled().slice(0, 8)),
  'keys in random order in half of the messages': id => eventOf(id, id % 2 === 0 ? names : shuffled()),
  'keys in 1,440 random orders': id => eventOf(id, [...shuffled(names.slice(0, 6)), ...shuffled(names.slice(6, 8))]),
  'long messages with keys in 1,440 random orders': id =>
    eventOf(id, [...shuffled(names.slice(0, 6)), ...shuffled(names.slice(6, 8))], { page: page.repeat(8) }),
  'messages that are far smaller than their templates': id => eventOf(id, shuffled().slice(0, id % 6), {}),
})) {
  test(`${name} make no small row groups`, async () => {
    const messages = range(ROWS).map(messageOf)
    const { files } = await flushed(messages, inTurn)
    assert.deepEqual(await shapeOf(await byOffset(files), messages), { rowGroups: 1, hasRowsTwice: true })
  })
}
