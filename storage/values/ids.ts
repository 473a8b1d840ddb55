/** Tells the keys of JSON objects that are ids from the names of fields. Ids are data: there is no end of them, and they can be personal. */

/** `sure`: an e-mail address, or a name with 9 digits in a row, or with 24 of a UUID or a hash. `possible`: it has a digit or an `@`. */
export const idRank = { none: 0, possible: 1, sure: 2 } as const

const [digit, hex, atSign, dot] = [1, 2, 4, 8]
const classes = Uint8Array.from({ length: 256 }, (_, byte) =>
  [/\d/, /[\da-f-]/i, /@/, /\./].reduce((bits, pattern, i) => bits | (Number(pattern.test(String.fromCharCode(byte))) << i), 0),
)

/** Returns the `idRank` of the name `bytes[start, end)`. */
export function idRankAt(bytes: Buffer, start: number, end: number): number {
  let digits = 0
  let hexes = 0
  let seen = 0
  let at = -1
  for (let i = start; i < end; i++) {
    const found = classes[bytes[i]!]!
    seen |= found
    digits = (found & digit) === 0 ? 0 : digits + 1
    hexes = (found & hex) === 0 ? 0 : hexes + 1
    if (digits === 9 || (hexes >= 24 && (seen & digit) !== 0)) return idRank.sure
    if (found === atSign && i > start) at = i
    // OData annotates fields, as in `members@odata.count`.
    if (found === dot && at >= 0) return i - at === 6 && bytes.toString('latin1', at, i) === '@odata' ? idRank.none : idRank.sure
  }
  return (seen & digit) !== 0 || at >= 0 ? idRank.possible : idRank.none
}

export function idRankOf(name: string): number {
  const bytes = Buffer.from(name)
  return idRankAt(bytes, 0, bytes.length)
}
