/** Reads DER, the encoding of certificates and key stores. */

/** One value of DER. */
export interface Element {
  readonly tag: number
  readonly content: Buffer
  /** With tag and length. */
  readonly encoded: Buffer
}

/** Splits bytes into the values that follow each other. Throws RangeError. */
export function elementsOf(bytes: Buffer): readonly Element[] {
  const elements: Element[] = []
  for (let at = 0; at < bytes.length;) {
    const first = bytes.readUInt8(at + 1)
    const lengthBytes = first < 0x80 ? 0 : first - 0x80
    const start = at + 2 + lengthBytes
    const end = start + (first < 0x80 ? first : bytes.readUIntBE(at + 2, lengthBytes))
    if (end > bytes.length) throw new RangeError('it is damaged')
    elements.push({ tag: bytes[at]!, content: bytes.subarray(start, end), encoded: bytes.subarray(at, end) })
    at = end
  }
  return elements
}
