/** What reads and writes several bytes at a time must agree with a loop over single bytes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dictionaryOf } from '../../../storage/parquet/format/dictionary.ts'
import { plainSlack, skipPlain } from '../../../src/sql/child/derive/json/plain-text.ts'
import { KnownText } from '../../../storage/values/known-text.ts'
import { fc } from '../../support/fast-check.ts'

const fuzz = { numRuns: Number(process.env['FUZZ_RUNS'] ?? 300) }
const viewOf = bytes => new DataView(bytes.buffer, bytes.byteOffset, bytes.length)

test('a plain text ends at its first quote, backslash or byte that is no printable ASCII', () => {
  const isPlain = byte => byte >= 0x20 && byte < 0x7f && byte !== 0x22 && byte !== 0x5c
  for (let byte = 0; byte < 256; byte++)
    for (const neighbour of [0x20, 0x21, 0x23, 0x5d, 0x7e])
      for (let at = 0; at < 6; at++) {
        const source = Buffer.from([...Array(at).fill(neighbour), byte, neighbour, 0xff, ...Array(plainSlack).fill(0)])
        const end = skipPlain(viewOf(source), 0, source.length - plainSlack)
        assert.equal(end, isPlain(byte) ? at + 2 : at)
      }
})

test('a known text of any length is written, and differs from each text with another byte', () => {
  for (let length = 0; length < 40; length++) {
    const bytes = Uint8Array.from({ length }, (_, at) => 255 - at)
    const [text, around] = [new KnownText(bytes), new Uint8Array(length + 2)]
    text.writeTo(viewOf(around), 1)
    assert.deepEqual([...around], [0, ...bytes, 0])
    assert.ok(text.isAt(viewOf(around), 1, length + 1))
    assert.ok(!text.isAt(viewOf(around), 1, length))
    for (let at = 1; at <= length; at++) assert.ok(!text.isAt(viewOf(around.with(at, 0)), 1, length + 1))
  }
})

test('a column is not constant just because its bytes repeat themselves', () => {
  const entriesOf = ends => {
    const starts = Int32Array.from([0, ...ends.slice(0, -1)])
    return dictionaryOf({ bytes: Buffer.alloc(24, 'a'), starts, ends: Int32Array.from(ends) }, Int32Array.from(ends.keys())).entries
  }
  assert.deepEqual(entriesOf([2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24]), [0])
  assert.deepEqual(entriesOf([2, 4, 5, 8, 10, 12, 14, 16, 18, 20, 22, 24]), [0, 2, 3])
})

test('a dictionary tells strings apart that differ in one byte or in their length', async () => {
  const variants = fc.tuple(fc.nat(24), fc.nat(24)).map(([length, at]) => Buffer.from(Array.from({ length }, (_, i) => Number(i === at))))
  await fc.assert(
    fc.property(fc.array(variants, { minLength: 1, maxLength: 40, size: 'max' }), some => {
      const values = [...some, ...some, ...some, ...some]
      let end = 0
      const ends = Int32Array.from(values, ({ length }) => (end += length))
      const starts = ends.map((to, row) => to - values[row].length)
      const { entries, indexes } = dictionaryOf({ bytes: Buffer.concat(values), starts, ends }, Int32Array.from(values.keys()))
      assert.equal(entries.length, new Set(some.map(value => value.toString('hex'))).size)
      assert.deepEqual(
        Array.from(indexes, index => values[entries[index]]),
        values,
      )
    }),
    fuzz,
  )
})
