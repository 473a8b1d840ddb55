/** An upgraded cluster keeps the journal level of the previous release until its operator raises it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { httpClient } from '../../src/contract/http-client.ts'
import { output } from '../cli/support.ts'
import { freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { lastRelease, programOf } from './releases.ts'

test('the doctor reminds of `bayou cluster upgrade`, after which there is no rollback', async t => {
  const store = await freshStore()
  let broker: TestBroker | undefined
  t.after(async () => {
    await broker?.kill()
    await removeStore(store)
  })
  const restart = async (isOld: boolean): Promise<void> => {
    await broker?.stop()
    broker = await startTestBroker({ store, readyMs: 120_000, ...(isOld && { program: programOf(lastRelease) }) })
  }
  const reminders = async (): Promise<unknown[]> => {
    const { findings } = await httpClient({ url: broker!.http }).call('GET /doctor', {})
    return findings.filter(({ id }) => id === 'cluster.level').map(({ advice }) => advice)
  }
  for (const isOld of [true, false]) await restart(isOld)
  assert.deepEqual(await reminders(), ['When you no longer need a rollback, run bayou cluster upgrade.'])

  for (let times = 0; times < 2; times++)
    assert.equal(await output({ BAYOU_BROKER: broker!.address }, 'cluster upgrade --yes'), 'The journal has level 8.\n')
  assert.deepEqual(await reminders(), [])
  await assert.rejects(restart(true), /the cluster has level 8, this release understands level 7/)
})
