/** With `bayou.value.columns=fixed`, no message changes the schema of the table. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { columnFlawsProperty, flawsIn } from '../../storage/delta/flaws.ts'
import { parseHints } from '../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../storage/values/json-forms/hints.ts'
import { Scene, auto } from './scene.ts'

const fixed = { ...auto, hasFixedColumns: true }
const first = '{"n":1,"day":"2026-03-01","at":"2026-03-01T10:00:00Z","who":{"id":1}}'
const others = [
  '{"n":2,"more":1}',
  '{"n":2.5}',
  '{"day":"2026-03-01T10:00:00Z"}',
  '{"at":"2026-03-01T10:00:00.123456789Z"}',
  '{"who":{"x":1}}',
]

for (const format of ['auto', 'json'] as const)
  test(`with ${format}, the first flush chooses the columns, and the property names what they lack`, () =>
    Scene.run({ values: { ...fixed, format } }, async scene => {
      await scene.flush(first)
      const { schemaString } = scene.snapshot.metadata
      for (const message of others) await scene.flush(message)
      await scene.flush(...Array.from({ length: 50 }, () => '{"n":"text"}'))
      await scene.env.clock.sleep(600_000)
      assert.equal(scene.snapshot.metadata.schemaString, schemaString)
      assert.deepEqual((await scene.column('n'))!.slice(0, 3), [1n, 2n, null])
      assert.equal(scene.progress?.files ?? 0, 0)
      assert.match(flawsIn(scene.snapshot.metadata, columnFlawsProperty).join(), /its columns are fixed.*"n"/)
    }))

test('when the columns may change again, the rows get those that they lacked', () =>
  Scene.run({ values: fixed }, async scene => {
    for (const message of ['{"n":1}', '{"n":2,"more":1}', '{"n":2.5}']) await scene.flush(message)
    await scene.configure({ values: auto })
    assert.deepEqual(await scene.column('n'), [1, 2, 2.5])
    assert.deepEqual(await scene.column('more'), [null, 1n, null])
    assert.deepEqual(flawsIn(scene.snapshot.metadata, columnFlawsProperty), [])
  }))

test('a hint chooses the columns anew', () =>
  Scene.run({ values: fixed }, async scene => {
    for (const message of ['{"n":1}', '{"n":2.5,"more":1}']) await scene.flush(message)
    await scene.configure({ values: { ...fixed, jsonHints: parseHints('n:decimal(5,2)') as Hint[] } })
    await scene.flush('{"n":3,"last":1}')
    assert.deepEqual(scene.types, { n: 'decimal(5,2)', more: 'long' })
    assert.deepEqual(await scene.column('n'), [1, 2.5, 3])
  }))

test('a newer schema adds and renames nothing, and the older one goes on filling its columns', () =>
  Scene.run({ values: fixed }, async scene => {
    const id = { name: 'id', type: 'long' }
    const old = await scene.schema([id, { name: 'total', type: 'long' }])
    await scene.flush(old({ id: 1, total: 5 }))
    const { schemaString } = scene.snapshot.metadata
    const next = await scene.schema([id, { name: 'sum', type: 'long', aliases: ['total'] }])
    await scene.flush(next({ id: 2, sum: 6 }), old({ id: 3, total: 7 }))
    await scene.env.clock.sleep(600_000)
    assert.equal(scene.snapshot.metadata.schemaString, schemaString)
    assert.deepEqual([await scene.column('id'), await scene.column('total'), scene.progress?.files], [[1n, 2n, 3n], [5n, null, 7n], 0])
    await scene.configure({ values: auto })
    assert.deepEqual(await scene.column('sum'), [5n, 6n, 7n])
  }))
