/** Each size at which a buffer of the reader or the printer grows or ends, with the lengths around it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dictionaryOf } from '../../../../storage/parquet/format/dictionary.ts'
import { PrintedBytes } from '../../../../storage/values/printed-bytes.ts'
import { TypedColumns, templateBytesMax } from '../../../../storage/values/typed-columns.ts'
import { ValueWriter } from '../../../../storage/values/value-writer.ts'
import { Rows, assertComeBack, textOf } from './support.ts'

const [KIB, MIB] = [1024, 1024 * 1024]
const around = (size, reach) => Array.from({ length: 2 * reach + 1 }, (_, i) => size - reach + i)
const upTo = count => Array.from({ length: count }, (_, n) => n)
const endings = ['', 'é', '\\n', '😀', '\\u0001']

async function assertAllTyped(documents) {
  assert.equal((await assertComeBack(documents, {})).valuesAsBytes, 0)
}

test('the output of the printer may end at each byte of a document', () => {
  const scalars = ['"a\\n\\u00e9"', '-9223372036854775808', '1.5', '-0.00012345678901234567', 'true', 'null', '"2026-03-01T10:00:00.123Z"']
  const texts = [...scalars, '[[1], [] ]', '{ "b": [{"c": 1} ] }', '[1, 2 ]', '[]', '{}']
  const documents = texts.flatMap((text, n) => [`\uFEFF {"v${n}": ${text} }  \r\n`, `{"${'k'.repeat(14 + n)}":${text}}`])
  const rows = new Rows()
  for (const document of [...documents, '{"map":{"k":1 }}\n', '{"ns":1790000000123456789}'].map(text => Buffer.from(text))) {
    assert.equal(rows.add(document), null, document.toString())
    for (const left of upTo(document.length + 70)) {
      const writer = new ValueWriter(256)
      const start = (writer.used = 256 - left)
      assert.ok(writer.print(rows.columns, rows.count - 1))
      assert.equal(textOf(writer, start).toString(), document.toString())
    }
  }
})

test('the output for values counts no bytes that its source lacks', () => {
  for (const length of [1, 64, 65]) {
    const out = new PrintedBytes(0)
    assert.throws(() => out.append(new Uint8Array(length), 1, length + 1), RangeError)
    out.append(new Uint8Array(length), 0, length)
    assert.equal(out.used, length)
  }
})

test('a string may outgrow its column at each byte, in the first row and in a later one', () => {
  for (const length of [4 * KIB, 8 * KIB, 64 * KIB].flatMap(size => around(size, 17)))
    for (const ending of endings)
      for (const lengths of [[length], [length - 20, 20]]) {
        const rows = new Rows()
        for (const one of lengths) assert.equal(rows.addParsed(`{"text":"${'x'.repeat(one)}${ending}"}`), null)
      }
})

test('a string may end at each of the last bytes of its batch and of its stored column', async () => {
  for (const length of [...upTo(20), ...around(4 * KIB, 9)])
    await assertAllTyped(endings.map((ending, n) => `{"text${n}":"${'x'.repeat(length)}${ending}"}`))
})

test('a message may pass the end of a part, of the buffer for parts, and of a sample', async () => {
  for (const size of [256 * KIB, 320 * KIB, MIB])
    for (const bytes of around(size, 9)) await assertAllTyped([`{"text":"${'x'.repeat(bytes - 19)}","n":1}\r\n`, '{"text":"a","n":2}\r\n'])
})

test('a message of 16 MiB whose closing text is the last to fit', async () => {
  await assertAllTyped([`{"text":"${'x'.repeat(16 * MIB - 16)}","n":1}\r\n`])
})

test('the tokens of a trace, and the entries of a list', () => {
  for (const count of [64, 128, 1024, 2048].flatMap(size => around(size, 5)))
    for (const item of ['1', '"a"', '{"c":1.5}', '[true]'])
      assert.equal(new Rows().add(Buffer.from(`{"a":{"b":[${Array(count).fill(item).join()}]}}`)), null)
})

test('the rows of a leaf and of a part, also if only the last has a list', async () => {
  for (const count of [1024, 2048, 4096].flatMap(size => around(size, 2)))
    await assertAllTyped(upTo(count).map(n => (n === 0 || n === count - 1 ? `{"n":${n},"list":["a"],"s":"b"}` : `{"n":${n}}`)))
})

test('a key that is longer than any template leaves the other rows alone', async () => {
  const documents = ['{"text":"first"}', `{"a":${' '.repeat(3 * MIB)}1}`, '{"text":"last"}']
  assert.deepEqual((await assertComeBack(documents, {})).asBytes, { encoding: 1 })
})

test('the length of a template', () => {
  const rows = new Rows()
  rows.add(Buffer.from('{"n":1} '))
  const others = rows.columns.templates[0].length - 1
  for (const bytes of around(templateBytesMax, 17))
    assert.equal(rows.add(Buffer.from(`{"n":1}${' '.repeat(bytes - others)}`)), bytes > templateBytesMax ? 'encoding' : null)
})

test('the nesting of a value, the zone of a time, and the keys of a map', () => {
  const rows = new Rows()
  const add = text => rows.add(Buffer.from(text))
  assert.equal(add('{"text":"a"}'), null)
  for (const depth of around(100, 3))
    assert.equal(add(`{"text":${'['.repeat(depth)}${']'.repeat(depth)}}`), depth > 100 ? 'malformed' : null)
  for (const length of around(50, 25))
    assert.notEqual(add(`{"at":"2026-03-01T10:00:00+01:00[${'Europe/'.padEnd(length, 'x')}]"}`), 'malformed')
  for (const keys of around(2 ** 14, 1))
    assert.equal(add(JSON.stringify({ map: Object.fromEntries(upTo(keys).map(n => [`k${n}`, n])) })), null)
})

test('more zones than get a number', () => {
  for (const hour of upTo(24)) {
    const rows = new Rows()
    for (const minute of upTo(60))
      for (const sign of '+-') {
        const zone = sign + [hour, minute].map(n => String(n).padStart(2, '0')).join(':')
        assert.equal(rows.addParsed(`{"at":"2026-03-01T10:00:00${zone}"}`), null)
      }
  }
})

test('a dictionary has at most 4096 strings, and 256 KiB', () => {
  const entries = Int32Array.from(upTo(50_000))
  const outcomes = [...around(4096, 1).map(count => [count, 8]), ...around(2048, 1).map(count => [count, 128])].map(([count, bytes]) => {
    const leaf = new TypedColumns().leaf('string', ['s'])
    const texts = upTo(count).map(n => Buffer.from(String(n).padEnd(bytes, '.')))
    for (const row of entries) leaf.setBytes(leaf.entry(row, 0), texts[row % count], 0, bytes)
    return dictionaryOf(leaf, entries)?.entries.length
  })
  assert.deepEqual(outcomes, [4095, 4096, undefined, 2047, 2048, undefined])
})
