/** A damaged data file is named, jobs go on with the other files, and they return to it once it is restored (ADR 5). */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { outputsOf } from '../../../storage/delta/bulk-plan.ts'
import { addOf } from '../../../storage/delta/lost-log.ts'
import { planOf } from '../../../storage/delta/merge-plan.ts'
import { remainingFiles } from '../../../storage/delta/remaining-files.ts'
import { typingOf } from '../../../storage/delta/typing.ts'
import { splitByShard } from '../../../storage/maintenance/arrangement.ts'
import { noticesOf } from '../../../storage/maintenance/notices.ts'
import { damagesOf } from '../../../storage/maintenance/rewriter/damaged-files.ts'
import { rewrite } from '../../../storage/maintenance/rewriter/rewriter.ts'
import { removalOf } from '../../../storage/maintenance/rewriting.ts'
import { ParquetFormatError } from '../../../storage/parquet/errors.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { withWrongChecksum } from '../parquet/wrong-checksum.ts'
import { World } from './world.ts'

const run = story => World.run(story, { maintenance: { mergesFiles: true } })

/** Thirteen flushes, of which the one in the middle has a flipped bit in its footer. */
async function damagedTopic(world, partitions) {
  const topic = await world.topic('orders', partitions)
  for (let n = 0; n < 13; n++) await topic.flush(`k${n}`)
  const [records, file] = [await topic.query(), topic.files[6]]
  const key = `${topic.led.table.location}/${file.path}`
  const intact = Uint8Array.from(await world.objects.get(key))
  await world.objects.put(key, [intact.with(intact.length - 30, intact.at(-30) ^ 1)])
  // The broker has recent files in memory.
  mock.method(topic.led.committedFiles, 'read', () => null)
  return { topic, records, file, key, restore: () => world.objects.put(key, [intact]) }
}

for (const partitions of [1, 3]) {
  test(`${partitions} partitions: merges leave out a damaged file, which is named until it is restored`, () =>
    run(async world => {
      const failed = []
      const { topic, records, file, key, restore } = await damagedTopic(world, partitions)
      mock.method(topic.led.maintenance.deps.observer, 'failed', (_topic, job, error) => failed.push(`${job}: ${error.message}`))
      await world.until(() => topic.files.length === 3)
      assert.ok(topic.snapshot.hasFile(file.path))
      await world.env.clock.sleep(3_600_000)
      const [notice, ...others] = noticesOf(topic.led.table)
      assert.ok(notice.text.startsWith(`the data file ${key} is damaged (`), notice.text)
      assert.match(notice.text, /wrong checksum\)\. Restore it from a copy, or .* "bayou doctor --verify --repair"$/)
      assert.deepEqual([failed, others, topic.led.maintenance.lagMs], [[`compaction: ${notice.text}`], [], 0])

      const read = await world.broker.log(topic.id).read({ fromOffset: 6, maxBytes: 1000, atLeastOne: true, isolation: 'readCommitted' })
      assert.ok(read.reason.startsWith(`the data file ${key} cannot be read (`), read.reason)

      await restore()
      await world.until(() => noticesOf(topic.led.table).length === 0)
      for (let n = 13; n < 20; n++) await topic.flush(`k${n}`)
      await world.until(() => !topic.snapshot.hasFile(file.path))
      assert.ok((await topic.query()).startsWith(records))
    }))
}

test('the status no longer names a damaged file that has left the table', () =>
  run(async world => {
    const { topic } = await damagedTopic(world, 1)
    await world.until(() => noticesOf(topic.led.table).length === 1)
    await topic.deleteRecords(0, 7)
    await world.until(() => noticesOf(topic.led.table).length === 0)
  }))

