/** Finds the ids and GUIDs of schemas that a topic of a backup has: in keys, values and headers, whatever its format is. */
import { RecordCursor } from '../../protocol/records/record.ts'
import { typingOf } from '../delta/typing.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { parseMarks, parsedSchemaKey, partsOf } from '../values/auto/marks.ts'
import { areLongs } from '../values/schema/false-ids.ts'
import { findHeader, idEnd, idHeaders, refAt } from '../values/schema/schema-ids.ts'
import type { SchemaRef } from '../values/schema/schema-ids.ts'
import type { OnProgress } from './objects.ts'
import type { BackupReader } from './reader.ts'

/** Reads all records. Other bytes can look like an id, so `visit` must not store every ref. Throws BackupError and StoreError. */
export async function visitSchemaRefs(
  reader: BackupReader,
  topic: TopicRecord,
  onProgress: OnProgress,
  visit: (ref: SchemaRef) => void,
): Promise<void> {
  const table = await reader.tableOf(topic)
  // Marks record in the Delta log how the rows of a file were typed (`values/auto/marks.ts`). They also name the schemas of values that
  // carry no id.
  const expected = table === null ? [] : Object.keys(typingOf(table.metadata)?.expected ?? {})
  for (const mark of new Set([...expected, ...[...(table?.allFiles() ?? [])].flatMap(({ marks }) => parseMarks(marks))])) {
    const named = parsedSchemaKey(partsOf(mark)[0])
    if (named !== null && named.part !== null) visit(named.ref)
  }
  // The marks of a typed table name the schemas of those values that only look like numbers.
  const isTyped = table !== null && typingOf(table.metadata) !== null
  const record = new RecordCursor()
  const header = { start: -1, end: -1 }
  const hasId = (start: number, end: number): boolean => start >= 0 && idEnd(record.bytes, start, end) >= 0
  const visitPart = (name: Uint8Array, start: number, end: number): void => {
    if (start < 0) return
    findHeader(record, name, header)
    if (hasId(header.start, header.end)) visit(refAt(record.bytes, header.start))
    else if (hasId(start, end) && !(isTyped && name === idHeaders.value && areLongs(record.bytes, start, end)))
      visit(refAt(record.bytes, start))
  }
  for await (const batch of reader.batchesOf(topic, table, onProgress)) {
    // No size limit: the broker has already accepted the batch under its topic's limits.
    for (record.reset(batch, 0, { maxBytes: 2 ** 31 - 1 }); record.next();) {
      visitPart(idHeaders.key, record.keyStart, record.keyEnd)
      visitPart(idHeaders.value, record.valueStart, record.valueEnd)
    }
  }
}
