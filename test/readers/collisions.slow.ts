/** An OPTIMIZE of delta-rs that began before a merge of the same files, and commits after it. Only 1.6.6 does not refuse that job. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { patiently, removeStore } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { TopicClient, Workload, assertTableHolds, assertTopicHolds, busy, flushed } from './support.ts'

test('an OPTIMIZE that collides with a merge', { skip: noDeltaReaders }, async t => {
  const broker = await startEmbeddedBroker({ args: [...busy, '--table-flush-interval-ms', '20', '--cache-bytes', '0'] })
  // test/support/delta-python.sh has installed it there.
  const [today, colliding] = [
    new DeltaReader(),
    new DeltaReader(undefined, { PYTHONPATH: join(process.env['BAYOU_PYTHON'], '../../colliding') }),
  ]
  t.after(() => Promise.all([today.close(), colliding.close(), broker.stop()]).then(() => removeStore(broker.store)))
  const client = await TopicClient.connect(broker)
  await client.create('merged', 1)
  client.close()
  const workload = new Workload(broker, 'merged', 1, { pauseMs: 5 })
  await workload.progress(1)
  const table = (await flushed(broker, 'merged')).table.location
  const optimizes = async () => (await today.ask({ op: 'history', table })).filter(({ operation }) => operation === 'OPTIMIZE')
  const merge = await patiently('a merge', async () => (await optimizes()).at(-1))
  const ledger = await workload.stop()
  await flushed(broker, 'merged')
  const job = { op: 'late-optimize', table, version: merge.version - 1 }

  await t.test('is refused by delta-rs 1.8', async () => {
    await assert.rejects(today.ask(job), /CommitFailedError.*concurrent/)
    await assertTableHolds(today, table, ledger)
  })

  await t.test('is committed by delta-rs 1.6.6, and Bayou removes the repeated rows', async () => {
    const repeated = async version => {
      const { count, distinct } = (await today.summary('deltalake', table, version)).partitions[0]
      return count - distinct
    }
    assert.ok((await repeated(await colliding.ask(job))) > 0)
    await patiently('the repair', async () => (await repeated()) === 0)
    await assertTableHolds(today, table, ledger)
    await assertTopicHolds(broker, 'merged', ledger)
  })
})
