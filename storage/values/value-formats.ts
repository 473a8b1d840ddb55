/** The formats of values, and which of them a stored row has. */
import { formPrinter } from './json-forms/form-printer.ts'
import type { Hint } from './json-forms/hints.ts'
import { jsonPrinter } from './json/prefixes.ts'
import { layoutPrinter } from './layout/layout-template.ts'
import type { FieldSqlType } from './sql-types.ts'
import type { ValueFormat } from './value-format.ts'

export const valueFormats = {
  /** The templates of appended rows, and those that releases up to 0.10.0 wrote for the formats `json` and `schema`. */
  json: { printer: jsonPrinter },
  jsonform: { printer: formPrinter },
  avro: { printer: layoutPrinter },
  protobuf: { printer: layoutPrinter },
} satisfies Record<string, ValueFormat>

/** What a topic says about its records. */
export interface RecordFormats {
  /**
   * The format of values; default `json`. With `schema`, the schema of each value decides between Avro, Protobuf and JSON. `auto` detects
   * what each value is (`auto/auto-reader.ts`).
   */
  readonly format?: 'bytes' | 'json' | 'schema' | 'auto'
  /** The types that the topic's config gives to fields of JSON values. */
  readonly jsonHints?: readonly Hint[]
  /** For a derived topic: the SQL types of its query. */
  readonly sqlTypes?: readonly FieldSqlType[]
  /** Set if an amount in quotes is a text, unless its field has a column already. */
  readonly addsNoAmounts?: boolean
  /** Absent if keys have no typed columns. */
  readonly keyFormat?: 'schema' | 'auto'
  /** Values without the id of a schema have the latest version of this subject. */
  readonly subject?: string
  /** The Protobuf message of such values. Default: the first of the schema. */
  readonly message?: string
  /** Set if no message may change the columns, once the table has some. */
  readonly hasFixedColumns?: boolean
  /** Set while the journal is below `columnsLevel`. Nothing may then be stored that the previous release would misread. */
  readonly mayRollBack?: boolean
  /** Set if fields may keep the names of the record's parts (`../record-names.ts`), and times may be stored as local (`local-times.ts`). */
  readonly hasNewLayout?: boolean
  /** The names that the topic's config gives to fields, even if the first rows did not have them. */
  readonly fieldNames?: readonly string[]
}

/** Whether values or keys have the format `auto`, in which the table is backfilled when its columns no longer match the messages. */
export function isAuto(formats: RecordFormats | undefined): boolean {
  return formats?.format === 'auto' || formats?.keyFormat === 'auto'
}

/** Whether records with this format may name a schema. */
export function hasSchemas(format: RecordFormats['format']): boolean {
  return format === 'schema' || format === 'auto'
}

/** A template begins with the name of its format and a space. One without a name is JSON. */
export function formatOf(template: Uint8Array): ValueFormat {
  for (const name in valueFormats) {
    let same = 0
    while (same < name.length && template[same] === name.charCodeAt(same)) same++
    if (same === name.length && template[same] === 0x20) return valueFormats[name as keyof typeof valueFormats]
  }
  return valueFormats.json
}

export function isJsonTemplate(template: Uint8Array): boolean {
  const format = formatOf(template)
  return format === valueFormats.json || format === valueFormats.jsonform
}
