/** Decimal digits of numbers. Each writer returns the end of its text, and may overwrite 32 bytes. */
import { MINUS } from './bytes'

/** The digit 0 in each byte. */
export const ZEROS: u64 = 0x3030303030303030

const TENS = memory.data<u64>([
  1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000, 1000000000, 10000000000, 100000000000, 1000000000000, 10000000000000,
  100000000000000, 1000000000000000, 10000000000000000, 100000000000000000, 1000000000000000000, 10000000000000000000,
])

/** The exponent is at most 19. */
export function powerOfTen(exponent: i32): u64 {
  return load<u64>(TENS + (exponent << 3))
}

/** Returns the eight digits of a number below 10^8 as values from 0 to 9, the first in the lowest byte. */
export function eightDigits(value: u32): u64 {
  // Each step halves the width of the lanes. It divides all of them at once, by a multiplication and a shift.
  const upper = value / 10000
  const fours = u64(upper) | (u64(value - upper * 10000) << 32)
  const hundreds = ((fours * 10486) >> 20) & 0x7f0000007f
  const pairs = hundreds | ((fours - hundreds * 100) << 16)
  const tens = ((pairs * 103) >> 10) & 0x000f000f000f000f
  return tens | ((pairs - tens * 10) << 8)
}

/** Writes a number below 10^8. */
function writeShort(at: usize, value: u32): usize {
  const digits = eightDigits(value)
  const zeroBits = ctz(digits | 0x0100000000000000) & 56
  store<u64>(at, (digits + ZEROS) >> zeroBits)
  return at + 8 - usize(zeroBits >> 3)
}

export function writeUnsigned(at: usize, value: u64): usize {
  if (value < 100000000) return writeShort(at, u32(value))
  const upper = value / 100000000
  const end = writeUnsigned(at, upper)
  store<u64>(end, eightDigits(u32(value - upper * 100000000)) + ZEROS)
  return end + 8
}

export function writeSigned(at: usize, value: i64): usize {
  store<u8>(at, MINUS)
  return writeUnsigned(at + usize(value < 0), u64(abs(value)))
}

/** The result of `readDigits`. It wraps around if there were more than 19 digits. */
export let digitsRead: u64 = 0

/** Appends up to 24 digits at `start` to the number `before`, and returns their end. */
export function readDigits(start: usize, before: u64): usize {
  let value = before
  let at = start
  for (let count = 8; count == 8 && at < start + 24; at += count) {
    let digits = load<u64>(at) ^ ZEROS
    count = i32(ctz(((digits + 0x7676767676767676) | digits) & 0x8080808080808080) >> 3)
    if (count == 0) break
    digits <<= u64(64 - count * 8)
    digits = (digits * 10 + (digits >> 8)) & 0x00ff00ff00ff00ff
    digits = (digits * 100 + (digits >> 16)) & 0x0000ffff0000ffff
    value = value * powerOfTen(count) + ((digits * 10000 + (digits >> 32)) & 0xffffffff)
  }
  digitsRead = value
  return at
}
