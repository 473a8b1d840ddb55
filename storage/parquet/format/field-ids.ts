/**
 * Assigns the field ids of a topic's table, for its data files and its Iceberg schema. An id is derived from the names of the field and its
 * parents, so brokers need not agree on anything, and a file can be written before its columns are in the table
 * (docs/internals/adr/0005-our-own-pages.md).
 */
import { crc32 } from 'node:zlib'
import { bytesField, i32Field, numberField, patched, structField } from './thrift-compact.ts'
import type { ThriftStruct } from './thrift-compact.ts'

/** The parent of top-level columns. */
export const rootId = 0
/** The topic schema is numbered as Iceberg would do it. */
const fixedIds: ReadonlyMap<string, number> = new Map(
  ['0/partition', '0/offset', '0/timestamp', '0/timestamptype', '0/key', '0/value', '0/headers', '7/element', '8/key', '8/value'].map(
    (name, at) => [name, at + 1],
  ),
)
/** Range of the hashed ids: above the ids of partition fields, and below those that Iceberg reserves. The number of ids is a prime. */
const [FIRST_ID, IDS] = [10_000, 2_000_000_011]

/** The children of a list and a map are `element`, `key` and `value`. Letter case does not count, as in Delta tables. */
export function fieldIdOf(parentId: number, name: string): number {
  const key = `${parentId}/${name.toLowerCase()}`
  return fixedIds.get(key) ?? FIRST_ID + (crc32(key) % IDS)
}

/** Fields of SchemaElement. */
const schemaElement = { name: 4, children: 5, converted: 6, fieldId: 9, logical: 10 } as const
const text = new TextDecoder('utf-8', { ignoreBOM: true })

/**
 * Returns the schema elements with our field ids in place of any others, or without ids if `hasIds` is false. Lists and maps must have
 * three levels.
 */
export function withFieldIds(elements: readonly ThriftStruct[], hasIds: boolean): ThriftStruct[] {
  const result = [elements[0]!]
  const take = (id: number | null): ThriftStruct => {
    const element = elements[result.length]!
    result.push(patched(element, { [schemaElement.fieldId]: hasIds && id !== null ? i32Field(id) : null }))
    return element
  }
  const visit = (parentId: number, name = text.decode(bytesField(elements[result.length]!, schemaElement.name))): void => {
    const id = fieldIdOf(parentId, name)
    const element = take(id)
    const parts = partsOf(element)
    if (parts !== null) take(null)
    for (let i = 0; i < (parts?.length ?? numberField(element, schemaElement.children) ?? 0); i++) visit(id, parts?.[i])
  }
  while (result.length < elements.length) visit(rootId)
  return result
}

export function hasFieldIds(elements: readonly ThriftStruct[]): boolean {
  return elements[1]?.has(schemaElement.fieldId) === true
}

/**
 * Returns the child names of a list or map, recognized by LIST and MAP in ConvertedType or LogicalType. Returns null for other elements.
 */
function partsOf(element: ThriftStruct): readonly string[] | null {
  const [converted, logical] = [numberField(element, schemaElement.converted), structField(element, schemaElement.logical)]
  if (converted === 3 || logical?.has(3) === true) return ['element']
  return converted === 1 || logical?.has(2) === true ? ['key', 'value'] : null
}
