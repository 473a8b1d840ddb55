/** Every job that rewrites files, against every kind of table. */
import assert from 'node:assert/strict'
import { describe, mock, test } from 'node:test'
import { noticesOf } from '../../../storage/maintenance/notices.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { readCommit } from '../../../storage/delta/load.ts'
import { addOf } from '../../../storage/delta/lost-log.ts'
import { valueFieldsOf } from '../../../storage/delta/value-columns.ts'
import { RowRemoval } from '../../../storage/erasure/rows.ts'
import { mergeOf } from '../../../storage/maintenance/arrangement.ts'
import { locateRows } from '../../../storage/maintenance/jobs/locate-rows.ts'
import { rewrite } from '../../../storage/maintenance/rewriter/rewriter.ts'
import { World, compacted } from './world.ts'

const json = { values: { columnsMax: 200 } }
const auto = { values: { format: 'auto', columnsMax: 200 } }
const all = 'a@0 b@1 a@2 c@3 b@4 d@5 e@6 f@7'
const typeOf = (topic, name) => valueFieldsOf(topic.snapshot.metadata).find(field => field.name === name)?.type

/** Replaces the add action of the first file. */
function restate(topic, change) {
  const file = topic.snapshot.file(topic.snapshot.files(0)[0].path)
  const add = { ...addOf(file, topic.snapshot.fileSlices(file)), ...(file.deletionVector && { deletionVector: file.deletionVector }) }
  return topic.foreign({ commitInfo: { bayouCommitId: 'earlier release' }, adds: [{ ...change(add), dataChange: false }] })
}

/** `run` makes the job due. `rows`: those of partition 0 afterwards, and `others` those of partition 1. `not`: tables that it leaves alone. */
const jobs = {
  merge: { maintenance: { mergesFiles: true }, run: () => undefined, rows: all },
  deletion: { run: topic => topic.deleteRecords(0, 3), rows: 'c@3 b@4 d@5 e@6 f@7', others: all },
  'compaction by key': { run: topic => topic.configure(compacted), rows: 'a@2 c@3 b@4 d@5 e@6 f@7' },
  erasure: {
    async run(topic) {
      const removal = new RowRemoval(topic.led, new Map([[0, [2, 3, 6, 7]]]))
      while ((await removal.advance()) !== 'clean');
    },
    rows: 'a@0 b@1 c@3 b@4 d@5 f@7',
    others: all,
    hasNoChangeData: true,
  },
  'typing of history': {
    run: topic => topic.configure(auto),
    rows: all,
    updatesRows: true,
    check: topic => assert.equal(typeOf(topic, 'n'), 'long'),
  },
  'swap of columns': {
    configs: auto,
    run: topic => topic.configure({}),
    rows: all,
    check: topic => assert.equal(typeOf(topic, 'n'), undefined),
  },
  widening: {
    configs: json,
    run: topic => topic.flush('g={"n":0.5}'),
    rows: `${all} g@8`,
    check: topic => assert.equal(typeOf(topic, 'n'), 'double'),
    not: ['a partitioned table', 'a deletion vector', 'a large file of another program'],
  },
  'fields of maps': {
    configs: json,
    async run(topic) {
      await locateRows(topic.led, topic.led.maintenance.deps)
      const { deps } = topic.led.maintenance
      const rewrites = topic.files.map(file => ({ files: [file], rows: { kind: 'completed', mapLeaves: [] } }))
      await rewrite(topic.led, { rewrites }, deps)
    },
    rows: all,
  },
  'repair of levels': {
    configs: json,
    async run(topic) {
      const run = topic.world.parquet.run.bind(topic.world.parquet)
      const raised = file => ({ ...file, hasRaisedLevels: true })
      mock.method(topic.world.parquet, 'run', async (name, input) => {
        const result = await run(name, input)
        return name === 'mergeShared' ? result.map(raised) : name === 'mergeByOffset' ? raised(result) : result
      })
      await restate(topic, add => ({
        ...add,
        tags: { ...add.tags, 'bayou.levels': undefined },
        stats: add.stats.replace('"nullCount":{', '$&"valueTemplate":0,'),
      }))
      topic.led.maintenance.requestPass()
    },
    rows: all,
    not: ['a large file of another program'],
  },
  'repair of statistics': {
    async run(topic) {
      const wrong = stats => ({ ...stats, minValues: { offset: 1.7e15 }, maxValues: { offset: 1.7e15 } })
      await restate(topic, add => ({ ...add, tags: undefined, stats: JSON.stringify(wrong(JSON.parse(add.stats))) }))
      assert.ok(topic.files.some(file => file.isMisstated))
      topic.led.maintenance.requestPass()
    },
    rows: all,
    check: topic => assert.ok(!topic.files.some(file => file.isMisstated)),
    not: ['a large file of another program'],
  },
  'repair of repeated rows': {
    async run(topic) {
      const files = topic.files.filter(file => file.deletionVector === null)
      await rewrite(topic.led, mergeOf(files.slice(0, 2)), topic.led.maintenance.deps)
      await topic.optimize(files)
      await topic.world.objects.delete(files.map(({ key }) => `topics/orders/${key}`))
      topic.led.maintenance.requestPass()
    },
    rows: all,
    not: ['a partitioned table', 'a large file of another program'],
  },
}

