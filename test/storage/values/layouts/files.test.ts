/** Values of many schemas in one table, good and damaged, through Parquet files with several row groups and through a merge. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { tableFromIPC } from 'apache-arrow'
import { readParquet } from 'parquet-wasm'
import { lastOffset } from '../../../../protocol/records/batch.ts'
import { encodeBatch } from '../../../../protocol/records/encoder.ts'
import { joinBody } from '../../../../storage/objects/keys.ts'
import { InlineParquet } from '../../../../storage/parquet/inline-parquet.ts'
import { joinedFields } from '../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../storage/values/value-fields.ts'
import { plainFile } from '../../parquet/sample-records.ts'
import { Dice, generatedAvro, generatedProto } from './generated.ts'
import { avroLayout, bytesOf, hex, protoLayout, record } from './support.ts'
import { seedRange } from '../../../support/seeds.ts'

const parquet = new InlineParquet()
const seeds = seedRange(4)

/** All schemas use the same few names for their fields, so most columns are shared or have another type. */
function schemaOf(seed: number, id: number) {
  const dice = new Dice(seed * 100 + id)
  if (id % 2 === 0) {
    const { schema, sample } = generatedAvro(dice)
    return { id, layout: avroLayout(schema), value: () => Buffer.concat([Buffer.from([0, 0, 0, 0, id]), sample().bytes]) }
  }
  const { text, sample } = generatedProto(dice)
  return { id, layout: protoLayout(text), value: () => Buffer.concat([Buffer.from([0, 0, 0, 0, id, 0]), sample().bytes]) }
}

async function consumed(file: Uint8Array[]) {
  const values: unknown[] = []
  for (let fromOffset = 0; ;) {
    const part = await parquet.decode({ file, fromOffset, maxBytes: 1e8 })
    values.push(...plainFile(part).map(({ value }) => value))
    if (part.done) return values
    fromOffset = lastOffset(part.batches.at(-1)!, 0) + 1
  }
}

for (const seed of seeds) {
  it(`consumers get the same bytes, seed ${seed}`, async () => {
    const dice = new Dice(seed)
    const schemas = dice.times(6, id => schemaOf(seed, id))
    const byRef = new Map(schemas.map(({ id, layout }) => [id, layout]))
    const common = { compression: 'snappy', rowGroupRows: 5, partitionColumn: 0 } as const
    const columnsMax = dice.pick([15, 200])
    const sent: string[] = []
    const files: Uint8Array[] = []
    let table: readonly ValueField[] = []
    let asBytes = 0
    while (files.length < 3) {
      const batches = dice.times(3, () => {
        const values = dice.times(5, () => dice.pick(schemas.slice(0, 2 * files.length + 2)).value())
        values[2] = dice.damaged(values[2]!)
        const baseOffset = sent.push(...values.map(hex)) - values.length
        return encodeBatch({ baseOffset, records: values.map(value => ({ timestamp: 1, key: null, value })) })
      })
      const encode = (added: readonly ValueField[]) =>
        parquet.encode({ ...common, batches, values: { format: 'schema', schemas: { byRef }, table, added, columnsMax } })
      // The first attempt finds the columns.
      const encoded = await encode((await encode([])).values!.added)
      assert.ok(encoded.values!.isFinal)
      table = joinedFields(table, encoded.values!.added)
      asBytes += encoded.values!.valuesAsBytes
      files.push(joinBody(encoded.parquet!))
    }
    assert.ok(columnsMax < 200 || asBytes <= 9, `${asBytes} values are whole`)
    assert.deepEqual(await consumed(files), sent)
    assert.deepEqual(await consumed([joinBody((await parquet.mergeByOffset({ ...common, files })).parquet!)]), sent)
  })
}

it("Arrow's reader, which delta-rs uses, takes dates that are more than 31 bits apart", async () => {
  const byRef = new Map([[1, avroLayout(record('R', { day: { type: 'int', logicalType: 'date' } }))]])
  const values = ['feffffff0f', 'ffffffff0f', '00', 'feffffff0f'].map(day => bytesOf(`0000000001${day}`))
  const encoded = await parquet.encode({
    batches: [encodeBatch({ baseOffset: 0, records: values.map(value => ({ timestamp: 1, key: null, value })) })],
    compression: 'snappy',
    values: { format: 'schema', schemas: { byRef }, table: [], added: [], columnsMax: 200 },
  })
  const file = joinBody(encoded.parquet!)
  const days = tableFromIPC(readParquet(file).intoIPCStream()).getChild('day')!.data[0]!.values as Int32Array
  assert.deepEqual([...days.subarray(0, 4)], [2 ** 31 - 1, -(2 ** 31), 0, 2 ** 31 - 1])
  assert.deepEqual(await consumed([file]), values.map(hex))
})

it('numbered fields of a schema are not taken for the keys of a map, also beside JSON that has one', async () => {
  const names = Array.from({ length: 12 }, (_, i) => `line${i}`)
  const layout = avroLayout(record('R', Object.fromEntries(names.map(name => [name, 'int']))))
  const schemas = { byRef: new Map([[1, layout]]) }
  const batches = [encodeBatch({ baseOffset: 0, records: [{ timestamp: 1, key: null, value: bytesOf(`0000000001${'02'.repeat(12)}`) }] })]
  for (const maps of [[], ['']]) {
    const options = { format: 'schema', schemas, table: [], added: [], columnsMax: 14, maps } as const
    const { values } = await parquet.encode({ batches, compression: 'snappy', values: options })
    assert.deepEqual([values!.isFinal, values!.added.map(({ name }) => name)], [true, names])
  }
})
