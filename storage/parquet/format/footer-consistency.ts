/** Finds damage in a footer without a checksum, by comparing what the footer states twice. */
import { ParquetFormatError } from '../errors.ts'
import { pathOf } from './chunk-summary.ts'
import { columnChunk, columnMeta, elementName, fileMetaData, isOwnFooter, schemaElement } from './footer.ts'
import type { ColumnChunk, ParquetFooter } from './footer.ts'
import { numberField, structField, structList } from './thrift-compact.ts'
import type { ThriftStruct } from './thrift-compact.ts'

/** The jobs of a replay share a large footer, which is checked only once. */
const confirmed = new WeakSet<ParquetFooter>()

/** Throws ParquetFormatError. Other programs do not always state the same in both places, so their footers need only be complete. */
export function assertConsistent(footer: ParquetFooter): void {
  const { metadata, rowGroups, rows } = footer
  if (!metadata.has(fileMetaData.schema) || (rows === 0 && (numberField(metadata, fileMetaData.rows) ?? 0) > 0))
    throw new ParquetFormatError('damaged Parquet footer: its schema or its row groups are missing')
  if (!isOwnFooter(footer) || rowGroups.length === 0 || confirmed.has(footer)) return
  const stated = numberField(metadata, fileMetaData.rows)
  if (stated !== rows) throw new ParquetFormatError(`damaged Parquet footer: it states ${stated} rows, but its row groups have ${rows}`)
  const leaves = leavesOf(footer.stored?.schema ?? structList(metadata, fileMetaData.schema))
  // Readers take names and types from the schema, so one row group that confirms it is enough.
  if (rowGroups.some(({ chunks }) => chunks.every((chunk, at) => textOf(chunk) === leaves[at]))) return void confirmed.add(footer)
  const chunk = rowGroups[0]!.chunks.find((one, at) => textOf(one) !== leaves[at])!
  throw new ParquetFormatError(`damaged Parquet footer: its schema and its column chunks disagree on the column ${pathOf(chunk).join('.')}`)
}

/** The physical type and the path of a chunk. */
function textOf(chunk: ColumnChunk): string {
  return [numberField(structField(chunk.struct, columnChunk.metaData)!, columnMeta.type), ...pathOf(chunk)].join('/')
}

/** As `textOf`, for each leaf of a schema, whose elements are stored depth first. */
function leavesOf(elements: readonly ThriftStruct[]): string[] {
  const leaves: string[] = []
  const open: { readonly name: string; children: number }[] = []
  for (const element of elements.slice(1)) {
    if (open.length > 0) open.at(-1)!.children--
    open.push({ name: elementName(element), children: numberField(element, schemaElement.children) ?? 0 })
    if (open.at(-1)!.children === 0) leaves.push([numberField(element, schemaElement.type), ...open.map(({ name }) => name)].join('/'))
    while (open.at(-1)?.children === 0) open.pop()
  }
  return leaves
}
