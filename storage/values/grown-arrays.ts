/** Grows the typed arrays of leaves under construction. */

/** Returns the length for an array that must grow to `needed` elements: the next power of two, below 2^31. */
export function capacityFor(needed: number): number {
  return Math.min(2 ** 31 - 1, 2 ** (32 - Math.clz32(needed - 1)))
}

/** Returns an array of `length` elements that begins with the first `kept` ones of `array`. The others are zero. */
export function resized<T extends Uint8Array | Int32Array | Float64Array>(array: T, length: number, kept: number = array.length): T {
  const copy = new (array.constructor as new (length: number) => T)(length)
  copy.set(array.subarray(0, kept))
  return copy
}
