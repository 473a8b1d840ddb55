/**
 * The slices of a data file that several partitions share: which rows belong to which partition, and their bounds. Rows are sorted by
 * partition and offset, so the rows of a partition follow each other. The slices of a file are a short text, which stands in the footer of
 * the file and in its add action in the Delta log (docs/internals/FORMATS.md, "Slices").
 */
import { ownValueOf } from './format/footer.ts'
import type { ParquetFooter } from './format/footer.ts'

export interface FileSlice {
  readonly partition: number
  readonly rows: number
  readonly firstOffset: number
  readonly lastOffset: number
  /** Uncompressed bytes of keys, values and headers. */
  readonly payloadBytes: number
  /** Rows without a value. */
  readonly nullValues: number
  /** Bounds of the timestamps, rounded outwards to milliseconds; null if no row has one. */
  readonly timestamps: { readonly minMs: number; readonly maxMs: number } | null
}

/** `FileSlice.timestamps` for bounds in microseconds. */
export function timestampsOf(micros: { readonly min: number; readonly max: number } | null): FileSlice['timestamps'] {
  return micros === null ? null : { minMs: Math.floor(micros.min / 1000), maxMs: Math.ceil(micros.max / 1000) }
}

/** Name of the slices in the key-value metadata of a footer, and in the tags of an add action. */
export const slicesKey = 'bayou.slices'

const VERSION = 1
const SLICES_MAX = 1_000_000

/** Numbers of seven bits a byte, lowest first, in base64url. Most numbers are differences from the slice before. */
export function encodeSlices(slices: readonly FileSlice[]): string {
  const bytes: number[] = [VERSION]
  const put = (value: number): void => {
    let rest = value
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128)
    bytes.push(rest)
  }
  const putSigned = (value: number): void => put(value < 0 ? -value * 2 - 1 : value * 2)
  let partition = -1
  let minMs = 0
  for (const slice of slices) {
    const { rows, firstOffset, lastOffset, payloadBytes, nullValues, timestamps } = slice
    put(slice.partition - partition - 1)
    partition = slice.partition
    put(rows)
    put(firstOffset)
    put(lastOffset - firstOffset - (rows - 1))
    put(payloadBytes)
    put(nullValues)
    put(timestamps === null ? 0 : timestamps.maxMs - timestamps.minMs + 1)
    if (timestamps === null) continue
    putSigned(timestamps.minMs - minMs)
    minMs = timestamps.minMs
  }
  return Buffer.from(bytes).toString('base64url')
}

/** Returns null if the text is damaged or of a later version. The slices are then found by the columns of the file. */
export function decodeSlices(text: string): readonly FileSlice[] | null {
  const bytes = Buffer.from(text, 'base64url')
  if (bytes[0] !== VERSION) return null
  let at = 1
  const take = (): number => {
    let value = 0
    for (let unit = 1; ; unit *= 128) {
      const byte = bytes[at++]
      if (byte === undefined) return Number.NaN
      value += (byte & 127) * unit
      if (byte < 128) return value
    }
  }
  const takeSigned = (): number => {
    const value = take()
    return value % 2 === 1 ? -(value + 1) / 2 : value / 2
  }
  const slices: FileSlice[] = []
  let partition = -1
  let minMs = 0
  while (at < bytes.length && slices.length < SLICES_MAX) {
    partition += take() + 1
    const rows = take()
    const firstOffset = take()
    const lastOffset = firstOffset + take() + rows - 1
    const payloadBytes = take()
    const nullValues = take()
    const span = take() - 1
    if (span >= 0) minMs += takeSigned()
    const slice = {
      partition,
      rows,
      firstOffset,
      lastOffset,
      payloadBytes,
      nullValues,
      timestamps: span < 0 ? null : { minMs, maxMs: minMs + span },
    }
    if (!(rows > 0) || ![partition, lastOffset, payloadBytes, nullValues, span, minMs].every(Number.isSafeInteger)) return null
    slices.push(slice)
  }
  return slices.length === 0 ? null : slices
}

/** The slices that the footer names; null if there are none, or if they do not fit the file. */
export function slicesIn(footer: ParquetFooter): readonly FileSlice[] | null {
  const text = ownValueOf(footer, slicesKey)
  const slices = text === null ? null : decodeSlices(text)
  return slices !== null && slices.reduce((sum, { rows }) => sum + rows, 0) === footer.rows ? slices : null
}
