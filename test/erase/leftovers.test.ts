/** What could outlast a receipt: writes that land late, and records in the texts of errors. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutRecords } from '../../storage/erasure/failures.ts'
import { OMITTED_GAP, RECORD_FINGERPRINTS_MAX, omitsFingerprints } from '../../storage/erasure/fingerprints.ts'
import { readOrder, writeOrder } from '../../storage/erasure/documents.ts'
import { appendedAppId } from '../../storage/delta/app-ids.ts'
import { LaneCollector } from '../../storage/lane/collector.ts'
import { fenceBytes, wallBytes } from '../../storage/lane/segment.ts'
import { deleteStraysOfRetired } from '../../storage/lane/strays.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { laneCheckpointKey, laneSegmentKey } from '../../storage/paths.ts'
import { engineOptions, keysOf } from '../storage/engine/support.ts'
import { withWrongChecksum } from '../storage/parquet/wrong-checksum.ts'
import { objectsWith } from './search.ts'
import { Site } from './site.ts'
import { simulated } from './support.ts'

simulated('objects that late writes have created again are gone before the receipt', async env => {
  const site = await new Site(env).start()
  await site.send('people', 'alice:a-secret bob:other')
  const keys = await keysOf(site.store, 'lanes/')
  const bodies = await Promise.all(keys.map(key => site.store.get(key)))
  const early = await site.erase('people', 'carol')
  await site.receipt(early)
  for (const [at, key] of keys.entries()) assert.equal((await site.store.putIfAbsent(key, [bodies[at]!])).kind, 'created')
  await site.receipt(await site.erase('people', 'alice'))
  assert.deepEqual(await objectsWith(site.store, 'a-secret'), [])
  assert.deepEqual(new Set(await keysOf(site.store, 'lanes/')).intersection(new Set(keys)), new Set())
})

simulated('files that are kept for streaming readers are gone before the receipt', async env => {
  const maintenance = { ...engineOptions.maintenance, mergesFiles: true, deletedFileRetentionMs: 600_000, window: { commitsMax: 1000 } }
  const site = await new Site(env).start({ options: { checkpointIntervalMs: 15_000, journalPollMs: 2000, maintenance } })
  for (let flush = 0; flush < 8; flush++) await site.send('people', 'alice:a-secret bob:other')
  await env.clock.sleep(1_800_000)
  assert.equal((await keysOf(site.store, 'topics/people/data/')).length, 9)
  await site.receipt(await site.erase('people', 'alice'))
  assert.deepEqual(await objectsWith(site.store, 'a-secret'), [])
  await env.clock.sleep(1_800_000)
  assert.deepEqual([(await site.records('people')).split(' '), site.broker.warnings], [Array(8).fill('bob:other'), []])
})

for (const [what, records, damage, stays, gaps] of [
  ['with a wrong checksum is deleted if it has an erased row', 'alice:a-secret', withWrongChecksum, false, 0],
  ['with a wrong checksum stays if it seems to have none, and the receipt says so', 'bob:other', withWrongChecksum, true, 1],
  ['that cannot be read stays, and the receipt says so', 'alice:a-secret', (file: Uint8Array) => file.subarray(0, -1), true, 1],
  ['that is intact stays if it has no erased row', 'bob:other', (file: Uint8Array) => file, true, 0],
] as const) {
  for (const writer of ['Bayou', 'another program']) {
    simulated(`a late uncommitted file of ${writer} ${what}`, async env => {
      const site = await new Site(env).start()
      await site.send('people', records)
      await env.clock.sleep(10_000)
      const [original] = await keysOf(site.store, 'topics/people/data/')
      const body = damage(Uint8Array.from((await site.store.get(original!))!))
      await site.send('people', 'alice:a-secret')
      const erasure = await site.erase('people', 'alice')
      while (site.broker.journal.state.erasures.get(erasure.id)?.step !== 'history') await env.clock.sleep(100)
      await env.clock.sleep(5000)
      const key = `topics/people/${writer === 'Bayou' ? `data/${'A'.repeat(22)}` : 'copy'}.parquet`
      await site.store.put(key, [body])
      const { notReached } = await site.receipt(erasure)
      const unreadable = notReached.filter(text => /damaged or incomplete.*: 1\.$/.test(text))
      assert.deepEqual([(await site.store.get(key)) !== null, unreadable.length], [stays, gaps])
    })
  }
}

test('a lane deletes its strays now and then, but no segment that it holds', async () => {
  const store = new MemoryStore()
  const collector = new LaneCollector({ store, lane: { brokerId: 1, incarnation: 2 }, of: { kind: 'live', firstSeq: 0 } })
  await collector.collect({ belowSeq: 10, isNeeded: () => false })
  for (const seq of [3, 4000, 5000]) await store.put(laneSegmentKey(1, 2, seq), [Buffer.from('late')])
  await store.put(laneSegmentKey(1, 2, 4), [Buffer.alloc(fenceBytes)])
  await collector.collect({ belowSeq: 5000, isNeeded: seq => seq === 4000 })
  assert.deepEqual(
    await keysOf(store, 'lanes/'),
    [4, 4000, 5000].map(seq => laneSegmentKey(1, 2, seq)),
  )
})

test('a retired lane keeps only its fences and walls', async () => {
  const store = new MemoryStore()
  const staying = [
    [laneSegmentKey(1, 2, 5), fenceBytes],
    [laneSegmentKey(1, 2, 9), wallBytes],
    [laneSegmentKey(1, 3, 0), 500],
    [laneSegmentKey(1, 4, 0), 500],
    [laneSegmentKey(1, 4, 1), fenceBytes],
  ] as const
  const strays = [laneSegmentKey(1, 2, 4), laneSegmentKey(1, 2, 6), laneCheckpointKey(1, 2, 3)].map(key => [key, 500] as const)
  for (const [key, bytes] of [...staying, ...strays]) await store.put(key, [Buffer.alloc(bytes)])
  await deleteStraysOfRetired(store, incarnation => incarnation < 4)
  assert.deepEqual(
    await keysOf(store, 'lanes/'),
    staying.map(([key]) => key),
  )
})

test('an error keeps its text only if that can quote no record', () => {
  const quoting = new Error("Conversion Error: Could not convert string 'a-secret\n    at a-secret' to INT32")
  assert.match(withoutRecords(quoting).message, /^Conversion Error at .*leftovers\.test\.ts.*; its text is left out/)
  const ofStore = withoutRecords(new StoreError('denied', 'delete topics/people/a: AccessDenied', { cause: quoting }))
  assert.deepEqual([ofStore.message, ofStore.cause], ['delete topics/people/a: AccessDenied', undefined])
  assert.ok(withoutRecords(new TypeError('a-secret')) instanceof TypeError)
  for (const error of [quoting, new TypeError('a-secret'), 'a-secret']) assert.doesNotMatch(withoutRecords(error).stack!, /a-secret/)
})

simulated('the leader of a topic tells the coordinator only the kind of such an error', async env => {
  const parquet = new InlineParquet()
  const site = await new Site(env).start({ parquet }, false)
  await site.send('people', 'alice:a-secret')
  const { id, topicId } = await site.erase('people', 'alice')
  parquet.findRows = () => Promise.reject(new SyntaxError('"a-secret" is not valid JSON'))
  const call = site.broker.engine.shardNetwork.of({ id: null, topicId }).call(topicId, 'eraseRows', { id })
  await assert.rejects(call, { message: /^(?!.*a-secret).*SyntaxError at / })
})

simulated('request and receipt say if a condition matches too many appended rows for fingerprints', async env => {
  const state = { txns: new Map([[appendedAppId('t', 0), 1e6]]) }
  const omits = (first: number, records: number) => omitsFingerprints('t', { state, positions: new Map([[0, [first, first + records]]]) })
  assert.deepEqual([omits(0, RECORD_FINGERPRINTS_MAX), omits(0, RECORD_FINGERPRINTS_MAX + 1), omits(1e6, 1e6)], [false, true, false])

  const site = await new Site(env).start({}, false)
  await site.send('people', 'alice:a-secret')
  const erasure = await site.erase('people', /alice/)
  await writeOrder(site.store, { ...(await readOrder(site.store, erasure)), fingerprints: 'omitted' })
  site.drive()
  assert.ok((await site.receipt(erasure)).notReached.includes(OMITTED_GAP))
})
