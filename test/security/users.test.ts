/** The list of `sasl.users`, and what becomes of the connections of a user whose credentials change. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Users, credentialOf } from '../../src/metadata/users.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { PlainExchange } from '../../src/security/sasl-exchanges.ts'
import { SaslSession } from '../../src/security/sasl-session.ts'
import { formatCredential } from '../../src/security/scram.ts'
import { usersIn } from '../../src/security/user-list.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { recordingLogger } from '../server/harness.ts'
import { folderWith } from '../support/certificates.ts'

test('a comma in a password counts or is refused', async t => {
  const { log, lines } = recordingLogger()
  const inFile = async (users: string) => Object.fromEntries(usersIn(join(await folderWith(t, { users }), 'users'), log))
  assert.deepEqual(await inFile('\uFEFFadmin:ab,#7Gx\r\n\r\n # old: a,b:c\r\nshop:k:3,Qz\r\n'), { admin: 'ab,#7Gx', shop: 'k:3,Qz' })
  assert.deepEqual(await inFile('admin:ab,cd'), { admin: 'ab,cd' })
  for (const users of ['a:b\nshop:k3,Qz:9\n', 'a:b\nshop:k3,\n']) {
    await assert.rejects(inFile(users), error => /^line 2 .* comma/.test(error.message) && !error.message.includes('k3'))
  }
  for (const users of ['admin:ab,#7Gx', 'admin:ab,cd', 'admin:ab,']) assert.throws(() => usersIn(users, log), /comma/)
  assert.deepEqual(usersIn('a:b, c:d:e', log), [
    ['a', 'b'],
    ['c', 'd:e'],
  ])
  assert.equal(lines.length, 0)
  assert.deepEqual(await inFile('a:b,c:d\n'), { a: 'b', c: 'd' })
  assert.match(lines[0].message, /counts as several users/)
})

test('the password of a sole user is not split into users with unlikely names', async t => {
  const { log } = recordingLogger()
  for (const users of ['admin:x,y:z', 'shop:k3,Qz:9', 'admin:ab,7Gx:tail', 'admin:ab,g!x$:tail', 'admin:a,alice:b,c d:e']) {
    for (const setting of [users, join(await folderWith(t, { users }), 'users')])
      assert.throws(() => usersIn(setting, log), /^.*line 1 of sasl.users has a comma/)
  }
  for (const users of ['admin:x,ci:z', 'admin:x,Jörg:z', 'admin:x,svc_a-1@example.com:z', 'a:x,B:z', '1001:x,1002:z', 'admin:x, y:z'])
    assert.equal(usersIn(users, log).length, 2, users)
})

const mechanism = 'SCRAM-SHA-512'

/** One broker changes the users, and another one, which reads the journal later, has the connections. */
async function cluster(t) {
  const store = await openStore('memory:', realEnv)
  const journals = [await Journal.open(store, realEnv), await Journal.open(store, realEnv)]
  t.after(() => Promise.all(journals.map(journal => journal.close())))
  const [admin, users] = journals.map(journal => new Users(journal, realEnv.clock, new Map()))
  const mechanisms = new Map([['PLAIN', () => new PlainExchange(users)]])
  return {
    journal: journals[0],
    users,
    catchUp: () => journals[1].poll(),
    set: async (password: string | null, which = mechanism) => {
      const credential = password === null ? null : await credentialOf(which, password)
      assert.equal((await admin.alter([{ user: 'shop', mechanism: which, credential }])).size, 0)
    },
    logIn: async (password: string) => {
      const options = { mechanisms, clock: realEnv.clock, reauthenticateMs: 0, failureDelayMs: 0, ended() {} }
      const session = new SaslSession(options, 'client', () => undefined)
      session.begin('PLAIN', false)
      assert.equal((await session.authenticate(Buffer.from(`\0shop\0${password}`))).failure, null)
      return session
    },
  }
}

const revoked = 'the user was deleted or has another password'

test('a new password ends connections, and so does a deletion even if the user is made again at once', async t => {
  const { journal, users, set, catchUp, logIn } = await cluster(t)
  // As 0.10.0 wrote it.
  const configs = { [mechanism]: formatCredential(await credentialOf(mechanism, 'first')), [`${mechanism}.since`]: '1' }
  await journal.append(() => [{ type: 'resource-configs-set', resource: 'user', name: 'shop', configs }])
  await catchUp()
  const first = await logIn('first')
  await set('unrelated', 'SCRAM-SHA-256')
  await set(null, 'SCRAM-SHA-256')
  await catchUp()
  assert.equal(first.problem(0), null)
  await set('second')
  await catchUp()
  const second = await logIn('second')
  assert.deepEqual([first.problem(0), second.problem(0)], [revoked, null])
  await set(null)
  await set('second')
  await catchUp()
  assert.equal(second.problem(0), revoked)
  await set(null)
  await catchUp()
  assert.deepEqual(users.all(), [])
})

test('a deleted credential ends its connections although the user has another one', async t => {
  const { users, set, catchUp, logIn } = await cluster(t)
  await set('leaked')
  await set('safe', 'SCRAM-SHA-256')
  await catchUp()
  const session = await logIn('leaked')
  await set(null)
  await catchUp()
  assert.equal(session.problem(0), revoked)
  await set(null, 'SCRAM-SHA-256')
  await catchUp()
  assert.deepEqual(users.all(), [])
})

test('an authentication that began before the password changed fails', async () => {
  let credential = await credentialOf(mechanism, 'leaked')
  const next = await credentialOf(mechanism, 'new')
  const step = new PlainExchange({ find: () => credential, decoy: () => next }).step(Buffer.from('\0shop\0leaked'))
  credential = next
  assert.equal((await step).kind, 'failed')
})
