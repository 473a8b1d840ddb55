/** Values of another kind than their column, and when the name of a column passes to another type. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { columnFlawsProperty, flawsIn } from '../../storage/delta/flaws.ts'
import { readCommit } from '../../storage/delta/load.ts'
import { typingOf, withTyping } from '../../storage/delta/typing.ts'
import { foreign, location } from '../storage/delta/support.ts'
import { Scene, auto } from './scene.ts'

const typing = (scene: Scene) => typingOf(scene.snapshot.metadata)!
const times = (count: number, value: unknown): string[] => Array<string>(count).fill(JSON.stringify({ x: value }))
const at = '2026-03-01T10:00:00+02:00'

function envelope(type: string, x: unknown): string {
  return JSON.stringify({ schema: { type: 'struct', fields: [{ type, field: 'x', optional: true }] }, payload: { x } })
}

test('a value of another kind has a column of its own, and no file is rewritten', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(JSON.stringify({ date: at, n: 1, user: { id: 1 }, tags: [1], items: [{ n: 1 }] }))
    await scene.flush(JSON.stringify({ date: 'soon', n: { max: 2 }, user: true, tags: [1, 'a'], items: [{ n: 2 }, { n: 'many' }] }))
    await scene.flush('{"n":1e999,"user":"nobody"}')
    assert.deepEqual(scene.types, {
      date: 'timestamp',
      date_string: 'string',
      n: 'long',
      'n_struct.max': 'long',
      n_string: 'string',
      'user.id': 'long',
      user_boolean: 'boolean',
      user_string: 'string',
      'tags.(list).element': 'long',
      'tags_list_string.(list).element': 'string',
      'items.(list).element.n': 'long',
      'items.(list).element.n_string': 'string',
    })
    assert.deepEqual(await scene.column('date_string'), [null, 'soon', null])
    assert.deepEqual(await scene.column('n_string'), [null, null, '1e999'])
    assert.deepEqual([typing(scene).epoch, typing(scene).isComplete], [0, true])
    assert.match(flawsIn(scene.snapshot.metadata, columnFlawsProperty).join(), /"date" have a different type, .* which are in a column/)
    const { adds } = (await readCommit(scene.store, location, scene.snapshot.version - 1))!
    assert.equal(JSON.parse(adds[0]!.stats!).nullCount.value, 1, 'a template prints the strays')
  }))

test('most values of the first flush choose the type, whichever comes first', () =>
  Scene.run({ values: auto }, async scene => {
    const usual = JSON.stringify({ date: at, n: 1.5, user: { id: 1 }, tags: ['a'], text: 'a' })
    await scene.flush('{"date":"soon","n":"many","user":"nobody","tags":"none","text":1}', usual, usual)
    const named = Object.entries(scene.types).filter(([name]) => !name.endsWith('_string'))
    const expected = { date: 'timestamp', n: 'double', 'user.id': 'long', 'tags.(list).element': 'string', text: 'string' }
    assert.deepEqual([Object.fromEntries(named), typing(scene).epoch], [expected, 0])
    assert.deepEqual(await scene.column('text'), ['1', 'a', 'a'])
  }))

test('the name passes to the type with most of the rows, and texts stay as they were sent', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(...times(3, at))
    for (let i = 0; i < 5; i++) await scene.flush(...times(1, 'soon'))
    assert.deepEqual(scene.types, { x: 'timestamp', x_string: 'string' })
    await scene.flush(...times(2, 'soon'))
    assert.deepEqual([scene.types, await scene.column('x')], [{ x: 'string' }, [at, at, at, ...Array<string>(7).fill('soon')]])
    await scene.flush(...times(20, 7))
    assert.deepEqual([scene.types, typing(scene).epoch], [{ x: 'long', x_string: 'string', x_timestamp: 'timestamp' }, 2])
  }))

test('a text in the first message does not keep times from their column, also after merges', () =>
  Scene.run(
    { values: auto },
    async scene => {
      await scene.flush(...times(4, 'soon'))
      for (let i = 0; i < 6; i++) await scene.flush(...times(1, at))
      await scene.env.clock.sleep(240_000)
      assert.deepEqual([scene.types, scene.snapshot.fileCount], [{ x: 'string' }, 1])
      await scene.flush(...times(2, at))
      assert.deepEqual(scene.types, { x: 'timestamp', x_string: 'string' })
    },
    scene => (scene.merges = true),
  ))

test('rows without the field count for no type', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(...times(1, true), ...Array<string>(50).fill('{"y":1}'))
    await scene.flush(...times(5, { id: 1 }))
    assert.deepEqual(scene.types, { y: 'long', 'x.id': 'long', x_boolean: 'boolean' })
  }))

test('the schema in the newest message passes the name at once, and a late producer does not take it back', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(...[1, 2, 3, 4].map(n => envelope('int32', n)))
    await scene.flush(envelope('string', 'SW1A'))
    const passed = { x: 'string', x_long: 'long' }
    assert.deepEqual([scene.types, await scene.column('x')], [passed, [null, null, null, null, 'SW1A']])
    await scene.flush(envelope('int32', 5))
    assert.deepEqual([scene.types, typing(scene).epoch], [passed, 1])
    await scene.flush(...[6, 7, 8, 9].map(n => envelope('int32', n)))
    assert.deepEqual([scene.types, typing(scene).epoch], [{ x: 'long', x_string: 'string' }, 2])
  }))

test('in a history that is typed later, the newest schema has the name', () =>
  Scene.run({}, async scene => {
    await scene.flush(...[1, 2, 3, 4].map(n => envelope('int32', n)))
    await scene.flush(envelope('string', 'SW1A'))
    await scene.configure({ values: auto })
    assert.deepEqual([scene.types, typing(scene).epoch], [{ x: 'string', x_long: 'long' }, 0])
  }))

test('a registered schema and a hint keep their types against any number of rows', () =>
  Scene.run({ values: { ...auto, jsonHints: [{ path: 'ms', type: 'timestamp', encoding: 'millis' }] } }, async scene => {
    await scene.flush((await scene.schema([{ name: 'x', type: 'long' }]))({ x: 1 }), '{"ms":1}')
    await scene.flush(...Array<string>(9).fill('{"x":"a","ms":"soon"}'))
    assert.deepEqual(scene.types, { x: 'long', x_string: 'string', ms: 'timestamp', ms_string: 'string' })
  }))

test('no name passes in a table above the budget, and nothing waits for that', () =>
  Scene.run({ values: auto, backfillBytesMax: 1 }, async scene => {
    await scene.flush(...times(1, 1))
    await scene.flush(...times(9, true))
    assert.deepEqual([scene.types, scene.progress!.changing, typing(scene).isComplete], [{ x: 'long', x_boolean: 'boolean' }, [], true])
    await scene.configure({ values: auto })
    assert.deepEqual(scene.types, { x: 'boolean', x_long: 'long' })
  }))

test('a STRING of a table that release 0.3.0 has typed keeps its type', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(...times(1, 'soon'))
    const { format, epoch, expected } = typing(scene)
    const metadata = withTyping(scene.snapshot.metadata, { format, epoch, expected, isComplete: true })
    await foreign(scene.store, scene.snapshot.version + 1, { metadata }, 'SET TBLPROPERTIES')
    await scene.topic.table.poll()
    await scene.flush(...times(9, at))
    assert.deepEqual([scene.types, typing(scene).isComplete], [{ x: 'string' }, true])
  }))
