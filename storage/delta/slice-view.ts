/**
 * A shared file as one of its partitions sees it. A week of a busy topic has a million of these, so a view holds no values of its own. Its
 * fields are getters, which a spread or a structured clone does not copy.
 */
import { sliceFields, sliceWidth } from '../parquet/packed-slices.ts'
import type { PackedSlices } from '../parquet/packed-slices.ts'
import type { TableFile } from './table-file.ts'

/** Approximate bytes that a row's offset, timestamp and lengths take in a file. */
const ROW_BYTES = 8

export interface SlicedFile {
  readonly file: TableFile
  readonly slices: PackedSlices
  /** The sum of `sliceWeight`. */
  readonly weight: number
}

/** Bytes that a slice takes in its file, roughly and before compression. */
export function sliceWeight(payloadBytes: number, rows: number): number {
  return payloadBytes + rows * ROW_BYTES
}

// oxfmt-ignore
export class SliceView implements Required<TableFile> {
  readonly #of: SlicedFile
  readonly #at: number

  constructor(of: SlicedFile, index: number) {
    this.#of = of
    this.#at = index * sliceWidth
  }

  get partition(): TableFile['partition'] { return this.#number(sliceFields.partition) }
  get isShared(): TableFile['isShared'] { return true }
  get payloadBytes(): TableFile['payloadBytes'] { return undefined }
  get recordBytes(): TableFile['recordBytes'] { return this.#number(sliceFields.payloadBytes) }
  get records(): TableFile['records'] { return this.#number(sliceFields.rows) }
  get range(): TableFile['range'] { return { kind: 'known', first: this.first, last: this.last } }
  get nullValues(): TableFile['nullValues'] { return this.#number(sliceFields.nullValues) }
  get minTimestampMs(): TableFile['minTimestampMs'] { return this.#time(sliceFields.minMs) }
  get maxTimestampMs(): TableFile['maxTimestampMs'] { return this.#time(sliceFields.maxMs) }
  get first(): TableFile['first'] { return this.#number(sliceFields.firstOffset) }
  get last(): TableFile['last'] { return this.#number(sliceFields.lastOffset) }
  get bytes(): number {
    const weight = sliceWeight(this.#number(sliceFields.payloadBytes), this.#number(sliceFields.rows))
    return Math.round((this.objectBytes * weight) / this.#of.weight)
  }

  get key(): TableFile['key'] { return this.#of.file.key }
  get path(): TableFile['path'] { return this.#of.file.path }
  get partitionValues(): TableFile['partitionValues'] { return this.#of.file.partitionValues }
  get objectBytes(): TableFile['objectBytes'] { return this.#of.file.objectBytes }
  get expansion(): TableFile['expansion'] { return this.#of.file.expansion }
  get modifiedMs(): TableFile['modifiedMs'] { return this.#of.file.modifiedMs }
  get arrivedMs(): TableFile['arrivedMs'] { return this.#of.file.arrivedMs }
  get nullOffsets(): TableFile['nullOffsets'] { return this.#of.file.nullOffsets }
  get nullTimestamps(): TableFile['nullTimestamps'] { return this.#of.file.nullTimestamps }
  get columnStats(): TableFile['columnStats'] { return this.#of.file.columnStats }
  get isMisstated(): TableFile['isMisstated'] { return this.#of.file.isMisstated }
  get hasUncheckedLevels(): TableFile['hasUncheckedLevels'] { return this.#of.file.hasUncheckedLevels }
  get marks(): TableFile['marks'] { return this.#of.file.marks }
  get hasOnlyColumns(): TableFile['hasOnlyColumns'] { return this.#of.file.hasOnlyColumns }
  get names(): TableFile['names'] { return this.#of.file.names }
  get current(): TableFile['current'] { return this.#of.file.current }
  get deletionVector(): TableFile['deletionVector'] { return this.#of.file.deletionVector }
  get addedAt(): TableFile['addedAt'] { return this.#of.file.addedAt }

  #number(field: number): number {
    return this.#of.slices[this.#at + field]!
  }

  #time(field: number): number | undefined {
    return Number.isNaN(this.#number(field)) ? undefined : this.#number(field)
  }
}
