/** Skips the usual content of JSON strings, which needs neither an escape nor a check of its UTF-8, four bytes at a time. */

/** How many bytes past `end` `skipPlain` may read. */
export const plainSlack = 3

/** Returns the position of the first byte of `from[start, end)` that is `"`, `\` or not printable ASCII, or one at or after `end`. */
export function skipPlain(from: DataView, start: number, end: number): number {
  let next = start
  for (; next < end; next += 4) {
    const found = specialBits(from.getInt32(next, true))
    if (found !== 0) return next + firstByteOf(found)
  }
  return next
}

/** Each term sets the top bit of the bytes that it detects. A carry only goes upwards from such a byte, so the lowest set bit is exact. */
function specialBits(word: number): number {
  const unprintable = word | (word + 0x01010101) | (word - 0x20202020)
  return (unprintable | ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101)) & 0x80808080
}

function firstByteOf(bits: number): number {
  return (31 - Math.clz32(bits & -bits)) >> 3
}
