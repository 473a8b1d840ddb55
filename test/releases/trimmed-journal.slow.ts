/** The previous release must not take a trimmed journal for a short one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { realEnv } from '../../src/runtime/real-env.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { JournalTrimmer } from '../../storage/journal/trimmer.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { journalKey, journalSnapshotPrefix } from '../../storage/paths.ts'
import { freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { lastRelease, programOf } from './releases.ts'

test('the previous release continues a trimmed journal', async t => {
  const common = { store: await freshStore(), readyMs: 120_000 }
  const brokers: TestBroker[] = []
  const store = await openStore(common.store, realEnv)
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.kill()))
    await store.close()
    await removeStore(common.store)
  })
  await (await startTestBroker({ ...common, program: programOf(lastRelease) })).stop()
  brokers.push(await startTestBroker({ ...common, args: ['--journal-retention-ms=600000'] }))
  await brokers[0]!.kill()
  const journal = await Journal.open(store, realEnv, { snapshotEveryChanges: 3 })
  const trimmer = new JournalTrimmer(store, { entriesMin: 1 })
  for (let i = 0; i < 8; i++) {
    await journal.append(({ nextProducerId: from }) => [{ type: 'producer-ids-allocated', from, to: from + 1, incarnation: 1 }])
    await trimmer.trim(journal.state)
  }
  await journal.close()
  assert.equal(await store.head(journalKey(journal.state.keptUpTo! + 1)), null)

  await (await startTestBroker({ ...common, program: programOf(lastRelease) })).kill()
  await store.delete((await store.list(journalSnapshotPrefix)).map(({ key }) => key))
  brokers.push(await startTestBroker(common))
  assert.equal((await Journal.open(store, realEnv)).state.nextProducerId, journal.state.nextProducerId)
})
