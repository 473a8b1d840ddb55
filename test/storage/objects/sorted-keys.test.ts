import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compareKeys } from '../../../storage/objects/keys.ts'
import { SortedKeys } from '../../../storage/objects/sorted-keys.ts'
import { seededRandom } from '../../simulation/sim-env.ts'

test('keys stay in order while the set grows to many chunks and becomes empty again', () => {
  const random = seededRandom(1)
  const keys = new SortedKeys()
  const shuffled = [...new Set(Array.from({ length: 4000 }, () => `k/${Math.floor(random() * 1e6)}`))]
  const check = (present: readonly string[]): void => {
    const sorted = present.toSorted(compareKeys)
    for (const first of ['', 'k/5', 'l', shuffled[0]!, shuffled.at(-1)!])
      assert.deepEqual(
        [...keys.from(first)],
        sorted.filter(key => compareKeys(key, first) >= 0),
      )
  }
  for (const [i, key] of shuffled.entries()) {
    keys.add(key)
    if (i % 500 === 0) check(shuffled.slice(0, i + 1))
  }
  for (const [i, key] of shuffled.entries()) {
    keys.delete(key)
    if (i % 500 === 0) check(shuffled.slice(i + 1))
  }
  check([])
  keys.add('again')
  check(['again'])
})
