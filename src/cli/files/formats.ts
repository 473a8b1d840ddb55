/** Tells the format of an input by the options, its name and its first bytes. */
import { invalid } from './refusal.ts'
import { textOfHead } from './source.ts'
import type { Source } from './source.ts'

export const formats = ['lines', 'csv', 'json', 'parquet'] as const
export type Format = (typeof formats)[number]

export interface FormatOptions {
  readonly format?: Format
  /** Set by every option for CSV. */
  readonly csv?: boolean
  readonly records?: boolean
  readonly keySeparator?: string
  readonly keyColumn?: string
  readonly timestampColumn?: string
}

const extensions: ReadonlyMap<string, Format> = new Map([
  ['csv', 'csv'],
  ['tsv', 'csv'],
  ['tab', 'csv'],
  ['json', 'json'],
  ['jsonl', 'lines'],
  ['ndjson', 'lines'],
  ['parquet', 'parquet'],
])

/** Each in hexadecimal. Their lines would be garbage. */
const otherFormats = Object.entries({
  'a ZIP archive or a workbook': /^504b0304/,
  'a workbook': /^d0cf11e0/,
  'compressed with zstd': /^28b52ffd/,
  'compressed with xz': /^fd377a585a00/,
  'compressed with bzip2': /^425a683.31415926/,
  'an Avro file': /^4f626a01/,
  'an Arrow file': /^4152524f57310000/,
  'an ORC file': /^4f5243(..)*?0[0-8]/,
  'a tar archive': /^.{514}7573746172(00|202000)/,
})

/** The first line opens an object or array, and ends where a member or element must follow. */
const INDENTED = /^(\[|\{(\s*".*[,[{])?)[ \t]*\r?\n/

/** Throws ApiError. */
export function formatOf({ path, head }: Source, options: FormatOptions): Format {
  const { format, csv = false, records = false, keySeparator, keyColumn, timestampColumn } = options
  if (format !== undefined && csv && format !== 'csv') throw invalid(`--format ${format} cannot be used with options for CSV`)
  if (format !== undefined) return format
  const magic = head.toString('hex')
  const other = otherFormats.find(([, pattern]) => pattern.test(magic))
  if (other !== undefined)
    throw invalid(`the input is ${other[0]}`, 'Unpack it, or save it as CSV, JSON or Parquet. Only gzip is unpacked for you.')
  const stated = magic.startsWith('5041523115') ? 'parquet' : extensions.get(/\.(\w+?)(\.gz)?$/.exec(path?.toLowerCase() ?? '')?.[1] ?? '')
  if (records || keySeparator !== undefined) {
    if (stated !== 'parquet' && stated !== 'csv') return 'lines'
    throw invalid('--records and --key-separator are only for lines', 'Use --key-column, or send the lines with --format lines.')
  }
  if (csv && stated !== undefined && stated !== 'csv')
    throw invalid('options for CSV are given, but the input is not CSV', 'If it is, add --format csv.')
  if (csv || (stated !== undefined && stated !== 'lines')) return stated ?? 'csv'
  const text = textOfHead(head).trimStart()
  if (INDENTED.test(text)) return 'json'
  if (stated !== undefined) return stated
  if (/^\[\s*(\{\s*(["}]|$)|\]\s*$)/.test(text)) return 'json'
  return (keyColumn ?? timestampColumn) === undefined || text.startsWith('{') ? 'lines' : 'csv'
}
