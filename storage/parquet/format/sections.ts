/**
 * A *section* is a span of a row group at which each typed column begins a page, as `typed-chunks.ts` writes them. A consumer that needs a
 * part of a row group then decodes only its sections. Nothing in the file states them, so they are found from the pages.
 */
import { isRepeatedStep, repetitionOf } from '../../values/repeats.ts'
import { pathName } from '../../values/value-fields.ts'
import type { RowSpan } from '../parquet-library.ts'
import { rowsIn } from './chunk-pages.ts'
import { orFormatError, pageHeader, pageType } from './column-reader.ts'
import { columnChunk, columnMeta, concatenate } from './footer.ts'
import type { ColumnChunk, RowGroup } from './footer.ts'
import { pagesOf } from './page-codec.ts'
import { i64Field, numberField, patched, structField, thriftType } from './thrift-compact.ts'
import { chunkOf, templateColumn } from './typed-schema.ts'
import type { TypedLeaf } from './typed-schema.ts'

/**
 * Limit on sections per row group, because each one decodes the dictionaries and templates again. If another program wrote many small
 * pages, several share a section.
 */
const sectionsMax = 16

export interface Section extends RowSpan {
  /** The section as a row group of its own, for `readTypedRows`. */
  readonly open: () => { readonly group: RowGroup; readonly bytesOf: (chunk: ColumnChunk) => Uint8Array }
}

interface DataPage {
  /** Header and body. */
  readonly bytes: Uint8Array
  readonly entries: number
  readonly rows: number
}

interface Pages {
  readonly dictionary: Uint8Array | null
  readonly data: readonly DataPage[]
}

/** Returns null unless the row group has several sections. Throws ParquetFormatError on damaged pages. */
export function sectionsOf(group: RowGroup, leaves: readonly TypedLeaf[], bytesOf: (chunk: ColumnChunk) => Uint8Array): Section[] | null {
  const template = group.chunks.find(({ column }) => column === templateColumn)
  const pattern = template === undefined ? null : pagesIn(template, bytesOf(template), 0)
  if (pattern === null || pattern.data.length < 2 || rowsOf(pattern.data) !== group.rows) return null
  const byChunk = new Map([[template!, pattern]])
  const byList = new Map<string, Pages>()
  for (const leaf of leaves) {
    const chunk = chunkOf(group, leaf)
    const list = pathName(leaf.path.slice(0, leaf.path.findLastIndex(isRepeatedStep) + 1))
    const pages = chunk === undefined ? null : pagesIn(chunk, bytesOf(chunk), repetitionOf(leaf.path), byList.get(list))
    if (pages?.data.length !== pattern.data.length || pages.data.some(({ rows }, i) => rows !== pattern.data[i]!.rows)) return null
    byChunk.set(chunk!, pages)
    byList.set(list, pages)
  }
  const sections: Section[] = []
  const step = Math.ceil(pattern.data.length / sectionsMax)
  for (let from = 0, start = 0; from < pattern.data.length; from += step) {
    const count = rowsOf(pattern.data.slice(from, from + step))
    sections.push({ start, count, open: () => opened({ ...group, rows: count }, byChunk, from, from + step) })
    start += count
  }
  return sections
}

function rowsOf(pages: readonly DataPage[]): number {
  return pages.reduce((sum, { rows }) => sum + rows, 0)
}

/**
 * Returns null unless all data pages are of version 1 and begin with a row. `sibling`: the pages of another leaf of the same innermost list.
 * That has the same repetition levels, so pages with the same entries need not be decompressed to count their rows.
 */
function pagesIn(chunk: ColumnChunk, bytes: Uint8Array, repetitionMax: number, sibling?: Pages): Pages | null {
  return orFormatError(chunk.column, () => {
    const data: DataPage[] = []
    let dictionary: Uint8Array | null = null
    let at = 0
    let isLikeSibling = true
    for (const { struct, body, originalBytes } of pagesOf(bytes)) {
      const page = bytes.subarray(at, (at += originalBytes))
      const header = structField(struct, pageHeader.data)
      if (numberField(struct, pageHeader.type) === pageType.dictionary && page.length === at) dictionary = page
      else {
        if (header === undefined) return null
        const [entries, same] = [numberField(header, 1)!, sibling?.data[data.length]]
        isLikeSibling &&= same !== undefined && same.entries === entries
        const found = isLikeSibling ? { begun: same!.rows, beginsWithRow: true } : rowsIn({ struct, body }, { chunk, repetitionMax })
        if (!found.beginsWithRow) return null
        data.push({ bytes: page, entries, rows: found.begun })
      }
    }
    return { dictionary, data }
  })
}

/** Returns the row group restricted to the data pages [from, to) of each chunk. */
function opened(group: RowGroup, byChunk: ReadonlyMap<ColumnChunk, Pages>, from: number, to: number): ReturnType<Section['open']> {
  const bytes = new Map<ColumnChunk, Uint8Array>()
  const chunks = group.chunks.map(whole => {
    const pages = byChunk.get(whole)
    if (pages === undefined) return whole
    const data = pages.data.slice(from, to)
    const values = data.reduce((sum, { entries }) => sum + entries, 0)
    const meta = patched(structField(whole.struct, columnChunk.metaData)!, { [columnMeta.values]: i64Field(values) })
    const chunk = { ...whole, struct: patched(whole.struct, { [columnChunk.metaData]: { type: thriftType.struct, value: meta } }) }
    const parts = [...(pages.dictionary === null ? [] : [pages.dictionary]), ...data.map(page => page.bytes)]
    bytes.set(chunk, parts.length === 1 ? parts[0]! : concatenate(parts))
    return chunk
  })
  return { group: { ...group, chunks }, bytesOf: chunk => bytes.get(chunk)! }
}
