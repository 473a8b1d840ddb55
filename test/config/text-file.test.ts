import assert from 'node:assert/strict'
import { PassThrough, Readable } from 'node:stream'
import { test } from 'node:test'
import { Terminal } from '../../src/cli/terminal/terminal.ts'
import { TextError, decodeText, readText } from '../../src/config/text-file.ts'
import { fc } from '../support/fast-check.ts'

const encodings = [
  (text: string) => Buffer.from(text),
  (text: string) => Buffer.from(text, 'utf16le'),
  (text: string) => Buffer.from(text, 'utf16le').swap16(),
]

test('every encoding, mark and line end gives the same text', async () => {
  const lines = fc.array(fc.string({ unit: 'grapheme', minLength: 1, maxLength: 8 }), { maxLength: 4 })
  await fc.assert(
    fc.property(lines, rest => {
      const all = ['# first', ...rest]
      for (const end of ['\n', '\r\n', '\r'])
        for (const bytes of [Buffer.from(all.join(end)), ...encodings.map(encode => encode(`\uFEFF${all.join(end)}`))])
          assert.equal(decodeText(bytes), all.join('\n'))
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
  refused(Buffer.from('\uFEFFsecret', 'utf16le').subarray(0, -1), /not valid UTF-16LE/)
  refused(Buffer.concat([Buffer.from('secret\n'), Buffer.from('more', 'utf16le')]), /NUL bytes/)
  refused(Buffer.from('fffe000061000000', 'hex'), /NUL bytes/)
  refused(Buffer.from('secret', 'utf16le'), /UTF-16 without a byte-order mark/)
})

test('a stream is read up to its limit', async () => {
  const bytes = Buffer.from('\uFEFFgrüß', 'utf16le')
  const chunks = () => Readable.from([bytes.subarray(0, 1), bytes.subarray(1)])
  assert.equal(await readText(chunks(), 10), 'grüß')
  await assert.rejects(readText(chunks(), 9), /larger than 9 bytes/)
})

test('a password is the first line, which is returned before the input ends, whatever follows it', async () => {
  const secretIn = (bytes: Buffer) => {
    const stdin = new PassThrough({ objectMode: true })
    for (const byte of bytes) stdin.write(Buffer.of(byte))
    return new Terminal({ stdin, stdout: new PassThrough(), stderr: new PassThrough() }, {}).secret('')
  }
  // In UTF-16, U+0A0D has the bytes of both line ends.
  for (const encode of encodings)
    for (const end of ['\n', '\r\n', '\rmore\n']) assert.equal(await secretIn(encode(`\uFEFF pä\u0A0Dss ${end}`)), ' pä\u0A0Dss ')
  assert.equal(await secretIn(Buffer.from('pass\n\xff', 'latin1')), 'pass')
  await assert.rejects(secretIn(Buffer.from('päss\n', 'latin1')), /not valid UTF-8/)
  await assert.rejects(secretIn(Buffer.alloc(100_000, 'x')), /exceeds the maximum/)
})
