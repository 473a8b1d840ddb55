/** The reader of HTTP responses, with bytes in every split and with bytes that are no response. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseReader } from '../../../storage/objects/http/http-response.ts'
import { fc } from '../../support/fast-check.ts'

const OK = 'HTTP/1.1 200 OK\r\n'
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`

/** Delivers the text as a socket does, in reads of at most these sizes, which repeat. */
function read(text: string, sizes: readonly number[] = [16_384], reader = new ResponseReader('GET')): ResponseReader {
  const wire = Buffer.from(text, 'latin1')
  const scratch = Buffer.alloc(16_384)
  for (let at = 0, i = 0; at < wire.length && !reader.isComplete; i++) {
    const space = reader.space()
    const bytes = wire.copy(space ?? scratch, 0, at, Math.min(wire.length, at + sizes[i % sizes.length]!))
    if (space === null) {
      reader.push(scratch.subarray(0, bytes))
      scratch.fill(0, 0, bytes)
    } else reader.written(bytes)
    at += bytes
  }
  return reader
}

test('a response reads the same in every split and with every kind of end', async () => {
  const piece = fc.oneof(
    fc.constantFrom('\r\n', '\r\n\r\n', '0\r\n\r\n', OK),
    fc.string({ unit: 'binary-ascii', minLength: 1 }),
    fc.integer({ min: 1, max: 9000 }),
  )
  const response = fc.record({
    parts: fc.array(piece, { maxLength: 6 }),
    end: fc.constantFrom('length', 'chunked', 'close'),
    interim: fc.constantFrom('', 'HTTP/1.1 100 Continue\r\n\r\n', 'HTTP/1.1 103 Early\r\nContent-Length: 9\r\n\r\nHTTP/1.1 102\r\n\r\n'),
    padding: fc.nat(2100),
    trailer: fc.constantFrom('', 'x-sum: 1\r\n'),
    sizes: fc.array(fc.oneof(fc.integer({ min: 1, max: 5 }), fc.integer({ min: 1, max: 20_000 })), { minLength: 1 }),
  })
  await fc.assert(
    fc.property(response, ({ parts, end, interim, padding, trailer, sizes }) => {
      const pieces = parts.map(part => (typeof part === 'string' ? part : 'ÿ\0é'.repeat(part)))
      const body = pieces.join('')
      const chunks = pieces.map((text, i) => `${text.length.toString(16)}${i % 2 === 0 ? '' : ';a=b'}\r\n${text}\r\n`).join('')
      const rest = {
        length: `Content-Length: ${body.length}\r\n\r\n${body}`,
        chunked: `Transfer-Encoding: Chunked\r\n\r\n${chunks}0\r\n${trailer}\r\n`,
        close: `\r\n${body}`,
      }[end]
      const reader = read(`${interim}${OK}X-ETag: ${'p'.repeat(padding)}\r\nETag:  "Ab" \r\n${rest}`, sizes)
      assert.equal(reader.isComplete, end !== 'close')
      reader.end()
      assert.deepEqual([reader.isComplete, reader.keepsConnection], [true, end !== 'close'])
      assert.deepEqual([reader.status, reader.header('etag'), reader.header('tag')], [200, '"Ab"', undefined])
      assert.ok(Buffer.from(body, 'latin1').equals(reader.body))
      // Callers release the memory of a body, and copy with `slice`.
      assert.deepEqual([reader.body.buffer.byteLength, Buffer.isBuffer(reader.body)], [body.length, false])
    }),
    { numRuns: 200 },
  )
})

test('a response that is cut off anywhere is not complete', () => {
  for (const text of [`${OK}Content-Length: 3\r\n\r\nabc`, `${CHUNKED}3\r\nabc\r\n0\r\na: b\r\n\r\n`]) {
    for (let length = 0; length <= text.length; length++) {
      const reader = read(text.slice(0, length))
      reader.end()
      assert.equal(reader.isComplete, length === text.length)
    }
  }
})

test('responses to HEAD, 204 and 304 have no body, whatever they announce', () => {
  for (const [method, status] of [
    ['HEAD', 200],
    ['GET', 204],
    ['GET', 304],
  ] as const) {
    const reader = read(`HTTP/1.1 ${status} X\r\nContent-Length: 5000000000000\r\n\r\n`, [7], new ResponseReader(method))
    assert.deepEqual([reader.isComplete, reader.keepsConnection, reader.body.length], [true, true, 0])
  }
})

test('what has no clear end, or is not HTTP/1, is refused', () => {
  const texts = [
    'SSH-2.0\r\n\r\n',
    'HTTP/2.0 200 OK\r\n\r\n',
    'HTTP/1.1 2000 OK\r\n\r\n',
    `${OK}x: ${'x'.repeat(70_000)}`,
    ...['-1', '1e3', '0x10', '', '1, 1', '1\r\nContent-Length: 2'].map(length => `${OK}Content-Length: ${length}\r\n\r\n`),
    `${OK}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n`,
    `${OK}Transfer-Encoding: gzip, chunked\r\n\r\n`,
    `${OK}Transfer-Encoding: chunked\r\nTransfer-Encoding: gzip\r\n\r\n`,
    ...['Content-Length : 5', ' Content-Length: 5', 'a: b\nContent-Length: 5'].map(field => `${OK}${field}\r\n\r\n`),
    `${OK}Transfer-Encoding: \xa0chunked\r\n\r\n`,
    'HTTP/1.1 101 Switching Protocols\r\n\r\n',
    `${CHUNKED}1;a\nb\r\n`,
    ...['\r\n', '-1\r\n', '1x\r\n', '1\r\nab\r\n', '1'.repeat(70_000)].map(chunks => CHUNKED + chunks),
  ]
  for (const text of texts) assert.throws(() => read(text), /the response has/, text.slice(0, 80))
})

test('bytes that follow a response end its connection, also after a body that was read into place', () => {
  for (const length of [0, 1, 2, 20_000, 100_000]) {
    const reader = read(`${OK}Content-Length: ${length}\r\n\r\n${'x'.repeat(length)}${OK}`)
    assert.deepEqual([reader.isComplete, reader.keepsConnection, reader.body.length], [true, false, length])
  }
})

test('a body has a limit, whether its length is announced or not', () => {
  assert.throws(() => read(`${OK}Content-Length: 999999999999999\r\n\r\n`), /too long/)
  const bodies = [
    (length: number) => `${OK}Content-Length: ${length}\r\n\r\n${'x'.repeat(length)}`,
    (length: number) => `${CHUNKED}${'1\r\nx\r\n'.repeat(length)}0\r\n\r\n`,
    (length: number) => `${OK}\r\n${'x'.repeat(length)}`,
  ]
  for (const body of bodies) {
    assert.equal(read(body(100), [7], new ResponseReader('GET', 100)).body.length, 100)
    assert.throws(() => read(body(101), [7], new ResponseReader('GET', 100)), /too long/)
  }
})
