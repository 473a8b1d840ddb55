/** The thread of `http-response-fuzz.test.ts`: damages responses, and compares the reader with itself in other splits and with Node's. */
import assert from 'node:assert/strict'
import { request } from 'node:http'
import { Duplex } from 'node:stream'
import { workerData } from 'node:worker_threads'
import { ResponseReader } from '../../../storage/objects/http/http-response.ts'
import { fc } from '../../support/fast-check.ts'

const BODY_BYTES_MAX = 100_000
const OK = 'HTTP/1.1 200 OK\r\n'
const responses = [
  `${OK}Content-Length: 5\r\nETag: "a"\r\n\r\nhello`,
  `${OK}Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\nA;x=y\r\n0123456789\r\n0\r\nx-sum: 1\r\n\r\n`,
  `${OK}Connection: close\r\n\r\nuntil the end`,
  `HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 206 Partial\r\nContent-Range: bytes 0-1999/9000\r\nContent-Length: 2000\r\n\r\n${'x'.repeat(2000)}`,
  'HTTP/1.0 503 Slow Down\r\nContent-Length: 36\r\n\r\n<Error><Code>SlowDown</Code></Error>',
  'HTTP/1.1 204 No Content\r\n\r\n',
]
const piece = fc.oneof(
  fc.constantFrom('\r\n', '\r', '\n', ' ', '\t', ':', ';', ',', '\0', '\xa0', '\v', '0', '-', 'f', '99999', '0\r\n\r\n', OK, ''),
  fc.constantFrom('Content-Length: 3\r\n', 'Transfer-Encoding: chunked\r\n', 'Transfer-Encoding: gzip\r\n', 'HTTP/1.1 101 X\r\n\r\n'),
  fc.string({ unit: fc.nat(255).map(code => String.fromCharCode(code)), maxLength: 4 }),
)
const edit = fc.record({
  at: fc.nat(140),
  isAtLine: fc.boolean(),
  removed: fc.constantFrom(0, 0, 0, 1, 2, 20, 5000),
  piece: fc.oneof(
    { weight: 30, arbitrary: piece },
    { weight: 1, arbitrary: fc.tuple(piece, fc.nat(3000)).map(([text, times]) => text.repeat(times)) },
    // Around the limit of a head.
    { weight: 1, arbitrary: fc.integer({ min: 64_000, max: 66_000 }).map(length => `x: ${'y'.repeat(length)}\r\n`) },
  ),
})
const damaged = fc.tuple(fc.constantFrom(...responses), fc.array(edit, { maxLength: 3 })).map(([response, edits]) =>
  edits.reduce((text, { at, isAtLine, removed, piece }) => {
    const place = at % (text.length + 1)
    const start = isAtLine ? text.lastIndexOf('\n', place) + 1 : place
    return text.slice(0, start) + piece + text.slice(start + removed)
  }, response),
)

/** The status and the body; null if the response is refused or incomplete. */
function ours(wire: Buffer, readBytes: number): string | null {
  const reader = new ResponseReader('GET', BODY_BYTES_MAX)
  try {
    for (let at = 0; at < wire.length && !reader.isComplete;) {
      const space = reader.space()
      const bytes = wire.subarray(at, at + Math.min(readBytes, space?.length ?? Infinity))
      assert.ok(bytes.length > 0 && (space?.buffer.byteLength ?? 0) <= BODY_BYTES_MAX)
      if (space === null) reader.push(bytes)
      else reader.written(bytes.copy(space))
      at += bytes.length
    }
  } catch (error) {
    assert.match(String(error), /^Error: the response has /)
    return null
  }
  reader.end()
  assert.ok(reader.body.buffer.byteLength <= BODY_BYTES_MAX)
  return reader.isComplete ? `${reader.status} ${Buffer.from(reader.body).toString('latin1')}` : null
}

/** As `ours`. No socket is opened. The lenient mode reads more responses, so that more can be compared. */
function nodes(wire: Buffer): Promise<string | null> {
  return new Promise(resolve => {
    const connection = new Duplex({ read() {}, write: (_bytes, _encoding, done) => done() })
    const asked = request({ createConnection: () => connection, maxHeaderSize: 1 << 20, insecureHTTPParser: true }, response => {
      let text = `${response.statusCode} `
      response.setEncoding('latin1').on('data', (part: string) => (text += part))
      response.on('error', () => resolve(null)).on('end', () => resolve(response.complete ? text : null))
    })
    asked.on('error', () => resolve(null)).on('upgrade', () => resolve(null))
    asked.end(() => {
      connection.push(wire)
      connection.push(null)
    })
  })
}

const { runs, seed } = workerData as { runs: number; seed: number }
let compared = 0
const agrees = async (text: string, readBytes: number): Promise<void> => {
  const wire = Buffer.from(text, 'latin1')
  const whole = ours(wire, Infinity)
  assert.equal(ours(wire, readBytes + (wire.length >> 8)), whole, 'in another split')
  const reference = whole === null ? null : await nodes(wire)
  if (reference === null) return
  compared++
  assert.equal(whole, reference)
}
await fc.assert(fc.property(damaged, fc.integer({ min: 1, max: 40 }), agrees), { numRuns: runs, seed })
assert.ok(compared >= Math.floor(runs / 10), `only ${compared} responses were compared`)