test('a damaged file that has gone missing does not delay the check of a restored one', () =>
  World.run(
    async world => {
      const topic = await world.topic('orders', 2)
      mock.method(topic.led.committedFiles, 'read', () => null)
      for (const key of 'abcdef') await topic.flush(key, key)
      const keys = [0, 1].map(partition => `${topic.led.table.location}/${topic.snapshot.files(partition)[2].path}`)
      const intact = await Promise.all(keys.map(async key => Uint8Array.from(await world.objects.get(key))))
      for (const [at, bytes] of intact.entries()) await world.objects.put(keys[at], [bytes.with(bytes.length - 30, bytes.at(-30) ^ 1)])
      await world.until(() => damagesOf(topic.led.table).length === 2)
      const failed = mock.method(topic.led.maintenance.deps.observer, 'failed', () => undefined)
      await world.objects.delete([keys[0]])
      await world.objects.put(keys[1], [intact[1]])
      await world.env.clock.sleep(3_600_000)
      assert.deepEqual(
        damagesOf(topic.led.table).map(({ path }) => `${topic.led.table.location}/${path}`),
        [keys[0]],
      )
      assert.ok(failed.mock.callCount() > 0 && failed.mock.callCount() <= 6, `${failed.mock.callCount()} failures`)
    },
    { sharesFiles: false, maintenance: { mergesFiles: true } },
  ))

test('a deletion waits for the check of one damaged file, not of all', () =>
  World.run(
    async world => {
      const topic = await world.topic('orders', 6)
      mock.method(topic.led.committedFiles, 'read', () => null)
      await topic.flush('a', 'a')
      for (const key of 'bcdefg') await topic.flush(key, key)
      const keys = topic.partitions.slice(1).map(partition => `${topic.led.table.location}/${topic.snapshot.files(partition)[3].path}`)
      for (const key of keys) {
        const bytes = Uint8Array.from(await world.objects.get(key))
        await world.objects.put(key, [bytes.with(bytes.length - 30, bytes.at(-30) ^ 1)])
      }
      await world.until(() => damagesOf(topic.led.table).length === keys.length)
      await world.env.clock.sleep(60_000)
      const [read, reading] = [new Set(), Promise.withResolvers()]
      world.gate = (_operation, key) => (keys.includes(key) ? (read.add(key), reading.resolve(), world.env.clock.sleep(2000)) : undefined)
      await reading.promise
      await topic.deleteRecords(0, 1)
      await world.until(() => topic.snapshot.files(0)[0].first >= 1)
      assert.ok(read.size <= 2, `${read.size} files`)
    },
    { sharesFiles: false, maintenance: { mergesFiles: true } },
  ))

test('deleted records leave a file that was damaged, as soon as it can be read', () =>
  run(async world => {
    const topic = await world.topic('orders', 1)
    mock.method(topic.led.committedFiles, 'read', () => null)
    await topic.flush('a', 'b', 'c')
    const key = `${topic.led.table.location}/${topic.files[0].path}`
    const intact = Uint8Array.from(await world.objects.get(key))
    await world.objects.put(key, [intact.with(intact.length - 30, intact.at(-30) ^ 1)])
    for (let n = 0; n < 13; n++) await topic.flush(`k${n}`)
    await world.until(() => noticesOf(topic.led.table).length === 1)
    await world.objects.put(key, [intact])
    await topic.deleteRecords(0, 2)
    await world.until(() => topic.rows() === 14)
  }))

/** Damages the values of the topic's first file. Returns the function that restores it. */
async function damageValues(world, topic) {
  mock.method(topic.led.committedFiles, 'read', () => null)
  const key = `${topic.led.table.location}/${topic.files[0].path}`
  const intact = Uint8Array.from(await world.objects.get(key))
  const { end } = footerOf(intact).rowGroups[0].chunks.find(({ column }) => column === 'value')
  await world.objects.put(key, [intact.with(end - 1, intact[end - 1] ^ 1)])
  return () => world.objects.put(key, [intact])
}

