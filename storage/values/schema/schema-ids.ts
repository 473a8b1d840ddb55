/**
 * The ids of schemas in Confluent's wire format: byte 0 and an id of four bytes, or byte 1 and a GUID of sixteen. They are the prefix of a
 * value or key, or are in a header. For Protobuf, message indexes follow them.
 */
import type { RecordCursor } from '../../../protocol/records/record.ts'

/** An id, or a GUID in lower case with dashes. */
export type SchemaRef = number | string

export const idHeaders = { value: Buffer.from('__value_schema_id'), key: Buffer.from('__key_schema_id') } as const

/** Maximum number of message indexes, which is the nesting depth of the message that they name. */
const indexesMax = 32

/** Returns the end of the id at `start`, or -1 if there is none. */
export function idEnd(bytes: Uint8Array, start: number, end: number): number {
  const magic = bytes[start]
  const to = magic === 0 ? start + 5 : magic === 1 ? start + 17 : -1
  return to <= end ? to : -1
}

/** `bytes` must have an id at `start`. */
export function refAt(bytes: Uint8Array, start: number): SchemaRef {
  if (bytes[start] === 1) return guidOf(bytes.subarray(start + 1, start + 17))
  return (bytes[start + 1]! << 24) | (bytes[start + 2]! << 16) | (bytes[start + 3]! << 8) | bytes[start + 4]!
}

/** Prints 16 bytes as a GUID. */
export function guidOf(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes.buffer, bytes.byteOffset, 16).toString('hex')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`
}

/** Reads message indexes into `indexes`: their number and each of them, as zigzag varints. Returns their end, or -1 if there are none. */
export function readIndexes(bytes: Uint8Array, start: number, end: number, indexes: number[]): number {
  let at = start
  for (let i = -1, count = 0; i < count; i++) {
    let zigzag = 0
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      if (at >= end || shift > 21) return -1
      byte = bytes[at++]!
      zigzag |= (byte & 0x7f) << shift
    }
    if ((zigzag & 1) === 1) return -1
    if (i >= 0) indexes[i] = zigzag >> 1
    else if ((count = zigzag >> 1) > indexesMax) return -1
    else indexes.length = count
  }
  return at
}

/** What a decoder needs of a record. */
export type RecordParts = Pick<
  RecordCursor,
  'bytes' | `${'key' | 'value' | 'headerKey' | 'headerValue'}${'Start' | 'End'}` | 'headerCount' | 'nextHeader' | 'rewindHeaders'
>

/** A part of the bytes of a record; `start` is -1 if there is none. */
export interface Span {
  start: number
  end: number
}

/** Finds the value of the last header with this name, as Java clients do. The headers can be read again afterwards. */
export function findHeader(record: RecordParts, name: Uint8Array, found: Span): void {
  found.start = -1
  if (record.headerCount === 0) return
  while (record.nextHeader()) {
    if (!hasBytes(record.bytes, record.headerKeyStart, record.headerKeyEnd, name)) continue
    found.start = record.headerValueStart
    found.end = record.headerValueEnd
  }
  record.rewindHeaders()
}

/** Whether `bytes[start, end)` equals `wanted`. For short texts this is faster than `Buffer.compare`. */
export function hasBytes(bytes: Uint8Array, start: number, end: number, wanted: Uint8Array): boolean {
  if (end - start !== wanted.length) return false
  for (let i = 0; i < wanted.length; i++) if (bytes[start + i] !== wanted[i]) return false
  return true
}
