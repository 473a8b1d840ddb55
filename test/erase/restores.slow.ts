/** A restore erases again what was erased since its backup, wherever these records are then, and nothing else. */
import assert from 'node:assert/strict'
import { expireFingerprints } from '../../storage/backup/erased-copies.ts'
import { deleteBackupNotes } from '../../storage/backup/notes.ts'
import { fingerprintsPrefix } from '../../storage/paths.ts'
import { keysOf } from '../storage/engine/support.ts'
import { objectsWith } from './search.ts'
import { Site } from './site.ts'
import { simulated } from './support.ts'

const DAY_MS = 86_400_000

/** Makes the first records of `people` leave its table, as retention does. */
async function expire(site: Site, below: number): Promise<void> {
  const before = await site.records('people')
  await site.broker.engine.deleteRecords(site.topic('people').id, 0, below)
  for (let tries = 0; (await site.records('people')) === before; tries++)
    await site.env.clock.sleep(tries < 100 ? 10_000 : assert.fail(before))
}

simulated('a key finds the records that had left the topic before the erasure, but none that come after the restore', async env => {
  const live = await new Site(env).start({ flushIntervalMs: DAY_MS })
  await live.send('people', 'alice:secret-1 bob:1')
  await live.send('people', 'alice:secret-2', false)
  const backup = await live.backUp()
  await live.send('people', 'bob:2 alice:secret-3')
  await expire(live, 3)
  await live.erase('people', 'alice')

  const restored = new Site(env)
  const [order] = await restored.restore(backup, live)
  await restored.start({}, false)
  assert.ok(restored.broker.engine.withholds(order!.topicId))
  await restored.send('people', 'alice:new carol:1')
  restored.drive()
  assert.equal((await restored.receipt(order!)).records, 2)
  assert.equal(await restored.records('people'), 'bob:1 alice:new carol:1')
  assert.deepEqual([await objectsWith(restored.store, 'secret-'), restored.warnings], [[], []])
})

for (const by of ['alice', /secret/])
  simulated(`appended rows without offsets are found, but none that are appended after the restore (${by})`, async env => {
    const live = await new Site(env).start()
    await live.send('people', 'bob:1')
    await live.append('people', 'alice:secret-1 carol:1')
    const backup = await live.backUp()
    await live.send('people', 'dave:1 erin:1')
    await live.erase('people', by)

    const restored = new Site(env)
    const [order] = await restored.restore(backup, live)
    assert.equal(order!.records, 0)
    restored.broker = live.broker
    await restored.append('people', 'frank:1 alice:secret-1')
    await restored.start()
    assert.equal((await restored.receipt(order!)).records, 1)
    assert.equal(await restored.records('people'), 'bob:1 carol:1 frank:1 alice:secret-1')
    assert.doesNotMatch(restored.warnings.join(), /selected by a condition/)
    assert.equal(/also removes rows that equal/.test(restored.warnings.join()), by !== 'alice')
  })

for (const by of ['alice', /secret/])
  simulated(`an erasure in a restored topic reaches the earlier backups of its relatives (${by})`, async env => {
    const site = await new Site(env).start()
    await site.send('people', 'alice:secret-1 bob:1')
    const first = await site.backUp()
    assert.equal(await site.restoreTopic(first, 'people', 'copy'), undefined)
    // The two topics give the same offset to different records.
    await site.send('copy', 'alice:secret-2')
    await site.send('people', 'carol:1')
    const second = await site.backUp()
    const receipt = await site.receipt(await site.erase('copy', by))
    assert.match(receipt.notReached.join('\n'), /^The topic people: /m)

    for (const [backup, from, name, left] of [
      [first, 'people', 'a', 'bob:1'],
      [second, 'people', 'b', 'bob:1 carol:1'],
      [second, 'copy', 'c', 'bob:1'],
    ] as const) {
      await site.restoreTopic(backup, from, name)
      assert.equal(await site.records(name), left)
    }
    assert.equal(await site.restoreTopic(await site.backUp(), 'people', 'later'), undefined)
    assert.equal(await site.records('later'), 'alice:secret-1 bob:1 carol:1')
  })

simulated('an erasure in a restored cluster names the backups of the original, and reaches their restores', async env => {
  const live = await new Site(env).start()
  await live.send('people', 'alice:secret-1 bob:1')
  const backup = await live.backUp(30 * DAY_MS)
  const [restored, again, other] = [new Site(env), new Site(env), await new Site(env).start()]
  await restored.restore(backup)
  await restored.start()
  const { notReached } = await restored.receipt(await restored.erase('people', /secret/))
  assert.match(notReached.join('\n'), /^Backups in .*from which the topic was restored: 1 .*--erasures-from/m)
  assert.match(notReached.join('\n'), new RegExp(`^The cluster ${live.clusterId}`, 'm'))

  const [order] = await again.restore(backup, restored)
  await (await again.start()).receipt(order!)
  assert.equal(await again.records('people'), 'bob:1')
  // The cluster that gets a topic remembers its erasures for the next restore.
  await other.restoreTopic(backup, 'people', 'first', restored)
  await other.restoreTopic(backup, 'people', 'second')
  assert.deepEqual([await other.records('first'), await other.records('second')], ['bob:1', 'bob:1'])
})

simulated('a restore makes up for an erasure that an earlier restore did not know', async env => {
  const live = await new Site(env).start()
  await live.send('people', 'alice:secret-1 bob:1')
  const blind = new Site(env)
  await blind.restore(await live.backUp())
  await live.erase('people', 'alice')
  await (await blind.start()).send('people', 'alice:new')
  await live.restoreTopic(await blind.backUp(), 'people', 'back')
  assert.equal(await live.records('back'), 'bob:1 alice:new')
})