const tables = {
  'shared files': {},
  'a partitioned table': { options: { sharesFiles: false } },
  'a deletion vector': {
    prepare: topic => topic.hideRows(topic.snapshot.file(topic.snapshot.files(0)[0].path), [3]),
    hidden: 'c@3',
  },
  'a change data feed': { prepare: topic => topic.setProperty('delta.enableChangeDataFeed', 'true'), hasFeed: true },
  'a lost reply': {
    prepare: ({ world }) => (world.store.rules = [{ prefix: 'topics/orders/_delta_log/', operations: ['putIfAbsent'], loseReply: 0.7 }]),
    check: ({ world }) => assert.ok(world.store.counts.loseReply > 0),
  },
  'a large file of another program': { maintenance: { wholeBytesMax: 1000 }, prepare: topic => topic.optimize(), not: ['merge'] },
}

/** The rows of partition 0 that the change data feed shows as deleted or updated after a version, and whether it shows others as inserted. */
async function feedAfter({ world, snapshot }, version) {
  const feed = { deleted: [], updated: [] as string[], hasInserts: false }
  for (let at = version + 1; at <= snapshot.version; at++) {
    const { adds, removes, commitInfo } = await readCommit(world.objects, 'topics/orders', at)
    if (commitInfo.operation === 'STREAMING UPDATE') continue
    const text = Buffer.from(await world.objects.get(`topics/orders/_delta_log/${String(at).padStart(20, '0')}.json`)).toString()
    const changes = text.split('\n').flatMap(line => (line.startsWith('{"cdc"') ? [JSON.parse(line).cdc] : []))
    feed.hasInserts ||= changes.length === 0 && adds.some(add => add.dataChange)
    for (const { path } of changes.length > 0 ? changes : removes.filter(remove => remove.dataChange)) {
      const file = await world.objects.get(`topics/orders/${path}`)
      const { batches } = await world.parquet.decode({ file, partitionColumn: 0, fromOffset: 0, maxBytes: 1 << 20 })
      const rows = commitInfo.operationParameters.retype === 'true' ? feed.updated : feed.deleted
      rows.push(...batches.flatMap(batch => recordsOf(batch)).map(({ key, offset }) => `${Buffer.from(key).toString()}@${offset}`))
    }
  }
  return feed
}

