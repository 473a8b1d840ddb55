/**
 * The footer of a data file names a codec if producers sent all of its records in that one. Batches that are rebuilt from its rows are
 * compressed in it again, so that they keep their size. Those of other files are not compressed, because a consumer may lack a codec that its
 * own producers do not use. Snappy has two forms, and some clients read only one, so the footer also says if all records had the framing.
 */
import { BATCH_HEADER_SIZE, CODEC_NONE, CODEC_SNAPPY, attributes, codecOf, recordCount } from '../../protocol/records/batch.ts'
import { codecName, codecNumber, hasSnappyJavaHeader } from '../../protocol/records/compression.ts'
import type { CodecName } from '../../protocol/records/compression.ts'
import { keyValueOf } from './format/footer.ts'
import type { ParquetFooter } from './format/footer.ts'

/** In the key-value metadata of the footer. `bayou.producer.codec` of earlier releases is ignored: it may hold for only one row. */
const codecKey = 'bayou.common.codec'
const [framingKey, framing] = ['bayou.common.framing', 'snappy-java']
const compressing: readonly CodecName[] = ['gzip', 'snappy', 'lz4', 'zstd']

/** Finds the codec that all rows of a file have in common. */
export class ProducerCodecs {
  /** Null until there is a row. */
  #codec: number | null = null
  #hasUnframed = false

  addBatch(batch: Uint8Array): void {
    const codec = codecOf(attributes(batch, 0))
    this.#add(codec, recordCount(batch, 0), codec === CODEC_SNAPPY && hasSnappyJavaHeader(batch.subarray(BATCH_HEADER_SIZE)))
  }

  /** `codec`: number in the attributes of a batch. */
  #add(codec: number, rows: number, isFramed: boolean): void {
    if (rows === 0) return
    this.#codec = (this.#codec ?? codec) === codec ? codec : CODEC_NONE
    this.#hasUnframed ||= !isFramed
  }

  /** Adds the rows of another file, with the codec that its footer names. */
  addFile(footer: ParquetFooter): void {
    const value = keyValueOf(footer, codecKey)
    this.#add(codecNumber(compressing.find(codec => codec === value) ?? 'none'), footer.rows, keyValueOf(footer, framingKey) === framing)
  }

  /** `none` if the rows differ, or the codec of one is not known. */
  get common(): CodecName {
    return codecName(this.#codec ?? CODEC_NONE) ?? 'none'
  }

  /** Whether all rows were sent in snappy with the framing of snappy-java. */
  get isFramed(): boolean {
    return this.#codec === CODEC_SNAPPY && !this.#hasUnframed
  }

  /** Key-value metadata for the footer of a file that holds all these rows. */
  get keyValues(): ReadonlyMap<string, string> {
    const keyValues = new Map<string, string>(this.common === 'none' ? [] : [[codecKey, this.common]])
    return this.isFramed ? keyValues.set(framingKey, framing) : keyValues
  }
}
