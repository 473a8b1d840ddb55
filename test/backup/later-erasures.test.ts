/** A default restore repeats the erasures that came after its backup, or is refused before it writes. */
import assert from 'node:assert/strict'
import { existsSync, globSync, renameSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { bayou, fails, output } from '../cli/support.ts'
import { newFolder } from '../declarations/support.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { eventually } from '../support/broker.ts'

test('a restore reads the original store, and goes on without later erasures only if it is told to', async t => {
  const [target, others] = [newFolder(t), newFolder(t)]
  const store = join(others, 'original')
  const broker = await startEmbeddedBroker({ store, args: ['--log-retention-check-interval-ms', '100'] })
  t.after(() => broker.stop())
  const run = (line: string | string[], input = '') => output({ BAYOU_URL: broker.http }, line, { input })
  const restore = (to: string, flags = '') => bayou({}, `backup restore ${target} --store ${join(others, to)}${flags}`)
  const count = async (topic: string) => JSON.parse(await run(['sql', `SELECT count(*) FROM ${topic}`, '--json'])).rows[0][0]
  for (const topic of ['users', 'trimmed']) {
    await run(`topics create ${topic} --partitions 1`)
    await run(`produce ${topic} -K |`, 'ada|{"n":1}\neve|{"n":2}\n')
    await count(topic)
  }
  await run(`backup create ${target} --store ${store}`)
  await run('erase users --where n=1 --yes')
  const exact = await restore('exact')
  assert.deepEqual([exact.code, exact.error], [0, ''])
  assert.match(exact.out, /erase 1 record of users again/)

  await run('topics trim trimmed --before 1 --yes')
  await eventually('the row to leave', async () => (await count('trimmed')) === 1)
  await run('erase trimmed --where n>0 --yes')
  await fails(restore('refused'), 1, /of trimmed is selected by a condition[^]*--allow-incomplete-erasures/)

  await broker.stop()
  const moved = join(others, 'moved')
  renameSync(store, moved)
  await fails(
    restore('refused'),
    1,
    /\n- erasures after .* the original store cannot be read[^]*--erasures-from[^]*--allow-incomplete-erasures/,
  )
  assert.ok(!existsSync(join(others, 'refused', 'meta')))
  assert.doesNotMatch((await restore('refused', ` --erasures-from ${moved}`)).error, /are unknown/)
  const accepted = await restore('refused', ' --allow-incomplete-erasures')
  assert.equal(accepted.code, 0)
  assert.match(accepted.error, /erasures after .* are unknown/)

  renameSync(moved, store)
  for (const object of globSync(join(store, 'meta/erasures/*/*.json'))) truncateSync(object, 10)
  await fails(restore('damaged'), 1, /an erasure in .* may be missed: .* is no JSON[^]*--allow-incomplete-erasures/)
  assert.equal((await restore('damaged', ' --allow-incomplete-erasures')).code, 0)
})
