/** A flush waits for the wider column that its rows need, and the copies that such swaps leave are limited. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readCommit } from '../../storage/delta/load.ts'
import { lacksValues, marksOfAdd } from '../../storage/delta/typing.ts'
import { location } from '../storage/delta/support.ts'
import { Scene, auto } from './scene.ts'

for (const [narrow, wide, type] of [
  ['1', '3.5', 'double'],
  ['[1]', '[2,3.5]', 'double'],
  ['1', '18446744073709551615', 'decimal(38,0)'],
  ['"2026-03-01"', '"2026-03-01T10:00:00Z"', 'timestamp'],
])
  test(`no version lacks ${wide} after ${narrow}`, () =>
    Scene.run({ values: auto }, async scene => {
      for (const value of [narrow, narrow, wide, narrow]) await scene.flush(`{"x":${value}}`)
      assert.deepEqual(Object.values(scene.types), [type])
      for (let version = 0; version <= scene.snapshot.version; version++)
        for (const add of (await readCommit(scene.store, location, version))!.adds)
          assert.ok(!lacksValues({ key: add.path, marks: marksOfAdd(add, add.path) }), `version ${version}`)
    }))

test('a flush waits 30 s for a swap that hangs, which then widens its rows too', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"x":1}')
    const old = scene.snapshot.files(0)[0]!.key
    await scene.env.clock.sleep(600_000)
    const { promise, resolve } = Promise.withResolvers<void>()
    const backfill = scene.parquet.backfill.bind(scene.parquet)
    scene.parquet.backfill = request => promise.then(() => backfill(request))
    await scene.flush('{"x":1.5}')
    await scene.env.clock.sleep(25_000)
    assert.deepEqual(
      scene.snapshot.files(0).map(({ key }) => key),
      [old],
    )
    await scene.env.clock.sleep(10_000)
    assert.deepEqual(await scene.column('x'), [1n, null])
    resolve()
    await scene.env.clock.sleep(1000)
    assert.deepEqual(await scene.column('x'), [1, 1.5])
  }))
