/** A field that gets its column late gets it in older rows too, and no commit writes `isComplete` while a value has no column. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { columnFlawsOf } from '../../storage/delta/column-flaws.ts'
import { typingOf } from '../../storage/delta/typing.ts'
import { removalOf } from '../../storage/maintenance/rewriting.ts'
import { ValueSchema } from '../../storage/values/schema-growth.ts'
import { ValueEncoder } from '../../storage/values/value-encoder.ts'
import { foreign, location } from '../storage/delta/support.ts'
import { audit } from './audit.ts'
import { Scene, auto } from './scene.ts'

const isComplete = (scene: Scene) => typingOf(scene.snapshot.metadata)!.isComplete
const once = (names: readonly string[]) => names.map(name => JSON.stringify({ p: { [name]: 'x' } }))
const keys = Array.from({ length: 16 }, (_, n) => `key${n}`)
const narrow = { values: { ...auto, columnsMax: 20 } }

test('the keys of a map that get their columns later have them in all rows', () =>
  Scene.run(narrow, async scene => {
    await scene.flush(...once(['user']))
    await scene.flush(...once(keys))
    assert.deepEqual([Object.keys(scene.types), isComplete(scene)], [['p.user'], false])
    assert.match(columnFlawsOf(scene.topic.table).join(), /keys of a map have no column/)
    await scene.flush(...once(['key3']))
    assert.equal((await scene.column('p.key3'))!.filter(value => value === 'x').length, 2)
    assert.equal(isComplete(scene), false)
    await audit(scene)
  }))

test('a table stays incomplete when another program rewrites the file that lacks a value', () =>
  Scene.run({ values: { ...auto, columnsMax: 1 } }, async scene => {
    await scene.flush('{"a":1,"b":2}')
    const [file] = scene.snapshot.files(0)
    const bytes = (await scene.store.get(`${location}/${file!.key}`))!
    await scene.store.put(`${location}/optimized.parquet`, [bytes])
    const adds = [{ path: 'optimized.parquet', partitionValues: {}, size: bytes.length, modificationTime: 1, dataChange: false }]
    await foreign(scene.store, scene.snapshot.version + 1, { adds, removes: [removalOf(file!, false, 1)] }, 'OPTIMIZE')
    await scene.env.clock.sleep(180_000)
    assert.deepEqual([isComplete(scene), scene.progress!.files], [false, 0])
  }))

/** Flushes as release 0.3.0 did: strays get no column, and no mark says so. */
async function flushUncounted(scene: Scene, ...messages: string[]): Promise<void> {
  const marks = Object.getOwnPropertyDescriptor(ValueEncoder.prototype, 'marks')!
  mock.getter(ValueEncoder.prototype, 'marks', function (this: ValueEncoder) {
    return (marks.get!.call(this) as string[]).filter(mark => /^(format=|epoch=|json$)/.test(mark))
  })
  const sibling = mock.method(ValueSchema.prototype, 'sibling', () => 'name')
  for (const message of messages) await scene.flush(message)
  sibling.mock.restore()
  Object.defineProperty(ValueEncoder.prototype, 'marks', marks)
}

test('of the files without counts, those with messages in `value` are backfilled, as far as the budget allows', () =>
  Scene.run({ values: auto, backfillBytesMax: 1 }, async scene => {
    await flushUncounted(scene, '{"n":1}', '{"n":"many"}')
    const [plain] = scene.snapshot.files(0)
    assert.deepEqual([scene.types, isComplete(scene), scene.progress!.problem], [{ n: 'long' }, false, undefined])
    await scene.configure({ values: auto })
    assert.deepEqual([await scene.column('n_string'), isComplete(scene)], [[null, 'many'], true])
    assert.ok(scene.snapshot.hasFile(plain!.path))
  }))
