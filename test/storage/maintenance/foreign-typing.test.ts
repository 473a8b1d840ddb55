/** Files of other programs in a table whose history is backfilled. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesUpdatedAppId, updatesBackfilledAppId } from '../../../storage/delta/app-ids.ts'
import { addOf } from '../../../storage/delta/lost-log.ts'
import { Snapshot } from '../../../storage/delta/snapshot.ts'
import { stalenessOf } from '../../../storage/delta/typing.ts'
import { noteEdits } from '../../../storage/maintenance/jobs/checkpoint.ts'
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

test('the files of a checkpoint count as updated only until the update is backfilled', () =>
  World.run(async world => {
    const topic = await world.topic('orders')
    await topic.configure(auto)
    await topic.flush(plain)
    await world.until(() => stalenessOf(topic.snapshot.metadata) !== null)
    const { metadata, protocol } = topic.snapshot
    const { tags: _, ...add } = { ...addOf(topic.files[0], []), path: 'part-0.parquet', stats: '{"numRecords":1}' }
    const afterCheckpoint = () => {
      const snapshot = new Snapshot()
      const txns = Array.from(topic.snapshot.txns, ([appId, version]) => ({ appId, version }))
      snapshot.absorb({ metadata, protocol, adds: [add], txns }, 0)
      snapshot.startAt(topic.snapshot.version)
      return [[...snapshot.foreign.updated], stalenessOf(metadata)(snapshot.file(add.path))]
    }
    await topic.foreign({ txns: [{ appId: bytesUpdatedAppId, version: 1 }] }, 'OPTIMIZE')
    assert.deepEqual(afterCheckpoint(), [[add.path], true])
    await noteEdits(topic.led.table, world)
    assert.deepEqual([topic.snapshot.txn(updatesBackfilledAppId), afterCheckpoint()], [1, [[], false]])
  }))
