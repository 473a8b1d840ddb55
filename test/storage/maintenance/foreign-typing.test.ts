/** Files of other programs in a table whose history is backfilled. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from './world.ts'

const auto = { values: { format: 'auto', columnsMax: 200 } }
/** The second message is also kept in `value`, because its field has another type than the column. */
const [plain, misfit] = ['a={"n":1,"m":1}', 'b={"n":"one","m":2}']

test('typing keeps the bytes of messages whose columns an OPTIMIZE has only copied', () =>
  World.run(async world => {
    const topic = await world.topic('orders')
    await topic.configure({ values: { columnsMax: 200 } })
    for (const record of [plain, misfit]) await topic.flush(record)
    await topic.optimize()
    await topic.configure(auto)
    await world.until(() => topic.led.backfill.state === 'done')
    assert.deepEqual([await topic.query(0), world.broker.warnings], ['a@0 b@1', []])
  }))

test('typing does not wait for offsets that a mirror never gives to the file of an OPTIMIZE', () =>
  World.run(
    async world => {
      const topic = await world.topic('orders', 2)
      for (const record of [plain, plain]) await topic.flush(record)
      await topic.optimize()
      await topic.configure(auto)
      await world.until(() => topic.led.backfill.state === 'done')
      assert.deepEqual([topic.led.untypedBytes, await topic.query(1), world.broker.warnings], [0, 'a@0 a@1', []])
    },
    { takesAppendedRows: false },
  ))
