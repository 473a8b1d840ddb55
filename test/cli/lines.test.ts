import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { linesOf } from '../../src/cli/lines.ts'
import { fc } from '../support/fast-check.ts'

test('the lines do not depend on where the chunks end', async () => {
  const pieces = fc.array(fc.constantFrom('\n', '\r', '\r\n', 'a', '\u00FF', '\u00EF\u00BB\u00BF'))
  const property = fc.property(pieces, fc.integer({ min: 1, max: 5 }), async (parts, size) => {
    const text = parts.join('')
    const bytes = Buffer.from(text, 'latin1')
    const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) => bytes.subarray(at * size, (at + 1) * size))
    const expected = text.replace(/^\u00EF\u00BB\u00BF/, '').split(/\r?\n/)
    if (expected.at(-1) === '') expected.pop()
    const lines = (await Array.fromAsync(linesOf(Readable.from(chunks)))).flat()
    assert.deepEqual(
      lines.map(line => line.toString('latin1')),
      expected,
    )
  })
  await fc.assert(property, { numRuns: 300 })
})

test('a line above the limit is refused after those before it', async () => {
  for (const chunks of [['ok\ntoo long\nnext\n'], ['ok\ntoo', ' lo', 'ng']]) {
    const lines = linesOf(Readable.from(chunks.map(chunk => Buffer.from(chunk))), 5)
    assert.deepEqual((await lines.next()).value, [Buffer.from('ok')])
    await assert.rejects(lines.next(), /line 2 exceeds the maximum of 5 bytes/)
  }
})

test('UTF-16 with a byte-order mark, as Windows saves it, becomes UTF-8', async () => {
  const little = Buffer.from('\uFEFFgrüß\r\n\u010A😀\r\n', 'utf16le')
  const read = async (bytes: Buffer, size: number): Promise<string[]> => {
    const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) => bytes.subarray(at * size, (at + 1) * size))
    return (await Array.fromAsync(linesOf(Readable.from(chunks)))).flat().map(String)
  }
  for (const bytes of [little, Buffer.from(little).swap16()]) {
    for (const size of [1, 3, 100]) assert.deepEqual(await read(bytes, size), ['grüß', '\u010A😀'])
  }
  await assert.rejects(read(little.subarray(0, -1), 100), /is not valid UTF-16LE/)
})
