/** A killed backup leaves unfinished writes in a directory. They may hold records that are erased later. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { BackupTarget } from '../../storage/backup/target.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { openDirectoryStore } from '../../storage/objects/directory-store.ts'

test('a sweep deletes the unfinished writes of a killed backup', async t => {
  const root = mkdtempSync(join(tmpdir(), 'bayou-target-'))
  t.after(() => rmSync(root, { recursive: true }))
  const owner = { clusterId: 'c', store: '/data', wasAt: async () => false }
  const target = await BackupTarget.open(await openDirectoryStore(root, realEnv), realEnv, owner)
  const unfinished = join(root, '.tmp', 'of-a-killed-backup')
  writeFileSync(unfinished, 'a-personal-value')
  const killedAt = new Date(Date.now() - 1000)
  utimesSync(unfinished, killedAt, killedAt)

  assert.deepEqual(await target.expire(() => true), { expired: [], isSwept: true })
  assert.ok(!readdirSync(join(root, '.tmp')).includes('of-a-killed-backup'))
})
