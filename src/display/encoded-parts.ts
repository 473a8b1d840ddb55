/** Finds the schema that a key or value names, by the same rules as the flush: in a header, or else in a prefix. */
import type { RecordCursor } from '../../protocol/records/record.ts'
import { findHeader, idEnd, idHeaders, refAt } from '../../storage/values/schema/schema-ids.ts'
import type { Span } from '../../storage/values/schema/schema-ids.ts'
import type { Attempt } from './decode-values.ts'

export type Side = 'key' | 'value'

export interface SchemaName extends Pick<Attempt, 'start' | 'indexes'> {
  /** An id or a GUID. */
  readonly key: string
}

const INDEX_BYTES_MAX = 512
const header: Span = { start: -1, end: -1 }

/** Returns null if the key or value names no schema, or is itself null. */
export function schemaNameAt(cursor: RecordCursor, side: Side): SchemaName | null {
  const { bytes } = cursor
  const start = side === 'key' ? cursor.keyStart : cursor.valueStart
  if (start === -1) return null
  cursor.rewindHeaders()
  findHeader(cursor, idHeaders[side], header)
  const inHeader = header.start === -1 ? -1 : idEnd(bytes, header.start, header.end)
  if (inHeader !== -1) {
    const indexes = new Uint8Array(bytes.subarray(inHeader, Math.min(header.end, inHeader + INDEX_BYTES_MAX)))
    return { key: keyAt(bytes, header.start), start: 0, indexes }
  }
  const inPrefix = idEnd(bytes, start, side === 'key' ? cursor.keyEnd : cursor.valueEnd)
  return inPrefix === -1 ? null : { key: keyAt(bytes, start), start: inPrefix - start, indexes: 'prefix' }
}

function keyAt(bytes: Uint8Array, at: number): string {
  const ref = refAt(bytes, at)
  return typeof ref === 'string' ? ref : String(ref >>> 0)
}
