/** Recognises a change event of Debezium that has no schema. */
import { kind } from '../json/json-syntax.ts'
import { treeOf } from './json-tree.ts'
import type { JsonValue } from './json-tree.ts'

/**
 * Whether the document `bytes[start, end)` has Debezium's envelope. Its fields are then the columns of a database table, so the caller applies the column limit
 * for fields that a schema declares, instead of the usual one.
 */
export function isChangeEvent(bytes: Buffer, start: number, end: number): boolean {
  if (!bytes.subarray(start, end).includes('"connector"')) return false
  const document = treeOf(bytes, start, end)
  const source = memberOf(document, 'source')
  const hasRow = ['after', 'before'].some(name => memberOf(document, name)?.kind === kind.object)
  return hasRow && memberOf(document, 'op') !== undefined && source !== undefined && memberOf(source, 'connector') !== undefined
}

function memberOf({ items }: JsonValue, field: string): JsonValue | undefined {
  return items.find(({ name }) => name === field)?.value
}
