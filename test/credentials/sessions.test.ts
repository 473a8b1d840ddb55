/** The parts of table credentials that need no store: their cache, policy, settings and variables. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { exportsOf } from '../../src/cli/table-credentials.ts'
import { loadConfig } from '../../src/config/load.ts'
import { SESSIONS_MAX, SessionCache } from '../../src/http/credentials/session-cache.ts'
import { folderPolicy } from '../../storage/objects/s3/folder-policy.ts'

function cacheOfHours() {
  const state = { minute: 0, requests: 0, isDown: false }
  const cache = new SessionCache<{ expiresAt: number; number: number }>({ now: () => state.minute * 60_000 })
  const issue = async () => {
    state.requests++
    if (state.isDown) throw new Error('STS is down')
    return { expiresAt: (state.minute + 60) * 60_000, number: state.requests }
  }
  const numberAt = async (minute: number, key = 'a'): Promise<number> => {
    state.minute = minute
    return (await cache.get(key, issue)).number
  }
  return { cache, state, numberAt }
}

test('a session is shared for half of its lifetime', async () => {
  const { numberAt } = cacheOfHours()
  assert.deepEqual(await Promise.all([numberAt(0), numberAt(0), numberAt(0, 'b')]), [1, 1, 2])
  assert.deepEqual([await numberAt(29), await numberAt(30), await numberAt(31)], [1, 3, 3])
})

test('while STS is down, a session serves until five minutes remain', async () => {
  const { state, numberAt } = cacheOfHours()
  await numberAt(0)
  state.isDown = true
  assert.deepEqual([await numberAt(40), await numberAt(40.1), await numberAt(54), state.requests], [1, 1, 1, 3])
  await assert.rejects(numberAt(55), /STS is down/)
  state.isDown = false
  assert.equal(await numberAt(55), 5)
})

test('a cleared session does not stand in for a renewal that fails', async () => {
  const { cache, state, numberAt } = cacheOfHours()
  await numberAt(0)
  state.isDown = true
  const renewal = numberAt(40)
  cache.clear()
  await assert.rejects(renewal, /STS is down/)
})

test('a policy has no wildcard of a folder, and denies the administration of MinIO', () => {
  for (const folder of ['topics/*', 'topics/a?', 'topics/$a']) assert.throws(() => folderPolicy('lake', folder, null), /wildcard/)
  assert.match(folderPolicy('lake', 'topics/a', null), /"Deny","Action":"admin:\*"/)
})

test('a full cache drops its oldest session', async () => {
  const { numberAt } = cacheOfHours()
  for (let n = 1; n <= SESSIONS_MAX + 1; n++) await numberAt(0, String(n))
  assert.deepEqual([await numberAt(0, '2'), await numberAt(0, '1')], [2, SESSIONS_MAX + 2])
})

test('a policy for AWS has its partition and KMS, and fits with the longest names', () => {
  assert.match(folderPolicy('lake', 'topics/a', 'aws-cn'), /"arn:aws-cn:s3:::lake\/topics\/a\/\*".*"kms:Decrypt".*"kms:ViaService"/)
  assert.ok(folderPolicy('b'.repeat(63), `${'p'.repeat(500)}/current/${'t'.repeat(255)}`, 'aws-us-gov').length <= 2048)
})

test('the setting is refused for a store that a policy cannot describe', () => {
  const load = (store: string) => loadConfig({ flags: { '--store': store, '--table-credentials-enable': 'true' }, environment: {} })
  for (const store of ['./data', 'gs://lake', 's3://lake/a*', 's3://lake/$a', 's3://lake--use1-az4--x-s3/a'])
    assert.throws(() => load(store), /requires an s3:\/\/ store/, store)
  for (const store of ['s3://lake', 's3://lake/a--x-s3']) load(store)
})

test('a shell takes the variables as text', () => {
  const location = 's3://lake/it\'s $(echo) "a" \\b'
  const keys = { accessKeyId: 'a', secretAccessKey: 'b', sessionToken: 'c', expiresAt: 0 }
  const lines = exportsOf({ location, ...keys, region: 'r', endpoint: 'http://127.0.0.1:1', isPathStyle: true })
  const script = [...lines, 'printf %s "$TABLE_LOCATION $AWS_ALLOW_HTTP"'].join('\n')
  assert.equal(execFileSync('sh', ['-ec', script], { encoding: 'utf8' }), `${location} true`)
})
