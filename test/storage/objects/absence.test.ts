/** The store answers as a host of MinIO does that reaches half of the drives: it lists objects that it does not find. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listBackupNotes, writeBackupNote } from '../../../storage/backup/notes.ts'
import { assertNoHiddenCommit, readCommits } from '../../../storage/delta/load.ts'
import { missingFiles } from '../../../storage/delta/missing-files.ts'
import { readReceipt } from '../../../storage/erasure/documents.ts'
import { newestCheckpoint, readTransfer, writeCheckpoint, writeTransfer } from '../../../storage/lane/checkpoint-store.ts'
import { readDamagedBatches } from '../../../storage/lane/read-batches.ts'
import { scanSegments } from '../../../storage/lane/scan.ts'
import { provingAbsence } from '../../../storage/objects/absence.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { abortUploads } from '../../../storage/objects/uploads.ts'
import { deltaCommitKey, erasureKey, laneSegmentKey } from '../../../storage/paths.ts'
import { testEnv } from '../../support/env.ts'

const env = testEnv()
const unavailable = { kind: 'unavailable', message: /lists the object/ }
const body = [Buffer.from('{}\n')]
const lane = { brokerId: 0, incarnation: 1 }

function open(t) {
  const memory = new MemoryStore({ clock: env.clock })
  const list = t.mock.method(memory, 'list')
  return { memory, denying: new FaultyStore(memory, env, [{ denyObject: 1 }]), listings: () => list.mock.callCount() }
}

test('an object that the store lists is not reported as missing', async t => {
  const { memory, denying } = open(t)
  await memory.put('a/1', body)
  const reads = provingAbsence(denying)
  await assert.rejects(reads.get('a/1'), unavailable)
  await assert.rejects(reads.getRange('a/1', 0, 1), unavailable)
  await assert.rejects(reads.head('a/1'), unavailable)
})

test('a missing object costs one listing, also beside longer keys, and an existing one none', async t => {
  const { memory, listings } = open(t)
  for (const key of ['a/10', 'a/11', 'a/12']) await memory.put(key, body)
  assert.notEqual(await provingAbsence(memory).get('a/10'), null)
  assert.equal(listings(), 0)
  assert.equal(await provingAbsence(memory).get('a/1'), null)
  assert.equal(listings(), 1)
})

test('an object that is created during the proof is read', async () => {
  const memory = new MemoryStore({ clock: env.clock })
  const store = {
    get: key => memory.get(key),
    list: (prefix, options) => memory.put('a', body).then(() => memory.list(prefix, options)),
  }
  assert.equal((await provingAbsence(store).get('a')).length, 3)
})

const erasure = { topicId: 't', id: 'e' }
const conclusions = {
  'a batch of a flush': {
    write: store => store.put(laneSegmentKey(0, 1, 7), body),
    isLost: async store => (await readDamagedBatches(store, [{ lane, seq: 7, start: 0, end: 2 }]))[0].bytes === null,
  },
  'a segment of a recovery': {
    write: store => store.put(laneSegmentKey(0, 1, 7), body),
    isLost: async store => {
      const lost = []
      await Array.fromAsync(scanSegments(store, lane, 7, { toSeq: 8, onLost: seq => lost.push(seq) }))
      return lost.length === 1
    },
  },
  'a checkpoint of a lane': {
    write: store => writeCheckpoint(store, env, lane, 3, body),
    isLost: async store => (await newestCheckpoint(store, lane)) === null,
  },
  'a transfer': {
    write: store => writeTransfer(store, lane, 1, body),
    isLost: async store => /is missing/.test(await readTransfer(store, lane, 1)),
  },
  'a data file': {
    write: store => store.put('t/data/a.parquet', body),
    isLost: async store => (await missingFiles(store, 't', ['data/a.parquet'])).length === 1,
  },
  'a commit of the history': {
    write: store => store.put(deltaCommitKey('t', 2), body),
    isLost: async store => (await Array.fromAsync(readCommits({ store, env }, 't', 2, 0))).length === 0,
  },
  'the commit that may have an orphan': {
    write: store => store.put(deltaCommitKey('t', 3), body),
    isLost: store => assertNoHiddenCommit(store, 't', 2).then(() => true),
  },
  'the note of a backup, which keeps the fingerprints of erasures,': {
    write: store => writeBackupNote(store, { id: 'b', startedMs: 1 }),
    isLost: async store => (await listBackupNotes(store)).length === 0,
  },
  'the note of an upload': {
    write: store => store.put('t/_bayou_uploads/a.parquet.id', body),
    isLost: async store => abortUploads(store, await store.list('t/')).then(() => true),
  },
  'the receipt of an erasure': {
    write: store => store.put(erasureKey(erasure, 'receipt'), body),
    isLost: async store => (await readReceipt(store, erasure)) === null,
  },
}

for (const [what, { write, isLost }] of Object.entries(conclusions)) {
  test(`${what} counts as missing only if it is not listed`, async t => {
    const { memory, denying } = open(t)
    assert.equal(await isLost(denying), true)
    await write(memory)
    await assert.rejects(isLost(denying), unavailable)
  })
}

test('a log whose beginning was cleaned up costs one listing', async t => {
  const { memory, listings } = open(t)
  await memory.put(deltaCommitKey('t', 100), body)
  assert.equal((await Array.fromAsync(readCommits({ store: memory, env }, 't', 0, 100))).length, 1)
  assert.equal(listings(), 1)
})
