/**
 * Replaces the messages of appended rows by templates, where the columns print exactly the same bytes. Then the table has one copy, and a
 * later UPDATE of a column reaches consumers.
 */
import { Utf8, vectorFromArray } from 'apache-arrow'
import type { Vector } from 'apache-arrow'
import { LayoutReader } from '../../../values/layout/layout-reader.ts'
import type { Layout } from '../../../values/layout/layout.ts'
import { ValueSchema } from '../../../values/schema-growth.ts'
import { TypedColumns } from '../../../values/typed-columns.ts'
import type { ValueField } from '../../../values/value-fields.ts'
import { ValueWriter } from '../../../values/value-writer.ts'
import { footerOf } from '../../format/footer.ts'
import { templateColumn } from '../../format/typed-chunks.ts'
import { readTypedRows, typedSchemaOf } from '../../format/typed-reader.ts'
import { arraysOf, writeColumns } from '../other-columns.ts'
import { TEMPLATES_BYTES_MAX } from '../row-templates.ts'

/** Returns the template of a message in a table with these columns, or null if the columns cannot hold the message. */
export function templateOf(layout: Layout, table: readonly ValueField[], message: Uint8Array, prefixBytes: number): string | null {
  const columns = new TypedColumns()
  const reader = new LayoutReader(layout, new ValueSchema(table, [], { columnsMax: 0, isFixed: true }), columns)
  if (reader.read(message, 0, prefixBytes, message.length, 0) !== null) return null
  return Buffer.from(columns.templates[columns.templateOf[0]! - 1]!).toString()
}

/**
 * Returns the rows whose message the template reproduces exactly. Tests this by writing their columns and reading them back as for a
 * consumer.
 */
export function rowsThatPrint(template: string, messages: ReadonlyMap<number, Uint8Array>, vectors: ReadonlyMap<string, Vector>): number[] {
  const rows = Int32Array.from(messages.keys()).subarray(0, Math.floor(TEMPLATES_BYTES_MAX / template.length))
  const length = vectors.values().next().value!.length
  const picked = new Set(rows)
  const templates = vectorFromArray(
    Array.from({ length }, (_, row) => (picked.has(row) ? template : null)),
    new Utf8(),
  )
  const file = writeColumns(
    [arraysOf(new Map([...vectors, [templateColumn, templates]]))],
    { from: new Int32Array(rows.length), rows },
    { compression: 'none' },
  )
  const footer = footerOf(file)
  const typed = readTypedRows(footer, footer.rowGroups[0]!, typedSchemaOf(footer).leaves, ({ start, end }) => file.subarray(start, end))
  if (typed === null) return []
  const writer = new ValueWriter()
  return [...rows].filter((row, i) => {
    writer.used = 0
    return writer.print(typed, i) && Buffer.compare(writer.bytes.subarray(0, writer.used), messages.get(row)!) === 0
  })
}
