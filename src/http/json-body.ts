/** Reads and parses the body of a request. */
import type { IncomingMessage } from 'node:http'
import { ApiError } from '../contract/api-error.ts'

export const bodyBytesMax = 8 * 1024 * 1024
export const bodyValuesMax = 200_000

const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE] = Buffer.from('"\\,[{')
/** This decoder drops a byte-order mark. */
const utf8 = new TextDecoder('utf-8', { fatal: true })

/** Rejects with ApiError as soon as the body is known to be too large. */
export async function readBody(request: IncomingMessage, bytesMax: number): Promise<Buffer> {
  if (Number(request.headers['content-length']) > bytesMax) throw tooLarge('Request body is too large')
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    if ((bytes += chunk.length) > bytesMax) throw tooLarge('Request body is too large')
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** Throws ApiError. A few megabytes of tiny values would hold the event loop for a second, so they are counted first. */
export function parseBody(bytes: Buffer, hint?: string): unknown {
  if (valuesIn(bytes) > bodyValuesMax) throw tooLarge(`the body has more than ${bodyValuesMax} values`)
  try {
    return JSON.parse(utf8.decode(bytes))
  } catch (error) {
    throw new ApiError(400, 'INVALID_INPUT', `the body is not JSON in UTF-8: ${(error as Error).message}`, hint)
  }
}

function tooLarge(message: string): ApiError {
  return new ApiError(413, 'BODY_TOO_LARGE', message, 'Send less than 8 MiB at a time.')
}

/** Counts the commas and opening brackets outside of strings. */
function valuesIn(bytes: Buffer): number {
  let count = 0
  let isInString = false
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]
    if (byte === QUOTE) isInString = !isInString
    else if (isInString) at += Number(byte === BACKSLASH)
    else if (byte === COMMA || byte === BRACKET || byte === BRACE) count++
  }
  return count
}
