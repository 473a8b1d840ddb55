const powersOfTen = Float64Array.from({ length: 23 }, (_, exponent) => Number(`1e${exponent}`))

/**
 * Returns the number with the fewest digits that rounds to the same FLOAT. A `digitsMin` of six is faster, and yields needless digits only
 * for subnormal numbers.
 */
export function shortestFloat(value: number, digitsMin = 1): number {
  const single = Math.fround(value)
  if (single === 0 || !Number.isFinite(single)) return single
  for (let digits = digitsMin; ; digits++) {
    const short = rounded(single, digits)
    if (Math.fround(short) === single) return short
  }
}

/** The same as `Number(value.toPrecision(digits))`, which is slow and is needed only near a tie, or where a power of ten is not exact. */
function rounded(value: number, digits: number): number {
  const size = Math.abs(value)
  const scale = powersOfTen[digits - 1 - Math.floor(Math.log10(size))] ?? Number.NaN
  const scaled = size * scale
  const whole = Math.round(scaled)
  const isSure = scaled > powersOfTen[digits - 1]! && scaled < powersOfTen[digits]! && Math.abs(scaled - whole) < 0.499
  return isSure ? (Math.sign(value) * whole) / scale : Number(value.toPrecision(digits))
}
