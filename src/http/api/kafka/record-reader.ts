/** Builds the records of a response, and decodes them if the request asks for it. */
import type { RecordCursor } from '../../../../protocol/records/record.ts'
import { ApiError } from '../contract/api-error.ts'
import type { TopicRecord } from '../contract/records.ts'
import type { RecordDecoder } from '../display/record-decoder.ts'
import type { Context } from './calls.ts'
import { recordAt, weightOf } from './record-json.ts'
import { loadInSlices } from '../../../runtime/load-in-slices.ts'

interface Reading {
  readonly topic: string
  readonly truncate?: number | undefined
  readonly decode: boolean
}

export interface RecordReader {
  readonly decoder: RecordDecoder | null
  /** `bytes` estimates the memory that the record takes until `finish`. */
  read(cursor: RecordCursor, partition: number): { record: TopicRecord; bytes: number }
  finish(records: readonly TopicRecord[]): Promise<unknown>
}

export async function readerOf({ topic, truncate, decode }: Reading, context: Context): Promise<RecordReader> {
  const decoder = decode ? await decoderOf(topic, context) : null
  return {
    decoder,
    read(cursor, partition) {
      const record = recordAt(cursor, partition, truncate)
      return { record, bytes: weightOf(record) + (decoder?.note(record, cursor) ?? 0) }
    },
    finish: async records => await decoder?.decode(records, { truncate }, context.signal),
  }
}

async function decoderOf(topic: string, { decoding, clock }: Context): Promise<RecordDecoder> {
  if (decoding === null) throw new ApiError(501, 'NEEDS_HTTP', "decoding requires a connection to a broker's HTTP port")
  await loadInSlices(clock, import.meta.url, '../display/record-decoder.ts')
  const { RecordDecoder: Decoder } = await import('../display/record-decoder.ts')
  return new Decoder(decoding, clock, topic, await decoding.sources.subjectOf(topic))
}