for (const [name, job] of Object.entries(jobs)) {
  describe(name, () => {
    for (const [kind, table] of Object.entries(tables)) {
      if (job.not?.includes(kind) === true || table.not?.includes(name) === true) continue
      const story = async world => {
        const topic = await world.topic('orders', 2)
        await topic.configure(job.configs ?? {})
        for (const keys of ['abac', 'b', 'd', 'e', 'f']) await topic.flush(...keys.split('').map(key => `${key}={"n":1,"s":{"x":1}}`))
        await table.prepare?.(topic)
        const before = topic.files
        const { version } = topic.snapshot
        await job.run(topic)
        await world.env.clock.sleep(200_000)
        const expected = job.rows.split(' ').filter(row => row !== table.hidden)
        assert.deepEqual([await topic.query(0), await topic.query(1)], [expected.join(' '), job.others ?? job.rows])
        assert.ok(
          before.some(({ path }) => !topic.snapshot.hasFile(path)),
          'no file was rewritten',
        )
        assert.deepEqual(world.broker.warnings, [])
        job.check?.(topic)
        table.check?.(topic)
        if (table.hasFeed !== true) return
        if (job.hasNoChangeData === true) return assert.deepEqual(await world.objects.list('topics/orders/_change_data/'), [])
        const deleted = all.split(' ').filter(row => !expected.includes(row))
        // Each row before and after.
        const updated = job.updatesRows === true ? [...expected, ...expected].sort() : []
        const feed = await feedAfter(topic, version)
        assert.deepEqual({ ...feed, updated: feed.updated.sort() }, { deleted, updated, hasInserts: false })
      }
      test(kind, () =>
        World.run(story, { ...table.options, cleanerBackoffMs: 30_000, maintenance: { ...job.maintenance, ...table.maintenance } }),
      )
    }
  })
}

test('a row stays if a deletion vector hides the later row of its key', () =>
  World.run(async world => {
    const topic = await world.topic('orders')
    await topic.flush('a', 'b')
    await topic.flush('a', 'b', 'c')
    await topic.hideRows(topic.snapshot.files(0)[1], [0])
    await topic.configure(compacted)
    await world.env.clock.sleep(5000)
    assert.deepEqual([await topic.query(), world.broker.warnings], ['a@0 b@3 c@4', []])
  }))

test('a row stays if an erasure takes the later row of its key between two steps of a pass', () =>
  World.run(async world => {
    const topic = await world.topic('orders')
    await topic.flush('a', 'b')
    await topic.flush('a', 'b', 'c')
    const run = world.parquet.run.bind(world.parquet)
    const erased = []
    world.parquet.run = (name, input) => {
      if (name === 'collectKeys' && erased.length === 0) erased.push(new RowRemoval(topic.led, new Map([[0, [2, 3]]])).advance())
      return run(name, input)
    }
    await topic.configure(compacted)
    await world.env.clock.sleep(5000)
    assert.deepEqual([...(await Promise.all(erased)), await topic.query(), world.broker.warnings], ['found', 'a@0 b@3 c@4', []])
  }))

for (const partitions of [1, 3]) {
  test(`a large file with ${partitions} partitions is cut in pieces, and again if a VACUUM deletes one before the commit`, () =>
    World.run(
      async world => {
        const topic = await world.topic('orders', partitions)
        const keys = Array.from({ length: 300 }, (_, i) => `k${i}`)
        for (const at of [0, 100, 200]) await topic.flush(...keys.slice(at, at + 100).map(key => `${key}=${world.env.uuid()}`))
        await topic.optimize()
        const written = []
        world.gate = async (operation, key) => {
          if (operation === 'put' && key.endsWith('.parquet') && written.push(key) === 2) await world.objects.delete([written[0]])
        }
        await topic.deleteRecords(0, 10)
        await world.env.clock.sleep(5000)
        const rows = keys.map((key, offset) => `${key}@${offset}`)
        for (const partition of topic.partitions) assert.equal(await topic.query(partition), rows.slice(partition === 0 ? 10 : 0).join(' '))
        assert.ok(topic.files.length > partitions && topic.files.every(({ records }) => records < 300))
        assert.deepEqual([written.length, world.broker.warnings], [2 * topic.files.length, []])
      },
      { maintenance: { wholeBytesMax: 8000 } },
    ))

  test(`large files with ${partitions} partitions that repeat rows are merged in pieces if a VACUUM prevents their restoring`, () =>
    World.run(
      async world => {
        const topic = await world.topic('orders', partitions)
        const keys = Array.from({ length: 300 }, (_, i) => `k${i}`)
        for (const at of [0, 100, 200]) await topic.flush(...keys.slice(at, at + 100).map(key => `${key}=${world.env.uuid()}`))
        const { files, led } = topic
        await rewrite(led, mergeOf(files.slice(1)), led.maintenance.deps)
        const foreign = topic.foreign.bind(topic)
        topic.foreign = (...commit) => world.objects.delete([`${led.table.location}/${files[0].key}`]).then(() => foreign(...commit))
        await topic.optimize(files)
        await world.env.clock.sleep(65_000)
        for (const partition of topic.partitions)
          assert.equal(await topic.query(partition), keys.map((key, at) => `${key}@${at}`).join(' '))
        assert.ok(topic.files.length > partitions && topic.files.every(({ records }) => records < 300))
      },
      { maintenance: { wholeBytesMax: 8000 }, takesAppendedRows: false },
    ))
}

