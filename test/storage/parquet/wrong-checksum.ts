/** Damage that only the checksum of a footer shows. */
import { footerChecksumBytes } from '../../../storage/parquet/format/footer-checksum.ts'
import { footerLength, footerTailBytes } from '../../../storage/parquet/format/footer.ts'

/** A copy of a data file with a flipped bit in that checksum. */
export function withWrongChecksum(file: Uint8Array): Uint8Array {
  const at = file.length - footerTailBytes - footerLength(file) - footerChecksumBytes
  return file.with(at, file[at]! ^ 1)
}
