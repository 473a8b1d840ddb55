import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { TextError, decodeText, readFirstLine, readText } from '../../src/config/text-file.ts'
import { fc } from '../support/fast-check.ts'

const encodings = [
  (text: string) => Buffer.from(text),
  (text: string) => Buffer.from(text, 'utf16le'),
  (text: string) => Buffer.from(text, 'utf16le').swap16(),
]

test('every encoding, mark and line end gives the same text', () => {
  const lines = fc.array(fc.string({ unit: 'grapheme', minLength: 1, maxLength: 8 }), { maxLength: 4 })
  fc.assert(
    fc.property(lines, rest => {
      const all = ['# first', ...rest]
      for (const encode of encodings)
        for (const mark of ['', '\uFEFF'])
          for (const end of ['\n', '\r\n', '\r']) assert.equal(decodeText(encode(mark + all.join(end))), all.join('\n'))
    }),
    { numRuns: 50 },
  )
  assert.equal(decodeText(Buffer.from('\uFEFFone\r\n\uFEFFtwo\r\n')), 'one\ntwo\n')
})

test('bytes that are no text are refused with the cause, and are not quoted', () => {
  const refused = (bytes: Buffer, cause: RegExp) =>
    assert.throws(
      () => decodeText(bytes),
      error => error instanceof TextError && cause.test(error.message) && !error.message.includes('secret'),
    )
  refused(Buffer.from('secrét secret', 'latin1'), /not valid UTF-8/)
  refused(Buffer.from('\uFEFFsecret', 'utf16le').subarray(0, -1), /starts as UTF-16/)
  refused(Buffer.concat([Buffer.from('secret\n'), Buffer.from('more', 'utf16le')]), /mixes encodings/)
  refused(Buffer.from('fffe000061000000', 'hex'), /NUL bytes/)
  assert.equal(decodeText(Buffer.from('grüß', 'latin1'), 'latin1'), 'grüß')
})

test('a stream is read up to its limit', async () => {
  const bytes = Buffer.from('\uFEFFgrüß', 'utf16le')
  const chunks = () => Readable.from([bytes.subarray(0, 1), bytes.subarray(1)])
  assert.equal(await readText(chunks(), 10), 'grüß')
  await assert.rejects(readText(chunks(), 9), /larger than 9 bytes/)
})

test('the first line is returned before the input ends, whatever follows it', async () => {
  async function* open(bytes: Buffer) {
    for (const byte of bytes) yield Buffer.of(byte)
    assert.fail('the input was read beyond the line')
  }
  // In UTF-16, U+0A0D has the bytes of both line ends.
  for (const encode of encodings)
    for (const end of ['\n', '\r\n', '\r']) assert.equal(await readFirstLine(open(encode(`\uFEFF pä\u0A0Dss ${end}`)), 100), ' pä\u0A0Dss ')
  assert.equal(await readFirstLine(Readable.from([Buffer.from('pass\n\xff', 'latin1')]), 100), 'pass')
  await assert.rejects(readFirstLine(open(Buffer.from('päss\n', 'latin1')), 100), /not valid UTF-8/)
  await assert.rejects(readFirstLine(open(Buffer.alloc(200, 'x')), 100), /larger than 100 bytes/)
})