test('a deletion that has met a damaged file is repeated once the file is restored', () =>
  run(async world => {
    const topic = await world.topic('orders', 1)
    await topic.flush('a', 'b', 'c')
    const restore = await damageValues(world, topic)
    await topic.deleteRecords(0, 2)
    await world.until(() => noticesOf(topic.led.table).length === 1)
    await restore()
    await world.until(() => topic.rows() === 1)
  }))

/** As `damageValues`, for the checksum of its footer. */
async function damageFooter(world, topic) {
  mock.method(topic.led.committedFiles, 'read', () => null)
  const key = `${topic.led.table.location}/${topic.files[0].path}`
  const intact = Uint8Array.from(await world.objects.get(key))
  await world.objects.put(key, [withWrongChecksum(intact)])
  return () => world.objects.put(key, [intact])
}

/** Returns the number of requests for a file during `task`. */
async function readsOf(world, { path }, task) {
  const reads = [mock.method(world.objects, 'get'), mock.method(world.objects, 'getRange')]
  await task()
  const keys = reads.flatMap(read => read.mock.calls.map(call => call.arguments[0]))
  for (const read of reads) read.mock.restore()
  return keys.filter(key => key.endsWith(path)).length
}

test('a damaged file holds up neither the deletion nor the merges of other files, and is not read after each flush', () =>
  run(async world => {
    const topic = await world.topic('orders', 1)
    await topic.flush('a')
    await topic.flush('b', 'c')
    const [whole, file] = topic.files
    await damageFooter(world, { led: topic.led, files: [file] })
    await topic.deleteRecords(0, 2)
    await world.until(() => !topic.snapshot.hasFile(whole.path))
    await world.until(() => noticesOf(topic.led.table).length === 1)
    const startMs = world.env.nowMs
    const reads = await readsOf(world, file, async () => {
      for (let n = 0; n < 100; n++) await topic.flush(`k${n}`)
      await world.until(() => topic.files.length === 2)
    })
    assert.ok(reads <= Math.ceil((world.env.nowMs - startMs) / 600_000), `${reads} reads`)
  }))

for (const [part, damage] of [
  ['page', damageValues],
  ['footer', damageFooter],
] as const) {
  for (const [partitions, isAddedAgain] of [
    [1, false],
    [1, true],
    [8, false],
    [8, true],
  ]) {
    const how = isAddedAgain ? 'added again by another program' : 'restored'
    test(`${partitions} partitions: compaction passes over a file with a damaged ${part}, and ends once the file is ${how}`, () =>
      World.run(
        async world => {
          const topic = await world.topic('orders', partitions)
          await topic.flush('secret', 'a', 'x')
          await topic.flush('a', 'b', 'y')
          const [file] = topic.files
          const restore = await damage(world, topic)
          const failed = mock.method(topic.led.maintenance.deps.observer, 'failed', () => undefined)
          await topic.flush('secret!', 'b')
          await topic.flush('z')
          const compaction = { minDirtyRatio: 0, deleteRetentionMs: 60_000, minLagMs: 0, maxLagMs: Number.MAX_SAFE_INTEGER }
          await topic.configure({ compaction, segment: { bytes: 2 ** 30, ms: 1 } })
          await world.until(() => noticesOf(topic.led.table).length > 0)
          assert.equal(await readsOf(world, file, () => world.env.clock.sleep(60_000)), 0)
          if (isAddedAgain) {
            const add = { ...addOf(file, topic.snapshot.fileSlices(file)), dataChange: false }
            await topic.foreign({ adds: [add], removes: [removalOf(file, false, 1)] }, 'RESTORE')
            await world.env.clock.sleep(60_000)
          }
          await restore()
          await world.env.clock.sleep(45 * 60_000)
          assert.doesNotMatch(await topic.query(), /secret@0/)
          assert.deepEqual(noticesOf(topic.led.table), [])
          assert.deepEqual([world.broker.warnings, failed.mock.callCount() > 0], [[], true])
          for (const call of failed.mock.calls) assert.ok(call.arguments[2].message.includes(`${file.path} is damaged`), call.arguments[2])
        },
        { maintenance: { mergesFiles: true }, cleanerBackoffMs: 15_000 },
      ))
  }
}

