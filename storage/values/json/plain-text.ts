/** Copies and skips the usual content of JSON strings, which needs neither an escape nor a check of its UTF-8, four bytes at a time. */

/** How many bytes past `end` `copyPlain` may read and write. */
export const plainSlack = 3

/**
 * Copies `from[start, end)` to `at`, up to the first byte that is `"`, `\` or not printable ASCII. Returns the position of that byte, or a
 * position at or after `end` if there is none. Bytes after that position may be copied too.
 */
export function copyPlain(from: DataView, start: number, end: number, to: DataView, at: number): number {
  const shift = at - start
  let next = start
  for (; next < end; next += 4) {
    const word = from.getInt32(next, true)
    to.setInt32(next + shift, word, true)
    const found = specialBits(word)
    if (found !== 0) return next + firstByteOf(found)
  }
  return next
}

/** As `copyPlain`, without the copy. */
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
