/** Days of the Gregorian calendar for the years 1 to 9999. Years are counted from March here, so that a leap day is their last day. */

export const DAY_SECONDS: u32 = 86400
/** The days from 0000-03-01 to 1970-01-01. */
export const EPOCH_DAYS: i32 = 719468
/** The first and the last second of these years, since 1970. */
export const SECONDS_MIN: i64 = -62135596800
export const SECONDS_MAX: i64 = 253402300799

/** Returns the days from 1970 to the first of a month; `month` may be 13. */
export function daysBefore(year: u32, month: u32): i32 {
  const years = year - u32(month <= 2)
  const ofYear = (153 * (month <= 2 ? month + 9 : month - 3) + 2) / 5
  return i32(years * 365 + years / 4 - years / 100 + years / 400 + ofYear) - EPOCH_DAYS
}

/** Returns the date as the number YYYYMMDD. `days` are counted from 0000-03-01. */
export function dateOf(days: u32): u32 {
  const era = days / 146097
  const ofEra = days - era * 146097
  const years = (ofEra - ofEra / 1460 + ofEra / 36524 - ofEra / 146096) / 365
  const ofYear = ofEra - (365 * years + years / 4 - years / 100)
  const months = (5 * ofYear + 2) / 153
  const month = months < 10 ? months + 3 : months - 9
  return (era * 400 + years + u32(month <= 2)) * 10000 + month * 100 + ofYear - (153 * months + 2) / 5 + 1
}
