/** The columns of a file depend on all of its messages, however late in the flush these come. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { GrowingColumns, encodeGrowing } from '../../storage/flush/growing-columns.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'

test('an object that looks like a map becomes a struct if a late message has all of its fields', async () => {
  const stats = (from, length) => Object.fromEntries(Array.from({ length }, (_, at) => [`metric_${(from + at) % 160}`, at]))
  const batches = Array.from({ length: 250 }, (_, id) => {
    const value = Buffer.from(JSON.stringify({ id, pad: 'x'.repeat(20_000), stats: stats(4 * id, id === 240 ? 160 : 4) }))
    return encodeBatch({ baseOffset: id, records: [{ timestamp: 1, key: null, value }] })
  })
  const [parquet, none] = [new InlineParquet(), []]
  const encoding = { config: { format: 'auto', columnsMax: 200 }, columns: new GrowingColumns(() => none, 0), lookups: null }
  const { values } = await encodeGrowing(encoding, options => parquet.encode({ batches, compression: 'zstd', values: options }))
  const { type } = values.added.find(({ name }) => name === 'stats')
  assert.deepEqual([Array.isArray(type), type.length], [true, 160])
})
