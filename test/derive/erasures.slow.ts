/** An erasure reaches the rows of all descendants of its topic, or names the topics that may keep some. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { readOrder } from '../../storage/erasure/documents.ts'
import { DirectoryStore } from '../../storage/objects/directory-store.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { apiAt } from '../admin/support.ts'
import { output } from '../cli/support.ts'
import { patiently } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { caughtUp, flags, send } from './support.ts'

test('erasures and the descendants of their topic', { concurrency: true }, async t => {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-derive-'))
  const store = join(folder, 'live')
  const { '--http': _, ...others } = flags
  const args = [...Object.entries(others).flat(), '--topic-delete-delay-ms', '3600000', '--log-retention-check-interval-ms', '500']
  const broker = await startEmbeddedBroker({ store, args })
  t.after(async () => {
    await broker.stop()
    rmSync(folder, { recursive: true, force: true })
  })
  const api = apiAt(broker.http)
  const put = async (topic: string, ...pairs: [string, number | null][]) => {
    for (const [key, n] of pairs) await send(api, topic, [n === null ? null : { n }], { key })
  }
  const source = async (name: string, ...pairs: [string, number | null][]) => {
    await api.call('POST /topics', { name, partitions: 1 })
    await put(name, ...pairs)
  }
  const derive = async (name: string, sql: string, configs = {}) => {
    const { warnings } = await api.call('POST /derived-topics', { name, sql, configs, skipFiltered: false })
    await caughtUp(api, name)
    return warnings.join('\n')
  }
  const purge = async (topic: string) => {
    await api.call('DELETE /topics/:topic', { topic })
    await api.call('DELETE /deleted-topics/:topic', { topic })
  }
  const count = async (topic: string) =>
    (await api.call('POST /sql', { sql: `SELECT count(*) FROM ${topic}`, allowIncomplete: true })).rows[0][0]
  const trim = async (topic: string, before: number, left: number) => {
    await count(topic)
    await api.call('DELETE /topics/:topic/records', { topic, before })
    await patiently('the rows to leave the table', async () => (await count(topic)) === left)
  }
  /** The records of a topic when an erasure has taken its rows, and what its order leaves for the receipt. */
  const erased = async (topic: string) => {
    const { id } = await patiently(
      `an erasure in ${topic}`,
      async () => (await api.call('GET /topics/:topic/erasures', { topic })).erasures.find(({ step }) => step !== 'rows'),
      200_000,
    )
    const { gaps } = await readOrder(new DirectoryStore(store, realEnv), {
      id,
      topicId: (await api.call('GET /topics/:topic', { topic })).id,
    })
    const { records } = await api.call('GET /topics/:topic/records', { topic, from: 'earliest' })
    return { rows: records.map(({ key, value }) => `${key as string} ${value && JSON.parse(value).n}`), gaps: gaps.join('\n') }
  }
  const unreached = async (topic: string) =>
    (await api.call('POST /topics/:topic/erasures/preview', { topic, keys: ['ann'], except: ['c1', 'c3'] })).notReached.join('\n')

  await Promise.all([
    t.test('a key reaches rows whose records have left, at every level, but no computed key and no later record', async () => {
      await source('a', ['ann', 1], ['bob', 2], ['ann', null])
      await derive('a1', 'SELECT key, n FROM a')
      await derive('a2', 'SELECT key, n FROM a1')
      await derive('keyed', "SELECT 'ann' AS key, n FROM a WHERE n > 0")
      await trim('a', 1, 2)
      const request = { topic: 'a', keys: ['ann'] }
      await assert.rejects(api.call('POST /topics/:topic/erasures', request), /topics:\n- keyed has rows whose records have left a,[^\n]*$/)
      await api.call('POST /topics/:topic/erasures', { ...request, except: ['keyed'] })
      await put('a', ['ann', 3])
      await caughtUp(api, 'a1')
      await caughtUp(api, 'a2')
      const [first, second, keyed] = [await erased('a1'), await erased('a2'), await erased('keyed')]
      assert.deepEqual([first.rows, second.rows].map(String), ['bob 2,ann 3', 'bob 2,ann 3'])
      assert.deepEqual(keyed.rows.slice(0, 2), ['ann 1', 'ann 2'])
      assert.match(keyed.gaps, /Rows of keyed whose records had left a before, by retention/)
      assert.match(first.gaps, /Rows of a2 /)
      assert.match(await derive('late', 'SELECT key, n FROM a', { 'bayou.current.table': 'true' }), /current.late may lack keys/)
    }),

    t.test('derived topics go back to the earlier states that a request keeps', async () => {
      await source('b', ['ann', 1], ['ann', null], ['bob', 1], ['bob', 2])
      await derive('compacted', 'SELECT key, n FROM b WHERE n = 1', { 'cleanup.policy': 'compact' })
      await derive('nulled', 'SELECT key, CASE WHEN "offset" <> 3 THEN value END AS value FROM b')
      const request = { topic: 'b', where: '"offset" IN (1, 3)' }
      await assert.rejects(api.call('POST /topics/:topic/erasures', request), /an earlier state would become current/)
      assert.equal((await api.call('POST /topics/:topic/erasures', { ...request, earlier: 'keep' })).records, 2)
      for (const topic of ['compacted', 'nulled']) assert.deepEqual((await erased(topic)).rows, ['ann 1', 'bob 1'])
    }),

    t.test('the topics behind a deleted or purged one are named, and no others', async () => {
      await source('c', ['ann', 1])
      await source('unrelated', ['ann', 1])
      for (const level of [1, 2, 3]) await derive(`c${level}`, `SELECT key, n FROM c${level === 1 ? '' : level - 1}`)
      await api.call('POST /derived-topics/:topic/pause', { topic: 'c1' })
      await assert.rejects(api.call('POST /sql', { sql: 'FROM c3' }), {
        code: 'INCOMPLETE',
        message: /c3 may lack rows.*c1, which is paused/,
      })
      assert.match((await api.call('GET /derived-topics/:topic', { topic: 'c3' })).warnings.join(), /c1, which is paused/)
      await api.call('DELETE /topics/:topic', { topic: 'c1' })
      await assert.rejects(api.call('POST /topics/:topic/erasures', { topic: 'c', keys: ['ann'] }), /c1 is deleted and kept/)
      assert.match(await unreached('c'), /topic c1, which is deleted[^]*Rows of c2 [^]*Rows of c3 /)
      await api.call('DELETE /deleted-topics/:topic', { topic: 'c1' })
      await purge('c2')
      assert.match(await unreached('c'), /Rows of c3 .*purged/)
      assert.doesNotMatch(await unreached('unrelated'), /c3/)
    }),
  ])

  await t.test('a restored source stands for the purged one, and a restored derived topic is told of what it has missed', async () => {
    await source('d', ['ann', 1], ['bob', 2])
    await derive('d1', 'SELECT key, n FROM d')
    await derive('d2', 'SELECT key, n FROM d')
    const backups = join(folder, 'backups')
    await output({}, ['backup', 'create', '--store', store, backups])
    await purge('d')
    await purge('d2')
    await output({}, ['backup', 'restore', backups, '--store', store, '--topic', 'd'])
    await patiently('the restored topic', () => count('d').catch(() => null))
    await api.call('POST /topics/:topic/erasures', { topic: 'd', where: 'n = 1' })
    const { rows, gaps } = await erased('d1')
    assert.deepEqual(rows, ['bob 2'])
    assert.match(gaps, /Rows of d1 whose records a restore/)
    await output({}, ['backup', 'restore', backups, '--store', store, '--topic', 'd2'])
    assert.deepEqual((await erased('d2')).rows, ['bob 2'])
  })
})