simulated('a backup from the middle of an erasure, or of its repetition, loses the same records', async env => {
  const live = await new Site(env).start({}, false)
  await live.send('people', 'alice:secret-1 bob:1')
  const before = await live.backUp()
  await expire(live, 1)
  await live.send('people', 'alice:secret-2')
  await live.erase('people', 'alice')
  await live.send('people', 'alice:new')
  const [during, restored, again] = [new Site(env), new Site(env), new Site(env)]
  const [first] = await during.restore(await live.backUp())
  await (await during.start()).receipt(first!)
  assert.equal(await during.records('people'), 'bob:1 alice:new')

  await restored.restore(before, live)
  await (await restored.start({}, false)).send('people', 'alice:newer')
  const [second] = await again.restore(await restored.backUp())
  await (await again.start()).receipt(second!)
  assert.equal(await again.records('people'), 'bob:1 alice:newer')
})

simulated('an erasure without fingerprints is repeated by its offsets, with a warning', async env => {
  const site = await new Site(env).start()
  await site.send('people', 'carol:1')
  await site.send('people', 'alice:secret-1 bob:1')
  const backup = await site.backUp()
  await expire(site, 1)
  const { id } = await site.erase('people', 'alice', true)
  await site.restoreTopic(backup, 'people', 'copy')
  assert.equal(await site.records('copy'), 'carol:1 bob:1')
  assert.match(site.warnings.join(), new RegExp(`the erasure ${id} of people is repeated by offsets alone`))
})

simulated('fingerprints stay as long as an earlier backup, also one of the original cluster', async env => {
  const live = await new Site(env).start()
  await live.send('people', 'alice:secret-1 bob:1')
  const earlier = await live.backUp(3 * DAY_MS)
  await live.receipt(await live.erase('people', 'alice'))
  await live.backUp(3 * DAY_MS)
  const restored = new Site(env)
  const [order] = await restored.restore(earlier)
  await (await restored.start()).receipt(order!)
  assert.deepEqual(await objectsWith(live.store, 'alice'), [])
  const leftAfter = async ({ store, broker }: Site, days: number) => {
    await expireFingerprints(store, broker.journal.state, env.clock.now() + days * DAY_MS)
    return (await keysOf(store, fingerprintsPrefix)).length
  }
  assert.deepEqual([await leftAfter(restored, 2), await leftAfter(restored, 4), await leftAfter(live, 4)], [1, 0, 1])
  await deleteBackupNotes(live.store, [earlier.backup.id])
  assert.equal(await leftAfter(live, 4), 0)
})

for (const [by, left] of [
  ['alice', 'bob:1'],
  [/alice/, 'alice:secret alice bob:1'],
] as const)
  simulated(`a deleted key does not return from a backup that has more history than the erasure saw (${by})`, async env => {
    const live = await new Site(env).start()
    await live.send('people', 'alice:secret')
    await live.send('people', 'alice bob:1')
    const backup = await live.backUp()
    await expire(live, 1)
    await live.erase('people', by)
    const { notReached } = (await live.restoreTopic(backup, 'people', 'copy'))!
    assert.equal(await live.records('copy'), left)
    assert.equal(/Tombstones that match.*: 1/.test(notReached.join()), by !== 'alice')
  })

simulated('a restored topic is served at once if its backup has nothing to erase or to search for', async env => {
  const [live, restored] = [await new Site(env).start(), new Site(env)]
  await live.send('people', 'bob:1')
  const backup = await live.backUp()
  await live.send('people', 'alice:secret')
  await live.erase('people', 'alice', true)
  const [order] = await restored.restore(backup, live)
  await restored.start({}, false)
  assert.equal(restored.broker.engine.withholds(order!.topicId), false)
  restored.drive()
  assert.equal((await restored.receipt(order!)).records, 0)
})

simulated('a restore erases a tombstone again if its erasure has kept the earlier records', async env => {
  const live = await new Site(env).start()
  await live.send('people', 'alice:1 alice bob:1 carol:secret')
  const backup = await live.backUp()
  await live.receipt(await live.erase('people', /^alice$/, false, { earlier: 'keep' }))
  await live.erase('people', 'carol')
  const restored = new Site(env)
  const [order] = await restored.restore(backup, live)
  await restored.start()
  await restored.receipt(order!)
  assert.equal(await restored.records('people'), 'alice:1 bob:1')
})

for (const hasLost of [false, true])
  simulated(`an erasure that a link has repeated is exact for a restore unless records had left the mirror (${hasLost})`, async env => {
    const live = await new Site(env).start()
    await live.send('people', 'bob:1')
    await live.send('people', 'alice:secret')
    const backup = await live.backUp()
    if (hasLost) await expire(live, 1)
    await live.receipt(await live.erase('people', 'alice', true, { searches: [] }))
    await live.restoreTopic(backup, 'people', 'copy')
    assert.equal(await live.records('copy'), 'bob:1')
    assert.equal(/repeated by offsets alone/.test(live.warnings.join()), hasLost)
  })

simulated('a restore does not blame a condition for an erasure that has followed one in a source', async env => {
  const live = await new Site(env).start()
  await live.send('people', 'bob:1')
  await live.send('people', 'alice:secret')
  const backup = await live.backUp()
  await expire(live, 1)
  await live.erase('people', /secret/, false, { condition: 'source' })
  await live.restoreTopic(backup, 'people', 'copy')
  assert.match(live.warnings.join(), /of people is repeated by offsets alone, because it has followed an erasure in a source/)
})
