/** Bayou shows at each version what the columns of a table lack, and `bayou.column.flaws` has each flaw from its first row on. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Metadata } from '../../storage/delta/actions.ts'
import { columnFlawsOf, lacksFields, withColumnFlaws } from '../../storage/delta/column-flaws.ts'
import { columnFlawsProperty, flawsIn } from '../../storage/delta/flaws.ts'
import { readCommit } from '../../storage/delta/load.ts'
import { typingOf } from '../../storage/delta/typing.ts'
import { lackMark, parsedLack, withFewLacks } from '../../storage/values/lack-marks.ts'
import { location } from '../storage/delta/support.ts'
import { Scene, auto } from './scene.ts'

const flawsOf = (scene: Scene) => flawsIn(scene.snapshot.metadata, columnFlawsProperty).join('\n')
const shownBy = (scene: Scene) => columnFlawsOf(scene.topic.table).join('\n')

test('the flush that reaches the limit says so in the property, once, and a higher limit ends the flaw', () =>
  Scene.run({ values: { ...auto, columnsMax: 2 } }, async scene => {
    await scene.flush('{"a":1,"b":2}', null, '')
    assert.equal(flawsOf(scene), '')
    const { version } = scene.snapshot
    await scene.flush('{"a":1,"ada-example":2}')
    assert.match(shownBy(scene), /^some fields have no column, because the table has reached bayou\.value\.columns\.max[^\n]*$/)
    assert.deepEqual([flawsOf(scene), lacksFields(scene.topic.table)], [shownBy(scene), true])
    assert.doesNotMatch(JSON.stringify(await readCommit(scene.store, location, version + 1)), /example/)
    await scene.flush('{"a":1,"c":2}')
    await scene.env.clock.sleep(600_000)
    assert.equal(scene.snapshot.version, version + 2)
    assert.equal((await readCommit(scene.store, location, version + 2))!.metadata, undefined)
    await scene.configure({ values: auto })
    assert.deepEqual([flawsOf(scene), await scene.column('c')], ['', [null, null, null, null, 2n]])
  }))

test('a history that is not typed is a flaw until it is', () =>
  Scene.run({}, async scene => {
    await scene.flush('{"a":1}')
    await scene.configure({ values: auto, backfillBytesMax: 1 })
    assert.match(flawsOf(scene), /^older rows have not been backfilled yet.*bayou\.table\.retype\.bytes\.max/)
    await scene.configure({ values: auto })
    assert.equal(flawsOf(scene), '')
  }))

test('messages that cannot be read are shown until the format is bytes, and raise no alert', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"a":1}', 'a=1')
    assert.match(shownBy(scene), /^some messages have NULL in all columns.*bayou\.value\.format=bytes/)
    assert.equal(lacksFields(scene.topic.table), false)
    await scene.configure({})
    assert.equal(shownBy(scene), '')
  }))

test('a message without fields brings no metaData action, which would fail the appends of other programs', () =>
  Scene.run({ values: auto }, async scene => {
    const order = await scene.schema([{ name: 'a', type: 'long' }])
    await scene.flush('{"a":1}', order({ a: 1000 }))
    const { metadata } = scene.snapshot
    for (const message of ['not JSON', '{"a":', '[1]', Buffer.from([0xff, 0]), order({ a: 1000 }).subarray(0, -1)])
      await scene.flush(message)
    await scene.env.clock.sleep(600_000)
    assert.equal(scene.snapshot.metadata, metadata)
    assert.match(shownBy(scene), /^some messages have NULL in all columns/)
  }))

for (const values of [auto, { format: 'json' }] as const)
  test(`with ${values.format}, the property has each flaw from its first message on, and further ones bring no metaData action`, () =>
    Scene.run({ values: { ...values, columnsMax: 2 } }, async scene => {
      await scene.flush('{"a":1,"x":0.5}', '{"a":2,"x":0.5}')
      const unknown = values === auto ? [Buffer.from([0, 0, 0, 0, 77, 2])] : []
      for (const message of ['{"b":1}', '{"":1}', '{"a":[true]}', '{"x":1e400}', ...unknown]) {
        await scene.flush(message)
        assert.notEqual(shownBy(scene), '', String(message))
        assert.equal(flawsOf(scene), shownBy(scene), String(message))
        const { metadata } = scene.snapshot
        await scene.flush(message)
        assert.equal(scene.snapshot.metadata, metadata, String(message))
        await scene.broker.engine.deleteRecords(scene.id, 0, scene.sent.length)
        await scene.env.clock.sleep(600_000)
        assert.deepEqual([shownBy(scene), flawsOf(scene)], ['', ''], String(message))
      }
      scene.sent.length = 0
      await scene.flush('{"a":3}')
    }))

test('the next change of columns brings the properties up to date', () =>
  Scene.run({ values: auto }, async scene => {
    for (const message of ['{"a":1}', '{"a":1,"":2}', '{"b":1}']) await scene.flush(message)
    assert.match(flawsOf(scene), /^some fields have no column, because their name/)
    assert.equal(typingOf(scene.snapshot.metadata)!.isComplete, false)
  }))

test('bytes that begin like the id of an unknown schema are no flaw until other messages have columns', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(Buffer.from([0, 0, 0, 0, 77, 2]))
    assert.deepEqual([flawsOf(scene), shownBy(scene)], ['', ''])
    await scene.flush('{"a":1}', 'null')
    for (const flaws of [flawsOf(scene), shownBy(scene)]) assert.match(flaws, /^messages have NULL in all columns.*unknown schema/)
    assert.equal(typingOf(scene.snapshot.metadata)!.isComplete, false)
    assert.doesNotMatch(shownBy(scene), /\n/)
  }))

test('plain text is no flaw until other messages have columns', () =>
  Scene.run({ values: { ...auto, keyFormat: 'auto' } }, async scene => {
    await scene.flushRecords({ key: Buffer.from('{"id":1}'), value: Buffer.from('GET /checkout 200') })
    assert.deepEqual([flawsOf(scene), shownBy(scene)], ['', ''])
    await scene.flush('{"a":1}')
    assert.match(shownBy(scene), /^some messages have NULL in all columns/)
  }))

for (const [first, misfit] of [
  ['1', '18446744073709551615'],
  ['0.5', '9007199254740993'],
  ['0.5', '1e400'],
]) {
  test(`with json, the flaw names a column that cannot hold ${misfit}`, () =>
    Scene.run({ values: { format: 'json', columnsMax: 200 } }, async scene => {
      await scene.flush(`{"n":${first}}`)
      await scene.flush(`{"n":${misfit}}`)
      assert.equal((await scene.column('n'))![1], null)
      assert.match(shownBy(scene), /^some numbers in "n" do not fit/)
    }))
}

test('with json, the flaw names a BIGINT column that lacks fractions because its table cannot be rewritten, and auto mends it', () =>
  Scene.run(
    { values: { format: 'json', columnsMax: 200 } },
    async scene => {
      await scene.flush('{"n":1}')
      await scene.flush('{"n":1.5}')
      assert.deepEqual(await scene.column('n'), [1n, null])
      assert.match(shownBy(scene), /^some numbers in "n" do not fit/)
      await scene.configure({ values: auto })
      assert.deepEqual([await scene.column('n'), flawsOf(scene)], [[1, 1.5], ''])
    },
    scene => (scene.sharesFiles = false),
  ))

test('a field without a name is a flaw, and so are keys whose column a field of the values has', () =>
  Scene.run({ values: { ...auto, keyFormat: 'auto' } }, async scene => {
    await scene.flush('{"keyFields":1,"":2}')
    await scene.flushRecords({ key: Buffer.from('{"id":1}'), value: Buffer.from('{"keyFields":3}') })
    assert.match(
      shownBy(scene),
      /^message keys have no columns, because a field of the message values.*\nsome fields have no column, because their name[^\n]*$/,
    )
  }))

test('with the format json, a flaw names its column and outlasts merges, and auto still backfills the file', () =>
  Scene.run(
    { values: { format: 'json', columnsMax: 200 } },
    async scene => {
      await scene.flush('{"a b":1}')
      await scene.flush('{"a b":"x","at":"2026-03-01"}')
      for (let i = 0; i < 12; i++) await scene.flush('{"a b":2}')
      await scene.env.clock.sleep(3_600_000)
      assert.ok(scene.snapshot.fileCount < 5)
      assert.match(shownBy(scene), /^some values of "a b" have a different type/)
      await scene.configure({ values: auto })
      assert.equal(scene.types['at'], 'date')
    },
    scene => (scene.merges = true),
  ))

test('a record of a schema that is one BINARY column for lack of columns is a flaw', () =>
  Scene.run({ values: { format: 'schema', columnsMax: 1 } }, async scene => {
    const fields = ['a', 'b'].map(name => ({ name, type: 'long' }))
    const order = await scene.schema([{ name: 'inner', type: { type: 'record', name: 'Inner', fields } }])
    await scene.flush(order({ inner: { a: 1, b: 2 } }))
    assert.deepEqual(scene.types, { inner: 'binary' })
    assert.match(flawsOf(scene), /bayou\.value\.columns\.max/)
  }))

test('a flaw leaves with the last file that has it, unless another program may have its rows in a file without marks', () => {
  const empty = { configuration: {} } as Metadata
  const flawed = withColumnFlaws(empty, { metadata: empty, files: [{ key: 'a', marks: 'lacks:map lacks:of-a-later-release' }] })
  const without = (removed: string, ...files: { path: string; key: string; marks: string }[]) =>
    flawsIn(withColumnFlaws(flawed, { metadata: flawed, files: files.filter(({ path }) => path !== removed) }), columnFlawsProperty)
  const files = [
    { path: 'a', key: 'a', marks: 'lacks:map' },
    { path: 'b', key: 'b', marks: 'json' },
  ]
  assert.equal(without('b', ...files).length, 1)
  assert.equal(without('a', ...files).length, 0)
  assert.equal(without('b', files[1]!, { path: 'optimized.parquet', key: 'optimized.parquet', marks: '' }).length, 1)
})

test('marks keep any name of a field, and only a few of them', () => {
  for (const field of ['a b', 'a:b=c', '100%', 'a+b&c', 'größe\n'])
    assert.equal(parsedLack(lackMark({ reason: 'type', field }))!.field, field)
  const marks = new Set(withFewLacks(['json', ...Array.from({ length: 100 }, (_, n) => lackMark({ reason: 'type', field: `f${n}` }))]))
  assert.ok(marks.size === 18 && marks.has('json') && marks.has('lacks:type'))
})
