/** Local times, numbers in quotes, long fractions and ids as keys get the right columns. `Scene` checks that consumers get every byte. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { columnFlawsOf } from '../../storage/delta/column-flaws.ts'
import { typingOf, withTyping } from '../../storage/delta/typing.ts'
import { valueFieldsOf } from '../../storage/delta/value-columns.ts'
import { parseHints } from '../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../storage/values/json-forms/hints.ts'
import { foreign } from '../storage/delta/support.ts'
import { assertComeBack } from '../storage/values/json/support.ts'
import { Scene, auto } from './scene.ts'

const xs = (...values: string[]): string[] => values.map(value => `{"x":${value}}`)
const many = <T>(count: number, one: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => one(n))
const sqlTypeOf = (scene: Scene) => valueFieldsOf(scene.snapshot.metadata).find(({ name }) => name === 'x')!.sqlType
const flawsOf = (scene: Scene) => columnFlawsOf(scene.topic.table)
const large = { values: auto, maxMessageBytes: 1e6 }
const hinted = (hints: string) => ({ values: { ...auto, jsonHints: parseHints(hints) as Hint[] } })
const [local, zoned, micros] = ['"2026-03-01 12:30:00"', '"2026-03-01T13:30:00+01:00"', 1_772_368_200_000_000n]

async function asOfEarlierRelease(scene: Scene): Promise<void> {
  const metadata = withTyping(scene.snapshot.metadata, { ...typingOf(scene.snapshot.metadata)!, rules: undefined })
  await foreign(scene.store, scene.snapshot.version + 1, { metadata }, 'SET TBLPROPERTIES')
  await scene.topic.table.poll()
}

test('times without a zone get a local column, which a time with a zone turns into one of UTC', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(...xs(local, '"2026-03-01T12:30:00.000250"', '"2026-03-01T12:30"'))
    assert.deepEqual([await scene.column('x'), sqlTypeOf(scene)], [[micros, micros + 250n, micros], 'TIMESTAMP'])
    await scene.flush(...xs(zoned))
    assert.deepEqual([scene.types, sqlTypeOf(scene)], [{ x: 'timestamp' }, 'plain'])
  }))

test('a time without a zone counts as UTC among times with one', () =>
  Scene.run({ values: auto }, async scene => {
    for (const value of [zoned, local]) await scene.flush(...xs(value))
    assert.deepEqual([await scene.column('x'), sqlTypeOf(scene)], [[micros, micros], undefined])
  }))

for (const first of ['"2026-03-01"', '""', '7'])
  for (const isTogether of [true, false])
    test(`local times get their column after ${first} in ${isTogether ? 'the same' : 'an earlier'} flush`, () =>
      Scene.run({ values: auto }, async scene => {
        if (!isTogether) await scene.flush(...xs(first))
        await scene.flush(...xs(first, ...many(9, () => local)))
        assert.deepEqual([scene.types['x'], sqlTypeOf(scene), (await scene.column('x'))!.at(-1)], ['timestamp', 'TIMESTAMP', micros])
      }))

test('local times and numbers in quotes need no second copy', async () => {
  const times = [local, '"2026-03-01 12:30:00.5"', '"2026-03-01T12:30:00.123456"', '"2026-03-01T12:30:00.1234567"']
  for (const values of [times, ['1', '2', '"30"', '"-4"', '5'], ['0.5', '1', '2', '"3.50"', '"30"', '"0.25"', '4']]) {
    const { valuesAsBytes, added } = await assertComeBack(xs(...values))
    assert.deepEqual([valuesAsBytes, added[0]!.type === 'string'], [0, false])
  }
})

test('a fraction with more digits than a DOUBLE is rounded, and a whole number never', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"x":33.33333333333333333333333333,"n":1}', '{"x":25,"n":9007199254740993}')
    await scene.flush('{"x":"0.1000000000000000000001"}')
    assert.deepEqual([await scene.column('x'), (await scene.column('n'))![1]], [[100 / 3, 25, 0.1], 9_007_199_254_740_993n])
    assert.deepEqual([scene.types, flawsOf(scene)], [{ x: 'double', n: 'long' }, []])
  }))

test('numbers in quotes are in a numeric column, which widens for them and keeps its name however many they are', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(...xs('1', '2', '"30"'))
    await scene.flush(...xs(...many(40, () => '"4"')))
    assert.deepEqual([scene.types, flawsOf(scene)], [{ x: 'long' }, []])
    await scene.flush(...xs('"0.5"', '"007"', '"+1"', '"1 "'))
    assert.deepEqual(await scene.column('x'), [1, 2, 30, ...many(40, () => 4), 0.5, null, null, null])
  }))

test('old rows stay in their column when numbers lose their quotes', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush(...xs('"1"', '"2"'))
    await scene.flush(...xs(...many(20, () => '3')))
    assert.deepEqual([scene.types, await scene.column('x')], [{ x: 'long' }, [1n, 2n, ...many(20, () => 3n)]])
  }))

test('zip codes are text, also after a number', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"x":75001,"later":75001}', '{"x":"10115"}', '{"x":"20095"}')
    assert.deepEqual(scene.types, { x: 'string', later: 'long' })
    await scene.flush(...many(40, n => `{"later":"${n % 3}1067"}`))
    assert.deepEqual(scene.types, { x: 'string', later: 'string' })
  }))

test('hints take numbers with an exponent', () =>
  Scene.run(hinted('x:bigint,at:epoch-seconds,ms:epoch-millis'), async scene => {
    await scene.flush('{"x":1.52E9,"at":1.7723682005E9,"ms":"1.7723682e+12"}', ...xs('30.0', '"-3e2"', '1.5', '1e19'))
    assert.deepEqual(await scene.column('x'), [1_520_000_000n, 30n, -300n, null, null])
    assert.deepEqual([(await scene.column('at'))![0], (await scene.column('ms'))![0]], [micros + 500_000n, micros])
  }))

test('addresses and UUIDs as keys never become columns, unless a hint names them', () =>
  Scene.run(hinted('kept@example.com:bigint'), async scene => {
    const uuid = '3f2b8c1e-9d4a-4e7b-a6c5-0b1d2e3f4a5b'
    await scene.flush(JSON.stringify({ '@timestamp': 1, sha256: 'a', 'ada@example.com': 1, 'kept@example.com': 2, byId: { [uuid]: 1 } }))
    assert.deepEqual(scene.types, { '@timestamp': 'long', sha256: 'string', 'kept@example.com': 'long', byId: 'string' })
    assert.deepEqual(flawsOf(scene), [])
  }))

test('other ids at the top level are recognized by their number, and get no columns after a restart either', () =>
  Scene.run(large, async scene => {
    await scene.flush(...many(400, n => `{"line1":"a","u${n}":1}`))
    await scene.broker.engine.close(1000)
    await scene.start()
    await scene.env.clock.sleep(5000)
    await scene.flush('{"line1":"b","u9000":1,"note":"c"}')
    assert.deepEqual([scene.types, flawsOf(scene)], [{ line1: 'string', note: 'string' }, []])
  }))

test('numbered fields that were taken for ids get their columns once the limit is raised', () =>
  Scene.run(large, async scene => {
    await scene.flush(...many(300, n => `{"id":1,"sensor${n}":1}`))
    assert.deepEqual(scene.types, { id: 'long' })
    await scene.configure({ ...large, values: { ...auto, columnsMax: 1000 } })
    await scene.flush('{"sensor300":1}')
    assert.equal(Object.keys(scene.types).length, 302)
  }))

test('an object that turns out to have ids as keys becomes text', () =>
  Scene.run(large, async scene => {
    for (let i = 0; i < 4; i++) await scene.flush(...many(50, n => `{"id":1,"x":{"u${i * 50 + n}":1}}`))
    assert.deepEqual([scene.types, flawsOf(scene)], [{ id: 'long', x: 'string' }, []])
    assert.deepEqual([(await scene.column('x'))![0], sqlTypeOf(scene)], ['{"u0":1}', 'JSON'])
  }))

test('a map that is large in the first message does not take the columns of the object around it', () =>
  Scene.run(large, async scene => {
    const row = Object.fromEntries(many(10, n => [`browser${n}`, 'a']))
    const message = (keys: string[]) =>
      JSON.stringify({ status: { level: 'high', parts: Object.fromEntries(keys.map(key => [key, row])) } })
    await scene.flush(message(many(30, n => `api.${n}`)), ...many(100, n => message([`css.${n}`])))
    assert.deepEqual(scene.types, { 'status.level': 'string', 'status.parts': 'string' })
  }))

test('columns of a table that an earlier release has typed keep their types', () =>
  Scene.run(large, async scene => {
    await scene.flush('{"at":"soon","share":"none","x":{"u0":1}}')
    await asOfEarlierRelease(scene)
    await scene.flush(...many(300, n => `{"at":${local},"share":0.33333333333333333333333,"x":{"u${n}":1}}`))
    assert.deepEqual(scene.types, { at: 'string', share: 'string', 'x.u0': 'long' })
  }))
