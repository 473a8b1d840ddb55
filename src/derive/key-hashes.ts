/** A set of keys that keeps only their hashes, in about 16 bytes a key. Its many small tables grow one at a time, so that no growth takes long. */

const TABLES = 256
const LOAD_MAX = 0.7

export class KeyHashes {
  readonly seed: number
  /** With linear probing. A slot has 52 bits of a hash plus 1, or 0 if it is free. 8 further bits have chosen the table. */
  readonly tables: Float64Array[]
  readonly counts: number[]
  bytes: number

  constructor(
    seed: number,
    tables: Float64Array[] = Array.from({ length: TABLES }, () => new Float64Array(4)),
    counts = tables.map(() => 0),
  ) {
    this.seed = seed
    this.tables = tables
    this.counts = counts
    this.bytes = tables.reduce((sum, table) => sum + table.byteLength, 0)
  }

  /** Adds or removes the key `bytes[start, end)`, and returns whether the set had it. */
  set(bytes: Uint8Array, start: number, end: number, isMember: boolean): boolean {
    let [high, low] = [this.seed, ~this.seed]
    for (let at = start; at < end; at++) {
      high = mixed(high ^ bytes[at]!)
      low = mixed(low + high)
    }
    const [index, hash] = [high >>> 24, (high & 0xfffff) * 2 ** 32 + (low >>> 0) + 1]
    const table = this.tables[index]!
    const slot = slotOf(table, hash)
    const had = table[slot] === hash
    if (had === isMember) return had
    if (had) remove(table, slot)
    else table[slot] = hash
    if ((this.counts[index]! += had ? -1 : 1) > LOAD_MAX * table.length) {
      const grown = (this.tables[index] = new Float64Array(2 * table.length))
      for (const other of table) if (other !== 0) grown[slotOf(grown, other)] = other
      this.bytes += table.byteLength
    }
    return had
  }
}

function mixed(number: number): number {
  const product = Math.imul(number ^ (number >>> 16), 0x9e3779b1) + 1
  return Math.imul(product ^ (product >>> 15), 0x85ebca6b)
}

/** Returns the slot that has the hash, or else the free one in which it belongs. */
function slotOf(table: Float64Array, hash: number): number {
  let slot = mixed(hash) >>> (Math.clz32(table.length) + 1)
  while (table[slot] !== 0 && table[slot] !== hash) slot = (slot + 1) % table.length
  return slot
}

/** Frees a slot, and places the hashes after it anew, since they may have passed it. */
function remove(table: Float64Array, slot: number): void {
  table[slot] = 0
  for (let next = (slot + 1) % table.length; table[next] !== 0; next = (next + 1) % table.length) {
    const hash = table[next]!
    table[next] = 0
    table[slotOf(table, hash)] = hash
  }
}
