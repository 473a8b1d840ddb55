/** Detects a key that a map has twice. It compares only hashes, since the host takes a document in which it finds one. */
import { hashOf } from '../bytes'

const PLACES_BITS = 14
const PROBES_MAX: usize = 64
/** Each place has the number of a map and a hash. Places with the maps of earlier documents are free. */
const PLACES = memory.data(((1 << PLACES_BITS) + 64) * 8)

let maps: u32 = 0
let firstMap: u32 = 1

export function forgetMaps(): void {
  if (maps > 0x7fffffff) {
    memory.fill(PLACES, 0, ((1 << PLACES_BITS) + 64) * 8)
    maps = 0
  }
  firstMap = maps + 1
}

/** Returns the number of a new map. */
export function beginMap(): u32 {
  return ++maps
}

/** Returns false if the map may have had the key before. */
export function addMapKey(map: u32, key: usize, length: usize): bool {
  const hash = hashOf(key, length, map)
  const wanted = (u64(hash) << 32) | map
  let at = PLACES + usize(hash >> (32 - PLACES_BITS)) * 8
  for (const end = at + PROBES_MAX * 8; at < end && load<u64>(at) != wanted; at += 8) {
    if (load<u32>(at) >= firstMap) continue
    store<u64>(at, wanted)
    return true
  }
  return false
}
