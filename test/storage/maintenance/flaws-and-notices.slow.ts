/** A flaw ends with its rows, and the status of a table says what maintenance means for other programs. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { Field, Int16, Int64, Struct, Table, tableFromIPC, tableToIPC, vectorFromArray } from 'apache-arrow'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { checkTables } from '../../../src/doctor/tables.ts'
import { columnFlawsOf } from '../../../storage/delta/column-flaws.ts'
import { typingOf } from '../../../storage/delta/typing.ts'
import { RowRemoval } from '../../../storage/erasure/rows.ts'
import { noteEdits } from '../../../storage/maintenance/jobs/checkpoint.ts'
import { noticesOf } from '../../../storage/maintenance/notices.ts'
import { TypingPlans } from '../../../storage/maintenance/backfill/typing-plans.ts'
import { removalOf } from '../../../storage/maintenance/rewriting.ts'
import { NotMergeableError } from '../../../storage/parquet/errors.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { typedSchemaOf } from '../../../storage/parquet/format/typed-schema.ts'
import { readTable, writeTable } from '../../../storage/parquet/parquet-library.ts'
import { runSchemaJobsInline } from '../../auto/scene.ts'
import { World, compacted } from './world.ts'

runSchemaJobsInline()
const auto = { values: { format: 'auto', columnsMax: 200 } }
const [plain, nameless, malformed, stray] = ['{"n":1}', '{"n":1,"":2}', 'text', '{"n":true}']
const flawsOf = topic => columnFlawsOf(topic.led.table).join('\n')
const noticesIn = topic =>
  noticesOf(topic.led.table)
    .map(({ severity, text }) => `${severity}: ${text}`)
    .join('\n')

function withTopic(configs, story, options = {}) {
  return World.run(async world => {
    const topic = await world.topic('orders')
    await topic.configure(configs)
    await story(topic, world)
  }, options)
}

/** Another program commits a copy of a file of ours. */
async function copyOf({ world, led }, file, stats) {
  const path = `part-${world.env.uuid()}.parquet`
  await world.objects.put(`${led.table.location}/${path}`, [await world.objects.get(`${led.table.location}/${file.key}`)])
  return { path, partitionValues: {}, size: file.objectBytes, modificationTime: 1, dataChange: true, stats: JSON.stringify(stats) }
}

const removals = {
  compaction: topic => topic.configure({ ...auto, ...compacted }),
  deletion: topic => topic.deleteRecords(0, 1),
  async 'an erasure'(topic) {
    const removal = new RowRemoval(topic.led, new Map([[0, [0, 1]]]))
    while ((await removal.advance()) !== 'clean');
  },
}
for (const [name, remove] of Object.entries(removals)) {
  for (const flawed of [nameless, malformed, stray]) {
    test(`the flaw of ${flawed} ends when ${name} takes its row out of a file`, () =>
      withTopic(auto, async (topic, world) => {
        await topic.flush(`a=${flawed}`, `a=${plain}`, `b=${plain}`, `c=${plain}`)
        await topic.flush(`d=${plain}`)
        assert.notEqual(flawsOf(topic), '')
        await remove(topic)
        await world.until(() => flawsOf(topic) === '' && typingOf(topic.snapshot.metadata).isComplete)
        assert.deepEqual([await topic.query(), noticesIn(topic), world.broker.warnings], ['a@1 b@2 c@3 d@4', '', []])
      }))
  }
}

for (const [last, rewrites] of [
  [plain, 1],
  [nameless, 0],
]) {
  test(`a flaw that stays costs ${rewrites} rewrites if another file has ${last}`, () =>
    withTopic(auto, async (topic, world) => {
      await topic.flush(`a=${plain}`, `b=${nameless}`)
      await topic.flush(`c=${last}`)
      const backfill = mock.method(world.parquet, 'backfill')
      await topic.deleteRecords(0, 1)
      await world.env.clock.sleep(600_000)
      assert.match(flawsOf(topic), /name is empty/)
      assert.equal(backfill.mock.callCount(), rewrites)
    }))
}

test('a flaw ends when another program deletes its rows, also beside a file of that program', () =>
  withTopic(auto, async (topic, world) => {
    await topic.flush(`a=${plain}`)
    await topic.flush(`b=${nameless}`)
    const [first, second] = topic.files
    const add = await copyOf(topic, first, { numRecords: 1, nullCount: { value: 1 } })
    await topic.foreign({ adds: [add], removes: [removalOf(first, true, 1)] }, 'UPDATE')
    await world.env.clock.sleep(120_000)
    assert.match(flawsOf(topic), /name is empty/)
    await topic.foreign({ removes: [removalOf(second, true, 1)] }, 'DELETE')
    await world.until(() => flawsOf(topic) === '')
    assert.ok(topic.snapshot.hasFile(add.path))
  }))

