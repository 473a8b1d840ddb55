/**
 * The source records of a *step*, which is one evaluation of a derived topic's query. They are identified by row number, and visited with a
 * cursor, so no object is allocated per record.
 */
import {
  BATCH_HEADER_SIZE,
  CODEC_NONE,
  attributes,
  codecOf,
  iterateBatches,
  timestampTypeOf,
} from '../../../../../protocol/records/batch.ts'
import { DECOMPRESSED_BYTES_MAX_DEFAULT, decompress } from '../../../../../protocol/records/compression.ts'
import { RecordCursor } from '../../../../../protocol/records/record.ts'
import type { StepPart } from '../../../derive/calls.ts'

interface OpenBatch {
  readonly part: StepPart
  readonly batch: Uint8Array
  readonly records: Uint8Array
}

/** Returns false to end the visits. */
type Visitor = (record: RecordCursor, row: number, partition: number, timestampType: number) => boolean

/** Limit on the uncompressed bytes of a step. Later batches are left to the next step. */
const BYTES_MAX = 8 * 1024 * 1024

export class StepRecords {
  /** The rows that the step takes. `forEach` also visits the next one, if there is one. */
  readonly count: number
  readonly #batches: OpenBatch[] = []

  /** Throws if a batch is damaged. */
  constructor(input: Uint8Array, parts: readonly StepPart[], recordsMax: number) {
    let [count, bytes] = [0, 0]
    const cursor = new RecordCursor()
    for (const { part, batch } of batchesIn(input, parts)) {
      const [codec, packed] = [codecOf(attributes(batch, 0)), batch.subarray(BATCH_HEADER_SIZE)]
      const records = codec === CODEC_NONE ? packed : decompress(codec, packed, { maxBytes: DECOMPRESSED_BYTES_MAX_DEFAULT })
      this.#batches.push({ part, batch, records })
      if (bytes >= BYTES_MAX && count > 0) recordsMax = Math.min(recordsMax, count)
      bytes += records.length
      cursor.resetToRecords(batch, 0, records, 0, records.length)
      while (cursor.next()) if (cursor.offset >= part.from && cursor.offset < part.to) count++
      if (count > recordsMax) break
    }
    this.count = Math.min(count, recordsMax)
  }

  forEach(visit: Visitor): void {
    const cursor = new RecordCursor()
    let row = 0
    for (const { part, batch, records } of this.#batches) {
      const timestampType = timestampTypeOf(attributes(batch, 0))
      cursor.resetToRecords(batch, 0, records, 0, records.length)
      while (cursor.next())
        if (cursor.offset >= part.from && cursor.offset < part.to && !visit(cursor, row++, part.partition, timestampType)) return
    }
  }
}

function* batchesIn(input: Uint8Array, parts: readonly StepPart[]): Generator<Omit<OpenBatch, 'records'>> {
  let at = 0
  for (const part of parts) {
    const bytes = input.subarray(at, (at += part.bytes))
    for (const { start, end } of iterateBatches(bytes)) yield { part, batch: bytes.subarray(start, end) }
  }
}