test('a file that cannot be cut is reported once and not read again, and the others are cut', () =>
  World.run(async world => {
    const topic = await world.topic('orders', 2)
    await topic.flush('a', 'b', 'c')
    await topic.optimize()
    const [{ key }] = topic.files
    await topic.flush('d', 'e', 'f')
    topic.led.maintenance.requestPass()
    await world.env.clock.sleep(1000)
    await world.objects.put(`topics/orders/${key}`, [Buffer.alloc(topic.snapshot.file(key).objectBytes)])
    await topic.deleteRecords(0, 4)
    await world.env.clock.sleep(1000)
    assert.equal(topic.rows(0), 5)
    world.gate = (_, read) => assert.ok(!read.endsWith(key))
    await topic.deleteRecords(0, 5)
    await world.env.clock.sleep(1000)
    assert.deepEqual([topic.rows(0), world.broker.warnings.length], [4, 1])
    assert.match(world.broker.warnings[0], /^rows below the log start cannot be taken out of a file/)
    assert.match(topic.led.table.incidents[0].text, /^rows below the log start cannot be taken out of a file/)
  }))

test('compaction reports a shared file of Bayou that is damaged, until it is restored', () =>
  World.run(async world => {
    const topic = await world.topic('orders', 2)
    await topic.flush('a', 'a', 'b')
    await world.env.clock.sleep(700_000)
    const [{ key, objectBytes }] = topic.files
    const [intact, rows] = [Uint8Array.from(await world.objects.get(`topics/orders/${key}`)), topic.rows()]
    await world.objects.put(`topics/orders/${key}`, [Buffer.alloc(objectBytes)])
    await topic.configure(compacted)
    await world.env.clock.sleep(5000)
    assert.deepEqual(world.broker.warnings, ['compaction by key'])
    await world.env.clock.sleep(3_600_000)
    assert.ok(noticesOf(topic.led.table).some(({ text }) => text.startsWith(`the data file topics/orders/${key} is damaged`)))
    await world.objects.put(`topics/orders/${key}`, [intact])
    await world.until(() => topic.rows() < rows && noticesOf(topic.led.table).length === 0)
  }))

test('a deletion that loses against an OPTIMIZE goes on with its file', () =>
  World.run(async world => {
    const topic = await world.topic('orders', 2)
    for (const key of 'abc') await topic.flush(key)
    await world.env.clock.sleep(200_000)
    topic.noticesCommits = false
    world.store.rules = [{ prefix: 'topics/orders/part-', delayMs: [50, 50] }]
    await topic.optimize()
    await topic.deleteRecords(0, 2)
    await world.env.clock.sleep(1000)
    assert.deepEqual([await topic.query(0), await topic.query(1), world.broker.warnings], ['c@2', 'a@0 b@1 c@2', []])
  }))