test('with json, a flaw stays when Bayou rewrites the file that another program has made of its rows', () =>
  withTopic({ values: { columnsMax: 200 } }, async (topic, world) => {
    await topic.flush(`a=${plain}`)
    await topic.flush(`b=${plain}`, 'c={"n":18446744073709551615}')
    const [, file] = topic.files
    const add = await copyOf(topic, file, { numRecords: 2 })
    // The footer loses its marks, its checksum and the name of its writer.
    const bytes = Buffer.from(await world.objects.get(`topics/orders/${add.path}`))
    await world.objects.put(`topics/orders/${add.path}`, [
      Buffer.from(bytes.toString('latin1').replaceAll('bayou', 'other').replace('BYFC', 'none'), 'latin1'),
    ])
    await topic.foreign({ adds: [add], removes: [removalOf(file, true, 1)] }, 'UPDATE')
    await topic.deleteRecords(0, 2)
    await world.until(() => topic.rows() === 1)
    assert.match(flawsOf(topic), /^some numbers in "n" do not fit/)
    await noteEdits(topic.led.table, world)
    topic.snapshot.foreign.inheritedLacks.clear()
    assert.match(flawsOf(topic), /^some numbers in "n"/, 'after a checkpoint has hidden the rewrite')
    await topic.flush(`d=${plain}`)
    await topic.deleteRecords(0, 3)
    await world.until(() => flawsOf(topic) === '')
  }))

test('the flaw of a backfill names a file whose struct has a field that Bayou cannot write', () =>
  withTopic({}, async (topic, world) => {
    const user = new Struct([new Field('id', new Int64(), true), new Field('rank', new Int16(), true)])
    await topic.flush('a={"user":{"id":1}}')
    const [file] = topic.files
    const rows = tableFromIPC(readTable(await world.objects.get(`topics/orders/${file.key}`)))
    const bytes = writeTable(
      tableToIPC(rows.assign(new Table({ user: vectorFromArray([{ id: 1n, rank: 2 }], user) })), 'stream'),
      'snappy',
      10,
    )
    await world.objects.put('topics/orders/updated.parquet', [bytes])
    const add = { path: 'updated.parquet', partitionValues: {}, size: bytes.length, modificationTime: 1, dataChange: true }
    await topic.foreign({ adds: [add], removes: [removalOf(file, true, 1)] }, 'UPDATE')
    await topic.configure(auto)
    await world.until(() => /stopped/.test(flawsOf(topic)))
    assert.match(flawsOf(topic), /the backfill has stopped: the file updated\.parquet .* column user whose type Bayou cannot write/)
  }))

test('an append of another program brings no metaData action, which would fail the next one', () =>
  withTopic(auto, async (topic, world) => {
    await topic.flush(`a=${plain}`, `b=${malformed}`)
    await world.until(() => typingOf(topic.snapshot.metadata)?.isComplete)
    const { metadata } = topic.snapshot
    const batches = [encodeBatch({ baseOffset: 0, records: [{ timestamp: 1, key: Buffer.from('c'), value: Buffer.from(plain) }] })]
    const { parquet } = await world.parquet.encode({ batches, compression: 'none', partitionColumn: 0 })
    await world.objects.put('topics/orders/appended.parquet', parquet)
    const add = {
      path: 'appended.parquet',
      partitionValues: {},
      size: Buffer.concat(parquet).length,
      modificationTime: 1,
      dataChange: true,
    }
    await topic.foreign({ adds: [add] }, 'WRITE')
    await world.env.clock.sleep(300_000)
    assert.deepEqual([await topic.query(), topic.files.filter(({ marks }) => !marks?.includes('json'))], ['a@0 b@1 c@2', []])
    assert.equal(topic.snapshot.metadata, metadata)

    await topic.flush('d={"m":1,"":2}')
    const flawed = topic.snapshot.metadata
    assert.match(flawed.configuration['bayou.column.flaws'], /name is empty/)
    await topic.deleteRecords(0, 4)
    await world.env.clock.sleep(300_000)
    assert.equal(flawsOf(topic), '')
    assert.equal(topic.snapshot.metadata, flawed, 'nor does the end of a stated flaw')
  }))

test('for a day after a backfill, the status and the doctor say that streams lack its values', () =>
  withTopic({}, async (topic, world) => {
    await topic.flush(`a=${plain}`)
    await topic.configure(auto)
    await world.until(() => noticesIn(topic) !== '')
    assert.match(
      noticesIn(topic),
      /^info: a backfill has changed columns of older rows up to version \d+, and Delta and Iceberg streams[^\n]*$/,
    )
    const table = { trouble: null, lagMs: 0, flushIntervalMs: 0, notices: noticesOf(topic.led.table) }
    const [finding] = checkTables([{ name: 'orders', table }])
    assert.deepEqual([finding.id, finding.severity], ['table.notice', 'info'])
    assert.match(finding.advice, /^Suggested fix: restart such streams/)
    const { clock } = world.env
    const later = clock.monotonic() + 24 * 3_600_000
    mock.method(clock, 'monotonic', () => later, { times: 1 })
    assert.equal(noticesIn(topic), '')
  }))

