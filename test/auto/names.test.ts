import assert from 'node:assert/strict'
import { test } from 'node:test'
import { namesOf, parseSchema } from '../../storage/delta/schema.ts'
import { Scene, auto } from './scene.ts'

const values = { ...auto, hasNewLayout: true }
const columnsOf = ({ snapshot }: Scene): string[] => parseSchema(snapshot.metadata.schemaString)!.map(({ name }) => name)

function assertNames({ snapshot }: Scene, names: string): void {
  assert.equal(namesOf(snapshot.metadata), names)
  for (const { range, nullValues } of snapshot.allFiles()) assert.deepEqual([range.kind, typeof nullValues], ['known', 'number'])
}

test('the names of the first rows outlast swaps, merges and restarts', () =>
  Scene.run(
    { values },
    async scene => {
      await scene.flush('{"offset":1,"partition":"a","headers":{"x":1},"value":2,"timestamp":null,"timestampType":[]}', null)
      await scene.flush('{"offset":1.5,"key":"late"}', 'text')
      await scene.broker.engine.close(1000)
      await scene.start()
      for (let n = 0; n < 20; n++) await scene.flush(`{"offset":${n},"valueBytes":${n}}`)
      await scene.env.clock.sleep(180_000)
      assertNames(scene, 'valueBytes,partition,offset,timestamp,timestampType,value,headers')
      assert.deepEqual(columnsOf(scene).slice(8), ['offset', 'partition', 'headers', 'value', 'value_key', 'value_valueBytes'])
      assert.ok(scene.snapshot.fileCount < 10)
    },
    scene => (scene.merges = true),
  ))

test('two versions in quotes among numbers stay two values, and other numbers in quotes stay numbers', () =>
  Scene.run({ values }, async scene => {
    await scene.flush('{"version":2,"price":2}')
    await scene.flush('{"version":"2.1","price":"2.10"}', '{"version":"2.10","price":"2.10"}', '{"version":"3.0","price":"2.5"}')
    await scene.env.clock.sleep(120_000)
    assert.deepEqual(await scene.column('version'), ['2', '2.1', '2.10', '3.0'])
    assert.deepEqual(await scene.column('price'), [2, 2.1, 2.1, 2.5])
  }))

test('a table keeps its names if its first rows have no fields, or while the cluster can roll back', async () => {
  await Scene.run({ values }, async scene => {
    await scene.flush('text')
    await scene.flush('{"key":1}')
    assertNames(scene, '')
  })
  await Scene.run({ values: { ...auto, mayRollBack: true } }, async scene => {
    await scene.flush('{"key":1}')
    assertNames(scene, '')
  })
})

test('a config renames the columns of all files while records keep coming, and bytes restores the usual names', () =>
  Scene.run({ values: undefined }, async scene => {
    await scene.flush('{"timestamp":1}')
    await scene.configure({ values })
    await scene.flush('{"timestamp":2}')
    assertNames(scene, '')
    // Each write of a data file meets another flush.
    let isBusy = true
    scene.gate = (operation, key) => void (isBusy && operation === 'put' && key.endsWith('.parquet') && scene.send('{"timestamp":3}'))
    await scene.configure({ values: { ...values, fieldNames: ['timestamp'] } })
    await scene.env.clock.sleep(10_000)
    isBusy = false
    assertNames(scene, 'valueBytes,timestamp')
    await scene.configure({ values })
    await scene.flush('{"timestamp":4}')
    assertNames(scene, 'valueBytes,timestamp')
    await scene.configure({ values: undefined })
    await scene.env.clock.sleep(10_000)
    assertNames(scene, '')
  }))

for (const [flushes, columns] of [
  [['{"key":null,"value_key":1}'], ['value_key']],
  [
    ['{"id":1,"key":null}', '{"value_key":1}', '{"key":2}'],
    ['id', 'value_key_2', 'key'],
  ],
])
  test(`the field value_key does not get the name key: ${flushes!.join()}`, () =>
    Scene.run({ values }, async scene => {
      for (const message of flushes!) await scene.flush(message)
      await scene.env.clock.sleep(120_000)
      assert.deepEqual(columnsOf(scene).slice(8), columns)
    }))
