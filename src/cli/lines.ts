/**
 * Splits a stream of bytes into lines. It drops LF or CRLF at their ends and a byte-order mark at the start. After the mark of UTF-16 it
 * converts the text to UTF-8. All other bytes stay.
 */
import type { TextDecoder } from 'node:util'
import { markedEncoding } from '../config/text-file.ts'
import { ApiError } from '../contract/api-error.ts'

export const LINE_BYTES_MAX = 64 * 1024 * 1024

const [LF, CR] = [0x0a, 0x0d]

/** Yields the lines that each chunk completes. Throws ApiError at a line above `bytesMax`, after it has yielded those before. */
export async function* linesOf(chunks: AsyncIterable<Buffer>, bytesMax = LINE_BYTES_MAX, encoding?: string): AsyncGenerator<Buffer[]> {
  let begun: Buffer[] = []
  let begunBytes = 0
  let count = 0
  const complete = (end: Buffer): Buffer => {
    const line = begun.length === 0 ? end : Buffer.concat([...begun, end])
    if (begun.length > 0) [begun, begunBytes] = [[], 0]
    count++
    return line
  }
  for await (const chunk of asUtf8(chunks, encoding)) {
    const lines: Buffer[] = []
    let start = 0
    for (let end = chunk.indexOf(LF); end !== -1 && begunBytes + end - start <= bytesMax; end = chunk.indexOf(LF, start)) {
      const line = complete(chunk.subarray(start, end))
      lines.push(line[line.length - 1] === CR ? line.subarray(0, -1) : line)
      start = end + 1
    }
    if (lines.length > 0) yield lines
    if (start < chunk.length) begun.push(chunk.subarray(start))
    begunBytes += chunk.length - start
    if (begunBytes > bytesMax)
      throw new ApiError(
        413,
        'MESSAGE_TOO_LARGE',
        `line ${count + 1} exceeds the maximum of ${bytesMax} bytes`,
        'Put each record on its own line.',
      )
  }
  const last = complete(Buffer.alloc(0))
  if (last.length > 0) yield [last]
}

/** Drops a byte-order mark. Converts the text to UTF-8 if the mark or else `encoding` names another encoding. Throws ApiError. */
export async function* asUtf8(chunks: AsyncIterable<Buffer>, encoding?: string): AsyncGenerator<Buffer> {
  let head: Buffer | null = Buffer.alloc(0)
  let decoder = encoding === undefined ? null : await decoderOf(encoding)
  for await (let chunk of chunks) {
    if (head !== null) {
      chunk = head = Buffer.concat([head, chunk])
      // Wait for more bytes only if the first may begin a mark. A lone line end is a record and must not be delayed.
      if (head.length < 3 && (head[0] ?? 0xff) >= 0xef) continue
      const marked = markedEncoding(head)
      if (marked === 'utf-8') chunk = head.subarray(3)
      if (marked !== null) decoder = marked === 'utf-8' ? null : await decoderOf(marked)
      head = null
    }
    yield decoder === null ? chunk : decoded(decoder, chunk)
  }
  if (head !== null && markedEncoding(head) === null) yield decoder === null ? head : decoded(decoder, head)
  if (decoder !== null) yield decoded(decoder)
}

/** Node's own decoder has other tables than the WHATWG standard for Korean and Chinese code pages (nodejs/node#61041). */
async function decoderOf(encoding: string): Promise<TextDecoder> {
  return new (await import('@exodus/bytes/encoding.js')).TextDecoder(encoding, { fatal: true })
}

/** Without a chunk, the input has ended. */
function decoded(decoder: TextDecoder, chunk?: Buffer): Buffer {
  try {
    return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
  } catch {
    const hint = 'Save it as UTF-8, or check --encoding.'
    throw new ApiError(400, 'INVALID_RECORD', `the input is not valid ${decoder.encoding.toUpperCase()}`, hint)
  }
}
