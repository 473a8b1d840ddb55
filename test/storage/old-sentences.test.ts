/** The sentences that releases have stored are read as codes. Each is listed with the first release that wrote it; none has changed since. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mirrorSet } from '../../src/link/mirror-changes.ts'
import { lacksFiles } from '../../storage/backup/lost-files.ts'
import { failedRecordOf } from '../../storage/journal/derivations.ts'
import { jsonFields } from '../../storage/journal/json-fields.ts'
import { causeOf, decodeMirror } from '../../storage/journal/links.ts'

const stored = (fields: object) => decodeMirror(jsonFields({ link: 'l', skipBelow: [], ...fields }, 'a mirror'))

test('a mirror without a cause gets it from its reason', () => {
  for (const [release, state, cause, reason] of [
    ['0.3.0', 'stopped', 'diverged', 'partition 0: the topic was deleted and made again at the source: its id is b, and was a'],
    ['0.3.0', 'stopped', 'diverged', 'partition 0: the source has lost records that were copied: it ends at 3, and the mirror at 5'],
    ['0.3.0', 'stopped', 'diverged', 'partition 0: the source has other records from offset 4 on than those that were copied'],
    ['0.3.0', 'stopped', 'missing-records', 'partition 0: the source has deleted the offsets 5 to 8 before they were copied'],
    [
      '0.3.0',
      'stopped',
      'schema-conflict',
      'the schema id 1 stands for another schema here than at the source, so records would be read wrongly',
    ],
    [
      '0.4.0',
      'copying',
      'overtaken',
      'partition 0: the source has compacted records from offset 5 on while the mirror was behind ' +
        'for longer than delete.retention.ms, so the mirror may keep keys that were deleted',
    ],
    [
      '0.5.0',
      'copying',
      'uncompared',
      'partition 0: after an interruption, the source no longer had the record at offset 4, so the mirror could not be compared with it. ' +
        'They differ if the source has had an unclean election, or has made the topic again',
    ],
  ])
    assert.equal(causeOf(stored({ state, reason })), cause, `${release}: ${reason}`)
})

test('a known cause overrides the wording, and ends with the state', () => {
  const mirror = stored({ state: 'stopped', reason: 'lost records', cause: 'missing-records' })
  assert.equal(causeOf(mirror), 'missing-records')
  assert.equal(causeOf(stored({ ...mirror, cause: 'of-a-later-release' })), 'diverged')
  assert.deepEqual(mirrorSet({ id: 'a', mirror }, { state: 'copying' }).mirror, stored({ state: 'copying' }))
})

test('only a backup of 0.5.0 or earlier is judged by its warnings', () => {
  const lost =
    'this backup lacks a file that the store has lost: a.parquet. ' +
    'bayou doctor --store STORE --verify names their offsets, and with --repair lets consumers pass them'
  assert.equal(lacksFiles({ warnings: [lost] }), true)
  assert.equal(lacksFiles({ warnings: ['a.json is missing in the store, and so in this backup'] }), false)
  assert.equal(lacksFiles({ warnings: [lost], lossWarning: null }), false)
  assert.equal(lacksFiles({ warnings: ['reworded'], lossWarning: 'reworded' }), true)
})

test('a derived topic without a failed record gets it from its reason', () => {
  const failedRecord = { source: 'a.b', partition: 2, offset: 7 }
  const reason = 'the record at offset 7 of partition 2 of a.b failed: the query raised an error'
  assert.deepEqual(failedRecordOf({ state: 'stopped', reason }, ['a.b']), failedRecord)
  assert.deepEqual(failedRecordOf({ state: 'stopped', reason: 'reworded', failedRecord }, ['a.b']), failedRecord)
  assert.equal(failedRecordOf({ state: 'stopped', reason, failedRecord }, ['other']), null, 'the caller may not see the source')
  assert.equal(failedRecordOf({ state: 'stopped', reason: 'its owner is refused' }, ['a.b']), null)
})
