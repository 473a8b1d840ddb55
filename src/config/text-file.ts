/**
 * Reads settings, passwords, certificates, statements and schemas: UTF-8, or UTF-16 with a byte-order mark. Every function returns the text
 * without byte-order marks, and with CRLF and CR converted to LF. No error quotes the text, which can be a secret.
 */
import { closeSync, openSync, readSync } from 'node:fs'
import { createRequire } from 'node:module'
import type * as Encoding from '@exodus/bytes/encoding-lite.js'

/** The input is too long, or is not text. The message begins with "it", so that callers can put the input's name before it. */
export class TextError extends Error {}

const chunkBytes = 64 * 1024
const pemBytesMax = 1024 * 1024

/** Throws TextError or the system's error. */
export function readTextFile(path: string, bytesMax: number): string {
  return decodeText(readAtMost(path, bytesMax))
}

/** Reads certificates or a key. Throws as `readTextFile`. */
export function readPemFile(path: string): string {
  const content = readTextFile(path, pemBytesMax)
  if (!content.includes('-----BEGIN ')) throw new TextError('it is not in PEM format')
  return content
}

/** Reads a stream, such as a file or the standard input, to its end. Throws TextError or the error of the stream. */
export async function readText(input: AsyncIterable<Buffer>, bytesMax: number): Promise<string> {
  const chunks: Buffer[] = []
  let total = 0
  for await (const chunk of input) {
    total += chunk.length
    if (total > bytesMax) throw tooLong(bytesMax)
    chunks.push(chunk)
  }
  return decodeText(Buffer.concat(chunks))
}

/** Returns the encoding that a byte-order mark names. The library has 16 modules, so it is loaded only if the first byte may begin one. */
export function markedEncoding(bytes: Uint8Array): ReturnType<typeof Encoding.getBOMEncoding> {
  if ((bytes[0] ?? 0) < 0xef) return null
  return (createRequire(import.meta.url)('@exodus/bytes/encoding-lite.js') as typeof Encoding).getBOMEncoding(bytes)
}

/** Throws TextError if the bytes are not text. */
export function decodeText(bytes: Uint8Array): string {
  const encoding = markedEncoding(bytes) ?? 'utf-8'
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    throw new TextError(`it is not valid ${encoding.toUpperCase()}: save it as UTF-8`)
  }
  if (text.includes('\0'))
    throw new TextError('it contains NUL bytes, so it is binary, or UTF-16 without a byte-order mark: save it as UTF-8')
  // Concatenated files have byte-order marks at the start of later lines too.
  return text.replaceAll(/\r\n?/g, '\n').replaceAll(/^\uFEFF+/gm, '')
}

/** Reads in chunks, because the path may be a pipe, whose size is not known in advance. */
function readAtMost(path: string, bytesMax: number): Buffer {
  const file = openSync(path, 'r')
  try {
    const chunks: Buffer[] = []
    for (let total = 0; total <= bytesMax;) {
      const chunk = Buffer.allocUnsafe(chunkBytes)
      const length = readSync(file, chunk)
      if (length === 0) return Buffer.concat(chunks)
      chunks.push(chunk.subarray(0, length))
      total += length
    }
    throw tooLong(bytesMax)
  } finally {
    closeSync(file)
  }
}

function tooLong(bytesMax: number): TextError {
  return new TextError(`it is larger than ${bytesMax % 2 ** 20 === 0 ? `${bytesMax / 2 ** 20} MiB` : `${bytesMax} bytes`}`)
}
