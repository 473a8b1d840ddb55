/** Remembers what the host has said about the zones of times, such as `Z`, ` -0400` or `+01:00[Europe/Paris]`. */
import { copy, hashOf, isSame } from '../bytes'
import { findZone } from './read-host'

@unmanaged
class Zone {
  length: usize
  code: u32
}

const TEXT_BYTES_MAX: usize = 64
const ZONE_BYTES: usize = 96
const PLACE_BITS = 6
const ZONES = memory.data(i32(ZONE_BYTES) << PLACE_BITS)

/** Returns `zoneCode` of `storage/values/kernel/spellings.ts`, which is 0 for a text that is no zone. */
export function zoneCode(text: usize, length: usize): u32 {
  if (length > TEXT_BYTES_MAX) return 0
  const at = ZONES + usize(hashOf(text, length, 0) >> (32 - PLACE_BITS)) * ZONE_BYTES
  const zone = changetype<Zone>(at)
  if (zone.code != 0 && zone.length == length && isSame(at + offsetof<Zone>(), text, length)) return zone.code
  copy(at + offsetof<Zone>(), text, length)
  zone.length = length
  return (zone.code = findZone(text, length))
}
