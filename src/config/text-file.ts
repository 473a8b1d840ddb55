/**
 * Reads text in the encodings that users save it in: settings, passwords, certificates, statements and schemas. Every function returns it
 * without byte-order marks, and with CRLF and CR converted to LF. No error quotes the text, which can be a secret.
 */
import { isUtf8 } from 'node:buffer'
import { closeSync, openSync, readSync } from 'node:fs'

/** The input is too long, or is not text. The message begins with "it", so that callers can put the input's name before it. */
export class TextError extends Error {}

const chunkBytes = 64 * 1024
const pemBytesMax = 1024 * 1024

/**
 * Reads a settings file. If it is not valid Unicode, it is read as ISO 8859-1, like Java's properties. Throws TextError or the system's
 * error.
 */
export function readTextFile(path: string, bytesMax: number): string {
  return decodeText(readAtMost(path, bytesMax), 'latin1')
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

/** Like `readText`, but returns the first line, without its line ending, as soon as it has arrived. */
export async function readFirstLine(input: AsyncIterable<Buffer>, bytesMax: number): Promise<string> {
  let bytes = Buffer.alloc(0)
  for await (const chunk of input) {
    bytes = Buffer.concat([bytes, chunk])
    const end = lineEndIn(bytes.subarray(0, bytesMax + 2))
    if (end !== -1) return decodeText(bytes.subarray(0, end))
    if (bytes.length > bytesMax) throw tooLong(bytesMax)
  }
  return decodeText(bytes)
}

/** Decodes UTF-8 or UTF-16, with or without a byte-order mark. Other bytes are decoded as `fallback`, or throw TextError without one. */
export function decodeText(bytes: Buffer, fallback?: 'latin1'): string {
  const text = charactersOf(bytes, fallback)
  if (text.includes('\0')) throw new TextError('it contains NUL bytes, so it is binary or mixes encodings: save it as UTF-8')
  // Concatenated files have byte-order marks at the start of later lines too.
  return text.replaceAll(/\r\n?/g, '\n').replaceAll(/^\uFEFF+/gm, '')
}

/** Detects UTF-16 and its byte order from the first two bytes: a byte-order mark, or the zero byte of an ASCII character. */
export function utf16Of([first, second]: Uint8Array): 'utf-16le' | 'utf-16be' | null {
  if (first === undefined || second === undefined) return null
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== 0) ? 'utf-16be' : null
}

function lineEndIn(bytes: Buffer): number {
  const encoding = utf16Of(bytes)
  const width = encoding === null ? 1 : 2
  for (let at = 0; at + width <= bytes.length; at += width) {
    const unit = encoding === 'utf-16be' ? bytes.readUInt16BE(at) : bytes.readUIntLE(at, width)
    if (unit === 0x0a || unit === 0x0d) return at
  }
  return -1
}

function charactersOf(bytes: Buffer, fallback: 'latin1' | undefined): string {
  const encoding = utf16Of(bytes)
  if (encoding !== null) {
    try {
      return new TextDecoder(encoding, { fatal: true }).decode(bytes)
    } catch {
      throw new TextError('it starts as UTF-16, but is not valid UTF-16: save it as UTF-8')
    }
  }
  if (isUtf8(bytes)) return bytes.toString()
  // A UTF-8 byte-order mark rules out the fallback encoding.
  if (fallback === undefined || bytes.toString('hex', 0, 3) === 'efbbbf') throw new TextError('it is not valid UTF-8: save it as UTF-8')
  return bytes.toString(fallback)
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