for (const [what, before] of [
  ['adds columns', {}],
  ['replaces columns', { values: { format: 'auto', columnsMax: 100 } }],
] as const) {
  test(`a backfill that ${what} reports a damaged file, does not read it again, and ends once the file is restored`, () =>
    World.run(async world => {
      const topic = await world.topic('orders')
      await topic.configure(before)
      for (const n of [1, 2, 3]) await topic.flush(`a={"n":${n}}`)
      const [file] = topic.files
      const restore = await damageFooter(world, topic)
      await topic.configure({ values: { format: 'auto', columnsMax: 200 } })
      await world.until(() => noticesOf(topic.led.table).some(({ text }) => text.includes(`${file.path} is damaged`)))
      const { backfill, maintenance } = topic.led
      const reads = await readsOf(world, file, async () => {
        await world.env.clock.sleep(300_000)
        await backfill.advanceForReader(advance => maintenance.urgentStep(advance))
      })
      assert.equal(reads, 0)
      assert.ok(typingOf(topic.snapshot.metadata).problem?.includes(`${file.path} is damaged`))
      if (what === 'adds columns') assert.equal(topic.led.backfill.bytesLeft, file.objectBytes, 'the other files are done')
      await restore()
      await world.until(() => topic.led.backfill.state === 'done' && !topic.snapshot.hasFile(file.path))
      assert.ok(noticesOf(topic.led.table).every(({ severity }) => severity === 'info'))
      assert.equal(typingOf(topic.snapshot.metadata).problem, undefined)
    }))
}

test('a backfill ends once another program has removed the damaged file', () =>
  World.run(async world => {
    const topic = await world.topic('orders')
    for (const n of [1, 2, 3]) await topic.flush(`a={"n":${n}}`)
    const [file] = topic.files
    await damageFooter(world, topic)
    await topic.configure({ values: { format: 'auto', columnsMax: 200 } })
    await world.until(() => typingOf(topic.snapshot.metadata)?.problem !== undefined)
    await world.env.clock.sleep(300_000)
    await topic.foreign({ removes: [removalOf(file, true, 1)] }, 'DELETE')
    await world.until(() => typingOf(topic.snapshot.metadata).isComplete)
    assert.equal(typingOf(topic.snapshot.metadata).problem, undefined)
  }))

for (const partitions of [1, 4]) {
  test(`${partitions} partitions: a damaged file that was compacted holds up no other file, and tombstones stay until it is restored`, () =>
    World.run(
      async world => {
        const topic = await world.topic('orders', partitions)
        const compaction = { minDirtyRatio: 0, deleteRetentionMs: 60_000, minLagMs: 0, maxLagMs: Number.MAX_SAFE_INTEGER }
        await topic.configure({ compaction, segment: { bytes: 2 ** 30, ms: 1 } })
        await topic.flush('secret', 'a', 'a')
        await topic.flush('z')
        await world.env.clock.sleep(120_000)
        const [file] = topic.snapshot.files(0)
        const restore = await damageValues(world, { led: topic.led, files: [file] })
        mock.method(topic.led.maintenance.deps.observer, 'failed', () => undefined)
        await topic.flush('secret!', 'a')
        await world.until(() => noticesOf(topic.led.table).length === 1)
        const reads = await readsOf(world, file, async () => {
          for (let n = 0; n < 5; n++) {
            await topic.flush('b', 'b', 'b')
            await world.env.clock.sleep(60_000)
          }
        })
        // Both rows of the damaged file stay, besides the last rows of the four keys.
        assert.deepEqual([topic.rows(0), world.broker.warnings], [6, []])
        // The search for the tombstones of other partitions needs its keys. The pause between searches doubles from one second.
        assert.ok(reads <= (partitions === 1 ? 0 : Math.ceil(Math.log2(300))), `${reads} reads`)
        await restore()
        await world.env.clock.sleep(90 * 60_000)
        assert.doesNotMatch(await topic.query(0), /secret/)
        assert.deepEqual(noticesOf(topic.led.table), [])
      },
      { maintenance: { mergesFiles: true }, cleanerBackoffMs: 15_000 },
    ))
}

