/** Work that the previous release has begun is finished by this one, and the reverse. Most of the time passes while erasures wait for their tables. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { output } from '../cli/support.ts'
import { withId } from '../schemas/messages.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { lastRelease } from './releases.ts'
import { PAYMENTS, auto, payment } from './scene.ts'
import { backUp, backupsOf, erase, keysOf, objectsWithSecret, receiptOf, secret } from './scenes/copies.ts'
import { Site } from './site.ts'
import type { SiteOptions } from './site.ts'

/** Returns a function that starts a broker. The brokers and their stores end with the test. */
function sitesOf(t: TestContext) {
  const [folder, reader] = [mkdtempSync(join(tmpdir(), 'bayou-test-')), new DeltaReader()]
  const sites: Site[] = []
  t.after(async () => {
    await Promise.all([reader.close(), ...sites.map(site => site.end('kill'))])
    rmSync(folder, { recursive: true, maxRetries: 5 })
  })
  return async (age: 'old' | 'new', name: SiteOptions['name'] = 'main'): Promise<Site> => {
    const site = await Site.start({ folder, reader, name, release: age === 'old' ? lastRelease : undefined })
    sites.push(site)
    return site
  }
}

/** One key under two schema ids stays one row, whichever release upserts. */
async function useKeyIds(site: Site, turn: number): Promise<void> {
  const keyOf = async (doc: string): Promise<Buffer> => {
    const schema = JSON.stringify({ type: 'record', name: 'Key', doc, fields: [{ name: 'id', type: 'int' }] })
    return withId((await site.registry.ok('POST /subjects/users-key/versions', { schema })).id, Buffer.from([2]))
  }
  const [first, second] = [await keyOf('first'), await keyOf('second')]
  if (turn === 1) await site.side.create('users', 1, { 'bayou.current.table': 'true' })
  await site.side.send('users', ...(turn === 1 ? [first, second] : [second]).map(key => ({ ...payment('ann', turn), key })))
  await site.expectTable('current/users', 'SELECT count(*), max(amount) FROM {}', [[1, turn]])
  assert.deepEqual((await site.api.call('POST /sql', { sql: 'SELECT amount FROM current.users' })).rows, [[turn]])
}

describe(`the features of ${lastRelease.name}`, { concurrency: true, skip: noDeltaReaders }, () => {
  test('derived topics and current-state tables of both releases go on exactly once, through an upgrade and a rollback', async t => {
    const start = sitesOf(t)
    const rows: [string, number][] = []
    for (const [turn, age] of (['old', 'new', 'old', 'new'] as const).entries()) {
      const site = await start(age)
      if (turn === 0) await site.side.create('payments', 1, { ...auto, 'bayou.current.table': 'true' })
      await site.side.send('payments', payment(`large-${turn}`, 10 + turn, { note: 'x' }), payment('small', turn, { note: 'x' }))
      const names = ['large', 'later'].slice(0, turn + 1)
      const sql = `SELECT * EXCLUDE (note), ${age === 'new' ? 'NULL AS key' : 'key'} FROM payments WHERE amount > 5`
      if (turn < names.length) await site.derive(names[turn]!, sql)
      rows.push([`large-${turn}`, 10 + turn])
      await site.expectTable('topics/large', PAYMENTS, rows)
      await site.expectTable('current/payments', PAYMENTS, [...rows, ['small', turn]])
      const values = rows.map(([name, amount]) => JSON.stringify({ name, amount }))
      for (const topic of names) {
        assert.deepEqual(await site.derived(topic), values)
        const { records } = await site.api.call('GET /topics/:topic/records', { topic, from: 'earliest' })
        assert.deepEqual(
          records.map(({ key }) => key),
          rows.map(([name]) => (topic === 'large' ? name : null)),
        )
      }
      if (turn === 1) await site.derive('keyed', 'SELECT key, name, amount FROM payments WHERE amount > 5', { skipFiltered: false })
      if (turn > 0) assert.deepEqual(await site.derived('keyed'), values)
      if (turn > 0) await useKeyIds(site, turn)
      assert.deepEqual(site.errors, [])
      await site.end('kill')
    }
  })

  test('an erasure that it has begun is finished, also in a restore of a backup from before', async t => {
    const start = sitesOf(t)
    const old = await start('old')
    await old.side.create('payments', 1, auto)
    await old.side.send('payments', payment('ann', 1), payment(secret, 2), payment('bob', 4))
    const backup = await backUp(old)
    const id = await erase(old, 'payments', secret)
    await old.end('kill')
    await backUp(old)
    assert.notDeepEqual(await objectsWithSecret(old), [])

    const restore = await output({}, `backup restore ${backupsOf(old)} --store ${join(old.folder, 'restored')} --id ${backup} --json`)
    const [repeated] = (JSON.parse(restore) as { erasures: { id: string }[] }).erasures
    const expectErased = async (name: SiteOptions['name'], erasure: string): Promise<void> => {
      const site = await start('new', name)
      assert.equal((await receiptOf(site, 'payments', erasure))[0], 1)
      assert.equal(await keysOf(site, 'payments'), '0 ann,2 bob')
      assert.deepEqual([await objectsWithSecret(site), site.errors], [[], []])
    }
    await Promise.all([expectErased('main', id), expectErased('restored', repeated!.id)])
  })
})
