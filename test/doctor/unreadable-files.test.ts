/** A file of another program that consumers cannot read is reported, but it is not among those that a repair removes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findLostFiles } from '../../src/doctor/data-files.ts'
import { ParquetWorkerError } from '../../storage/parquet/threads/parquet-workers.ts'
import { World } from '../storage/maintenance/world.ts'

const trap = new ParquetWorkerError('crashed', 'verify: unreachable', { cause: new WebAssembly.RuntimeError('unreachable') })
const trapOfOther = new ParquetWorkerError('crashed', 'the Parquet library trapped in another job', { cause: trap })

test('a file that the reader refuses, or that ends its thread, is no lost file', () =>
  World.run(async world => {
    const topic = await world.topic('orders', 2)
    await topic.flush('a')
    await topic.optimize()
    const table = { subject: 'topic orders', location: topic.led.table.location, hasOwnFiles: true }
    const findingsAfter = async (...outcomes) => {
      const verify = async request => {
        const outcome = outcomes.shift() ?? (await world.parquet.verify(request))
        return outcome instanceof Error ? await Promise.reject(outcome) : outcome
      }
      const { lost, unchecked } = await findLostFiles({ store: world.objects, parquet: { verify } }, table, topic.snapshot)
      assert.deepEqual(lost, [])
      return unchecked.map(({ severity, message }) => `${severity}: ${message}`).join()
    }
    assert.equal(await findingsAfter(), '')
    assert.equal(await findingsAfter(trapOfOther), '')
    assert.match(await findingsAfter({ refusal: 'a type' }), /^error: Consumers cannot read .*part-.*\.parquet: a type\.$/)
    assert.match(await findingsAfter(trap), /^error: Consumers cannot read .*: verify: unreachable\.$/)
  }))
