/** Maintenance keeps up with the traffic, and says so if it does not. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { erasedAppId } from '../../../storage/delta/app-ids.ts'
import { bulkFileBytesMax } from '../../../storage/delta/bulk-plan.ts'
import { mergedBytesMax } from '../../../storage/delta/file-weight.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { sharedFilesOf } from '../../support/snapshot-files.ts'
import { DAY, HOUR, MINUTE, Week } from './week.ts'

const cheap = { flushesPerCommit: 16, hasUpkeep: false }
const sizesOf = (week: Week): number[] => Array.from(week.topics[0]!.table.snapshot.allFiles(), ({ bytes }) => bytes)

for (const [partitions, compression] of [
  [1, 1],
  [4, 1],
  [48, 1],
  [200, 1],
  [200, 4],
] as const) {
  test(`12 TB in ${partitions} partitions, compressed ${compression}:1, are 100,000 files at most, and are written twice`, async t => {
    const week = await Week.start({ ...cheap, partitions, compression })
    const { writes } = await week.pass(15 * MINUTE)
    const large = sizesOf(week).filter(bytes => bytes > mergedBytesMax)
    const files = (12e12 * large.length) / large.reduce((sum, bytes) => sum + bytes)
    t.diagnostic(`${files.toFixed(0)} files, ${writes.toFixed(2)} writes`)
    assert.ok(files <= 100_000 && writes <= 2 && Math.max(...large) <= bulkFileBytesMax)
    assert.ok(sizesOf(week).length - large.length < 200)
    assert.deepEqual(week.problems, [])
  })
}

for (const [partitions, bytesPerSecond, compression, hours] of [
  [1, 26e3, 2, 14],
  [10, 1e6, 4, 4.5],
] as const) {
  test(`flushes of ${partitions} partitions that are too small when compressed ${compression}:1 reach large files with a second merge`, async () => {
    const week = await Week.start({ ...cheap, partitions, bytesPerSecond, compression })
    const { writes, liveBytes } = await week.pass(hours * HOUR)
    const largeBytes = sizesOf(week).reduce((sum, bytes) => sum + (bytes >= 120e6 ? bytes : 0), 0)
    assert.ok(writes <= 3 && largeBytes > 0.6 * liveBytes, `${writes} writes, ${largeBytes} of ${liveBytes} bytes`)
  })
}

test('files and lag are flat once retention has begun, also across midnight', async () => {
  const week = await Week.start({ ...cheap, topics: 3, partitions: 8, bytesPerSecond: 3e6, config: { retention: { ms: HOUR, bytes: -1 } } })
  await week.pass(HOUR)
  for (let n = 0; n < 4; n++) {
    const { files, liveBytes, lagMs, writes } = await week.pass(HOUR / 2)
    assert.ok(files < 3 * 180 && liveBytes < 1.3 * 10.8e9 && lagMs < MINUTE && writes <= 2.5, `${files} ${liveBytes} ${lagMs} ${writes}`)
  }
  assert.deepEqual(week.problems, [])
})

test('files and lag are flat if small rows are flushed every second', async t => {
  const load = { flushesPerCommit: 8, partitions: 1, bytesPerSecond: 250e3, flushBytes: 125e3, compression: 8 }
  const week = await Week.start({ ...load, config: { retention: { ms: HOUR, bytes: -1 } } })
  await week.pass(HOUR)
  for (let n = 0; n < 3; n++) {
    const { files, backlogBytes, lagMs, writes } = await week.pass(HOUR)
    t.diagnostic(`${files} files, ${backlogBytes} bytes of backlog, ${lagMs} ms of lag, ${writes} writes`)
    // A merge takes 32 files. A byte is written by its flush, and by at most three rounds of merges.
    assert.ok(files <= 3600 / 32 + 32 && backlogBytes < 2e6 && lagMs < MINUTE && writes <= 4)
  }
  assert.deepEqual(week.problems, [])
})

for (const partitions of [1, 4, 40])
  test(`what has expired is gone from ${partitions} partitions that get single records, pauses and imports`, async () => {
    const config = { retention: { ms: 3 * HOUR, bytes: -1 } }
    const week = await Week.start({ hasUpkeep: false, partitions, bytesPerSecond: 20e3, config })
    const [topic, phases] = [week.topics[0]!, [0, 0, 0.001, 0.001, 0.001, 1, 20, 100]]
    for (let phase = 0; phase < 60; phase++) {
      topic.load = phases[Math.floor(week.env.random() * phases.length)]!
      await week.pass((2 + Math.floor(week.env.random() * (topic.load > 1 ? 10 : 60))) * MINUTE)
    }
    assert.deepEqual(week.problems.slice(0, 3), [])
    topic.load = 0
    assert.equal((await week.pass(3.5 * HOUR)).storedBytes, 0)
  })

test('the lag grows while merges are slower than producers, and ends when they have caught up', async () => {
  const week = await Week.start({ ...cheap, partitions: 4, bytesPerSecond: 5e6, mergedBytesPerSecond: 2.5e6 })
  const { lagMs } = await week.pass(45 * MINUTE)
  assert.ok(lagMs > 15 * MINUTE && lagMs < 35 * MINUTE, `${lagMs} ms`)
  week.parquet.bytesPerSecond = 100e6
  week.topics[0]!.isProducing = false
  await week.pass(15 * MINUTE)
  assert.equal((await week.pass(MINUTE)).lagMs, 0)
  assert.ok(sizesOf(week).length < 110)
})

test('merges of many topics that are due at once are no lag, unless they are slower than producers', async () => {
  const week = await Week.start({
    ...cheap,
    topics: 12,
    partitions: 1,
    bytesPerSecond: 1.2e6,
    flushesPerCommit: 8,
    mergedBytesPerSecond: 1.6e6,
  })
  const { lagMs } = await week.pass(3 * HOUR)
  assert.ok(lagMs < 10 * MINUTE, `${lagMs} ms`)
  week.parquet.bytesPerSecond = 0.8e6
  assert.ok((await week.pass(2 * HOUR)).lagMs > 15 * MINUTE)
  assert.deepEqual(week.problems, [])
})

test('merges keep up although producers have to wait all the time', async () => {
  const week = await Week.start({ ...cheap, partitions: 1, bytesPerSecond: 70e6 })
  week.deps.budget.giveWay(DAY)
  assert.ok((await week.pass(20 * MINUTE)).lagMs < 3 * MINUTE)
})

for (const [what, kind] of [
  ['begin', 'unsupported'],
  ['abort', 'denied'],
  ['part', 'too-large'],
  ['complete', 'unavailable'],
] as const) {
  test(`merges write smaller files if the step "${what}" of uploads fails as ${kind}`, async () => {
    const week = await Week.start({ ...cheap, partitions: 1, bytesPerSecond: 5e6 })
    const multipart = week.objects.multipart.bind(week.objects)
    mock.method(week.objects, 'multipart', (key, step) =>
      step.kind === what ? Promise.reject(new StoreError(kind, 'no')) : multipart(key, step),
    )
    const { files, liveBytes, storedBytes } = await week.pass(5 * MINUTE)
    assert.ok(files < 60 && Math.max(...sizesOf(week)) <= mergedBytesMax, `${files} files`)
    assert.equal(week.problems.filter(text => text.includes('large data files cannot be written')).length, 1)
    assert.deepEqual([week.objects.uploads, storedBytes], [what === 'abort' ? 1 : 0, liveBytes])
  })
}

test('with retention by size, each partition gets files of its own', async () => {
  const week = await Week.start({ ...cheap, partitions: 8, bytesPerSecond: 5e6, config: { retention: { ms: -1, bytes: 1e12 } } })
  await week.pass(3 * MINUTE)
  assert.ok(sharedFilesOf(week.topics[0]!.table.snapshot).length < 32 && Math.max(...sizesOf(week)) <= mergedBytesMax)
})

test('a long merge does not commit files from before the mark of an erasure, which deletes them as orphans', async () => {
  const week = await Week.start({ ...cheap, partitions: 4, mergedBytesPerSecond: 5e6 })
  const { table } = week.topics[0]!
  await week.pass(2 * MINUTE)
  const paths = (await week.objects.list(`${table.location}/data/`)).map(({ key }) => key.slice(table.location.length + 1))
  const orphans = paths.filter(path => !table.snapshot.hasFile(path))
  const txns = [{ appId: erasedAppId, from: null, to: 1 }]
  await week.env.run(table.commit({ commitId: week.env.uuid(), operation: 'OPTIMIZE', adds: [], removes: [], txns }))
  await week.pass(5 * MINUTE)
  assert.ok(orphans.length > 0 && !orphans.some(path => table.snapshot.hasFile(path)))
  assert.ok(Math.max(...sizesOf(week)) > mergedBytesMax, 'the merge is repeated')
})