test('a damaged file is not read at each move of the log start, and the deletion is behind until it is restored', () =>
  run(async world => {
    const topic = await world.topic('orders', 1)
    await topic.flush('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h')
    const [file] = topic.files
    const restore = await damageFooter(world, topic)
    await topic.deleteRecords(0, 1)
    await world.until(() => noticesOf(topic.led.table).length === 1)
    const reads = await readsOf(world, file, async () => {
      for (let offset = 2; offset < 8; offset++) {
        await topic.deleteRecords(0, offset)
        await world.env.clock.sleep(30_000)
      }
    })
    assert.deepEqual([reads, topic.led.maintenance.lagMs > 0], [0, true])
    await restore()
    await world.until(() => topic.rows() === 1 && topic.led.maintenance.lagMs === 0)
  }))

test('merges do not split a damaged file by shard', () =>
  run(async world => {
    const { topic, file } = await damagedTopic(world, 3)
    await world.until(() => noticesOf(topic.led.table).length === 1)
    const { table, topicId } = topic.led
    const planned = []
    const steps = splitByShard({ table, topicId, partitions: { first: 0, end: 2 }, shardEnd: 2, shardWidth: 2, isSplit: true })
    for (let next = await steps.next(); !next.done; next = await steps.next({ isDone: true }))
      planned.push(next.value.rewrites[0].files[0].path)
    assert.deepEqual([planned.length, planned.includes(file.path)], [topic.files.length - 1, false])
  }))

test('a restored file is not blamed for the next failure', () =>
  run(async world => {
    const { topic, file, restore } = await damagedTopic(world, 1)
    await world.until(() => noticesOf(topic.led.table).length === 1)
    await restore()
    mock.method(world.parquet, 'mergeByOffset', () => Promise.reject(new ParquetFormatError('another fault')))
    const step = { rewrites: [{ files: [file], rows: { kind: 'all' } }] }
    await assert.rejects(rewrite(topic.led, step, topic.led.maintenance.deps), { message: 'another fault' })
    assert.deepEqual(noticesOf(topic.led.table), [])
  }))

test('a table without a log keeps a file whose checksum is wrong, so that it can be restored', () =>
  run(async world => {
    const topic = await world.topic('orders', 1)
    await topic.flush('a')
    await damageFooter(world, topic)
    const options = { parquet: world.parquet, topicId: topic.id, flushedOffset: () => 1, isReserved: () => false }
    const { adds } = await remainingFiles(world.objects, topic.led.table.location, options)
    assert.deepEqual(
      adds.map(({ path }) => path),
      [topic.files[0].path],
    )
  }))

test('a merge that fails for another reason calls no file damaged', () =>
  run(async world => {
    const { topic, restore } = await damagedTopic(world, 1)
    await restore()
    const merge = mock.method(world.parquet, 'mergeByOffset', () => Promise.reject(new RangeError('out of memory')))
    await world.until(() => merge.mock.callCount() > 0 && world.broker.warnings.length > 0)
    assert.deepEqual(noticesOf(topic.led.table), [])
  }))

test('a bulk merge names a damaged file too', () =>
  run(async world => {
    const { topic, key } = await damagedTopic(world, 3)
    const plan = planOf(topic.files)
    const step = { rewrites: [{ files: plan.files, rows: { kind: 'all' }, bulk: { outputs: outputsOf(topic.snapshot, plan) } }] }
    await assert.rejects(rewrite(topic.led, step, topic.led.maintenance.deps), ({ message }) => message.includes(`${key} is damaged`))
  }))
