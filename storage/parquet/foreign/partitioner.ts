/** The partition that Kafka's clients choose for a key: murmur2 of its bytes, as in `org.apache.kafka.common.utils.Utils`. */

const SEED = 0x9747b28c
const MULTIPLIER = 0x5bd1e995

/** Rows without a key go to partition 0, so that each row has the same partition whenever it is read. The key ends at `length`. */
export function partitionOfKey(key: Uint8Array | null, partitions: number, length = key?.length): number {
  return key === null ? 0 : (murmur2(key, length) & 0x7fffffff) % partitions
}

export function murmur2(bytes: Uint8Array, length = bytes.length): number {
  let hash = SEED ^ length
  const whole = length & ~3
  for (let at = 0; at < whole; at += 4) {
    let word = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
    word = Math.imul(word, MULTIPLIER)
    word ^= word >>> 24
    word = Math.imul(word, MULTIPLIER)
    hash = Math.imul(hash, MULTIPLIER) ^ word
  }
  const rest = length - whole
  if (rest >= 3) hash ^= bytes[whole + 2]! << 16
  if (rest >= 2) hash ^= bytes[whole + 1]! << 8
  if (rest >= 1) hash = Math.imul(hash ^ bytes[whole]!, MULTIPLIER)
  hash ^= hash >>> 13
  hash = Math.imul(hash, MULTIPLIER)
  return hash ^ (hash >>> 15)
}
