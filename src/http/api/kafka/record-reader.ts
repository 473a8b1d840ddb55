/** Builds the records of a response, and decodes them if the request asks for it. */
import type { RecordCursor } from '../../../../protocol/records/record.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { Bytes } from '../../../contract/records.ts'
import type { Part, RecordDecoder } from '../../../display/record-decoder.ts'
import type { Context } from '../../../calls/context.ts'
import { recordAt, weightOf } from '../../../display/record-json.ts'
import type { ContentOf, RecordOf } from '../../../display/record-json.ts'
import { loadInSlices } from '../../../runtime/load-in-slices.ts'

interface Reading {
  readonly topic: string
  readonly truncate?: number | undefined
  readonly decode: boolean
}

export interface Read<Content = Bytes> {
  readonly record: RecordOf<Content>
  /** What is still to be decoded. */
  readonly parts: readonly Part[]
  /** Estimates the memory that both take. */
  readonly bytes: number
}

export interface RecordReader<Content = Bytes> {
  readonly decoder: RecordDecoder | null
  read(cursor: RecordCursor, partition: number): Read<Content>
  finish(reads: readonly Read<Content>[]): Promise<unknown>
}

const noParts: readonly Part[] = []

export async function readerOf<Content extends Bytes | Buffer>(
  { topic, truncate, decode }: Reading,
  context: Context,
  contentOf: ContentOf<Content>,
): Promise<RecordReader<Content>> {
  const decoder = decode ? await decoderOf(topic, context) : null
  return {
    decoder,
    read(cursor, partition) {
      const record = recordAt(cursor, partition, contentOf, truncate)
      const parts = decoder?.partsAt(record, cursor) ?? noParts
      return { record, parts, bytes: parts.reduce((sum, part) => sum + part.end - part.start, weightOf(record)) }
    },
    finish: async reads => await decoder?.decode(reads, { truncate }, context.signal),
  }
}

async function decoderOf(topic: string, { decoding, clock, isAlone }: Context): Promise<RecordDecoder> {
  if (decoding === null) throw new ApiError(501, 'NEEDS_HTTP', "decoding requires a connection to a broker's HTTP port")
  if (isAlone !== true) await loadInSlices(clock, import.meta.url, '../../../display/record-decoder.ts')
  const { RecordDecoder: Decoder } = await import('../../../display/record-decoder.ts')
  return new Decoder(decoding, clock, topic, await decoding.sources.subjectOf(topic))
}
