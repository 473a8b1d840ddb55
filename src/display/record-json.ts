/** Converts keys, values and headers between bytes and JSON. */
import { isUtf8 } from 'node:buffer'
import type { RecordCursor } from '../../protocol/records/record.ts'
import type { Bytes, TopicRecord } from '../contract/records.ts'

/** If a record has more headers, only the first ones are shown. */
const HEADERS_MAX = 10_000

/** A record whose key, value and header values are `Content`: `Bytes` in the API, and buffers in the command line. */
export interface RecordOf<Content> extends Omit<TopicRecord, 'key' | 'value' | 'headers'> {
  key: Content | null
  value: Content | null
  headers: { key: string; value: Content | null }[]
}

/** Makes the content from a view of a batch. */
export type ContentOf<Content> = (bytes: Buffer, bytesMax: number) => Content

export function recordAt<Content>(
  cursor: RecordCursor,
  partition: number,
  contentOf: ContentOf<Content>,
  bytesMax = Infinity,
): RecordOf<Content> {
  const all = asBuffer(cursor.bytes)
  let isTruncated = cursor.headerCount > HEADERS_MAX
  const shown = (start: number, end: number): Content | null => {
    if (start === -1) return null
    isTruncated ||= end - start > bytesMax
    return contentOf(all.subarray(start, end), bytesMax)
  }
  const key = shown(cursor.keyStart, cursor.keyEnd)
  const value = shown(cursor.valueStart, cursor.valueEnd)
  const headers = []
  for (cursor.rewindHeaders(); headers.length < HEADERS_MAX && cursor.nextHeader();) {
    const name = all.toString('utf8', cursor.headerKeyStart, cursor.headerKeyEnd)
    headers.push({ key: name, value: shown(cursor.headerValueStart, cursor.headerValueEnd) })
  }
  const { offset, timestamp, valueStart, valueEnd } = cursor
  return { partition, offset, timestamp, key, value, headers, valueBytes: valueEnd - valueStart, isTruncated }
}

/** Estimates the size of the record as JSON. */
export function weightOf({ key, value, headers }: RecordOf<Bytes | Buffer>): number {
  return headers.reduce((sum, one) => sum + 20 + one.key.length + lengthOf(one.value), 120 + lengthOf(key) + lengthOf(value))
}

export function bytesOf(json: Bytes): Buffer | null {
  return json === null ? null : typeof json === 'string' ? Buffer.from(json) : Buffer.from(json.base64, 'base64')
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** Converts the key, the value and the header values. */
export function withContent<From, To, Rest>(
  record: Rest & { readonly key: From; readonly value: From; readonly headers: readonly { readonly key: string; readonly value: From }[] },
  convert: (content: From) => To,
): Omit<Rest, 'key' | 'value' | 'headers'> & { key: To; value: To; headers: { key: string; value: To }[] } {
  const headers = record.headers.map(({ key, value }) => ({ key, value: convert(value) }))
  return { ...record, key: convert(record.key), value: convert(record.value), headers }
}

export function jsonOf(bytes: Buffer | null, bytesMax = Infinity): Bytes {
  if (bytes === null) return null
  let end = Math.min(bytes.length, bytesMax)
  if (!isUtf8(bytes)) return { base64: bytes.toString('base64', 0, end) }
  // A cut must not split a character.
  while (end < bytes.length && (bytes[end]! & 0xc0) === 0x80) end--
  return bytes.toString('utf8', 0, end)
}

function lengthOf(content: Bytes | Buffer): number {
  return content === null ? 0 : typeof content === 'string' || Buffer.isBuffer(content) ? content.length : content.base64.length
}
