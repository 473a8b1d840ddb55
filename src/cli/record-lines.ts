/** Reads the lines that `bayou consume --json` and the export of the console write, for `bayou produce --records`. */
import { isUtf8 } from 'node:buffer'
import { z } from 'zod'
import { jsonOrUndefined } from '../../storage/json/json-or-undefined.ts'
import { ApiError } from '../contract/api-error.ts'
import { newRecord } from '../contract/records.ts'
import type { OutgoingRecord } from '../http/api/kafka/produce.ts'
import { bytesOf } from '../display/record-json.ts'

/** A record in the input of `bayou produce`. */
export interface Entry {
  readonly key: Buffer | string | null
  readonly value: Buffer | null
  readonly headers?: OutgoingRecord['headers'] | undefined
  readonly timestamp?: number | undefined
  readonly partition?: number | undefined
  /** The size that this entry adds to the reported total of bytes sent. */
  readonly bytes: number
  /** The number of its line in the input, of its JSON value, or of its row of Parquet. */
  readonly line: number
}

const ignored = z.unknown().optional()
const recordLine = newRecord.extend({
  timestamp: z.int().min(-1).optional(),
  topic: ignored,
  offset: ignored,
  decodedKey: ignored,
  decodedValue: ignored,
  keyJson: ignored,
  valueJson: ignored,
})

/** Skips blank lines. Throws ApiError at a line that is no record, after it has yielded those before. */
export async function* recordsOf(input: AsyncIterable<Buffer[]>, keepsPartitions: boolean): AsyncGenerator<Entry[]> {
  let line = 0
  for await (const lines of input) {
    const entries: Entry[] = []
    for (const bytes of lines) {
      line++
      const text = bytes.toString()
      if (text.trim() === '') continue
      const entry = isUtf8(bytes) ? entryOf(text, line, keepsPartitions) : 'it is not UTF-8'
      if (typeof entry === 'string') {
        yield entries
        const hint = '--records expects the output format of bayou consume --json.'
        throw new ApiError(400, 'INVALID_RECORD', `line ${line} is not a valid record: ${entry}`, hint)
      }
      entries.push(entry)
    }
    yield entries
  }
}

export function looksLikeRecord(line: Buffer): boolean {
  return /^\{("topic":"[\w.-]+",)?"partition":\d+,"offset":\d+,"timestamp":-?\d+,"key":/.test(line.toString('latin1', 0, 400))
}

/** Returns what is wrong with the line if it is no record. */
function entryOf(text: string, line: number, keepsPartition: boolean): Entry | string {
  const json = jsonOrUndefined(text)
  if (json === undefined) return 'it is not JSON'
  const { data, error } = recordLine.safeParse(json)
  if (error !== undefined) return `${error.issues[0]!.path.join('.')} ${error.issues[0]!.message}`.trim()
  const { timestamp, partition } = data
  const headers = data.headers.map(header => ({ key: header.key, value: bytesOf(header.value) }))
  const [key, value] = [bytesOf(data.key), bytesOf(data.value)]
  const bytes = headers.reduce(
    (sum, header) => sum + Buffer.byteLength(header.key) + (header.value?.length ?? 0),
    (key?.length ?? 0) + (value?.length ?? 0),
  )
  return {
    key,
    value,
    headers,
    timestamp: timestamp === -1 ? undefined : timestamp,
    partition: keepsPartition ? partition : undefined,
    bytes,
    line,
  }
}
