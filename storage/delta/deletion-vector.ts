/**
 * Reads and checks the bytes of deletion vectors, in which other programs name deleted rows instead of rewriting the data file.
 * `parquet/deleted-rows.ts` decodes them.
 *
 * Source: Delta PROTOCOL, "Deletion Vectors", "Deletion Vector File Storage Format"; ZeroMQ RFC 32 (Z85).
 */
import { crc32 } from 'node:zlib'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { DeletionVector } from './actions.ts'
import { decodePath } from './actions.ts'
import { DeltaError } from './errors.ts'

/** The length of a UUID of 16 bytes in Z85. */
const UUID_CHARS = 20
/** In its file, a vector is preceded by its length and followed by its checksum. */
const LENGTH_BYTES = 4
const CHECKSUM_BYTES = 4
/** Enough for a bit for each of 500 million rows. */
const VECTOR_BYTES_MAX = 64 * 1024 * 1024

/**
 * Returns the vector without its length and checksum, or null if its file is gone because the table has moved on.
 *
 * @throws DeltaError `corrupt` for a damaged vector, `unsupported` for one that is not stored with the table; StoreError
 */
export async function readDeletionVector(store: ObjectStore, location: string, vector: DeletionVector): Promise<Uint8Array | null> {
  const { storageType, pathOrInlineDv, sizeInBytes, offset = 0 } = vector
  if (sizeInBytes > VECTOR_BYTES_MAX) throw new DeltaError('corrupt', `a deletion vector has more than ${VECTOR_BYTES_MAX} bytes`)
  if (sizeInBytes < 0 || offset < 0 || !Number.isSafeInteger(offset + sizeInBytes))
    throw new DeltaError('corrupt', 'a deletion vector has an impossible size or position')
  if (storageType === 'i') return decodeZ85(pathOrInlineDv).subarray(0, sizeInBytes)
  const key = deletionVectorKey(location, vector)
  // With `..`, the writer of one table could make the broker read the files of another.
  if (key === null || key.includes('/../'))
    throw new DeltaError('unsupported', `the deletion vector ${pathOrInlineDv} is not stored with its table`)
  const bytes = await provingAbsence(store).getRange(key, offset, offset + LENGTH_BYTES + sizeInBytes + CHECKSUM_BYTES)
  if (bytes === null) return null
  if (bytes.length !== LENGTH_BYTES + sizeInBytes + CHECKSUM_BYTES) throw new DeltaError('corrupt', `${key}: a deletion vector is cut off`)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const data = bytes.subarray(LENGTH_BYTES, LENGTH_BYTES + sizeInBytes)
  if (view.getUint32(0) !== sizeInBytes || view.getUint32(LENGTH_BYTES + sizeInBytes) !== crc32(data)) {
    throw new DeltaError('corrupt', `${key}: the deletion vector at ${offset} is damaged`)
  }
  return data
}

/** The object that holds a vector; null for one that is inline or lies outside of the table's folder. */
export function deletionVectorKey(location: string, { storageType, pathOrInlineDv }: DeletionVector): string | null {
  switch (storageType) {
    case 'u': {
      const folder = pathOrInlineDv.slice(0, -UUID_CHARS)
      const hex = Buffer.from(decodeZ85(pathOrInlineDv.slice(-UUID_CHARS))).toString('hex')
      const uuid = hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5')
      return `${location}/${folder === '' ? '' : `${folder}/`}deletion_vector_${uuid}.bin`
    }
    case 'p': {
      // An absolute path begins with the address of the store, which is not known here. So the location of the table is searched in the
      // path.
      const path = decodePath(pathOrInlineDv)
      const at = path.lastIndexOf(`/${location}/`)
      return at < 0 ? null : path.slice(at + 1)
    }
    default:
      return null
  }
}

const Z85 = '0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#'

/** Four bytes, big-endian, for each five characters. */
function decodeZ85(text: string): Uint8Array {
  if (text.length % 5 !== 0) throw new DeltaError('corrupt', 'a deletion vector is no Z85 text')
  const bytes = Buffer.alloc((text.length / 5) * 4)
  for (let i = 0; i < text.length; i += 5) {
    let value = 0
    for (const char of text.slice(i, i + 5)) {
      const digit = Z85.indexOf(char)
      if (digit < 0) throw new DeltaError('corrupt', 'a deletion vector is no Z85 text')
      value = value * 85 + digit
    }
    if (value > 0xffff_ffff) throw new DeltaError('corrupt', 'a deletion vector is no Z85 text')
    bytes.writeUInt32BE(value, (i / 5) * 4)
  }
  return bytes
}