for (const [operation, isMerged] of [
  ['UPDATE', false],
  ['UPDATE', true],
  ['OPTIMIZE', false],
]) {
  test(`a backfill of JSON after an ${operation}${isMerged ? ' and a rewrite by Bayou' : ''} undoes no updates`, () =>
    withTopic({ values: { columnsMax: 200 } }, async (topic, world) => {
      await topic.flush('z={"m":1,"n":1}')
      await topic.flush('y={"m":1,"n":1}', 'a={"m":2,"n":"one"}', 'b={"m":3,"n":1}')
      const [, file] = topic.files
      const dataChange = operation === 'UPDATE'
      const add = { ...(await copyOf(topic, file, { numRecords: 3 })), dataChange }
      await topic.foreign({ adds: [add], removes: [removalOf(file, dataChange, 1)] }, operation)
      if (isMerged) await topic.deleteRecords(0, 2)
      await world.env.clock.sleep(120_000)
      assert.equal(topic.snapshot.hasFile(add.path), !isMerged)
      await topic.configure(auto)
      await world.until(() => topic.led.backfill.state === 'done')
      assert.doesNotMatch(noticesIn(topic), /undoes updates/)
    }))
}

test('the status names the version at which Trino cannot read the change data feed', () =>
  withTopic({}, async (topic, world) => {
    await topic.flush('a', 'b')
    await topic.flush('c')
    await topic.setProperty('delta.enableChangeDataFeed', 'true')
    await topic.deleteRecords(0, 1)
    await world.until(() => topic.rows() === 2)
    assert.equal(noticesIn(topic), '', 'a cut has change data')
    await topic.deleteRecords(0, 2)
    await world.until(() => noticesIn(topic) !== '')
    assert.match(
      noticesIn(topic),
      new RegExp(`^info: some commits up to version ${topic.snapshot.version} .* Trino's table_changes function fail`),
    )
  }))

const withMap = { values: { format: 'json', columnsMax: 200, jsonHints: [{ path: 'm', type: 'map' }] } }

test('a file of any size gets a new field of a map, and until then the status says that delta-rs fails', () =>
  withTopic(
    withMap,
    async (topic, world) => {
      await topic.flush(...Array.from({ length: 20 }, (_, n) => `a={"m":{"k":{"x":${n}}}}`))
      await topic.optimize()
      const shown = new Set()
      world.gate = () => void shown.add(noticesIn(topic))
      await topic.flush('b={"m":{"k":{"x":1,"y":2}}}')
      await world.env.clock.sleep(120_000)
      assert.ok(topic.files.length > 2, 'in pieces')
      for (const { key } of topic.files) {
        const { leaves } = typedSchemaOf(footerOf(await world.objects.get(`topics/orders/${key}`)))
        assert.equal(leaves.at(-1).path.at(-1), 'y')
      }
      assert.match([...shown].join(), /info: some data files do not have a newly added map field yet, so delta-rs 1\.6 queries and jobs/)
      assert.deepEqual([topic.rows(), noticesIn(topic)], [21, ''])
    },
    { maintenance: { wholeBytesMax: 1000 } },
  ))

test('the status names a file that cannot get a new field of a map, as long as the table has it', () =>
  withTopic(withMap, async (topic, world) => {
    await topic.flush('a={"m":{"k":{"x":1}}}')
    mock.method(world.parquet, 'mergeByOffset', () => Promise.reject(new NotMergeableError('unfit')))
    await topic.flush('b={"m":{"k":{"x":1,"y":2}}}')
    await world.env.clock.sleep(120_000)
    assert.match(noticesIn(topic), /^warning: a new map field cannot be added to the file \S+[^\n]*$/)
    await topic.deleteRecords(0, 1)
    await world.until(() => noticesIn(topic) === '')
  }))

test('the status says when a table has more schemas than it follows', () =>
  withTopic(auto, async topic => {
    await topic.flush(`a=${plain}`)
    const plans = new TypingPlans(topic.led, topic.led.maintenance.deps)
    const marksOf = length => new Set(Array.from({ length }, (_, message) => `v:1:${message}=hash`))
    await plans.plan([], marksOf(1000), {})
    assert.equal(noticesIn(topic), '')
    await plans.plan([], marksOf(1001), {})
    assert.match(noticesIn(topic), /^warning: the rows use more than 1000 schemas/)
  }))
