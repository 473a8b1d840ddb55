import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { encodeChecked, parseChecked } from '../../storage/json/checked-json.ts'
import { fc } from '../support/fast-check.ts'

test('a value is read as it was written, with a checksum or without', async () => {
  await fc.assert(
    fc.property(fc.json({ stringUnit: 'binary' }), json => {
      const value = JSON.parse(JSON.stringify({ inner: JSON.parse(json) }))
      assert.deepEqual(parseChecked(encodeChecked(value)), value)
      assert.deepEqual(parseChecked(Buffer.from(JSON.stringify(value))), value)
    }),
  )
})

test('no flipped bit changes a field in silence', () => {
  const value = { v: 1, name: 'bücher', partitions: 12 }
  const bytes = encodeChecked(value)
  let refused = 0
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    const damaged = Buffer.from(bytes)
    damaged[bit >> 3] ^= 1 << (bit & 7)
    try {
      const { v, name, partitions } = parseChecked(damaged)
      assert.ok(isDeepStrictEqual({ v, name, partitions }, value), `bit ${bit}`)
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error
      refused++
    }
  }
  assert.ok(refused >= 8 * (bytes.length - 'crc'.length))
})
