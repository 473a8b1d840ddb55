/**
 * A *proof* has a bit for each spelling that is sure to print a scalar as it was written. `storage/values/kernel/spellings.ts` knows the
 * bits of each spelling. That of a string has all such spellings; for other values, the host prints to find out about the rest.
 */

/** Strings: the styles of `escapes.ts`, a bit for the spelling `json`, and the styles once more for their spellings with `|json`. */
export const JSON: u32 = 8
export const OR_JSON_SHIFT: u32 = 4

/** Whole numbers, booleans, dates and counts since 1970. `BARE` also stands for a double as JavaScript writes it. */
export const BARE: u32 = 1
export const QUOTED: u32 = 2

/** Doubles. From `FIXED_SHIFT` on, there is a bit for each number of decimal places up to `FIXED_PLACES_MAX`. */
export const FLOAT: u32 = 4
export const JAVA: u32 = 8
export const FIXED_SHIFT: u32 = 4
export const FIXED_PLACES_MAX: i32 = 15

/** Times: a bit for each number of decimal places, then these, and from `LAYOUT_SHIFT` on the separator and the zone. */
export const FEWEST_PLACES: u32 = 1 << 10
export const FEWEST_THREES: u32 = 1 << 11
export const FEWEST_SIXES: u32 = 1 << 12
export const MAY_OMIT_SECONDS: u32 = 1 << 13
export const LAYOUT_SHIFT: u32 = 14
