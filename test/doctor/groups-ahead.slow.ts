/** `bayou doctor --verify` compares the commits of groups with the ends of their partitions. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { batchOf, createTopic, produceOk } from '../api/support.ts'
import { eventually, freshStore, removeStore } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { RawClient } from '../support/raw-client.ts'

test('a group whose last commit is beyond the end is named, whether that is in the table or in the write-ahead log', async () => {
  await using stack = new AsyncDisposableStack()
  const store = stack.adopt(await freshStore(), removeStore)
  const serve = async (flushMs: number) => {
    const args = [`--table-flush-interval-ms=${flushMs}`, '--offsets-topic-num-partitions=1']
    const running = stack.use(new AsyncDisposableStack())
    const broker = await startEmbeddedBroker({ store, args })
    running.defer(async () => void (await broker.stop()))
    const client = running.adopt(await RawClient.connect(broker.address), one => one.close())
    const commit = async (offsets: Record<string, number>) => {
      for (const [groupId, committedOffset] of Object.entries(offsets)) {
        const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset }] }]
        const send = () => client.send(OffsetCommit, 7, { groupId, memberId: '', topics })
        await eventually('a commit', async () => (await send()).topics[0]!.partitions[0]!.errorCode === 0)
      }
    }
    return { client, commit, stop: () => running.disposeAsync() }
  }
  const first = await serve(50)
  const topic = await createTopic(first.client, { name: 'orders' })
  await produceOk(first.client, topic, batchOf(['a', 'b']))
  await first.commit({ old: 7, corrected: 8, late: 1 })
  await eventually('a flush', () => globSync('topics/__consumer_offsets/**/*.parquet', { cwd: store }).length > 0)
  await first.stop()

  const second = await serve(600_000)
  await produceOk(second.client, topic, batchOf(['c']))
  await second.commit({ corrected: 3, late: 4 })
  const findings = await examineStore(store, realEnv, () => undefined, { files: 'verify' })
  assert.deepEqual(
    findings.filter(({ id }) => id === 'group.ahead').map(({ severity, subject, message }) => `${severity} ${subject}: ${message}`),
    [
      'warning group late: The group has committed offset 4 for partition 0 of orders, but the end offset is 3. Its consumers will skip records or have their offset reset.',
      'warning group old: The group has committed offset 7 for partition 0 of orders, but the end offset is 3. Its consumers will skip records or have their offset reset.',
    ],
  )

  // Without all commits, the last one is not known.
  await second.stop()
  const files = globSync('topics/__consumer_offsets/data/**/*.parquet', { cwd: store }).map(key => join(store, key))
  for (const harm of [(file: string) => writeFileSync(file, readFileSync(file).fill(1, 4, 300)), rmSync]) {
    for (const file of files) harm(file)
    const ids = (await examineStore(store, realEnv, () => undefined, { files: 'verify' }))
      .filter(({ severity }) => severity === 'error' || severity === 'warning')
      .map(({ id }) => id)
    assert.deepEqual([ids.includes('table.file'), ids.includes('group.ahead')], [true, false], ids.join())
  }
})
