/** The file of users, when it changes. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { OwnUsers } from '../../src/declarations/own-users.ts'
import { writeVolume } from '../helm/volume.ts'
import { newFolder } from './support.ts'

const log = { warn() {} }

test('only new passwords are hashed, and a bad file stops only the first start', async t => {
  const folder = newFolder(t)
  const own = new OwnUsers(join(folder, 'users'))
  const open = (users: string, clusterId = 'a') => {
    writeVolume(folder, { users })
    own.open(log)
    return own.hash(clusterId)
  }
  assert.throws(() => open('ann'), /line 1/)
  const first = await open('ann:a\nbob:b\ncid:c')
  const second = await open('cid:other\nann:a\ndan:d')
  assert.deepEqual([first.changes, second.changes], [[], ['bob deleted', 'cid set', 'dan set']])
  assert.equal(second.users.get('ann'), first.users.get('ann'))
  assert.notDeepEqual(second.users.get('cid'), first.users.get('cid'))
  for (const bad of ['', 'ann']) assert.deepEqual(await open(bad), { users: second.users, changes: [] })
  assert.notDeepEqual((await open('ann:a', 'b')).users.get('ann'), first.users.get('ann'), 'salts depend on the cluster')
})

test('a blank beside the colon gets a warning that quotes nothing', t => {
  const folder = newFolder(t)
  writeVolume(folder, { users: '# users\r\n  ann:two words \r\nshop: secret\r\nbob :secret\r\n' })
  const own = new OwnUsers(join(folder, 'users'))
  own.open(log)
  assert.match(own.warnings.join('\n'), /^line 3 .*\nline 4 .*$/)
  assert.doesNotMatch(own.warnings.join(), /secret|shop|bob/)
})
