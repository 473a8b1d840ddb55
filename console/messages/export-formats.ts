import { csvCell } from '../../src/contract/csv.ts'
import type { Bytes, Decoded, TopicRecord } from '../../src/contract/records.ts'

export interface ExportFormat {
  readonly type: string
  readonly head: string
  line(record: TopicRecord): string
}

/** By the extension of the file. */
export const exportFormats = {
  jsonl: {
    type: 'application/jsonl',
    head: '',
    line({ partition, offset, timestamp, key, value, headers, decodedKey, decodedValue }) {
      // The JSON is inserted as text, so that its numbers keep their digits.
      const decoded = Object.entries({ keyJson: decodedKey?.json, valueJson: decodedValue?.json })
      const rest = decoded.map(([name, json]) => (typeof json === 'string' ? `,"${name}":${json}` : '')).join('')
      return `${JSON.stringify({ partition, offset, timestamp, key, value, headers }).slice(0, -1)}${rest}}\n`
    },
  },
  csv: {
    type: 'text/csv',
    // Excel needs the byte order mark to read UTF-8.
    head: '\uFEFFpartition,offset,timestamp,key,value,headers,key_encoding,value_encoding\r\n',
    line({ partition, offset, timestamp, key, value, headers, decodedKey, decodedValue }) {
      const time = timestamp < 0 ? '' : (new Date(timestamp).toJSON() ?? timestamp)
      const texts = [decodedKey?.json ?? textOf(key), decodedValue?.json ?? textOf(value), JSON.stringify(headers)].map(csvCell)
      return `${[partition, offset, time, ...texts, encodingOf(key, decodedKey), encodingOf(value, decodedValue)].join(',')}\r\n`
    },
  },
} satisfies Record<string, ExportFormat>

const textOf = (content: Bytes): string => (typeof content === 'string' ? content : (content?.base64 ?? ''))

function encodingOf(content: Bytes, decoded: Decoded | undefined): string {
  if (typeof decoded?.json === 'string') return 'decoded'
  return content === null ? 'null' : typeof content === 'string' ? 'text' : 'base64'
}
