import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ParcelSweeper } from '../../src/front/parcels/sweeper.ts'
import { parcelKey, parcelPrefix } from '../../storage/paths.ts'
import { realClock } from '../support/env.ts'
import { VersionedStore } from '../support/versioned-store.ts'

test('only one sweep in an hour passes delete markers, and it finds late parcels and those of unknown writers', async () => {
  let minute = 0
  const store = new VersionedStore({ clock: { ...realClock, now: () => minute } })
  const sweeper = new ParcelSweeper(store)
  const strays = [parcelKey(1, 3), parcelKey(7, 0)]
  const left = async (): Promise<string[]> => (await store.list(parcelPrefix)).map(({ key }) => key)
  for (; minute < 60; minute++) {
    const writers = minute < 30 ? [1, 10] : [1, 11]
    for (const writer of writers) await store.put(parcelKey(writer, minute), [])
    if (minute === 20) for (const key of strays) await store.put(key, [])
    assert.equal(await sweeper.sweep(minute, writers), true)
  }
  assert.equal(Math.max(...store.passed), 0)
  assert.deepEqual(new Set(await left()), new Set([...strays, parcelKey(1, 59), parcelKey(11, 59)]))
  assert.equal(await sweeper.sweep(minute, [1, 11]), false)
  assert.deepEqual(await left(), [])
})
